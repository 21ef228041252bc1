"""The changes of a table that wait for the end of its snapshot, in a temporary file."""

import marshal
import os
import tempfile
from collections.abc import Iterator, Sequence

from pabal.connect._sources.rows import Message

_MEMORY_BYTES = 256 << 10


class HeldChanges:
    """A queue that may grow while it is read.

    Examples
    --------
    >>> held = HeldChanges()
    >>> held.add("0/16B3748", [("7", None, None)])
    >>> list(held), held.close()
    ([('0/16B3748', [('7', None, None)])], None)
    """

    def __init__(self) -> None:
        self._file = tempfile.SpooledTemporaryFile(_MEMORY_BYTES)  # noqa: SIM115 - see `close`
        self._read = self._written = 0

    def add(self, position: str, messages: Sequence[Message]) -> None:
        """Append the records of one change, with the position of its transaction."""
        data = marshal.dumps((position, list(messages)))
        self._written += self._file.write(len(data).to_bytes(8, "little") + data)

    def __iter__(self) -> Iterator[tuple[str, list[Message]]]:
        while self._read < self._written:
            self._file.seek(self._read)
            data = self._file.read(int.from_bytes(self._file.read(8), "little"))
            self._read = self._file.tell()
            self._file.seek(0, os.SEEK_END)
            yield marshal.loads(data)

    def close(self) -> None:
        """Remove the file."""
        self._file.close()
