"""A table and its copy, with their rows in one form."""

import copy
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial

from pabal._rows.changes import Row
from pabal.connect._api import ConfigError
from pabal.connect._sinks.database import Database
from pabal.connect._sinks.evolution import fold
from pabal.connect._sinks.sql import SqlSink
from pabal.connect._verify.canonical_values import ABSENT, meaning
from pabal.connect._verify.copy_format import Columns, Lines
from pabal.connect._verify.row_pages import LinePage, Page, ValuePage
from pabal.connect._verify.scans import SCANNERS
from pabal.connect._verify.source_tables import Original


class Pair:
    """The columns that a sink copies of a table. A missing copy counts as empty."""

    def __init__(self, original: Original, sink: SqlSink, progress: Callable[[str], None]) -> None:
        scanner = next((SCANNERS[kind] for kind in SCANNERS if isinstance(sink, kind)), None)
        if scanner is None:
            raise ConfigError(f"{type(sink).__name__} keeps no table of a database")
        if sink.deletes is False or sink.mode == "update" or sink.key_from in ("offset", "none"):
            raise ConfigError("with its deletes, mode or key_from, the sink keeps no equal copy")
        self.original, self._sink, self._scanner, self._progress = original, sink, scanner, progress
        # The names of the columns in the sink's settings.
        fields = {name: name.lower() if sink.lower_case else name for name in original.types}
        self.key = [name for name in fields if fields[name] in sink.key] or original.key
        self._types = {
            name: kind
            for name, kind in original.types.items()
            if name in self.key or not sink.columns or fields[name] in sink.columns
        }
        self.columns = list(self._types)
        if not self.columns:
            raise ConfigError("the sink's setting columns names none of the table's columns")
        self.key_places = list(map(self.columns.index, self.key or self.columns))
        with closing(sink.connect(read_only=True)) as database:
            self._table_of = partial(sink._table_of, database=database)
            self._table = database.describe(self._table_of(original.topic))
            stored = self._table.types if self._table else {}
            spelling: Callable[[str], object] = fold if database.IGNORES_CASE else str
            spelled = {spelling(name): name for name in stored}
            # The copy's names of the columns; empty for those that it lacks.
            self._names = [spelled.get(spelling(fields[name]), "") for name in self.columns]
            self._kinds = dict(zip(self._names, self._types.values(), strict=True))
            self.has_lines = self._can_compare_lines(database)
        self.copy = ".".join(self._table_of(original.topic))
        kinds = [stored.get(name, "any") for name in self._names]
        self._meanings = list(map(meaning, self._types.values(), kinds, strict=False))

    def _can_compare_lines(self, database: Database) -> bool:
        is_whole = len(self._kinds.keys() - {""}) == len(self.original.types)
        if not (self._table and self.original.lines and is_whole):
            return False
        scanner = self._scanner(database, self._table)
        return all(
            scanner.has_lines(name, kind, is_key=place in self.key_places)
            for place, (name, kind) in enumerate(self._kinds.items())
        )

    def without_lines(self) -> Pair:
        """Return this pair with scans that yield values."""
        other = copy.copy(self)
        other.has_lines = False
        return other

    def has_columns_of(self, other: Pair) -> bool:
        """Return whether neither table was altered between the descriptions of two pairs."""
        return (self.original, self._table) == (other.original, other._table)

    def gaps(self) -> list[str]:
        """Return what the sink's database lacks."""
        if self._table is None:
            return [f"table {self.copy} does not exist"]
        pairs = zip(self.columns, self._names, strict=True)
        return [f"the copy has no column {column}" for column, name in pairs if not name]

    def shares_copy_with(self, other: Original) -> bool:
        """Return whether the sink writes another table to the same copy."""
        with suppress(ConfigError):  # The sink has no name for it.
            return ".".join(self._table_of(other.topic)) == self.copy
        return False

    def scan_original(self) -> Iterator[Page]:
        """Read the source's table."""
        original = self.original
        if self.has_lines and original.lines:
            return self._line_pages(original.name, original.lines())
        return self._value_pages(original.name, original.scan(self.columns))

    def scan_copy(self) -> Iterator[Page]:
        """Read the sink's table."""
        if self._table is None:
            return
        with closing(self._sink.connect(read_only=True)) as database:
            scanner = self._scanner(database, self._table)
            if self.has_lines:
                yield from self._line_pages(self.copy, scanner.lines(self._kinds))
                return
            names = list(filter(None, self._kinds)) or list(self._table.types)
            batches = (self._completed(names, columns) for columns in scanner.columns(names))
            yield from self._value_pages(self.copy, batches)

    def page_of(self, rows: Sequence[Row]) -> ValuePage:
        """Return the rows of change records."""
        columns = [[row.get(name) for row in rows] for name in self.columns]
        return ValuePage(columns, self._meanings, self.key_places)

    def _completed(self, names: Sequence[str], columns: Columns) -> Columns:
        """Add the columns that the copy lacks. Without a type, a sink creates none for nulls."""
        values = dict(zip(names, columns, strict=True))
        return [
            values.get(name) or [None if kind == "any" else ABSENT] * len(columns[0])
            for name, kind in zip(self._names, self._types.values(), strict=True)
        ]

    def _line_pages(self, name: str, batches: Iterable[Lines]) -> Iterator[Page]:
        count = 0
        for lines in batches:
            count += len(lines)
            self._progress(f"reading {name}: {count:,} rows")
            yield LinePage(lines, self._types, self._meanings, self.key_places)

    def _value_pages(self, name: str, batches: Iterable[Columns]) -> Iterator[Page]:
        count = 0
        for columns in batches:
            count += len(columns[0])
            self._progress(f"reading {name}: {count:,} rows")
            yield ValuePage(columns, self._meanings, self.key_places)
