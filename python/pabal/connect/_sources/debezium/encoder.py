"""Records as Debezium writes them with Kafka Connect's JSON converter."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from pabal._base import real_time
from pabal.connect._api import ConfigError
from pabal.connect._repair.table_topics import Origin
from pabal.connect._sources.debezium.options import (
    ENVELOPE_FIELDS,
    SOURCE_FIELDS,
    AddedField,
    Options,
)
from pabal.connect._sources.debezium.values import Schema, representation
from pabal.connect._sources.rows import (
    Batch,
    Column,
    CopyLines,
    HeaderList,
    JsonObject,
    Message,
    Messages,
    Row,
    Table,
    ToJson,
    Transaction,
    base64_json,
    keys_and_values,
    legal_topic,
)
from pabal._rows.announced_columns import Announcement
from pabal._rows.changes import DEBEZIUM_VERSION
from pabal._rows.connect_json import fields_of, type_of

_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
# The fields of `source` that differ between the databases.
_POSTGRES_FIELDS = ("txId", "lsn", "xmin")
_MYSQL_FIELDS = ("server_id", "gtid", "file", "pos", "row", "thread", "query")
# What stands in an old row for a column that the log lacks, and that must not be null.
_ZEROS = {
    "boolean": "f",
    "text": "",
    "json": "",
    "uuid": "",
    "bytes": "\\x",
    "date": "1970-01-01",
    "time": "00:00:00",
    "timestamp": "1970-01-01 00:00:00",
    "timestamptz": "1970-01-01 00:00:00+00",
}


class DebeziumEncoder:
    """The `Encoder` for Debezium's envelope, or for what ExtractNewRecordState leaves of it."""

    def __init__(
        self,
        server: str,
        table: Table,
        selected: Sequence[Column],
        origin: Mapping[str, object],
        options: Options,
    ) -> None:
        self._server = server
        self._table = table
        self._origin = origin
        self._options = options
        self.topic = legal_topic(
            options.delimiter.join((server, table.schema, table.name))
        )
        self._name = options.schema_name(self.topic)
        self._key_additions: dict[str, str] = {}
        for pattern, replacement, key_field in options.routes:
            if match := pattern.fullmatch(self.topic):
                if key_field:
                    self._key_additions[key_field] = self.topic
                self.topic = match.expand(replacement)
        unwrap = options.unwrap
        self.origin = Origin(
            str(table),
            self.topic,
            server,
            is_alone=self.topic == self._name,
            has_deletes="d" not in options.skipped
            and (unwrap is None or unwrap.deletes != "drop" or unwrap.keeps_tombstones),
            has_tombstones=options.tombstones and (unwrap is None or unwrap.keeps_tombstones),
        )
        self._value, value_fields = self._object(selected)
        self._key, key_fields = self._object(self._key_columns())
        self._key_schema = self._value_schema = ""
        if options.key_schemas and key_fields:
            self._key_schema = _json(self._describe_key(key_fields))
        self.announcement = Announcement({}, [], "debezium")  # Without a schema, types are lost.
        if options.value_schemas:
            schema = self._describe_value(value_fields)
            self._value_schema = _json(schema)
            row = fields_of(schema if options.unwrap else fields_of(schema)["after"])
            key = [field["field"] for field in key_fields]
            types = {name: type_of(field) for name, field in row.items()}
            self.announcement = Announcement(types, list(map(str, key)), "debezium")
        self._zeros = [None if column.nullable else _zero(column) for column in table.columns]
        # MySQL's dates such as 0000-00-00 come as null, which these fields do not allow.
        self._required_dates = [
            index
            for index, column in enumerate(table.columns)
            if column.type in ("date", "timestamp", "timestamptz") and not column.nullable
        ]
        # What `_frame` returned for each operation of the latest transaction.
        self._frames: dict[str, tuple[str, HeaderList | None]] = {}
        self._transaction: Transaction | None = None

    def snapshot(self, batch: Batch, transaction: Transaction) -> Messages:
        tail, headers = self._frame("r", transaction)
        for index in self._required_dates:
            if not isinstance(batch, CopyLines):
                batch[index][:] = [text or self._zeros[index] for text in batch[index]]
        keys, rows = keys_and_values(batch, self._key if self._key.fields else None, self._value)
        values = [self._wrap("null", row.decode(), tail) for row in rows]
        return keys and [self._finish_key(key.decode()) for key in keys], values, headers

    def change(
        self,
        before: Row | None,
        after: Row | None,
        transaction: Transaction,
        unchanged: Sequence[int] = (),
    ) -> list[Message]:
        operation = "c" if before is None else "d" if after is None else "u"
        if operation in self._options.skipped:
            return []
        old, old_key = "null", None
        if before:
            filled = [zero if text is None else text for text, zero in zip(before, self._zeros)]
            old, old_key = self._value.of_row(filled), self._key_of(filled)
        if after is None:
            return self._delete(old_key, old, transaction)
        for index in self._required_dates:
            after[index] = after[index] or self._zeros[index]
        key, messages = self._key_of(after), []
        if before and key != old_key:
            messages = self._delete(old_key, old, transaction)
            operation, old = "c", "null"
        for index in unchanged:
            after[index] = _placeholder(self._table.columns[index], self._options.placeholder)
        tail, headers = self._frame(operation, transaction)
        messages.append((key, self._wrap(old, self._value.of_row(after), tail), headers))
        return messages

    def _delete(self, key: str | None, old: str, transaction: Transaction) -> list[Message]:
        unwrap = self._options.unwrap
        tail, headers = self._frame("d", transaction)
        messages: list[Message] = []
        if unwrap is None or unwrap.deletes == "rewrite":
            messages.append((key, self._wrap(old, "null", tail), headers))
        elif unwrap.deletes == "none":
            messages.append((key, None, headers))
        if self._options.tombstones and (unwrap is None or unwrap.keeps_tombstones):
            messages.append((key, None, headers))
        return messages

    def _frame(self, operation: str, transaction: Transaction) -> tuple[str, HeaderList | None]:
        """Return the JSON that follows the rows in a value, and the headers."""
        if transaction is not self._transaction:
            self._transaction, self._frames = transaction, {}
        if operation not in self._frames:
            self._frames[operation] = self._new_frame(operation, transaction)
        return self._frames[operation]

    def _new_frame(self, operation: str, transaction: Transaction) -> tuple[str, HeaderList | None]:
        source = _source(self._server, self._origin, transaction, operation == "r")
        now = _times(int(real_time.since_1970() * 1e6))
        envelope = {"source": source, "transaction": None, "op": operation, **now}
        unwrap = self._options.unwrap
        if unwrap is None:
            return _continued(envelope), None

        def values(fields: list[AddedField]) -> dict[str, object]:
            return {f.name: (source if f.in_source else envelope).get(f.field) for f in fields}

        added = values(unwrap.fields)
        if unwrap.deletes == "rewrite":
            added = {"__deleted": _json(operation == "d"), **added}
        headers = values(unwrap.headers).items()
        return _continued(added), [(k, None if v is None else str(v)) for k, v in headers] or None

    def _wrap(self, before: str, after: str, tail: str) -> str:
        if self._options.unwrap is None:
            payload = f'{{"before":{before},"after":{after}{tail}'
        elif self._value.fields:
            payload = (before if after == "null" else after)[:-1] + tail
        else:
            payload = "{" + tail.removeprefix(",")
        return _with_schema(self._value_schema, payload)

    def _key_columns(self) -> list[Column]:
        names = list(self._table.key)
        for pattern, columns in self._options.key_columns:
            if pattern.fullmatch(str(self._table)):
                names = columns
        if names and (field := self._options.key_field):
            names = [name for name in names if self._options.field_name(name) == field]
            if not names:
                raise ConfigError(
                    f"ExtractField$Key: the key of {self._table} has no field {field}"
                )
        by_name = {column.name: column for column in self._table.columns}
        if missing := [name for name in names if name not in by_name]:
            raise ConfigError(f"message.key.columns: {self._table} has no column {missing[0]}")
        return [by_name[name] for name in names]

    def _key_of(self, row: Row) -> str | None:
        return self._finish_key(self._key.of_row(row)) if self._key.fields else None

    def _finish_key(self, key: str) -> str:
        options = self._options
        if options.key_field:
            value = json.loads(key)[options.key_field]
            key = _java_text(value) if options.struct_keys else _json(value)
        elif options.struct_keys:
            fields = json.loads(key) | self._key_additions
            key = "Struct{" + ",".join(f"{k}={_java_text(v)}" for k, v in fields.items()) + "}"
        elif self._key_additions:
            key = key[:-1] + _continued(self._key_additions)
        return _with_schema(self._key_schema, key)

    def _object(self, columns: Sequence[Column]) -> tuple[JsonObject, list[Schema]]:
        fields: list[tuple[int, str, ToJson]] = []
        schemas = []
        for column in columns:
            schema, convert = representation(column, self._options)
            name = self._options.field_name(column.name)
            if any(name == other for _, other, _ in fields):
                raise ConfigError(
                    f"two columns of {self._table} get the name {name}: use "
                    "field.name.adjustment.mode=none or avro_unicode"
                )
            fields.append((self._table.columns.index(column), name, convert))
            schemas.append(schema | {"optional": column.nullable, "field": name})
        return JsonObject(fields), schemas

    def _describe_key(self, fields: list[Schema]) -> Schema:
        if self._options.key_field:
            return {name: value for name, value in fields[0].items() if name != "field"}
        added = [_field(name, "string", optional=False) for name in self._key_additions]
        return _struct(f"{self._name}.Key", fields + added)

    def _describe_value(self, fields: list[Schema]) -> Schema:
        if unwrap := self._options.unwrap:
            types = SOURCE_FIELDS | ENVELOPE_FIELDS
            deleted = [_field("__deleted", "string")] if unwrap.deletes == "rewrite" else []
            added = [_field(each.name, types[each.field]) for each in unwrap.fields]
            return _struct(f"{self._name}.Value", fields + deleted + added)
        row = _struct(f"{self._name}.Value", fields, optional=True)
        source = _source(self._server, self._origin, Transaction("", 0, {}), False)
        block = {"id": "string", "total_order": "int64", "data_collection_order": "int64"}
        parts = [
            row | {"field": "before"},
            row | {"field": "after"},
            _struct(
                f"io.debezium.connector.{self._origin['connector']}.Source",
                [_field(name, SOURCE_FIELDS[name]) for name in source],
                field="source",
            ),
            _struct(
                "event.block",
                [_field(name, kind, optional=False) for name, kind in block.items()],
                optional=True,
                version=1,
                field="transaction",
            ),
            *(_field(name, kind, optional=name != "op") for name, kind in ENVELOPE_FIELDS.items()),
        ]
        return _struct(f"{self._name}.Envelope", parts, version=2)


def logical_message(
    server: str, origin: Mapping[str, object], prefix: str, content: bytes, transaction: Transaction
) -> tuple[str, Message]:
    """Return the topic and the record for a call of pg_logical_emit_message."""
    value = {
        "op": "m",
        "ts_ms": transaction.time // 1000,
        "source": _source(server, origin, transaction, False),
        "message": {"prefix": prefix, "content": base64_json(content).strip('"')},
    }
    return f"{server}.message", (_json({"prefix": prefix}), _json(value), None)


def _source(
    server: str, origin: Mapping[str, object], transaction: Transaction, is_snapshot: bool
) -> dict[str, object]:
    return {
        "version": DEBEZIUM_VERSION,
        "name": server,
        "snapshot": "true" if is_snapshot else "false",
        "sequence": None,
        **_times(transaction.time),
        **origin,
        **dict.fromkeys(_POSTGRES_FIELDS if origin["connector"] == "postgresql" else _MYSQL_FIELDS),
        **transaction.details,
    }


def _times(microseconds: int) -> dict[str, object]:
    return {"ts_ms": microseconds // 1000, "ts_us": microseconds, "ts_ns": microseconds * 1000}


def _continued(fields: Mapping[str, object]) -> str:
    """Return the JSON that adds fields to an object and closes it."""
    return "," + _json(fields)[1:] if fields else "}"


def _with_schema(schema: str, payload: str) -> str:
    return f'{{"schema":{schema},"payload":{payload}}}' if schema else payload


def _java_text(value: object) -> str:
    return value if isinstance(value, str) else _json(value)


def _field(name: str, kind: str, *, optional: bool = True) -> Schema:
    return {"type": kind, "optional": optional, "field": name}


def _struct(name: str, fields: list[Schema], **more: object) -> Schema:
    return {"type": "struct", "fields": fields, "optional": False, "name": name, **more}


def _zero(column: Column) -> str:
    if column.type.endswith("[]"):
        return "{}"
    return "PT0S" if column.declared == "interval" else _ZEROS.get(column.type, "0")


def _placeholder(column: Column, text: str) -> str | None:
    """Return what stands for a large value that an update has left unchanged."""
    if column.declared == "hstore":
        return f"{_json(text)}=>{_json(text)}"
    match column.type:
        case "text" | "json":
            return text
        case "bytes":
            return f"\\x{text.encode().hex()}"
        case "text[]" | "json[]" | "uuid[]":
            return f"{{{_json(text)}}}"
        case "int16[]" | "int32[]" | "int64[]" | "float32[]" | "float64[]":
            return f"{{{','.join(map(str, text.encode()))}}}"
    return None
