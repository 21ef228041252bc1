"""`TableSource`: polls tables through any driver of the DB-API (PEP 249).

Rows do not appear in the order of their ids or times, because a transaction that took a lower one
may commit later. So the offset has a ``floor`` that only passes values which were already in the
table ``delay`` seconds ago. The rows above it are read again at each poll, and ``sent`` has a
digest of those that are sent. If they are too many to list, they wait for the floor. Nor does the
floor pass the database's clock, so that a row from the future hides no later change.

A table is read from its start again when its ``columns`` change, or when it has lost both its
highest number and its ``first`` row, as after a truncation.
"""

from __future__ import annotations

import hashlib
import importlib
import math
import re
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import KW_ONLY, dataclass, field
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from pabal._base import real_time
from pabal.connect._api import ConfigError, Offset, Part, SourceBatch, SourceItem, secret
from pabal.connect._config.kafka_config import suggestion
from pabal.connect._drivers import quoted
from pabal.connect._sources.polling import PollingSource
from pabal.connect._sources.rows import topic_name
from pabal._rows import changes
from pabal._rows.json_values import from_json, to_json
from pabal._rows.type_names import inferred_type, is_type

PollOffset = dict[str, list[Any]]

PAGE_ROWS = 2000  # Also the most rows that an offset lists.
_NULLS_SECONDS = 300  # Between two searches for nulls, which may read the whole table.
_IN_UTC = "correct them, or poll a view that converts them to the time zone of that clock"
_ISO_DAY = re.compile(r"\d{4}-\d\d-\d\d")
_PLACEHOLDERS = {"qmark": "?", "format": "%s", "pyformat": "%s", "numeric": ":{}", "named": ":p{}"}
# Drivers for databases that have the standard's FETCH, but no LIMIT.
_WITHOUT_LIMIT = ("oracledb", "cx_Oracle", "pymssql", "mssql_python", "pyodbc", "firebird.driver")
_PARSERS: dict[str, Callable[[str], object]] = {
    "int": int,
    "float": float,
    "str": str,
    "bytes": bytes.fromhex,
    "Decimal": Decimal,
    "UUID": UUID,
    "date": date.fromisoformat,
    "datetime": datetime.fromisoformat,
}
# The types of the values that JSON does not show.
_TYPES: dict[type, str] = {
    **dict.fromkeys((bytes, bytearray, memoryview), "bytes"),
    Decimal: "decimal",
    UUID: "uuid",
    date: "date",
    time: "time",
    datetime: "timestamp",
    timedelta: "duration",
}


@dataclass
class TableSource(PollingSource[PollOffset]):
    """Sends the new and changed rows of tables or views, each state at most once, but no deletes.

    Parameters
    ----------
    driver : str
        The driver's module, e.g. ``psycopg``, ``pymysql`` or ``duckdb``.
    dsn : str, optional
        The first argument of the driver's ``connect``.
    tables : sequence of str
        Names such as ``orders`` or ``sales.orders``. Each table is a part with a task of its own.
    key : sequence of str
        The columns that identify a row.
    column : str
        An indexed column that grows with each change, such as ``updated_at``. If rows are never
        updated, it may be the key. Rows in which it is null are reported as a problem.
    delay : float
        The longest time, in seconds, that a transaction takes to commit after it has set
        ``column``. The source can miss the rows of a slower transaction.
    options : mapping
        Keyword arguments of the driver's ``connect``.
    password : str, optional
        The keyword argument ``password`` of the driver's ``connect``. It is kept secret.
    topic_prefix : str, optional
        Topics are named ``prefix.table``. The default is the connector's name.
    poll_interval : float
        Seconds between two polls.

    Examples
    --------
    >>> TableSource("sqlite3", "shop.db", tables=["orders"], column="updated_at").partitions()
    [{'table': 'orders'}]
    """

    driver: str
    dsn: str | None = field(default=None, repr=False)
    _: KW_ONLY
    tables: Sequence[str]
    key: Sequence[str] = ("id",)
    column: str | None = None
    delay: float = 10.0
    options: Mapping[str, Any] = field(default_factory=dict)
    password: str | None = secret(None)
    topic_prefix: str | None = None
    poll_interval: float = 1.0

    def __post_init__(self) -> None:
        for name, value in (("tables", self.tables), ("key", self.key)):
            if isinstance(value, str) or not value:
                raise ConfigError(f"{name} must be a list of at least one name")
        if not self.delay >= 0:
            raise ConfigError(f"delay must be 0 or more seconds, not {self.delay}")
        if self.options.keys() & {"password", "passwd"}:
            raise ConfigError("options are not kept secret: use the setting password")
        self._order = list(dict.fromkeys([self.column or self.key[0], *self.key]))
        self._resources = ExitStack()
        self._maxima: deque[tuple[float, object]] = deque()  # When the column had which maximum.
        self._types: dict[str, str] = {}  # Of the columns that have had a value.
        self._problems: dict[str, str] = {}  # By their cause.
        self._nulls_due = 0.0  # When to look for rows that polling cannot find.

    def is_local(self) -> bool:
        return self.driver in ("sqlite3", "duckdb")

    def partitions(self) -> Sequence[Part]:
        return [{"table": table} for table in dict.fromkeys(self.tables)]

    def open(self) -> None:
        try:
            module = importlib.import_module(self.driver)
        except ImportError as error:
            raise ConfigError(f"cannot import driver {self.driver} ({error}): install it") from None
        if getattr(module, "paramstyle", None) not in _PLACEHOLDERS:
            raise ConfigError(f"module {self.driver} is not a driver of the DB-API")
        self._style: str = module.paramstyle
        options = {**self.options, **({"password": self.password} if self.password else {})}
        try:
            connection = module.connect(*([self.dsn] if self.dsn else []), **options)
        except TypeError as error:
            raise ConfigError(f"{self.driver} does not take this dsn or options: {error}") from None
        self._connection = self._resources.enter_context(closing(connection))
        if self.driver == "psycopg":  # It would round the numbers in documents.
            importlib.import_module("psycopg.types.json").set_json_loads(from_json, connection)

    def close(self) -> None:
        self._resources.close()

    def check(self) -> Sequence[str]:
        with closing(self):
            self.open()
            for table in self.tables:
                self._check_columns(table)
        self._require_column()
        return [f"polls {t} by {self._order[0]} into topic {self._topic(t)}" for t in self.tables]

    def status(self) -> Mapping[str, object]:
        problem = "; ".join(filter(None, self._problems.values()))
        return {"problems": {self.context.part["table"]: problem}} if problem else {}

    def end(self) -> float:
        self._nulls_due = 0.0
        return super().end()

    def topic_config(self, topic: str) -> Mapping[str, object]:
        return changes.TOPIC_CONFIG

    def read(self, offset: PollOffset | None) -> Iterator[SourceItem[PollOffset]]:
        table = self.context.part["table"]
        self._require_column()
        current: PollOffset = {"floor": [], "sent": [], **(offset or {})}
        while True:
            if (revised := self._revised(table, current)) != current:
                current = revised
                yield Offset(current)
            self._look_for_nulls(table)
            observed, settled = self._settled(table, current)
            while settled is not None and (rows := self._page(table, current, settled)):
                item = self._unsent(table, rows, current, self._floor(rows[-1]))
                if not current["floor"]:
                    item.offset["first"] = [_digest(to_json(rows[0], unknown=str))]
                current = item.offset
                yield item
            self._complete_at = max(self._complete_at, observed)
            now = real_time.monotonic()
            rows = self._page(table, current, None)
            if len(rows) < PAGE_ROWS:
                item = self._unsent(table, rows, current, None)
                if item.offset != current:
                    current = item.offset
                    yield item
                self._complete_at = now
            yield None

    def _require_column(self) -> None:
        if self.column is None:
            raise ConfigError(
                "set column to one that grows with each change, such as updated_at, or polling "
                "would miss updates; if rows are only inserted, or to go on from the offsets of a "
                f"source that ran without it, set column={self.key[0]!r}"
            )

    def _topic(self, table: str) -> str:
        return topic_name(self.topic_prefix or self.context.name, table)

    def _revised(self, table: str, offset: PollOffset) -> PollOffset:
        """Return an offset that fits the table as it is now. Deleted numbers may be used again."""
        marks = {"columns": self._check_columns(table), "first": []}
        if offset.get("columns", marks["columns"]) != marks["columns"]:
            return self._start_over(table, "its columns have changed") | marks
        if not offset["floor"] or offset["floor"][0][:2] != [self._order[0], "int"]:
            return offset | marks
        where = " and ".join(f"{self._quoted(name)} is not null" for name in self._order)
        first, last = (self._select(table, where, [], 1, way) for way in ("asc", "desc"))
        marks["first"] = [_digest(to_json(row, unknown=str)) for row in first]
        highest = last[0][self._order[0]] if last else -math.inf
        if not isinstance(highest, int | float) or highest >= int(offset["floor"][0][2]):
            return offset | marks
        if last and offset.get("first", marks["first"]) != marks["first"]:
            return self._start_over(table, "it has lost its first and its last row") | marks
        self._maxima.clear()
        return offset | marks | {"floor": self._floor(last[0]) if last else []}

    def _start_over(self, table: str, reason: str) -> PollOffset:
        self.context.log.warning("%s is read from its start again: %s", table, reason)
        self._maxima.clear()
        return {"floor": [], "sent": []}

    def _floor(self, row: Mapping[str, object]) -> list[list[str]]:
        return [_stored(name, row[name]) for name in self._order]

    def _look_for_nulls(self, table: str) -> None:
        if (now := real_time.monotonic()) < self._nulls_due:
            return
        self._nulls_due = now + _NULLS_SECONDS
        nulls = " or ".join(f"{self._quoted(name)} is null" for name in self._order)
        query = f"select count(*) from {self._quoted(*table.split('.'))} where {nulls}"
        self._problems["nulls"] = ""
        if count := self._query(query)[1][0][0]:
            self._problems["nulls"] = (
                f"polling misses rows with null in {' or '.join(self._order)}, of which there are "
                f"{count}: give them a value, or poll a view that does"
            )

    def _maximum(self, table: str, offset: PollOffset) -> object:
        """Return the highest value of the column, apart from times in the future."""
        column, source = self._quoted(self._order[0]), f"from {self._quoted(*table.split('.'))}"
        highest = self._query(f"select max({column}) {source}")[1][0][0]
        if isinstance(highest, date):
            is_ahead = f"{column} > current_timestamp"
        elif self.driver == "sqlite3" and isinstance(highest, str) and _ISO_DAY.match(highest):
            # Texts have several spellings of a time. The first condition can use an index.
            is_ahead = f"{column} >= date('now', '-1 day') and datetime({column}) > datetime()"
        else:
            return highest
        query = f"select count(*), min({column}) {source} where {is_ahead}"
        count, first = self._query(query)[1][0]
        ahead = f"times in {self._order[0]} that are ahead of the database's clock"
        self._problems["future"] = ""
        if not count:
            return highest
        if offset["floor"] and str(first) <= offset["floor"][0][2]:
            self._problems["future"] = (
                f"polling has passed {ahead}, so it misses rows with the present time: {_IN_UTC}, "
                "and reset the offsets"
            )
        elif count >= PAGE_ROWS // 2:
            self._problems["future"] = f"{count} rows have {ahead}, and may wait for it: {_IN_UTC}"
        return self._query(f"select max({column}) {source} where not ({is_ahead})")[1][0][0]

    def _settled(self, table: str, offset: PollOffset) -> tuple[float, object]:
        """Return the latest maximum of the column that is ``delay`` old, and when it was seen."""
        now = real_time.monotonic()
        self._maxima.append((now, self._maximum(table, offset)))
        settled: tuple[float, object] = (0.0, None)
        while self._maxima and self._maxima[0][0] <= now - self.delay:
            settled = self._maxima.popleft()
        return settled

    def _unsent(
        self, table: str, rows: list[dict[str, Any]], old: PollOffset, floor: list[Any] | None
    ) -> SourceBatch[PollOffset] | Offset[PollOffset]:
        """Return the new ones of the rows up to a new ``floor``, or of all above the old one."""
        sent, digests, keys, values = set(old["sent"]), set(), [], []
        for row in rows:
            value = to_json(dict(row), unknown=str)
            digest = _digest(value)
            digests.add(digest)
            if digest not in sent:
                keys.append(to_json({name: row[name] for name in self.key}, unknown=str))
                values.append(value)
        offset = {
            **old,
            "floor": floor or old["floor"],
            "sent": sorted(sent - digests if floor else digests),
        }
        if not values:
            return Offset(offset)
        operation = changes.INSERT if self._order[0] == self.key[0] else changes.UPDATE
        headers = {
            changes.OPERATION: operation,
            changes.TABLE: table.encode(),
            changes.COLUMNS: changes.encode_columns(self._types),
        }
        return SourceBatch(self._topic(table), values, keys, offset=offset, headers=headers)

    def _page(self, table: str, offset: PollOffset, limit: object) -> list[dict[str, Any]]:
        """Return the first rows above the floor whose column is at most ``limit``."""
        parameters: list[object] = []

        def compare(name: str, operator: str, value: object) -> str:
            parameters.append(value)
            return f"{name} {operator} {_PLACEHOLDERS[self._style].format(len(parameters))}"

        def above(pairs: list[tuple[str, object]]) -> str:  # Not every database compares tuples.
            (name, value), *rest = pairs
            if not rest:
                return compare(name, ">", value)
            return (
                f"{compare(name, '>=', value)} and ({compare(name, '>', value)} or {above(rest)})"
            )

        order = [self._quoted(name) for name in self._order]
        where = f"{order[0]} is not null" if limit is None else compare(order[0], "<=", limit)
        if floor := offset["floor"]:
            if [name for name, _, _ in floor] != self._order:
                raise ConfigError("the offset belongs to another column or key: reset the offsets")
            values = [_PARSERS[kind](text) for _, kind, text in floor]
            where += f" and {above(list(zip(order, values, strict=True)))}"
        return self._select(table, where, parameters, PAGE_ROWS, "asc")

    def _select(
        self, table: str, where: str, parameters: Sequence[object], count: int, direction: str
    ) -> list[dict[str, Any]]:
        order = ", ".join(f"{self._quoted(name)} {direction}" for name in self._order)
        first = (
            "offset 0 rows fetch next {} rows only" if self.driver in _WITHOUT_LIMIT else "limit {}"
        )
        columns, rows = self._query(
            f"select * from {self._quoted(*table.split('.'))} where {where} "
            f"order by {order} {first.format(count)}",
            *parameters,
        )
        self._note_types(columns, rows)
        names = [column[0] for column in columns]
        return [dict(zip(names, row, strict=True)) for row in rows]

    def _note_types(self, columns: Sequence[Any], rows: Sequence[Any]) -> None:
        """Learn the types from the values, because the DB-API has no common names for them."""
        if not rows:
            return
        types = {}
        for column, values in zip(columns, zip(*rows, strict=True), strict=True):
            name, kind = column[0], _type_of(values) or self._types.get(column[0])
            if kind == "decimal" and is_type(exact := f"decimal({column[4]},{column[5]})"):
                kind = exact
            if kind:
                types[name] = "variant" if self._types.get(name) == "variant" else kind
        self._types = types

    def _check_columns(self, table: str) -> list[str]:
        columns, _ = self._query(f"select * from {self._quoted(*table.split('.'))} where 1 = 0")
        names = [column[0] for column in columns]
        for name in self._order:
            if name not in names:
                raise ConfigError(
                    f"table {table} has no column {name}{suggestion(name, names)}: "
                    "correct the setting key or column"
                )
        return names

    def _quoted(self, *names: str) -> str:
        is_mysql = "mysql" in self.driver.lower() or self.driver == "mariadb"
        text = quoted(*names, mark="`" if is_mysql else '"')
        return text.replace("%", "%%") if self._style.endswith("format") else text

    def _query(self, query: str, *parameters: object) -> tuple[list[Any], list[Any]]:
        named = {f"p{number}": value for number, value in enumerate(parameters, 1)}
        with closing(self._connection.cursor()) as cursor:
            cursor.execute(query, named if self._style == "named" else parameters)
            result = list(cursor.description), cursor.fetchall()
        self._connection.commit()  # The next query has to see newer rows.
        return result


def _type_of(values: Sequence[object]) -> str | None:
    """Return the type of a column with these values; None if all are null."""
    samples = {type(value): value for value in values if value is not None}
    kinds = set()
    for value in samples.values():
        kind = _TYPES.get(type(value)) or inferred_type([value])
        if getattr(value, "tzinfo", None):
            kind = "timestamptz" if kind == "timestamp" else "text"
        elif kind == "variant" and not isinstance(value, list | tuple | dict):
            kind = "text"  # Such as an address or a range.
        kinds.add(kind)
    if len(kinds) > 1:
        return "variant" if "variant" in kinds else "any"
    return next(iter(kinds), None)


def _digest(text: str) -> str:
    return hashlib.blake2b(text.encode(), digest_size=8).hexdigest()


def _stored(column: str, value: object) -> list[str]:
    """Return a value of the floor in a form that JSON keeps exactly."""
    kind = type(value).__name__
    if kind not in _PARSERS:
        raise ConfigError(f"cannot poll by column {column}: it has a value of type {kind}")
    return [column, kind, value.hex() if isinstance(value, bytes) else str(value)]
