"""Respells the keys that a table holds as text, after their type has changed at the source.

A database compares numbers and times by value. But SQLite holds them as text, as do other databases
for some types, and the text ``1.0`` is another key than ``1.000``.
"""

from collections.abc import Mapping

from pabal._rows.type_names import precision_and_scale
from pabal.connect._api import ConfigError
from pabal.connect._sinks.database import Database, Name, Table
from pabal.connect._sinks.values import converter, fits


class TextKeys:
    """The types in which one task has found the keys of its tables to be spelled."""

    def __init__(self, database: Database, *, may_alter: bool) -> None:
        self._database = database
        self._may_alter = may_alter
        self._kinds: dict[tuple[Name, str], str] = {}  # By table and column.

    def respell(self, table: Table, declared: Mapping[str, str]) -> None:
        """Spell the stored keys as the records do that declare these types."""
        kinds = {name.lower(): kind for name, kind in declared.items()}
        for column in table.key:
            kind = kinds.get(column.lower(), "")
            is_text = "text" in (table.types[column], table.sql_types[column].lower())
            if is_text and self._kinds.get((table.name, column)) != kind:
                self._respell_column(table, column, kind)
                self._kinds[table.name, column] = kind

    def _respell_column(self, table: Table, column: str, kind: str) -> None:
        if (test := _test_for_other_spellings(kind)) is None:
            return
        database, key, (operator, pattern) = self._database, table.key, test
        name, quoted, index = database.quote(*table.name), database.quote(column), key.index(column)
        where = f"WHERE {quoted} {operator} {database.PARAMETER}"
        found = database.execute(f"SELECT {database.listed(key)} FROM {name} {where}", pattern)
        pairs = [
            (old, [*old[:index], text, *old[index + 1 :]])
            for old in found.fetchall()
            if (text := _respelled(old[index], kind)) != old[index]
        ]
        if not pairs:
            return
        if not (table.is_ours and self._may_alter):
            raise ConfigError(
                f"column {column} of table {table} is text, and has keys such as "
                f"{pairs[0][0][index]} that records now spell {pairs[0][1][index]}, so their rows "
                "cannot be updated or deleted; respell these keys, or copy the topic to a new table"
            )
        by_key = database.where(table, key, lambda _: database.PARAMETER)
        with database.transaction():
            for old, new in pairs:
                if database.has(table, key, new):  # An earlier version of pabal has kept both.
                    database.execute(f"DELETE FROM {name} {by_key}", *old)
                else:
                    change = f"SET {quoted} = {database.PARAMETER}"
                    database.execute(f"UPDATE {name} {change} {by_key}", new[index], *old)


def _test_for_other_spellings(kind: str) -> tuple[str, str] | None:
    """Return the operator and the pattern of SQL that find the texts of related types."""
    if digits := precision_and_scale(kind):
        return ("NOT LIKE", "%." + "_" * digits[1]) if digits[1] else ("LIKE", "%.%")
    return {"date": ("LIKE", "%T%"), "timestamp": ("NOT LIKE", "%T%")}.get(kind)


def _respelled(text: str, kind: str) -> str:
    convert, bare = converter(kind), text.removesuffix("Z")  # Debezium's ISO times keep their Z.
    return str(convert(bare)) + text[len(bare) :] if fits(bare, convert) else text
