"""Which tables a foreign key changes when rows of another one are deleted or get a new key.

InnoDB does that without logging the rows. The keys are read from SHOW CREATE TABLE, because
MariaDB's information schema hides them from a user who may only select.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from pabal.connect._sources.mysql import catalog
from pabal.connect._sources.mysql.catalog import Name
from pabal.connect._sources.mysql.connection import Connection, Denied

_NAME = r'"(?:[^"]|"")*"'
_NAMES = rf"{_NAME}(?:, ?{_NAME})*"
_FOREIGN_KEY = re.compile(
    rf"CONSTRAINT {_NAME} FOREIGN KEY \((?P<columns>{_NAMES})\) "
    rf"REFERENCES (?P<parent>(?:{_NAME}\.)?{_NAME}) \((?P<referenced>{_NAMES})\)"
    r"(?: ON DELETE (?P<delete>CASCADE|SET \w+)| ON DELETE (?:RESTRICT|NO ACTION))?"
    r"(?: ON UPDATE (?P<update>CASCADE|SET \w+))?"
)

# A table, and the columns that a cascade updates in it; None if it deletes rows.
Reached = tuple[Name, frozenset[str] | None]


class _ForeignKey(NamedTuple):
    child: Name
    columns: frozenset[str]  # In lower case, like those that follow.
    referenced: frozenset[str]
    on_delete: str | None
    on_update: str | None


class Cascades:
    """The foreign keys that lead to some tables, also by way of others.

    Attributes
    ----------
    hidden : list of (str, str)
        The tables, also those on the way, whose own foreign keys the user cannot see.
    """

    def __init__(self) -> None:
        self.hidden: list[Name] = []
        self._of_child: dict[Name, list[tuple[Name, _ForeignKey]]] = {}  # With their parents.
        self._of_parent: dict[Name, list[_ForeignKey]] = {}

    @property
    def parents(self) -> Collection[Name]:
        """The tables whose changes can cascade."""
        return self._of_parent.keys()

    def forget(self, table: Name) -> None:
        """Have the next `load` read the foreign keys of a table again."""
        for child in (table, *(key.child for key in self._of_parent.get(table, ()))):
            self._of_child.pop(child, None)

    def load(self, connection: Connection, tables: Iterable[Name]) -> None:
        """Read the foreign keys that are not known yet."""
        known = {name: keys for name, keys in self._of_child.items() if name not in self.hidden}
        self._of_child, self.hidden = {}, []
        of_parent = defaultdict(list)
        waiting = list(tables)
        while waiting:
            child = waiting.pop()
            if child not in self._of_child:
                keys = known[child] if child in known else list(self._read(connection, child))
                self._of_child[child] = keys
                for parent, key in keys:
                    of_parent[parent].append(key)
                    waiting.append(parent)
        self._of_parent = dict(of_parent)

    def watched_columns(self, parent: Name) -> set[str]:
        """Return the columns whose updates cascade, in lower case."""
        keys = self._of_parent.get(parent, ())
        return {column for key in keys if key.on_update for column in key.referenced}

    def reached(self, parent: Name, updated: frozenset[str] | None) -> set[Reached]:
        """Return the tables that an update of some columns changes, or with None a delete."""
        seen: set[Reached] = set()
        waiting = [(parent, updated)]
        while waiting:
            table, columns = waiting.pop()
            for key in self._of_parent.get(table, ()):
                if key.on_delete if columns is None else key.on_update and columns & key.referenced:
                    is_delete = columns is None and key.on_delete == "CASCADE"
                    change = key.child, None if is_delete else key.columns
                    if change not in seen:
                        seen.add(change)
                        waiting.append(change)
        return seen

    def reachable(self, parent: Name) -> set[Reached]:
        """Return the tables that any change of a table could change."""
        updated = frozenset(self.watched_columns(parent))
        return self.reached(parent, None) | self.reached(parent, updated)

    def _read(self, connection: Connection, child: Name) -> Iterator[tuple[Name, _ForeignKey]]:
        try:
            definition = catalog.definition(connection, *child)
        except Denied:
            self.hidden.append(child)
            return
        for match in _FOREIGN_KEY.finditer(definition):
            if match["delete"] or match["update"]:
                *_, schema, name = child[0], *_unquoted(match["parent"])
                own, theirs = (
                    frozenset(_unquoted(match[part].lower())) for part in ("columns", "referenced")
                )
                key = _ForeignKey(child, own, theirs, match["delete"], match["update"])
                yield (schema, name), key


def _unquoted(names: str) -> list[str]:
    return [name[1:-1].replace('""', '"') for name in re.findall(_NAME, names)]
