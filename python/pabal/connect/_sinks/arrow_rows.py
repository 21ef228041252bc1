"""Turns records into an Arrow table with a column for each field of their rows.

The JSON reader of the C++ core makes all columns. Python sees only the records that it refuses, and
rewrites them for it: first without their envelopes, then with new columns and in the spelling of
their types. Importing this module needs pyarrow.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from pabal._protocol.records import TopicPartition
from pabal.connect._api import ConfigError, RecordOrPlace, require
from pabal.connect._sinks import arrow_types
from pabal.connect._sinks.arrow_types import MAX_PRECISION, arrow_type, pa
from pabal.connect._sinks.nanoseconds import keep_nanoseconds
from pabal.connect._sinks.targets import METADATA, without_metadata_names
from pabal.connect._sinks.values import (
    WIDE_DECIMAL,
    check_column_count,
    check_column_name,
    gets_base64,
    sorts_as_text,
)
from pabal._rows import changes, decoding
from pabal._rows.changes import Change, Row
from pabal._rows.json_values import to_json
from pabal._rows.layout import TYPES, Layout, layout_of
from pabal._rows.type_names import (
    declared_types,
    inferred_type,
    precision_and_scale,
    widened,
)

pc = require("pyarrow.compute", "pyarrow")

# The most that is read at a time. The first records are few, since Python learns their columns.
_FIRST_RECORDS, _CHUNK_RECORDS, _CHUNK_BYTES = 64, 16_384, 4 << 20
_METADATA_TYPES = ("text", "int64", "int64", "timestamptz", "text", "text", "text")
_METADATA_SCHEMA = pa.schema(zip(METADATA, map(arrow_type, _METADATA_TYPES), strict=True))
_REPLACED = "_replaced"  # A JSON object of the values that have a substitute in their columns.
_LAST_TIMESTAMP = 253_402_300_799_999  # The end of the year 9999, in milliseconds.


def by_partition(batch: Any) -> Iterator[tuple[TopicPartition, Any]]:
    """Yield the records of each partition in a batch of `Sink.write_arrow`, without a copy."""
    runs: dict[TopicPartition, list[Any]] = {}
    for chunk in batch.to_batches():
        topics, partitions = chunk["topic"], chunk["partition"]
        columns = (pc.dictionary_encode(topics).indices, partitions)
        start = 0
        for end in sorted(
            {end.as_py() for one in columns for end in pc.run_end_encode(one).run_ends}
        ):
            partition = TopicPartition(topics[start].as_py(), partitions[start].as_py())
            runs.setdefault(partition, []).append(chunk[start:end])
            start = end
    for partition, chunks in runs.items():
        yield partition, pa.Table.from_batches(chunks)


def next_offset(records: Any) -> int:
    """Return the offset after the records of one partition."""
    return int(records["offset"][-1].as_py()) + 1


def origins(records: Any) -> Iterator[tuple[str, changes.Headers]]:
    """Yield the topic and the headers of one record for each table that the records are from."""
    for partition, run in by_partition(records):
        for lists in run["headers"].chunks:
            for headers in _Headers(lists).examples(changes.TABLE):
                yield partition.topic, headers


class RowReader:
    """Reads the records for one table, and learns its columns.

    Parameters
    ----------
    types : mapping
        The types that the user has chosen.
    reject : callable
        Takes a record that does not fit, and the reason.
    schema : iterable of pyarrow.Field
        The columns that exist.
    widens_decimals : bool
        Whether a decimal column can get more digits later. If not, a new one gets the most.
    may_retype : bool
        Whether a column that exists gets a wider type when a value needs one.

    Attributes
    ----------
    learned : dict
        The types of new and widened columns.
    """

    def __init__(
        self,
        types: Mapping[str, str],
        reject: Callable[[RecordOrPlace, str], None],
        schema: Sequence[Any] = (),
        *,
        widens_decimals: bool = True,
        may_retype: bool = False,
    ) -> None:
        self.learned: dict[str, str] = {}
        self._chosen = types
        self._reject = reject
        self._fixed = {field.name: field for field in schema if field.name not in METADATA}
        self._widens_decimals = widens_decimals
        self._may_retype = may_retype
        self._declared: dict[str, str] = {}  # By the latest records that declare types.
        self._of_frames: set[str] = set()  # Earlier releases have stored their bytes as text.
        self._pieces: list[Any] = []
        self._order: list[Any] = []  # For the last pieces, the indexes of their rows in the chunk.

    def read(self, records: Any) -> Any:
        """Return the rows of all records that fit; None if none does."""
        most = min(_CHUNK_RECORDS, len(records) * _CHUNK_BYTES // records["value"].nbytes + 1)
        start = 0
        while start < len(records):
            count = most if self._pieces else min(most, _FIRST_RECORDS + start)
            (chunk,) = records.slice(start, count).combine_chunks().to_batches()
            self._add(chunk)
            start += count
        pieces, self._pieces = self._pieces, []
        return pa.Table.from_batches(pieces) if pieces else None

    def warnings(self, rows: Any, *, is_log: bool = True) -> Iterator[str]:
        """Yield what a reader might mistake in these rows. Refuse bytes in a column of text."""
        if rows["_unchanged"].null_count < len(rows):
            remedy = (
                "so queries have to take it from earlier rows"
                if is_log
                else "if the table lacks the earlier row: run pabal connect snapshot"
            )
            yield (
                "updates leave out large values that they did not change; such a column is null "
                f"and is listed in _unchanged, {remedy}"
            )
        for name, kind in zip(rows.schema.names, rows.schema.types, strict=True):
            if kind in arrow_types.TEXTS and name not in self._chosen:
                if (declared := self._declared.get(name, "")).startswith("decimal"):
                    yield sorts_as_text(name)
                elif declared == "bytes" and name not in self._of_frames:
                    raise ConfigError(gets_base64(name))

    def _add(self, records: Any) -> None:
        self._order = []
        reasons = dict.fromkeys(range(len(records)), "")
        with suppress(ValueError):
            reasons = self._add_plain(records)
        if not reasons:
            return
        decoded, reasons = _decoded(records, sorted(reasons))
        keep_nanoseconds(decoded.values(), {*self._fixed, *self.learned})
        reasons |= self._add_respelled(records, self._add_opened(records, decoded))
        if (count := len(self._order)) > 1:
            rows = pa.Table.from_batches(self._pieces[-count:])
            self._pieces[-count:] = rows.take(
                pc.sort_indices(pa.concat_arrays(self._order))
            ).to_batches()
        for index, reason in sorted(reasons.items()):
            topic, partition, offset = (column[index].as_py() for column in records.columns[:3])
            self._reject((topic, partition, offset), reason)

    def _add_plain(self, records: Any) -> dict[int, str]:
        """Add the records whose values are rows. Raise a `ValueError` if a header is unusual."""
        values, headers = records["value"], _Headers(records["headers"])
        operations = headers.column(changes.OPERATION)
        unchanged = headers.column(changes.UNCHANGED)
        if set(headers.distinct(changes.OPERATION)).difference(changes.OPERATIONS):
            raise ValueError("unknown operation")
        if pc.and_(operations.is_null(), unchanged.is_valid()).true_count:
            raise ValueError("unchanged columns without an operation")
        for header in headers.distinct(changes.UNCHANGED):
            changes.names_in({changes.UNCHANGED: header}, changes.UNCHANGED)
        layouts = [*map(layout_of, headers.examples(changes.COLUMNS) + headers.examples(TYPES))]
        declared = declared_types(layout.type_names for layout in layouts if layout.is_complete)
        for layout in layouts:
            if not layout.is_complete:
                self._of_frames.update(layout.columns)
                declared = declared_types([declared, _lake_types(layout, layout.type_names)])
                if not declared.keys() <= {*self._fixed, *self.learned}:
                    raise ValueError("only a row has the order of the new columns")
        learned = self._learn(declared, {})
        markers = decoding.markers({*self._fixed, *learned}, operations.null_count > 0)
        if values.null_count:
            is_change = pc.or_(operations.is_valid(), headers.column(changes.COLUMNS).is_valid())
            before = pc.if_else(is_change, headers.column(changes.BEFORE), None)
            operations = pc.if_else(values.is_null(), changes.DELETE, operations)
            values = pc.coalesce(values, before, records["key"])
        metadata = [*_places(records), operations, unchanged]
        return self._append(learned, values, metadata, _indexes(len(records)), markers)

    def _add_opened(self, records: Any, decoded: Mapping[int, Change]) -> dict[int, Change]:
        """Add the rows that fit the known columns as they are, and return the other changes."""
        texts: dict[int, bytes] = {}
        known: Mapping[str, str] | None = None
        for index, change in decoded.items():
            with suppress(ValueError):
                if change.types == known or self._learn(change.types, {}) == self.learned:
                    known = change.types
                    texts[index] = to_json(without_metadata_names(change.logged_row())).encode()
        refused = self._add_texts(self.learned, records, decoded, texts)
        return {at: change for at, change in decoded.items() if at in refused or at not in texts}

    def _add_respelled(self, records: Any, decoded: Mapping[int, Change]) -> dict[int, str]:
        """Add rows with the columns and spellings that they need, and return why others fail."""
        reasons: dict[int, str] = {}
        texts: dict[int, bytes] = {}
        for index, change in decoded.items():
            try:
                learned, text = self._respelled(change)
                if learned == self.learned:
                    texts[index] = text
                    continue
                reasons |= self._add_texts(self.learned, records, decoded, texts)
                texts = {}
                reasons |= self._add_texts(learned, records, decoded, {index: text})
            except ValueError as error:
                reasons[index] = str(error)
        return reasons | self._add_texts(self.learned, records, decoded, texts)

    def _respelled(self, change: Change) -> tuple[dict[str, str], bytes]:
        change = self._in_known_case(change)
        row = without_metadata_names(change.logged_row())
        learned = self._learn(change.types, row, not change.layout.is_complete)
        written, replaced = {}, {}
        for name, value in row.items():
            if value is None:
                continue
            is_deep = change.operation and _has_further_dimension(value, change.types.get(name, ""))
            if is_deep and pa.types.is_nested(self._field(name, learned).type):
                replaced[name] = value
                continue
            try:
                written[name], is_replaced = self._value(name, value, learned)
            except ValueError:
                old = arrow_types.field_to_read(self._field(name, learned), "").type.name
                is_fraction = old == "int64" and isinstance(value, float)
                kind = change.types.get(name) or ("float64" if is_fraction else "")
                is_open = self._may_retype or name not in self._fixed and old == WIDE_DECIMAL
                if not (is_open and kind) or name in self._chosen:
                    raise
                learned[name] = self._wide_enough(old, kind)
                written[name], is_replaced = self._value(name, value, learned)
            if is_replaced:
                replaced[name] = value
        if replaced:
            if _REPLACED in written:
                raise ValueError(f"column {_REPLACED} is needed for the values {to_json(replaced)}")
            written[_REPLACED] = replaced
            learned = self._learn(change.types, row | {_REPLACED: replaced}) | learned
        return learned, to_json(written).encode()

    def _in_known_case(self, change: Change) -> Change:
        """Spell declared columns as the table does, where a source has changed only their case."""
        columns, names = {*self._fixed, *self.learned}, set(change.types)
        spellings = {column.lower(): column for column in columns - names}
        if spellings.keys().isdisjoint(name.lower() for name in names - columns):
            return change
        _check_names(sorted({*names, *change.logged_row()}))
        return change.renamed(lambda name: spellings.get(name.lower(), name))

    def _value(self, name: str, value: object, learned: Mapping[str, str]) -> tuple[object, bool]:
        """Return a value as its column takes it, and whether that is a substitute."""
        field = arrow_types.field_to_read(self._field(name, learned), self._declared.get(name, ""))
        substitute = arrow_types.with_substitutes(value, field.type)
        is_replaced = substitute is not value and substitute != value
        return arrow_types.respelled(substitute, field), is_replaced

    def _learn(
        self, declared: Mapping[str, str], row: Row, is_partial: bool = False
    ) -> dict[str, str]:
        """Return `learned` with the columns and the wider types that a row needs."""
        declared = without_metadata_names(dict(declared))
        learned = dict(self.learned)
        names = row if row.keys() > declared.keys() and is_partial else declared | row
        check_column_count(len({*names, *learned, *self._fixed}))
        for name in names:
            old = learned.get(name)
            if name in self._fixed:
                if name in declared and self._has_more_digits(name, declared[name], learned):
                    learned[name] = declared[name]
            elif name in self._chosen:
                learned[name] = self._chosen[name]
            elif name in declared:
                is_unsized = declared[name] == "decimal" and old in (None, WIDE_DECIMAL)
                new = WIDE_DECIMAL if is_unsized else declared[name]
                learned[name] = self._wide_enough(old or new, new)
            elif old in (None, "int64"):
                kind = inferred_type([row[name]])
                if kind and (old is None or kind == "float64"):
                    learned[name] = kind
        if len(learned) > len(self.learned):
            _check_names([*METADATA, *self._fixed, *learned])
        self._declared |= {**declared, **self._chosen}
        return learned

    def _has_more_digits(self, name: str, kind: str, learned: Mapping[str, str]) -> bool:
        if not self._widens_decimals or name in self._chosen or not kind.startswith("decimal("):
            return False
        return arrow_types.has_more_digits(arrow_type(kind), self._field(name, learned).type)

    def _wide_enough(self, old: str, new: str) -> str:
        kind = widened(old, new)
        digits = None if self._widens_decimals else precision_and_scale(new.rstrip("[]"))
        if digits and digits[0] <= MAX_PRECISION:
            return re.sub(r"(?<=decimal\()\d+", str(MAX_PRECISION), kind)
        return kind

    def _field(self, name: str, learned: Mapping[str, str]) -> Any:
        if name not in learned:
            return self._fixed[name]
        nullable = name not in self._fixed or self._fixed[name].nullable
        return pa.field(name, arrow_type(learned[name]), nullable)

    def _add_texts(
        self,
        learned: dict[str, str],
        records: Any,
        decoded: Mapping[int, Change],
        texts: Mapping[int, bytes],
    ) -> dict[int, str]:
        if not texts:
            return {}
        indexes, chosen = pa.array(list(texts)), [decoded[index] for index in texts]
        operations = pa.array([change.operation for change in chosen])
        unchanged = pa.array([to_json(one.unchanged) if one.unchanged else None for one in chosen])
        places = [column.take(indexes) for column in _places(records)]
        values = pa.array(texts.values(), pa.large_binary())
        return self._append(learned, values, [*places, operations, unchanged], indexes)

    def _append(
        self,
        learned: dict[str, str],
        values: Any,
        metadata: Sequence[Any],
        indexes: Any,
        markers: Sequence[bytes] = (),
    ) -> dict[int, str]:
        """Add the values that fit, and return the reasons for the others by their ``indexes``.

        Nothing changes if none fits, so a refused record leaves no column behind.
        """
        fields = [self._field(name, learned) for name in {**self._fixed, **learned}]
        columns, refused = arrow_types.read_json(values, fields, self._declared, markers)
        rows = pa.array(list(refused), pa.int64())
        reasons = dict(zip(indexes.take(rows).to_pylist(), refused.values(), strict=True))
        if len(refused) < len(values):
            schema, kinds = pa.schema([*fields, *_METADATA_SCHEMA]), _METADATA_SCHEMA.types
            columns += (one.cast(kind) for one, kind in zip(metadata, kinds, strict=True))
            piece = pa.record_batch(columns, schema=schema)
            if refused:
                fits = pc.invert(pc.is_in(_indexes(len(values)), rows))
                piece, indexes = piece.filter(fits), indexes.filter(fits)
            if learned != self.learned:
                self._pieces = [with_schema(old, schema) for old in self._pieces]
            self._pieces.append(piece)
            self._order.append(indexes)
            self.learned = learned
        return reasons


def _lake_types(layout: Layout, types: Mapping[str, str]) -> Mapping[str, str]:
    """Lakes have no durations. Those of `Topic.write` are always seconds, so they need no text."""
    if layout.is_complete:
        return types
    return {name: kind.replace("duration", "float64") for name, kind in types.items()}


def _has_further_dimension(value: object, kind: str) -> bool:
    """PostgreSQL's types do not say how many dimensions an array has."""
    is_flat = kind.count("[]") == 1 and not kind.startswith("variant")
    return is_flat and isinstance(value, list) and list in map(type, value)


def _indexes(count: int) -> Any:
    return pc.cumulative_sum(pa.repeat(1, count), start=-1)


def _decoded(records: Any, indexes: Sequence[int]) -> tuple[dict[int, Change], dict[int, str]]:
    """Return the changes in some records, and the reasons for those that have none."""
    columns = (records[name].take(indexes).to_pylist() for name in ("key", "value", "headers"))
    decoded, reasons = {}, {}
    for index, key, value, listed in zip(indexes, *columns, strict=True):
        headers = [(header["key"], header["value"]) for header in listed]
        try:
            decoded[index] = change = decoding.decode(key, value, headers, lazy_key=True)
            change.types = _lake_types(change.layout, change.types)
        except ValueError as error:
            reasons[index] = str(error)
    return decoded, reasons


def with_schema(rows: Any, schema: Any) -> Any:
    """Return rows with wider types, and with nulls in new columns."""
    old = dict(zip(rows.schema.names, rows.columns, strict=True))
    nulls = pa.nulls(len(rows))
    columns = [arrow_types.widened_column(old.get(field.name, nulls), field) for field in schema]
    return pa.record_batch(columns, schema=schema)


def in_groups(batches: Iterable[Any], group_bytes: int) -> Iterator[list[Any]]:
    """Yield Arrow batches in lists of about so many bytes."""
    group, size = [], 0
    for batch in batches:
        group.append(batch)
        if (size := size + batch.nbytes) >= group_bytes:
            yield group
            group, size = [], 0
    if group:
        yield group


def _check_names(names: Sequence[str]) -> None:
    spellings: dict[str, str] = {}
    for name in names:
        check_column_name(name)
        if (other := spellings.setdefault(name.lower(), name)) != name:
            raise ValueError(f"the names of columns {other} and {name} differ only in case")


def _places(records: Any) -> list[Any]:
    """Return the columns for topic, partition, offset, timestamp and key."""
    try:
        keys = records["key"].cast(pa.string())
    except pa.ArrowInvalid:
        listed = records["key"].to_pylist()
        keys = pa.array([None if key is None else decoding.key_text(key) for key in listed])
    # Producers can send any number, e.g. nanoseconds by mistake.
    is_time = pc.less_equal(records["timestamp"].cast(pa.int64()), _LAST_TIMESTAMP)
    timestamps = pc.if_else(is_time, records["timestamp"], None)
    return [records["topic"], records["partition"], records["offset"], timestamps, keys]


class _Headers:
    """The headers of some records, by name."""

    def __init__(self, lists: Any) -> None:
        self._lists, self._count = lists, len(lists)
        self._names, self._values = lists.flatten().flatten()
        self._rows = pc.list_parent_indices(lists)

    def distinct(self, name: str) -> list[bytes]:
        """Return the different values of a header."""
        runs = pc.run_end_encode(self._values.take(self._positions(name)))  # Cheaper than hashing.
        return list(runs.values.unique().drop_null().to_pylist())

    def examples(self, name: str) -> list[changes.Headers]:
        """Return all headers of one record for each of the `distinct` values of a header."""
        positions = self._positions(name)
        runs = pc.run_end_encode(self._values.take(positions))
        ends = runs.run_ends.take(pc.index_in(runs.values.unique(), runs.values))
        rows = self._rows.take(positions.take(pc.subtract(ends, 1)))
        lists = self._lists.take(rows).to_pylist()
        return [[(header["key"], header["value"]) for header in own] for own in lists]

    def _positions(self, name: str) -> Any:
        return pc.indices_nonzero(pc.equal(self._names, pa.scalar(name, self._names.type)))

    def column(self, name: str) -> Any:
        """Return each record's value of a header; null where it has none."""
        indexes = self._positions(name)
        rows, values = self._rows.take(indexes), self._values.take(indexes)
        if len(rows) == 0:
            return pa.nulls(self._count, values.type)
        if len(rows) > 1 and pc.min(pc.pairwise_diff(rows)).as_py() == 0:
            raise ValueError(f"the header {name} is repeated")
        if len(rows) == self._count:
            return values
        return values.take(pc.index_in(_indexes(self._count), rows))
