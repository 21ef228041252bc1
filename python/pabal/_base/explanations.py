"""Adds the likely cause to errors for which Kafka's protocol has only a code."""

from __future__ import annotations

from typing import TypeVar

__all__ = ["with_cause"]

E = TypeVar("E", bound=Exception)

# After a time-out, the last error of the broker is only a part of the message.
_UNKNOWN_END = ("OFFSET_NOT_AVAILABLE", "does not know the current high watermark")
_TOO_FEW_IN_SYNC = (
    "A new leader finds the end of the committed records only when enough replicas are in sync: "
    "start the broker that is down, or lower min.insync.replicas on the topic"
)


def with_cause(error: E) -> E:
    """Return the error of a request for offsets, with the remedy if a new leader has refused it."""
    message = str(error)
    if any(text in message for text in _UNKNOWN_END) and _TOO_FEW_IN_SYNC not in message:
        error.args = (f"{message.rstrip('.')}. {_TOO_FEW_IN_SYNC}",)
    return error
