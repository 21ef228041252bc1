"""What a source yields."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass

Headers = Mapping[str, bytes | str | None] | Sequence[tuple[str, bytes | str | None]]


@dataclass(slots=True)
class SourceRecord[OffsetT]:
    """A record that a source has read, and the offset that stands after it.

    Keys and values that are bytes, str or None are sent as they are, all others as JSON. The offset
    comes back as it was yielded, like the state of a stream program. None keeps the last offset.

    Examples
    --------
    >>> SourceRecord("orders", {"item": "tea"}, key="table-7", offset=1).offset
    1
    """

    topic: str
    value: object
    key: object = None
    _: KW_ONLY
    offset: OffsetT
    headers: Headers | None = None
    timestamp: int | None = None
    partition: int | None = None


@dataclass(slots=True)
class SourceBatch[OffsetT]:
    """Many records, and the offset that stands after the last one. They are committed together.

    All records get the same ``headers``. A batch without headers is sent fastest.

    Examples
    --------
    >>> SourceBatch("orders", [b"tea", b"coffee"], offset=2).offset
    2
    """

    topic: str
    values: Sequence[object]
    keys: Sequence[object] | None = None
    _: KW_ONLY
    offset: OffsetT
    headers: Headers | None = None


@dataclass(slots=True)
class Offset[OffsetT]:
    """Yielded by a source that has nothing to send, but has read up to this offset."""

    offset: OffsetT


@dataclass(slots=True)
class Gathered[OffsetT](Offset[OffsetT]):
    """Consecutive records of a log and the offset after the last, which cost less as one item."""

    # For each changed row: its topic, and the key, value and headers of its records.
    rows: Sequence[tuple[str, Sequence[tuple[str | None, str | bytes | None, Headers | None]]]]


type SourceItem[OffsetT] = SourceRecord[OffsetT] | SourceBatch[OffsetT] | Offset[OffsetT] | None
