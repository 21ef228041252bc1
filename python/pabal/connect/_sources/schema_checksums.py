"""The shape of a table: checksums that an offset keeps, to notice changes of the schema."""

import zlib
from typing import NamedTuple

from pabal.connect._sources.rows import Table


class Shape(NamedTuple):
    """Checksums of a table's description, from what matters most to what matters least.

    Examples
    --------
    >>> old = Shape.of(Table("shop", "orders", (), (), version="1"), "shop.orders")
    >>> new = Shape.parse(str(old))._replace(rows="0")
    >>> new.has_identity_of(old), new.has_rows_of(old), new.difference(old)
    (True, False, 'was altered')
    """

    name: str  # Also that of its topic.
    key: str  # Without a key, all columns identify a row.
    columns: str
    # Only the catalog can tell these two, not the log.
    rows: str
    values: str

    @classmethod
    def of(cls, table: Table, topic: str) -> Shape:
        """Return the shape of a table."""
        types = {column.name: column.type for column in table.columns}
        key = sorted((name, types.get(name)) for name in table.key)
        values = [(column.type, column.version) for column in table.columns]
        parts = (
            (table.schema, table.name, topic),
            key or types,
            list(types),
            table.version,
            values,
        )
        return cls(*(f"{zlib.crc32(ascii(part).encode()):x}" for part in parts))

    @classmethod
    def parse(cls, text: str) -> Shape:
        """Undo `str`."""
        return cls(*text.split("."))

    def __str__(self) -> str:
        return ".".join(self)

    def has_identity_of(self, other: Shape) -> bool:
        """Return whether a change of one table applies to the rows of the other."""
        return (self.name, self.key) == (other.name, other.key)

    def has_columns_of(self, other: Shape) -> bool:
        """Return whether the shapes agree as far as the log describes them."""
        return self.has_identity_of(other) and self.columns == other.columns

    def has_rows_of(self, other: Shape) -> bool:
        """Return whether at most the values of the rows have changed."""
        return self.has_identity_of(other) and self.rows == other.rows

    def difference(self, old: Shape) -> str:
        """Say what has happened to the table."""
        if self.name != old.name:
            return "has another name or topic"
        if self.columns != old.columns:
            return "has other columns"
        return "has another key or other types" if self.key != old.key else "was altered"
