"""The ids of clusters, topics and directories: 16 bytes, and the text that Kafka prints."""

import base64


def id_text(raw: bytes) -> str:
    """Return the 22 characters of an id."""
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def id_bytes(text: str) -> bytes:
    """Return the 16 bytes of an id."""
    return base64.urlsafe_b64decode(text + "==")
