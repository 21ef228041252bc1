"""`CsvSource` and `JsonLinesSource`: the rows of a file, or of the files in a folder.

The offset has the `Progress` of each file by its name, and the types of the topic's columns. It
has a spelling and a partitioner too if the topic's keys had other ones than the source's own.
"""

import errno
import fnmatch
import math
import os
from abc import abstractmethod
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any, ClassVar

from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, since_1970
from pabal._client.producing.partitioners import key_partitioner
from pabal._client.settings import PartitionerName
from pabal._keys.followed import followed_partitioner, followed_spelling
from pabal._keys.spelling import Spelling, key_like
from pabal._rows import changes
from pabal._rows.announced_columns import Announcement
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import KEY
from pabal._rows.type_names import widened
from pabal.connect._api import ConfigError, Offset, Part, SourceBatch, SourceItem, SourceRecord
from pabal.connect._sources.followed_file import (
    FollowedFile,
    Progress,
    Unsettled,
    stamp_of,
    starts_with,
)
from pabal.connect._sources.polling import PollingSource
from pabal.connect._sources.row_batches import Batch
from pabal.tables._files.csv_rows import CsvFormat, CsvRows
from pabal.tables._files.file_rows import BadRow, FileRows, JsonRows, check_types
from pabal.tables._files.text_lines import (
    READ_ERRORS,
    LineReader,
    UnreadableText,
    check_encoding,
    unpacked,
)

FilesOffset = dict[str, Any]
_Items = Iterator[SourceItem[FilesOffset]]

_FOLLOWED = {"spelling", "partitioner"}
_FIELDS = {"files", "columns"}
_MAX_FILES = 2000  # The offset has to fit into a record.
_GONE_FILES = 100  # So many are remembered, since some programs delete a file to save it.
_RETRY_SECONDS = 30.0
_SETTLE_SECONDS = 2.0
_HELD_BACK = (
    "the last row has no line end, and is held back in case its writer goes on: end the line, or "
    "set settle_seconds"
)
_SPREADSHEETS = (".xlsx", ".xlsm", ".xlsb", ".xls", ".ods", ".numbers")
_HIDDEN = (".", "~$")  # Such as lock files.


@dataclass
class _Watch:
    """What was last seen of a file."""

    file: FollowedFile
    stamp: Sequence[int] = ()
    changed_at: float = 0.0
    due_at: float = 0.0  # Checking a large file that grows must not take all the time.
    failed_at: float = -math.inf  # With this stamp.


@dataclass
class _FileSource(PollingSource[FilesOffset]):
    path: str | Path
    topic: str
    _: KW_ONLY
    pattern: str | None = None
    key: Sequence[str] = ()
    key_like: str | None = None
    partitioner: PartitionerName | None = None
    types: Mapping[str, str] = field(default_factory=dict)
    encoding: str | None = None
    settle_seconds: float | None = None
    max_line_bytes: int = 1_000_000

    poll_interval = 0.2
    _suffixes: ClassVar[tuple[str, ...]]
    _row_ends: ClassVar[tuple[bytes, ...]] = (b"\n", b"\r")

    @abstractmethod
    def _rows_of(self, reader: LineReader) -> FileRows:
        """Return the rows of a file."""

    def _wider(self, old: str, new: str) -> str:
        # A time without a zone is not taken for one in UTC.
        return "text" if old != new and "timestamptz" in (old, new) else widened(old, new)

    def _check_settings(self) -> None:
        check_encoding(self.encoding)
        if self.max_line_bytes < 1 or not (self.settle_seconds or 0) >= 0:
            raise ValueError("max_line_bytes must be 1 or more, and settle_seconds 0 or more")
        if self.pattern and "/" in self.pattern:
            raise ValueError("pattern is for the names in one folder, and cannot have a slash")
        check_types(self.types)
        if self.partitioner is not None:
            key_partitioner(self.partitioner)
        example = self.key_like
        self._given_spelling = None if example is None else key_like(example, fields=self._key)

    def __post_init__(self) -> None:
        self._key = [self.key] if isinstance(self.key, str) else list(self.key)
        try:
            self._check_settings()
        except ValueError as error:
            raise ConfigError(str(error)) from None
        self._offset: FilesOffset = {"files": {}, "columns": {}}
        self._watches: dict[str, _Watch] = {}
        self._problems: dict[str, str] = {}
        self._unfinished: list[str] = []
        self._notes: deque[str] = deque(maxlen=100)
        self._announced: Mapping[str, str] = {}
        self._awaited_at = 0.0

    def end(self) -> float:
        self._awaited_at = super().end()
        return self._awaited_at

    def is_local(self) -> bool:
        return True

    def partitions(self) -> Sequence[Part]:
        return [{"path": str(self.path)}]

    def topic_config(self, topic: str) -> Mapping[str, object]:
        return changes.TOPIC_CONFIG

    def status(self) -> Mapping[str, object]:
        facts = {
            "problems": dict(self._problems),
            "notes": list(self._notes),
            "unfinished_files": self._unfinished,
        }
        return {"files": len(self._watches), **{name: one for name, one in facts.items() if one}}

    def check(self) -> Sequence[str]:
        folder, names = self._listing()
        lines = [f"reads {counted(len(names), 'file')} of {folder} into topic {self.topic}"]
        for name in names[:10]:
            try:
                with open(folder / name, "rb") as file:
                    reader = LineReader(unpacked(file), self.encoding, self.max_line_bytes)
                    table = self._rows_of(reader)
                    rows = islice(table.rows(reader, is_complete=True), 1000)
                    table.observe([row for row in rows if not isinstance(row, BadRow)])
                    if types := self._types_for(table):
                        table.writer(types, self._key)
            except READ_ERRORS as error:
                raise ConfigError(f"{folder / name}: {error}") from None
            columns = ", ".join(f"{column} {kind}" for column, kind in types.items())
            facts = (f"its first rows have {columns}", *table.notes())
            lines += [f"{name}: {fact}" for fact in facts]
        return lines

    def _listing(self) -> tuple[Path, list[str]]:
        """Return the folder, and the names of the files to read."""
        path = Path(self.path)
        if not path.is_dir():
            if self.pattern:
                raise ConfigError(f"{path} is not a folder, so it cannot have a pattern")
            if not path.is_file() and not self._offset["files"]:
                path.stat()  # A missing file is retried.
                raise ConfigError(f"{path} is neither a regular file nor a folder")
            return path.parent, [path.name]
        with os.scandir(path) as entries:
            wanted = {one.name: one for one in entries if self._is_wanted(one)}
        # A link such as latest.csv would send the rows of its file twice.
        real = path.resolve()
        links = {name: Path(one).resolve() for name, one in wanted.items() if one.is_symlink()}
        twins = {name for name, to in links.items() if to.name in wanted and to.parent == real}
        return path, sorted(wanted.keys() - twins)

    def _is_wanted(self, entry: os.DirEntry[str]) -> bool:
        name = entry.name
        if name.startswith(_HIDDEN) or name != _shown(name) or not os.path.isfile(entry):
            return False
        if self.pattern:
            return fnmatch.fnmatchcase(name, self.pattern)
        return name.lower().removesuffix(".gz").endswith(self._suffixes)

    def read(self, offset: FilesOffset | None) -> _Items:
        self._offset = offset or {"files": {}, "columns": {}}
        if not isinstance(self._offset, dict) or self._offset.keys() - _FOLLOWED != _FIELDS:
            raise ConfigError(f"invalid offset {offset!r}: expected the fields files and columns")
        started_at = monotonic()
        folder, wanted = self._listing()
        yield from self._follow_renames(folder, wanted)
        files = self._offset["files"]
        # A rotated file is read to its end, even if its new name is not wanted.
        rotated = [name for name in files.keys() - wanted if files[name].get("is_rotated")]
        stamps = {name: stamp for name in (*rotated, *wanted) if (stamp := _stamp(folder / name))}
        self._watches = {name: self._watches.get(name) or self._watch(name) for name in stamps}
        self._problems = {name: why for name, why in self._problems.items() if name in stamps}
        self._report_unread(folder, wanted)
        if len(gone := [name for name in files if name not in stamps]) > _GONE_FILES:
            forgotten = set(gone[:-_GONE_FILES])
            kept = {name: one for name, one in files.items() if name not in forgotten}
            self._offset = {**self._offset, "files": kept}
        unfinished: list[str] = []
        # The rest of an old file comes before the files that have appeared since.
        for name in sorted(stamps, key=lambda name: self._progress(name).inode != stamps[name][0]):
            if list(self._progress(name).stamp) != stamps[name]:
                yield from self._look_at(folder / name, stamps[name], unfinished)
        self._unfinished = unfinished
        if not unfinished:
            self._complete_at = started_at

    def _watch(self, name: str) -> _Watch:
        return _Watch(FollowedFile(self._rows_of, bool(self._key), partial(self._note, name)))

    def _note(self, name: str, text: str) -> None:
        if (note := f"{name}: {text}") not in self._notes:
            self._notes.append(note)
            self.context.log.warning("%s", note)

    def _report_unread(self, folder: Path, wanted: Sequence[str]) -> None:
        """Name the files that a person may expect to be read."""
        if folder != Path(self.path):
            return
        stems = {name.partition(".")[0] for name in (*wanted, *self._offset["files"])}
        others = []
        for name in sorted(fnmatch.filter(os.listdir(folder), self.pattern or "*")):
            if name.startswith(_HIDDEN) or name.partition(".")[0] in stems:
                continue
            if name != _shown(name):
                self._problems[_shown(name)] = "the file's name is not UTF-8: rename it"
            elif name.lower().endswith(_SPREADSHEETS):
                self._problems[name] = "the file is a spreadsheet: save it as CSV, or set pattern"
            elif not (self.pattern or name.lower().endswith(self._suffixes)):
                others.append(name)
        for name in others[:3]:
            self._note(name, f"is not read, as it is no {self._suffixes[0]} file: set pattern")

    def _progress(self, name: str) -> Progress:
        stored = dict(self._offset["files"].get(name, {}))
        stored.pop("is_rotated", None)
        return Progress(**{"repr_count": stored.get("count", 0), **stored})

    def _store(self, name: str, progress: Progress, **more: bool) -> FilesOffset:
        files = self._offset["files"]
        entry = {**files.get(name, {}), **vars(progress), **more}
        self._offset = {**self._offset, "files": {**files, name: entry}}
        return self._offset

    def _follow_renames(self, folder: Path, wanted: Sequence[str]) -> _Items:
        """Give a file that was renamed or compressed the progress of its old name."""
        files = self._offset["files"]
        inodes = {name: _stamp(folder / name)[:1] for name in files}
        moved = {
            one["inode"]: name for name, one in files.items() if inodes[name] != [one["inode"]]
        }
        found = {name: name[:-3] for name in wanted if name not in files and name.endswith(".gz")}
        for name in os.listdir(folder) if moved else ():
            if (stamp := _stamp(folder / name)) and stamp[0] in moved:
                # A new file can get the inode of a deleted one, but not its time.
                old = files[moved[stamp[0]]]["stamp"] or stamp
                is_new = old[1] == stamp[1] and old[2] != stamp[2]
                if files.get(name, {}).get("inode") != stamp[0] and not is_new:
                    found[name] = moved[stamp[0]]
        for name, progress in [(name, self._progress(old)) for name, old in found.items()]:
            with suppress(*READ_ERRORS), open(folder / name, "rb") as file:
                if progress.count and (yield from starts_with(unpacked(file), progress.place)):
                    renamed = replace(progress, inode=os.fstat(file.fileno()).st_ino, stamp=())
                    self._note(name, f"continues {found[name]}, whose rows are not sent again")
                    yield Offset(self._store(name, renamed, is_rotated=name not in wanted))

    def _look_at(self, path: Path, stamp: list[int], unfinished: list[str]) -> _Items:
        """Send the new rows of a file. Add it to ``unfinished`` if more are to be waited for."""
        name, watch, now = path.name, self._watches[path.name], monotonic()
        if now < watch.due_at:
            unfinished.append(name)
            return
        is_growing = bool(watch.stamp) and stamp != watch.stamp
        if stamp != watch.stamp:
            watch.stamp, watch.changed_at, watch.failed_at = stamp, now, -math.inf
        # A writer with a buffer may pause within a row for any time, so only the user can tell.
        may_hold = self.settle_seconds is None and self._awaited_at <= self._complete_at
        is_released = self._problems.get(name) == _HELD_BACK and not may_hold
        if now < watch.failed_at + _RETRY_SECONDS and not is_released:
            return
        age = max(since_1970() - stamp[2] / 1e9, now - watch.changed_at)
        is_complete = age >= self._settling
        self._problems.pop(name, None)
        try:
            yield from self._send(path, watch, is_complete, may_hold and self._is_open(path))
            if watch.file.is_pending and not is_complete and not is_growing:
                raise Unsettled
        except Unsettled, FileNotFoundError:
            unfinished.append(name)
        except READ_ERRORS as error:
            if is_complete or (is_growing and not isinstance(error, EOFError)):
                self._problems[name], watch.failed_at = str(error), now
                self._note(name, str(error))
            else:
                unfinished.append(name)

    @property
    def _settling(self) -> float:
        """For how many seconds a file must be unchanged to count as complete."""
        return _SETTLE_SECONDS if self.settle_seconds is None else self.settle_seconds

    def _is_open(self, path: Path) -> bool:
        """Return whether a file may end within a row. One that is compressed marks its own end."""
        with path.open("rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - 4))
            return path.suffix != ".gz" and not file.read().rstrip(b"\0").endswith(self._row_ends)

    def _send(self, path: Path, watch: _Watch, is_complete: bool, is_open: bool) -> _Items:
        name, started_at = path.name, monotonic()
        if name not in self._offset["files"] and len(self._offset["files"]) >= _MAX_FILES:
            raise OSError(f"a source follows {_MAX_FILES} files: move some that were sent away")
        with open(path, "rb") as raw:
            if (stamp := stamp_of(os.fstat(raw.fileno()))) != watch.stamp and is_complete:
                raise Unsettled
            file, progress = unpacked(raw), self._progress(name)
            reader = LineReader(file, self.encoding, self.max_line_bytes)
            for step in watch.file.unsent(file, reader, progress, is_complete, is_open):
                if is_complete and stamp != stamp_of(os.fstat(raw.fileno())):
                    raise Unsettled
                if step is None:
                    yield Offset(self._offset)
                    continue
                progress = replace(step[1], inode=stamp[0], stamp=())
                yield from self._records(name, step[0], progress)
        if is_complete:
            if is_open and watch.file.is_pending and progress.place[0] < stamp[1]:
                raise UnreadableText(_HELD_BACK)
            yield Offset(self._store(name, replace(progress, stamp=stamp)))
        else:
            watch.due_at = monotonic() + min(3 * (monotonic() - started_at), self._settling)

    def _types_for(self, table: FileRows) -> dict[str, str]:
        """Return the types of a file's columns, which hold those of the earlier files too."""
        known, kinds = self._offset["columns"], table.kinds()
        wider = {
            name: self.types.get(name) or self._wider(known.get(name, kind), kind)
            for name, kind in kinds.items()
            if kind
        }
        self._offset = {**self._offset, "columns": {**known, **wider}}
        return {name: wider.get(name) or known.get(name, "text") for name in kinds}

    def _records(self, name: str, batch: Batch | None, progress: Progress) -> _Items:
        if batch is None:
            yield Offset(self._store(name, progress))
            return
        known, types = self._offset["columns"], self._types_for(batch.table)
        for column, kind in batch.table.kinds().items():
            is_mixed = kind and known.get(column, kind) != kind and column not in self.types
            if is_mixed and types[column] == "text":
                self._note(
                    name,
                    f"column {column} is {kind} here and {known[column]} in earlier rows, so it is "
                    "text from now on: set its type to prevent that",
                )
        bad: list[BadRow] = []
        values, *keys = batch.records(types, self._key, bad)
        if types != self._announced:
            self._announced = types
            self.context._announce({self.topic: Announcement(types, self._key)})
        for line, data, reason in sorted(bad):
            record = SourceRecord(self.topic, data, offset=None)
            self.context.reject(record, f"{name}, line {line}: {reason}")
        headers = {changes.COLUMNS: changes.encode_columns(types)}
        if keys and not known:
            self._follow(keys[0])
        if keys and (partitioner := self.partitioner or self._offset.get("partitioner")):
            self.context._topics.place_by(self.topic, partitioner)
        if keys and (spelling := self._spelling()):
            keys = [_respelled(keys[0], spelling)]
            if spelling.form in ("bare", "array"):  # Such keys do not name their fields.
                headers[KEY] = to_json(dict.fromkeys(spelling.names)).encode()
        offset = self._store(name, progress)
        yield SourceBatch(self.topic, values, *keys, offset=offset, headers=headers)

    def _follow(self, keys: list[bytes]) -> None:
        """Record how the topic's keys were spelled and placed before these first ones."""
        if self.key_like is not None and self.partitioner is not None:
            return
        look, spelling, partitioner = self.context._topics.look(self.topic), None, None
        is_own = partial(_is_own, keys)
        try:
            if self.key_like is None:
                spelling = followed_spelling(look, self.topic, self._key, is_own, _as_setting)
            if self.partitioner is None:
                partitioner = followed_partitioner(look, self.topic)
        except ValueError as error:
            raise ConfigError(str(error)) from None
        if spelling:
            self._offset = {**self._offset, "spelling": spelling.stored()}
        if partitioner:
            self._offset = {**self._offset, "partitioner": partitioner}

    def _spelling(self) -> Spelling | None:
        stored = self._offset.get("spelling")
        return self._given_spelling or (Spelling.restored(stored) if stored else None)


def _is_own(keys: list[bytes], spelling: Spelling) -> bool:
    return _respelled(keys, spelling) == keys


def _as_setting(spelling: Spelling) -> str:
    return f"key_like={spelling.example!r}"


def _respelled(keys: list[bytes], spelling: Spelling) -> list[bytes]:
    return [spelling(from_json(key)) or b"" for key in keys]


def _shown(name: str) -> str:
    return name.encode(errors="replace").decode()


def _stamp(path: Path) -> list[int]:
    try:
        return stamp_of(path.stat())
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ELOOP):
            raise
        return []


@dataclass
class CsvSource(_FileSource, CsvFormat):
    """Sends the rows of CSV files exactly once, as JSON objects with the types of their columns.

    Line ends, delimiter, header and types are found out from each file. What had to be
    guessed is logged, and is in the status as ``notes``.

    Parameters
    ----------
    path : path
        A file or a folder. Files may be compressed with gzip.
    topic : str
        The topic to which the rows are sent.
    pattern : str, optional
        The names to read in a folder, such as ``orders-*.txt``. By default, ``.csv`` and ``.tsv``.
    key : list of str
        The columns of the records' key. If there is a key, an edited file is sent again.
    key_like : str, optional
        An example of how keys are spelled, as for `pabal.serializers.key_like`. By default they are
        JSON objects, or are spelled like the keys that the topic has when the source begins.
    partitioner : str, optional
        The partitioner for the keys, such as ``"librdkafka"``. By default it is Java's, or the one
        that has placed the keys that the topic has when the source begins.
    types : dict
        The types of some columns, such as ``{"zip": "text", "price": "decimal(8,2)"}``. In such
        columns, ``($5.00)`` is -5.00, ``12%`` is 0.12, and two-digit years are from 1969 to 2068.
    encoding : str, optional
        The encoding of the files; by default UTF-8, or what a byte order mark shows. At a line
        with other bytes, the file waits under ``problems``.
    settle_seconds : float, optional
        A last row without a line end is sent once its file has not changed for this many seconds.
        The default is 2 with ``--once`` and while a caller waits for the source to catch up;
        otherwise the row is held back, and its file is listed under ``problems``.
    max_line_bytes : int
        The maximum size of a row. The source stops reading a file at a larger row.
    delimiter : str, optional
        The character between the cells. By default, the source detects a comma, semicolon, tab or
        bar, or follows a first line ``sep=``.
    header_line : int, optional
        The number of the line with the column names; by default the first line that is not a title.
    columns : list of str
        The names of the columns, for files without a header. With ``header_line``, they replace the
        names in the header.
    decimal : {".", ","}, optional
        The decimal mark. Without it, a column with only numbers such as ``1,234`` stays text.
    date_order : {"dmy", "mdy"}, optional
        Whether the day (``"dmy"``) or the month (``"mdy"``) comes first in dates. Without it, a
        column with only dates such as ``01/02/2026`` stays text.
    null_values : list of str, optional
        The cells that are null in every column, besides empty ones. By default ``NA``, ``NULL``
        and the like, but only among numbers, times or truth values.
    totals : {"skip", "keep"}, optional
        What to do with a row such as ``Total,45``. Without it, the file waits at such a sum.

    Examples
    --------
    >>> CsvSource("exports", "orders", key=["id"], decimal=",").partitions()
    [{'path': 'exports'}]
    """

    _suffixes = (".csv", ".tsv")

    def _check_settings(self) -> None:
        super()._check_settings()
        self.check_format()

    def _rows_of(self, reader: LineReader) -> FileRows:
        known = self._offset["columns"]
        numbers = [name for name in known if known[name] in ("float64", "decimal")]
        return CsvRows(reader, self, self._key, numbers=numbers)


@dataclass
class JsonLinesSource(_FileSource):
    """Sends the objects in files of JSON lines exactly once, with the types of their fields.

    Parameters
    ----------
    path, topic, key, key_like, partitioner, types, encoding, settle_seconds, max_line_bytes
        As for `CsvSource`.
    pattern : str, optional
        The names to read in a folder. By default, ``.jsonl``, ``.ndjson`` and ``.json``.

    Examples
    --------
    >>> JsonLinesSource("events.jsonl", "events", key=["id"]).partitions()
    [{'path': 'events.jsonl'}]
    """

    _suffixes = (".jsonl", ".ndjson", ".json")
    _row_ends = (b"\n", b"\r", b"}")  # A cut object is not valid, and so never becomes a row.

    def _wider(self, old: str, new: str) -> str:
        return JsonRows.wider(old, new) or new

    def _rows_of(self, reader: LineReader) -> FileRows:
        return JsonRows(self.types)
