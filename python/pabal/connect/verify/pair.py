"""A table and its copy, with their rows in one form."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any

from pabal.connect.api import ConfigError
from pabal.connect.sinks.evolution import fold
from pabal.connect.sinks.postgres import PostgresSink
from pabal.connect.sinks.sql import SqlSink
from pabal.connect.sources.rows import CopyLines
from pabal.connect.verify.meanings import meaning
from pabal.connect.verify.originals import Original
from pabal.connect.verify.pages import LinePage, Page, ValuePage
from pabal.connect.verify.scans import COPY_SCANS, Columns, postgres_lines
from pabal.rows.changes import Row


class Pair:
    """The columns that a sink copies of a table, those of the key first.

    A table that the sink's database lacks counts as empty, and a column as null.
    """

    def __init__(self, original: Original, sink: SqlSink, progress: Callable[[str], None]) -> None:
        if not sink.deletes or sink.mode == "update" or sink.key_from in ("offset", "none"):
            raise ConfigError("with its deletes, mode or key_from, the sink keeps no equal copy")
        self.original, self._sink, self._progress = original, sink, progress
        with closing(sink.connect(read_only=True)) as database:
            self._table_of = partial(sink._table_of, database=database)
            self._table = database.describe(self._table_of(original.topic))
        self.copy = ".".join(self._table_of(original.topic))
        fields = {name: name.lower() if sink.lower_case else name for name in original.types}
        self.key = [name for name in fields if fields[name] in sink.key] or original.key
        wanted = [name for name in fields if not sink.columns or fields[name] in sink.columns]
        self._types = {name: original.types[name] for name in [*self.key, *wanted]}
        self.columns = list(self._types)
        if not self.columns:
            raise ConfigError("the sink's setting columns names none of the table's columns")
        stored = self._table.types if self._table else {}
        spelling: Callable[[str], object] = fold if database.IGNORES_CASE else str
        spelled = {spelling(name): name for name in stored}
        # The copy's names of the columns; empty for those that it lacks.
        self._names = [spelled.get(spelling(fields[name]), "") for name in self.columns]
        kinds = [stored.get(name, "any") for name in self._names]
        self._meanings = list(map(meaning, self._types.values(), kinds))
        self._key_size = len(self.key or self.columns)
        is_alike = isinstance(sink, PostgresSink) and kinds == list(self._types.values())
        self._lines = original.lines if is_alike else None

    def gaps(self) -> list[str]:
        """Return what the sink's database lacks."""
        if self._table is None:
            return [f"table {self.copy} does not exist"]
        pairs = zip(self.columns, self._names, strict=True)
        return [f"the copy has no column {column}" for column, name in pairs if not name]

    def is_copy_of(self, other: Original) -> bool:
        """Return whether the sink writes another table to the same copy."""
        with suppress(ConfigError):  # The sink has no name for it.
            return ".".join(self._table_of(other.topic)) == self.copy
        return False

    def scan_original(self) -> Iterator[Page]:
        """Read the source's table."""
        return self._pages(self.original.name, (self._lines or self.original.scan)(self.columns))

    def scan_copy(self) -> Iterator[Page]:
        """Read the sink's table."""
        return self._pages(self.copy, self._read_copy())

    def page_of(self, rows: Sequence[Row]) -> ValuePage:
        """Return the rows of change records."""
        columns = [[row.get(name) for row in rows] for name in self.columns]
        return ValuePage(columns, self._meanings, self._key_size)

    def _read_copy(self) -> Iterator[Columns | CopyLines]:
        if self._table is None:
            return
        scan = next(scan for kind, scan in COPY_SCANS.items() if isinstance(self._sink, kind))
        names = list(dict.fromkeys(filter(None, self._names))) or list(self._table.types)
        with closing(self._sink.connect(read_only=True)) as database:
            if self._lines:
                yield from postgres_lines(database, self._table, self._names)
                return
            for columns in scan(database, self._table, names):
                values = dict(zip(names, columns, strict=True))
                nulls: Sequence[Any] = [None] * len(columns[0])
                yield [values.get(name, nulls) for name in self._names]

    def _pages(self, name: str, batches: Iterable[Columns | CopyLines]) -> Iterator[Page]:
        count = 0
        for batch in batches:
            count += len(batch.lines if isinstance(batch, CopyLines) else batch[0])
            self._progress(f"reading {name}: {count:,} rows")
            if isinstance(batch, CopyLines):
                yield LinePage(batch.lines, self._types, self._meanings, self._key_size)
            else:
                yield ValuePage(batch, self._meanings, self._key_size)
