"""Numbers and UUIDs in binary form, as Java's producers write them for keys and counts."""

import re
from contextlib import suppress
from uuid import UUID

__all__ = ["KINDS", "forms_of", "number_in", "typed_key"]

KINDS = {4: "int32", 8: "int64", 16: "uuid"}  # By their sizes in bytes.


def typed_key(text: str) -> int | UUID | str:
    """Return the number or UUID of which a text is the usual spelling, or else the text.

    Examples
    --------
    >>> typed_key("42"), typed_key("042")
    (42, '042')
    """
    if re.fullmatch("0|-?[1-9][0-9]{0,18}", text):
        return int(text)
    return UUID(text) if re.fullmatch("[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}", text) else text


def forms_of(key: int | UUID) -> dict[str, bytes]:
    """Return a key in each of the `KINDS` that can hold it."""
    if isinstance(key, UUID):
        return {"uuid": key.bytes}
    forms = {}
    for size in (4, 8):
        with suppress(OverflowError):
            forms[KINDS[size]] = key.to_bytes(size, "big", signed=True)
    return forms


def number_in(data: bytes) -> int | UUID | None:
    """Return the number or UUID that bytes appear to be; None for text and for other sizes.

    Examples
    --------
    >>> number_in(bytes([0, 0, 0, 42])), number_in(b"milk")
    (42, None)
    """
    if len(data) not in KINDS:
        return None
    if len(data) == 16:
        found = UUID(bytes=data)
        return found if found.version in range(1, 9) and not _is_text(data) else None
    return None if _is_text(data) else int.from_bytes(data, "big", signed=True)


def _is_text(data: bytes) -> bool:
    return not re.search("[\0-\x08\x0e-\x1f\udc80-\udcff]", data.decode(errors="surrogateescape"))
