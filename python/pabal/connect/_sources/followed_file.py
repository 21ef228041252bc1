"""Finds the rows of a file that have not been sent, although it grows or is saved again.

A checksum of the bytes that were read shows that a file has only grown. If they differ, a checksum
of the rows shows whether the same rows were saved in another way.
"""

import os
import zlib
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from io import BufferedIOBase
from itertools import islice

from pabal.connect._sources.row_batches import Batch, batches_of, text_of
from pabal.tables._files.file_rows import BadRow, FileRows
from pabal.tables._files.text_lines import READ_ERRORS, LineReader, Place, UnreadableText

_YIELD_ROWS = 2000
_LAYOUT_LINES = 10  # With fewer, a file that is being written may have only its title so far.


@dataclass(frozen=True)
class Progress:
    """How much of a file has been sent. Its fields are stored in the offset."""

    inode: int = 0
    place: Sequence[int] = Place()
    count: int = 0  # Of rows, with the bad ones.
    digest: int = 0  # Of the header and these rows.
    first: int = 0  # The digest of the first one.
    stamp: Sequence[int] = ()  # Of the file, once it has been read to its end.
    earlier: Sequence[int] = ()  # Place, count and digest before a last row without a line end.
    repr_count: int = 0  # Of the first rows, which format 8 has put into the digest by `_digest`.


class Unsettled(Exception):
    """Nothing can be said about a file until its writer has finished."""


def stamp_of(facts: os.stat_result) -> list[int]:
    """Return numbers that change whenever a file does."""
    return [facts.st_ino, facts.st_size, facts.st_mtime_ns, facts.st_ctime_ns]


def _digest(row: object, before: int = 0) -> int:
    if isinstance(row, BadRow):
        row = row.data.strip()
    elif isinstance(row, list):  # A spreadsheet may save empty columns after the last one.
        end = len(row)
        while end and row[end - 1] is None:
            end -= 1
        row = row[:end]
    return zlib.crc32(repr(row).encode(), before)


def starts_with(file: BufferedIOBase, place: Sequence[int]) -> Generator[None, None, bool]:
    """Return whether a file has the bytes that were before a place. Yields while it works."""
    rest, checksum = place[0], 0
    file.seek(0)
    while rest and (block := file.read(min(rest, 4 << 20))):
        rest, checksum = rest - len(block), zlib.crc32(block, checksum)
        if rest:
            yield None
    return not rest and checksum == place[2]


class FollowedFile:
    """One file, with the types that its rows have had so far.

    Parameters
    ----------
    rows_of : callable
        Returns the rows of a reader that is at the start of the file.
    has_key : bool
        Whether a row that is sent again replaces the earlier one.
    note : callable
        Gets what the user should know.
    """

    def __init__(
        self,
        rows_of: Callable[[LineReader], FileRows],
        has_key: bool,
        note: Callable[[str], None],
    ) -> None:
        self.table: FileRows | None = None
        self.is_pending = False  # Whether the file ends in the middle of a row.
        self._rows_of = rows_of
        self._has_key = has_key
        self._note = note
        self._observed = Place()

    def unsent(
        self,
        file: BufferedIOBase,
        reader: LineReader,
        sent: Progress,
        is_complete: bool,
        holds_open_line: bool,
    ) -> Iterator[tuple[Batch | None, Progress] | None]:
        """Yield batches of rows, each with the progress after it.

        None is yielded during long work without rows. ``holds_open_line`` leaves out a last row
        without a line end, although the file has stopped changing.
        """
        has_grown = yield from starts_with(file, sent.place)
        is_known = sent.count and has_grown and (yield from self._is_observed(file, sent))
        if self.table is None or not is_known or not reader.seek(self._observed):
            reader.seek(Place())
            self.table, self._observed = self._rows_of(reader), Place()
        table, fault = self.table, None
        if not has_grown:
            sent = yield from self._recognized(table, reader, sent, is_complete)
        elif not reader.seek(Place(*sent.place)):
            self._note(f"line {sent.place[1]} was sent before it was complete, and is sent again")
            *place, count, digest = sent.earlier or (0, 0, 0, 0, 0)
            sent = replace(sent, place=place, count=count, digest=digest, earlier=())
            sent = replace(sent, repr_count=min(sent.repr_count, count))
        try:
            yield from self._observe(table, reader, is_complete and not holds_open_line)
        except READ_ERRORS as error:
            fault = error  # The rows before it are sent.
        self.is_pending = reader.has_rest or reader.place > self._observed
        if not is_complete and not sent.count and reader.line < _LAYOUT_LINES:
            raise Unsettled
        if self._observed.position > sent.place[0]:
            yield from self._batches(table, reader, sent, is_complete)
        else:
            yield None, sent
        for note in table.notes():
            self._note(note)
        if fault:
            raise fault

    def _is_observed(self, file: BufferedIOBase, sent: Progress) -> Generator[None, None, bool]:
        return self._observed == tuple(sent.place) or (yield from starts_with(file, self._observed))

    def _recognized(
        self, table: FileRows, reader: LineReader, sent: Progress, is_complete: bool
    ) -> Generator[None, None, Progress]:
        """Return where to go on in a file whose bytes have changed."""
        count, digest, first = 0, _digest(table.header), 0
        for row in islice(table.rows(reader, is_complete=is_complete), sent.count):
            is_old, count = count < sent.repr_count, count + 1
            digest = _digest(row, digest) if is_old else zlib.crc32(text_of([row]), digest)
            if count == 1 and (first := _digest(row)) != sent.first:
                break
            if not count % _YIELD_ROWS:
                yield None
        if (count, digest) == (sent.count, sent.digest):
            return replace(sent, place=reader.place, earlier=())
        if not is_complete and (not count or first == sent.first):
            raise Unsettled
        if not count:
            return sent  # It was emptied, and may yet be saved again.
        if first == sent.first and not self._has_key:
            raise UnreadableText(
                "the header or rows that were sent have changed, and sending the file again would "
                "repeat the others: set key, or copy the file to another name to send all of it"
            )
        self._note("has other rows now, and is sent from its start; the earlier rows stay")
        return Progress()

    def _observe(self, table: FileRows, reader: LineReader, is_complete: bool) -> Iterator[None]:
        reader.seek(self._observed)
        for batch in batches_of(table, reader, is_complete=is_complete, only_types=True):
            batch.observe()
            self._observed = batch.end
            yield None

    def _batches(
        self, table: FileRows, reader: LineReader, sent: Progress, is_complete: bool
    ) -> Iterator[tuple[Batch, Progress]]:
        reader.seek(Place(*sent.place))
        end = self._observed.position
        for batch in batches_of(table, reader, is_complete=is_complete, end=end):
            if batch.end.position > end:
                raise Unsettled  # It was written again between the two readings.
            if not sent.count:
                sent = replace(
                    sent, digest=_digest(table.header), first=_digest(next(batch.rows()))
                )
            sent = replace(
                sent,
                place=batch.end,
                count=sent.count + len(batch.lines),
                digest=zlib.crc32(batch.text(), sent.digest),
                earlier=(*sent.place, sent.count, sent.digest) if batch.is_open else (),
            )
            yield batch, sent
