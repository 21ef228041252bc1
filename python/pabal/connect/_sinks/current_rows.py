"""Reduces the changes of a batch to what a lake's table needs to hold the current rows.

The column ``_key`` identifies a row. As it has the whole key of the record, a composite key, a key
with a null and a table that gets another key need no special care. Where the header ``row_key``
names columns, it has their values instead. Keys that are spelled differently but have the same
value are one row, which gets the newest spelling. This module needs pyarrow.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from pabal._keys.equal_keys import EqualKeys, pattern_of
from pabal._keys.values import row_identity
from pabal._rows.changes import POSITION, Headers
from pabal._rows.decoding import DELETED, is_marked_delete
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import KEY_COLUMNS, ROW_KEY, layout_of
from pabal.connect._api import ConfigError, RecordOrPlace
from pabal.connect._sinks.arrow_rows import by_partition, in_groups, pc, with_schema
from pabal.connect._sinks.arrow_types import pa
from pabal.connect._sinks.targets import without_metadata_names
from pabal.connect._tasks.key_order import altered_keys

# Yields the rows of a table in Arrow batches: with some columns, or with all.
Scan = Callable[[Sequence[str] | None], Iterator[Any]]

_IDENTIFYING = ["_key", "_topic", "_partition", "_timestamp", "_op"]
_GROUP_BYTES = 16 << 20
_CHUNK_RECORDS = 16_384  # The most that are Python objects at a time.


class Merge(NamedTuple):
    """What a commit does to a table."""

    rows: Any  # The newest change of each key, deletes for its other spellings, and keyless rows.
    replaced_keys: Any  # Those of their keys that the table has. Each delete has one of them.


def with_row_keys(records: Any, reject: Callable[[RecordOrPlace, str], None]) -> Any:
    """Return records whose keys identify their rows, and reject those that can have none."""
    if not _has_header(records, ROW_KEY):
        return records
    keys: list[bytes | None] = []
    is_kept = [True] * len(records)
    for batch in records.to_batches(_CHUNK_RECORDS):
        for one in batch.drop_columns(["timestamp"]).to_pylist():
            try:
                keys.append(_row_key(one))
            except ValueError as error:
                reject((one["topic"], one["partition"], one["offset"]), str(error))
                is_kept[len(keys)] = False
                keys.append(None)
    column = pa.array(keys, records["key"].type)
    return records.set_column(records.schema.get_field_index("key"), "key", column).filter(is_kept)


def without_marked_rows(records: Any) -> Any:
    """Return records with a tombstone in place of each row that Debezium has marked as deleted."""
    is_suspect = pc.and_(pc.match_substring(records["value"], DELETED), records["key"].is_valid())
    if not pc.any(is_suspect := is_suspect.fill_null(False).combine_chunks()).as_py():
        return records
    suspects = records.select(["value", "headers"]).filter(is_suspect).to_pylist()
    marks = [is_marked_delete(one["value"], _headers(one)) for one in suspects]
    is_marked = pc.replace_with_mask(is_suspect, is_suspect, pa.array(marks))
    values = pc.if_else(is_marked, None, records["value"])
    return records.set_column(records.schema.get_field_index("value"), "value", values)


def foreign_topics(records: Any) -> set[str]:
    """Return the topics whose keys have to be compared by value.

    When pabal's sources and programs respell a key, they delete the old spelling, and that
    tombstone must not delete the new row.
    """
    runs = dict(by_partition(records))
    own = {at.topic for at in runs if _has_header(runs[at], POSITION, KEY_COLUMNS, ROW_KEY)}
    return {at.topic for at in runs} - own


def _has_header(records: Any, *wanted: str) -> bool:
    names = pc.struct_field(pc.list_flatten(records["headers"]), "key")
    return bool(pc.any(pc.is_in(names, pa.array(wanted, names.type))).as_py())


def _headers(record: dict[str, Any]) -> Headers:
    return [(header["key"], header["value"]) for header in record["headers"]]


def _row_key(record: dict[str, Any]) -> bytes | None:
    key: bytes | None = record["key"]
    if layout_of(headers := _headers(record)).row_key is None:
        return key
    return row_identity(key, record["value"], headers)


def plan_merge(changes: Any, scan: Scan, topics: Iterable[str]) -> Merge:
    """Return the net effect on a table of changes that `RowReader` has read.

    The keys of ``topics`` are compared by value.
    """
    has_unchanged = changes["_unchanged"].null_count < len(changes)
    columns = changes.schema.names if has_unchanged else _IDENTIFYING
    aliases = _Aliases(changes, topics)
    stored = _stored(changes.select(columns), scan(None if has_unchanged else columns), aliases)
    versions = pa.concat_tables([stored, changes.select(columns)])
    is_delete = [operation == "delete" for operation in versions["_op"].to_pylist()]
    keys, first_of = versions["_key"].to_pylist(), aliases.first_of
    earlier, newest = _succession(versions, keys, first_of, is_delete)
    stored_keys = set(keys[: len(stored)])
    changed = {key: at for key, at in newest.items() if at >= len(stored)}
    places = sorted(at for at in changed.values() if keys[at] in stored_keys or not is_delete[at])
    if has_unchanged:
        rows = _completed(versions, places, earlier)
    else:
        rows = changes.take(pa.array([at - len(stored) for at in places], pa.int64()))
    replaced = {key for key in stored_keys if first_of.get(key, key) in changed}
    if respelled := sorted(replaced.difference(map(keys.__getitem__, places))):
        deletes = pa.table({"_key": respelled, "_op": ["delete"] * len(respelled)})
        batches = [with_schema(batch, rows.schema) for batch in deletes.to_batches()]
        rows = pa.concat_tables([rows, pa.Table.from_batches(batches)])
    return Merge(rows, pa.array(sorted(replaced), pa.string()))


class _Aliases:
    """Finds the other spellings of the keys of some changes, each within its own topic."""

    def __init__(self, changes: Any, topics: Iterable[str]) -> None:
        self.first_of: dict[str, str] = {}  # The first key among the changes with the same value.
        self._keys: dict[str, Any] = {}  # Of the changes, by topic.
        self._spellings: dict[str, str] = {}  # For each topic whose changes have only one.
        self._finders: dict[str, EqualKeys] = {}
        for topic in topics:
            keys = changes["_key"].filter(pc.equal(changes["_topic"], topic)).drop_null()
            if len(keys):
                self._keys[topic] = keys
                spelling = f"^(?:{pattern_of(keys[0].as_py())})$"
                if pc.all(pc.match_substring_regex(keys, spelling)).as_py():
                    self._spellings[topic] = spelling
                else:
                    self._find(topic, keys)

    def among(self, rows: Any) -> list[str]:
        """Return keys of stored rows that equal a key of the changes, if not as text."""
        found: list[str] = []
        for topic in self._keys:
            keys = rows["_key"].filter(pc.equal(rows["_topic"], topic)).drop_null()
            if topic in self._spellings:
                keys = keys.filter(
                    pc.invert(pc.match_substring_regex(keys, self._spellings[topic]))
                )
            if len(keys):
                found += self._find(topic, keys)
        return found

    def _find(self, topic: str, keys: Any) -> dict[str, str]:
        if topic not in self._finders:
            self._finders[topic] = EqualKeys(self._keys[topic].to_pylist())
        self.first_of |= (found := self._finders[topic].find(keys.to_pylist()))
        if reason := altered_keys(topic, self._finders[topic].history):
            raise ConfigError(reason)
        return found


def _stored(changes: Any, batches: Iterator[Any], aliases: _Aliases) -> Any:
    """Return the rows that have the key of a change, with the columns of the changes."""
    keys = changes["_key"].unique().drop_null()
    found: list[Any] = []
    # The keys are hashed anew for each call, so small batches are joined.
    for group in in_groups(batches, _GROUP_BYTES):
        rows = pa.Table.from_batches([with_schema(batch, changes.schema) for batch in group])
        wanted = pa.concat_arrays([keys, pa.array(aliases.among(rows), keys.type)])
        found += rows.filter(pc.is_in(rows["_key"], wanted)).to_batches()
    return pa.Table.from_batches(found, changes.schema)


def _succession(
    versions: Any,
    keys: Sequence[str | None],
    first_of: Mapping[str, str],
    is_delete: Sequence[bool],
) -> tuple[dict[int, int], dict[str | int, int]]:
    """Return the index of the row that each version replaces, and of the newest of each key.

    A row without a key is listed under its index.
    """
    partitions = versions["_partition"].to_pylist()
    times = versions["_timestamp"].cast(pa.int64()).fill_null(0).to_pylist()
    earlier: dict[int, int] = {}
    newest: dict[str | int, int] = {}
    for at, spelled in enumerate(keys):
        key = spelled and first_of.get(spelled, spelled)
        if key is None and is_delete[at]:
            raise ConfigError(
                "mode upsert needs a key to delete a row: give the source's table a primary key, "
                "or use mode append"
            )
        if key is not None and (old := newest.get(key)) is not None:
            # A key moves to another partition if its type changes, or if partitions are added.
            # In the first case, the source sends the delete before the new row.
            # But the worker has put other spellings in order, even within a millisecond.
            is_late_delete = is_delete[at] and not is_delete[old] and spelled == keys[old]
            is_older = times[at] < times[old] or (times[at] == times[old] and is_late_delete)
            if is_older and partitions[at] != partitions[old]:
                continue
            if not is_delete[old]:
                earlier[at] = old
        newest[at if key is None else key] = at
    return earlier, newest


def _completed(versions: Any, places: Sequence[int], earlier: dict[int, int]) -> Any:
    """Return some versions, with the values of earlier ones in the columns that they left out."""
    listed = versions["_unchanged"].to_pylist()
    left_out: dict[str | None, list[str]] = {text: from_json(text) for text in set(listed) if text}
    left_out[None] = []
    spellings = {name.lower(): name for name in versions.schema.names}
    origins: dict[str, list[int]] = {}  # For some columns, the version that has each value.
    lacking: list[str | None] = []
    for row, place in enumerate(places):
        unknown = []
        for name in left_out[listed[place]]:
            origin: int | None = place
            while origin is not None and name in left_out[listed[origin]]:
                origin = earlier.get(origin)
            (column,) = without_metadata_names({name: None})
            if origin is None or column.lower() not in spellings:
                unknown.append(name)
                continue
            if (column := spellings[column.lower()]) not in origins:
                origins[column] = list(places)
            origins[column][row] = origin
        lacking.append(to_json(unknown) if unknown else None)
    columns = {
        name: versions[name].take(pa.array(origins.get(name, places), pa.int64()))
        for name in versions.schema.names
    }
    return pa.table(columns | {"_unchanged": pa.array(lacking, pa.string())}, versions.schema)
