"""The translation of SQLite's changes into records."""

import math

from pabal._rows import changes
from pabal._rows.json_values import to_json
from pabal.connect._sources.rows import HeaderList, Message, signature
from pabal.connect._sources.sqlite.change_log import Change, Layout


class ChangeEncoder:
    """Writes the changes of one layout in pabal's own format."""

    def __init__(self, layout: Layout, topic: str, connector: str) -> None:
        self.layout = layout
        self.topic = topic
        self._columns = changes.encode_columns(layout.types)
        self._signature = signature(connector, topic)

    def message(self, change: Change) -> Message:
        """Return the key, the value and the headers for a change."""
        layout = self.layout
        row = dict(zip(layout.types, change.values, strict=False))
        key = to_json({name: row[name] for name in layout.key}) if layout.key else None
        value = None if change.operation == "delete" else to_json(row)
        headers: HeaderList = [
            (changes.OPERATION, change.operation),
            (changes.TABLE, layout.table),
            (changes.COLUMNS, self._columns_of(row)),
            (changes.POSITION, str(change.id)),
            (changes.TIME, str(change.time)),
            *self._signature,
        ]
        if key is None and value is None:
            headers.append((changes.BEFORE, to_json(row)))
        return key, value, headers

    def _columns_of(self, row: changes.Row) -> bytes:
        """Return the types for a row. Any column can hold any value, which JSON may not show."""
        types, other = self.layout.types, {}
        for name, value in row.items():
            if value in (math.inf, -math.inf):
                other[name] = "float64"
            elif isinstance(value, bytes) != (types[name] == "bytes") and value is not None:
                other[name] = "any" if types[name] == "bytes" else "bytes"
        return changes.encode_columns(types | other) if other else self._columns
