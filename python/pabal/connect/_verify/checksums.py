"""The checksums of a table's rows, by ranges of keys, in a temporary file of 16 bytes per row."""

import tempfile
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator

from pabal.connect._verify.row_pages import Page

RANGE_COUNT = 1024  # One range has to fit in memory.
_BUFFERED_ROWS = 250_000


class Checksums:
    """The hash of the key and the checksum of each row.

    Keys are divided into ranges by their hash, because two databases may order them differently.
    """

    def __init__(self) -> None:
        self.rows = 0
        self._file = tempfile.TemporaryFile()  # noqa: SIM115 - see `close`
        self._buffers = [array("q") for _ in range(RANGE_COUNT)]
        self._places: list[array[int]] = []  # For each flush: where the ranges begin, and the end.

    def close(self) -> None:
        """Remove the file."""
        self._file.close()

    def add(self, pages: Iterable[Page]) -> None:
        """Take all rows of a table."""
        buffers = self._buffers
        for page in pages:
            key_hashes = page.key_hashes()
            for row in zip(key_hashes, page.checksums(), strict=True):
                buffers[row[0] % RANGE_COUNT].extend(row)
            self.rows += len(key_hashes)
            if self.rows >= (len(self._places) + 1) * _BUFFERED_ROWS:
                self._flush()

    def differences(self, other: Checksums) -> Iterator[int]:
        """Yield the hashes of the keys whose rows are not the same in another table."""
        for number in range(RANGE_COUNT):
            sides = self._range(number), other._range(number)
            if sum(sides[0][1::2]) != sum(sides[1][1::2]):
                ours, theirs = (Counter(zip(one[::2], one[1::2], strict=True)) for one in sides)
                yield from {key_hash for (key_hash, _), _ in ours.items() ^ theirs.items()}

    def _flush(self) -> None:
        places = array("q", [self._file.tell()])
        for buffer in self._buffers:
            places.append(places[-1] + self._file.write(buffer))
            del buffer[:]
        self._places.append(places)

    def _range(self, number: int) -> array[int]:
        """Return the hash of a key and a checksum in turns."""
        numbers = array("q", self._buffers[number])
        for places in self._places:
            self._file.seek(places[number])
            numbers.frombytes(self._file.read(places[number + 1] - places[number]))
        return numbers
