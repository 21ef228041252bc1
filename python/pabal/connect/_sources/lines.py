"""`LinesSource`: follows a file as ``tail -F`` does. It replaces Kafka's FileStreamSource.

The offset has the position after the last line, and a checksum of the file's first bytes, which
reveals a new file under the old name.
"""

from __future__ import annotations

import math
import os
import stat
import zlib
from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, replace
from io import BufferedReader
from pathlib import Path

from pabal._base import real_time
from pabal._base.plurals import counted
from pabal.connect._api import ConfigError, Part, SourceBatch, SourceItem
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._source_items import Offset
from pabal.connect._sources.polling import PollingSource
from pabal.connect._sources.rotations import rotated_since
from pabal.tables._files.text_lines import LineReader, Place, WrongEncoding, check_encoding

FileOffset = dict[str, int]

_HEAD_BYTES = 1024
_NEW_FILE = "%s is a new file: reading it from its start"
_WARNING_SECONDS = 10.0  # A writer may take so long to end a line.


@dataclass
class LinesSource(PollingSource[FileOffset]):
    """Sends each line of a growing file exactly once, when its LF, CRLF or CR is written.

    Parameters
    ----------
    path : path
        The file. After it was rotated or truncated, the source finishes the old one, and reads the
        new one from its start. If it cannot find the old one, it waits under ``problems``.
    topic : str
        The topic to which the lines are sent.
    max_line_bytes : int
        The maximum size of a line. A larger line stops the source.
    encoding : str, optional
        The file's encoding, from which its lines are converted to UTF-8. Without it, their bytes
        are sent unchanged. At a line in another encoding, the file waits under ``problems``.
    settle_seconds : float, optional
        A last line without a line end is sent once the file has not changed for this many seconds.
        The default is 2 with ``--once``; otherwise the line is held back, with a warning.

    Examples
    --------
    >>> LinesSource("access.log", "visits").partitions()
    [{'filename': 'access.log'}]
    """

    path: str | Path
    topic: str
    max_line_bytes: int = 1_000_000
    _: KW_ONLY
    encoding: str | None = None
    settle_seconds: float | None = None

    is_text = True

    def __post_init__(self) -> None:
        if self.max_line_bytes < 1:
            raise ConfigError("max_line_bytes must be 1 or more")
        if not (self.settle_seconds or 0) >= 0:
            raise ConfigError("settle_seconds must be 0 or more")
        try:
            check_encoding(self.encoding)
        except ValueError as error:
            raise ConfigError(str(error)) from None
        self._position = 0
        self._read_mtime = 0.0  # Of the file that has given the last lines.
        self._problem = ""
        self._is_awaited = self._is_holding_back = False
        self._is_at_end = False  # The last look at the file has found no further line.

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        config.ignore("batch.size")
        return {"path": config.require("file"), "topic": config.require("topic")}

    def _for_one_run(self) -> LinesSource:
        return replace(self, settle_seconds=2.0) if self.settle_seconds is None else self

    def is_local(self) -> bool:
        return True

    def partitions(self) -> Sequence[Part]:
        return [{"filename": str(self.path)}]

    def check(self) -> Sequence[str]:
        size = counted(self._stat().st_size, "byte", commas=True)
        return [f"reads {self.path} ({size}) into topic {self.topic}"]

    def status(self) -> Mapping[str, object]:
        if self._problem:
            return {"position": self._position, "problems": {str(self.path): self._problem}}
        if not self._is_holding_back:
            return {"position": self._position}
        warning = f"the last line of {self.path} is held back: end it, or set settle_seconds"
        return {"position": self._position, "warning": warning}

    def end(self) -> float:
        self._is_awaited = True
        return super().end()

    def read(self, offset: FileOffset | None) -> Iterator[SourceItem[FileOffset]]:
        offset = offset or {"position": 0}
        position = offset.get("position") if isinstance(offset, dict) else None
        if not isinstance(position, int) or position < 0:
            raise ConfigError(f'invalid offset {offset!r}: expected e.g. {{"position": 0}}')
        is_replaced = self._is_at_end = False
        while True:
            self._stat()
            try:
                with open(self.path, "rb") as file:
                    if is_replaced or not _has_offset(file, offset):
                        now = real_time.monotonic()
                        if not (yield from self._finish_rotated(offset)):
                            self._problem, self._complete_at = self._missing(offset), now
                            is_replaced = False  # The old file may be put back in its place.
                            yield None
                            continue
                        self.context.log.warning(_NEW_FILE, self.path)
                        yield Offset(offset := {"position": 0})
                    offset = yield from self._follow(file, offset)
            except ValueError as error:
                raise ConfigError(f"{self.path}: {error}") from None
            is_replaced = True

    def _stat(self) -> os.stat_result:
        facts = os.stat(self.path)
        if not stat.S_ISREG(facts.st_mode):
            raise ConfigError(f"{self.path} is not a regular file")
        return facts

    def _finish_rotated(self, offset: FileOffset) -> Generator[SourceItem[FileOffset], None, bool]:
        """Yield the rest of the rotated file that has this offset, and the later ones.

        Return whether the source has seen the end of that file.
        """

        def is_unfinished(file: BufferedReader) -> bool:
            # An older file may begin with the same header.
            is_recent = os.fstat(file.fileno()).st_mtime >= self._read_mtime
            return is_recent and "head" in offset and _has_offset(file, offset)

        with rotated_since(Path(self.path), is_unfinished) as files:
            for file in files:
                yield from self._follow(file, offset, has_ended=file is not files[-1])
                offset = {"position": 0}
        return bool(files) or self._is_at_end

    def _missing(self, offset: FileOffset) -> str:
        return (
            f"it is a new file, and the old one, which may have lines after byte "
            f"{offset['position']}, cannot be found or read. Put that beside it as {self.path}.1, "
            "unpacked. To go on without these lines, reset the source's offsets"
        )

    def _follow(
        self, file: BufferedReader, offset: FileOffset, *, has_ended: bool = False
    ) -> Generator[SourceItem[FileOffset], None, FileOffset]:
        """Yield lines until the file is truncated, or is rotated and read; return the offset."""
        descriptor = file.fileno()
        settle = None if self.settle_seconds == math.inf else self.settle_seconds
        unfinished_at = 0.0  # When only a line without an end was left.
        while True:
            position = self._position = offset["position"]
            now, is_rotated = real_time.monotonic(), has_ended or self._is_rotated(descriptor)
            if not _has_offset(file, offset):
                return offset
            mtime = os.fstat(descriptor).st_mtime
            age = abs(real_time.since_1970() - mtime)
            is_complete = is_rotated or settle is not None and age >= settle
            try:
                lines, end, has_rest = self._lines(file, position, is_complete)
                self._problem = ""
            except WrongEncoding as error:
                self._problem = self._problem or self._described(error, file, position)
                lines, end, has_rest = [], position, False
            self._is_at_end = not lines and not self._problem
            is_overdue = self._is_awaited or age > _WARNING_SECONDS
            self._is_holding_back = has_rest and not lines and settle is None and is_overdue
            if lines:
                offset, self._read_mtime = {"position": end, "head": _head(file, end)}, mtime
                yield SourceBatch(self.topic, lines, offset=offset)
                # A writer that never rests may always have such a line.
                self._complete_at = max(self._complete_at, unfinished_at)
            elif is_rotated and self._is_at_end:
                return offset
            else:
                if not has_rest or settle is None:
                    self._complete_at = now
                else:
                    unfinished_at = now
                yield None

    def _lines(
        self, file: BufferedReader, position: int, is_complete: bool
    ) -> tuple[list[bytes], int, bool]:
        """Return a batch of lines, the position after it, and whether a part of a line is left."""
        file.seek(0, os.SEEK_END)  # Empties the buffer, which may be out of date.
        file.seek(0)
        reader = LineReader(file, self.encoding, self.max_line_bytes)
        is_whole, start = reader.seek(Place(position)), reader.place.position
        lines = next(reader.values(is_complete=is_complete), [])
        if lines and not is_whole:
            self.context.log.warning("%s: the line at byte %d is sent in two", self.path, start)
        return lines, reader.place.position, reader.has_rest

    def _described(self, error: WrongEncoding, file: BufferedReader, position: int) -> str:
        """Return the error with the number of its line, which the offset does not have."""
        file.seek(0)
        with suppress(WrongEncoding):  # Then the first line is to blame.
            reader = LineReader(file, self.encoding, self.max_line_bytes)
            next((_ for _ in reader.lines() if reader.place.position > position), None)
            error = WrongEncoding(reader.line, error.encoding)
        return str(error)

    def _is_rotated(self, file: int) -> bool:
        """Return whether the writer has moved on to another file of this name."""
        try:
            named = self._stat()
        except FileNotFoundError:
            return False
        return named.st_size > 0 and not os.path.samestat(named, os.fstat(file))


def _head(file: BufferedReader, position: int) -> int:
    return zlib.crc32(os.pread(file.fileno(), min(position, _HEAD_BYTES), 0))


def _has_offset(file: BufferedReader, offset: FileOffset) -> bool:
    """Return whether an offset may be one of this file. Those of Kafka Connect have no checksum."""
    head = _head(file, position := offset["position"])
    return os.fstat(file.fileno()).st_size >= position and offset.get("head", head) == head
