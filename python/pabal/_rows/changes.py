"""The format of a change record, which database sources write and table sinks read.

The key is a JSON object of the primary key's columns, or null if the table has none. The value is a
JSON object of the row, or null for a delete. An update of the primary key is a delete followed by
an insert, and so is any update in a table without a key. Everything else is in headers.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from pabal._rows.column_types import type_named
from pabal._rows.json_values import to_json, to_text
from pabal._rows.layout import COLUMNS as COLUMNS
from pabal._rows.layout import KEY_COLUMNS as KEY_COLUMNS
from pabal._rows.layout import ROW_KEY as ROW_KEY
from pabal._rows.layout import TYPES, Layout
from pabal._rows.layout import names_in as names_in

# The names of the headers, besides those of `layout`.
OPERATION: Final = "op"
TABLE: Final = "table"  # With its schema, e.g. public.orders.
CONNECTOR: Final = "connector"  # Its name, unless the name of the topic starts with it.
POSITION: Final = "position"  # The transaction's place in the database's log: an LSN, a GTID.
TIME: Final = "time"  # When the transaction was committed, in milliseconds since 1970.
# A repair sends a row that the topic had already. If the table's key has changed, the delete of the
# old key has this header too, with a JSON array of the new key's columns.
RESENT: Final = "resent"
UNCHANGED: Final = "unchanged"  # A JSON array of the columns that an update leaves out.
BEFORE: Final = "before"  # The deleted row, or its ROW_KEY, if the key does not identify it.

# The values of the header OPERATION.
SNAPSHOT: Final = b"snapshot"
INSERT: Final = b"insert"
UPDATE: Final = b"update"
DELETE: Final = b"delete"
OPERATIONS: Final = (SNAPSHOT, INSERT, UPDATE, DELETE)

NULL_KEY: Final = "\N{SYMBOL FOR NULL}"  # The key of a program's group whose only column is null.
DEBEZIUM_VERSION: Final = "pabal"  # The `source.version` of the envelopes that pabal writes.

# The settings of a table's topic. One large row would hold up all changes behind it.
TOPIC_CONFIG: Final = {"max.message.bytes": 16 << 20}

Row = dict[str, Any]
Headers = Sequence[tuple[str, bytes | None]]
Message = tuple[bytes | None, bytes | None, Headers]  # With the key and the value.


@dataclass(slots=True)
class Change:
    """A row to write or to delete. Its values look like those of pabal's change records."""

    row: Row | None  # None for a delete.
    key: Any = None  # A row, a single value or None.
    key_type: str | None = None  # The declared type of a single value.
    types: Mapping[str, str] = field(default_factory=dict)  # The declared types of columns.
    operation: str | None = None  # None for a plain row.
    before: Row | None = None  # The old row, if the source sent it.
    unchanged: Sequence[str] = ()  # The columns that an update left out.
    envelope: Row | None = None  # Debezium's.
    had_schema: bool = False  # The value was in JsonConverter's envelope.
    row_key: Sequence[str] | None = None  # See the header ROW_KEY.
    is_bare_tombstone: bool = False  # A delete whose record names no operation.
    layout: Layout = Layout()  # Of the record that it came in.

    @property
    def has_named_key(self) -> bool:
        """Whether the key is that of a program's table, whose layout names its columns."""
        return self.layout.is_table and isinstance(self.key, dict)

    @property
    def is_of_table(self) -> bool:
        """Whether it is no plain record, whose key may only choose its partition."""
        return self.operation is not None or self.has_named_key

    def key_fields(self) -> Row:
        """Return the fields of the key; none if it is a single value."""
        return self.key if isinstance(self.key, dict) else {}

    def key_types(self) -> dict[str, str]:
        """Return the types of the fields of a program's key; empty where none is declared."""
        declared = dict(zip(self.key_fields(), self.layout.key.values(), strict=False))
        # Tables hold such a single key as the text that it has in the record.
        unread = ("timestamp", "bytes", "json", "list", "structure") if len(declared) == 1 else ()
        return {
            name: self.types.get(name) or ("" if kind.kind in ("null", *unread) else kind.name)
            for name, kind in declared.items()
        }

    def identifying_columns(self) -> Sequence[str]:
        """Return the columns in which all versions of the row are equal; none for an event."""
        if self.row_key is not None:
            return self.row_key
        # The key of `Topic.write` only chooses a partition, however many fields it has.
        if not isinstance(self.key, dict) or (self.layout.key and not self.is_of_table):
            return ()
        return tuple(self.key)

    def logged_row(self) -> Row:
        """Return the row for a log of changes; for a delete, what is known of the old row."""
        return self.row if self.row is not None else self.before or self.key_fields()

    def renamed(self, rename: Callable[[str], str]) -> Change:
        """Return this change with other names for its columns."""

        def of(row: Any) -> Any:
            return {rename(name): row[name] for name in row} if isinstance(row, dict) else row

        fields = {name: of(getattr(self, name)) for name in ("row", "key", "types", "before")}
        fields["row_key"] = self.row_key and [rename(name) for name in self.row_key]
        return replace(self, unchanged=[rename(name) for name in self.unchanged], **fields)

    def infer_update(self, needed: Container[str]) -> None:
        """Name the operation if a needed column is left out, which the core otherwise ignores."""
        if self.operation is None and any(name in needed for name in self.unchanged):
            self.operation = "update"

    def encoded(self, headers: Headers = ()) -> Message:
        """Return this change as a change record, which keeps the other ``headers``."""
        # With neither an operation nor types, `decode` would ignore UNCHANGED.
        operation = self.operation or ("update" if self.unchanged and not self.types else None)
        own = {
            OPERATION: operation,
            KEY_COLUMNS: self.has_named_key and self.key_fields() and to_json(list(self.key)),
            UNCHANGED: self.unchanged and to_json(self.unchanged),
            BEFORE: self.before and (self.row is None or self.key is None) and to_json(self.before),
        }
        if operation is None:
            del own[OPERATION]  # A plain row may have a header of this name for another purpose.
        headers = with_types(headers, self.layout, self.types)
        return (
            None if self.key is None else to_text(self.key).encode(),
            None if self.row is None else to_json(self.row).encode(),
            with_headers(headers, {name: str(own[name] or "").encode() for name in own}),
        )


def with_headers(headers: Headers, changed: Mapping[str, bytes | None]) -> Headers:
    """Return headers with other values for some names. An empty value removes its header."""
    kept = [(name, value) for name, value in headers if name not in changed]
    return kept + [(name, value) for name, value in changed.items() if value]


def with_types(headers: Headers, layout: Layout, names: Mapping[str, str]) -> Headers:
    """Return the headers of a record with this layout, changed to declare these types."""
    if names == layout.type_names:
        return headers
    if layout.is_complete or not layout.columns:
        return with_headers(headers, {COLUMNS: encode_columns(names) if names else None})
    columns = {
        name: layout.columns[name] if layout.type_names.get(name) == kind else type_named(kind)
        for name, kind in names.items()
    }
    return with_headers(headers, {TYPES: None, **dict(Layout(columns).headers())})


def is_rekeyed(headers: Mapping[str, bytes | None]) -> bool:
    """Return whether a repair deletes a row in order to send it with another key."""
    return (headers.get(RESENT) or b"").startswith(b"[")


def encode_columns(types: Mapping[str, str]) -> bytes:
    """Return the value of the header COLUMNS: a JSON object of names and types, in table order.

    Examples
    --------
    >>> encode_columns({"id": "int64", "price": "decimal(8,2)"})
    b'{"id":"int64","price":"decimal(8,2)"}'
    """
    return to_json(dict(types)).encode()
