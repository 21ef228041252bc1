"""Lets a source read Avro, JsonConverter, Debezium and keys of other formats."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial

from pabal import _core
from pabal._client.serializing.serializers import Deserializer
from pabal._rows import changes
from pabal._rows.column_types import Field, Schema, Type
from pabal._rows.decoding import CONNECTOR_HEADER, DELETED, decode
from pabal._rows.json_values import to_json, to_text
from pabal._rows.row_types import row_type, untyped
from pabal._rows.translation import Translator
from pabal.streams._functions.calls import ChangedTableError, Runner
from pabal.streams._functions.context import RECORD_COLUMNS, Context
from pabal.streams._functions.key_order import KeyOrder
from pabal.streams._functions.known_columns import KnownColumns
from pabal.streams._functions.row_runners import RowRunner, Rows, one_result
from pabal.streams._functions.source_table import SourceTable
lazy from pabal.registry._client import RegistryClient

_PARTS = ("key", "value", "headers")


@dataclass(frozen=True)
class Translation:
    """Stands for a `Call`. Equal ones print alike, so that equal sources share their state."""

    topic: str
    reads_values: bool  # Otherwise it translates only keys.
    registry: "str | RegistryClient | None" = None
    key_deserializer: Deserializer | None = None
    # The columns that the program has taken from the topic, if it declares none itself.
    known_columns: KnownColumns | None = None
    class_fields: Mapping[str, bool] | None = None  # Otherwise whether each field has a default.
    source_table: SourceTable | None = None  # Only in a plan for a cluster.
    is_key_given: bool = False  # By the argument `key`.
    key_order: KeyOrder | None = None  # Only for a table in several partitions of a cluster.
    is_table: bool = field(default=False, repr=False)  # Only in a plan.
    used: frozenset[str] = field(default=frozenset(), repr=False)  # Only in a plan.
    row_fields: Schema = field(default=(), repr=False)
    key_fields: Schema = field(default=(), repr=False)

    columns = (Field("value", Type("bytes")),)
    record_columns = RECORD_COLUMNS

    @property
    def label(self) -> str:
        """The name of the step in errors."""
        return f"from({self.topic})"

    def open(self) -> Runner:
        """Return the runner for a plan."""
        result = untyped(tuple(Field(name, Type("bytes")) for name in _PARTS))
        rows = Rows(row_type(bytes | None), with_context=True)
        return RowRunner(self.label, self._record, rows, partial(one_result, result, True))

    def key(self, key: bytes | None, headers: changes.Headers) -> bytes | None:
        """Return a record's key as JSON or text."""
        return self._translator(key, None, headers)[0]

    @cached_property
    def _translator(self) -> Translator:
        needed = {column.name for column in self.row_fields} if self.is_table else self.used
        return Translator(
            self.registry, self.key_deserializer, self.row_fields, self.key_fields, needed
        )

    def _record(self, value: bytes | None, context: Context) -> dict[str, bytes | None] | None:
        message: changes.Message | None
        if self.reads_values:
            message = self._change(value, context)
        else:
            message = self.key(context.key, context.headers), value, context.headers
        if message is None:
            return None
        if self.key_order is not None:
            self.key_order.check(context)
        key, value, headers = message
        if self.is_table and changes.UNCHANGED not in dict(context.headers):
            headers = self._marking_unused(headers)
        return dict(zip(_PARTS, (key, value, _core.encode_headers(headers)), strict=True))

    def _marking_unused(self, headers: changes.Headers) -> changes.Headers:
        """Let the table do without omitted values that no result needs; see ``stages/table.cc``."""
        omitted = changes.names_in(dict(headers), changes.UNCHANGED)
        if not omitted or self.used.intersection(omitted):
            return headers
        return changes.with_headers(headers, {changes.UNCHANGED: to_json(["", *omitted]).encode()})

    def _change(self, stored: bytes | None, context: Context) -> changes.Message | None:
        table = partial(self._translator.table, stored, context.headers)
        key, value, headers = self._translator(context.key, stored, context.headers)
        if self.is_table and value and DELETED.encode() in value:
            value = None if self._is_marked_delete(stored, context.headers) else value
        known, given = self.known_columns, dict(context.headers).get(changes.COLUMNS)
        # The engine reads records by itself while their header comes back as it was.
        if given and (known is None or known.is_own_format):
            headers = changes.with_headers(headers, {changes.COLUMNS: given})
        message: changes.Message | None = key, value, headers
        if self.source_table is not None:
            message = self.source_table.followed((key, value, headers), context, table)
        if message is None or known is None:
            return message
        return known.followed(message, context.partition or 0, context.offset or 0)

    def _is_marked_delete(self, stored: bytes | None, headers: changes.Headers) -> bool:
        """A program that does not read the mark could not tell a deleted row from the others."""
        if DELETED in (self.class_fields or self.used):
            return False
        change = decode(None, *self._translator.json_value(stored, headers))
        mark = (change.row or {}).get(DELETED)
        if change.operation is not None or to_text(mark) != "true":
            return False
        # An application may mark its own soft deletes in the same way.
        has_header = CONNECTOR_HEADER in dict(headers)
        if has_header or (change.had_schema and mark == "true"):
            return True
        raise ChangedTableError(
            f"a row of {self.topic} is marked in {DELETED}, by Debezium or by an application: "
            "read that column, and filter by it if the row is deleted"
        )
