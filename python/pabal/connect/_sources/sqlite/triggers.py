"""The triggers that write the changes of a table into ``_pabal_changes``.

They name columns so that a dropped one is null, because SQLite refuses ``DROP COLUMN`` otherwise.

``OR REPLACE`` removes rows without calling a trigger. So a BEFORE trigger notes the rows in the way
as a ``conflict``, and the AFTER trigger logs a delete for each of them that is gone.
"""

from collections.abc import Iterable

from pabal.connect._drivers import quoted
from pabal.connect._sources.sqlite.catalog import SqliteTable, UniqueIndex

NOW = "cast((julianday('now') - 2440587.5) * 86400000 as integer)"  # Constant within a statement.
CONFLICT_INDEX = """create index if not exists _pabal_conflicts on _pabal_changes (id)
    where operation = 'conflict'"""

_NOTES = "from _pabal_changes where operation = 'conflict' order by id desc"
_NESTED_CONFLICTS = 16  # How many the application's triggers may add between BEFORE and AFTER.
_JOINED_COLUMNS = 900  # A natural join of more exceeds SQLite's depth of expressions.


class Triggers:
    """The statements for one table, whose layout has this ``number``."""

    def __init__(self, table: SqliteTable, number: int) -> None:
        self._table = table
        self._number = number
        self._identity = table.key or ["_rowid_"]
        self._logged = [*table.types, *(() if table.key else self._identity)]
        self.slots = [f"v{index}" for index in range(len(self._logged))]
        self._stored = f"{quoted(table.name)} as _pabal_row"

    def snapshot(self) -> str:
        """Return the statement that logs all rows."""
        return self._log("'snapshot'", map(quoted, self._table.types), f"from {self._stored}")

    def definitions(self) -> dict[str, str]:
        """Return the statements that create the triggers, by name, as SQLite stores them."""
        bodies = self._with_key() if self._table.key else self._without_key()
        triggers = [(event, "", body) for event, body in bodies.items()]
        if self._table.unique:  # The newer triggers fire first.
            triggers += self._for_conflicts()
        return {
            name: f"CREATE TRIGGER {name} {event} on {quoted(self._table.name)} {condition}"
            f"begin {'; '.join(body)}; end"
            for index, (event, condition, body) in enumerate(triggers)
            for name in [f"_pabal_{self._number}_{index}"]
        }

    def _for_conflicts(self) -> list[tuple[str, str, list[str]]]:
        others = f"not ({self._is('new')})" if self._table.key else "1"
        gone = f"not exists (select 1 from {self._stored} where {self._is_noted()})"
        if not self._table.key:
            gone = f"({gone} or {self._notes('new')})"
        replaced = self._delete_noted(f"{gone} and not ({self._notes('old')})")
        has_notes = f"when (select time {_NOTES} limit 1) = {NOW} "
        return [
            ("before insert", "", self._note_conflicts(others)),
            ("before update", "", self._note_conflicts(f"{others} and not ({self._is('old')})")),
            ("after insert", has_notes, self._delete_noted(gone)),
            ("after update", has_notes, [*replaced, self._follow_noted()]),
            ("after delete", has_notes, [self._forget_noted(self._notes("old"))]),
        ]

    def _with_key(self) -> dict[str, list[str]]:
        """Log what the table has by now: another trigger may have changed the row again."""
        key = self._table.key
        old = [quoted("old", name) if name in key else "null" for name in self._table.types]
        is_gone = f"not exists (select 1 from {self._stored} where {self._is('old')})"
        delete = self._log("'delete'", old, f"where {is_gone}")
        is_same = " and ".join(f"old.{k} is new.{k} collate binary" for k in map(quoted, key))
        operation = f"case when {is_same} then 'update' else 'insert' end"
        return {
            "after insert": [self._log_stored("'insert'", self._is("new"))],
            "after update": [
                f"{delete} and not ({is_same})",
                self._log_stored(operation, self._is("new")),
            ],
            "after delete": [delete],
        }

    def _without_key(self) -> dict[str, list[str]]:
        def log(operation: str, row: str) -> str:
            return self._log(operation, self._values(row), f"from {self._nulls()} as {row}")

        insert, delete = log("'insert'", "new"), log("'delete'", "old")
        return {
            "after insert": [insert],
            "after update": [delete, insert],
            "after delete": [delete],
        }

    def _note_conflicts(self, condition: str) -> list[str]:
        # The conditions of one OR could not each use a partial index.
        found = " union all ".join(
            self._select_stored("'conflict'", f"{self._collides(index)} and {condition}")
            for index in self._table.unique
        )
        return [f"{self._insert(len(self.slots))} {found}"]

    def _collides(self, index: UniqueIndex) -> str:
        row = ", ".join(f"{self._to_store(name)} as {quoted(name)}" for name in self._table.types)
        tests = [f"({index.condition})"]
        for term, collation in index.terms:
            if term == "_pabal_row._rowid_":
                new = "new._rowid_"
            else:
                new = f"(select {term} from (select {row} from {self._nulls()} as new))"
            tests.append(f"({term}) = {new} collate {quoted(collation)}")
        return " and ".join(tests)

    def _to_store(self, name: str) -> str:
        value, default = f"(select {quoted('new', name)})", self._table.substitutes.get(name)
        return f"coalesce({value}, {default})" if default else value

    def _delete_noted(self, condition: str) -> list[str]:
        slots = self.slots[: len(self._table.types)]
        rest = f"{self._noted(condition)} group by {', '.join(map(self._slot, self._identity))}"
        log = self._log("'delete'", slots, f"from _pabal_changes {rest}")
        return [log, self._forget_noted(condition)]

    def _forget_noted(self, condition: str) -> str:
        """The note stays, because an offset may point to it."""
        return f"update _pabal_changes set operation = 'settled' {self._noted(condition)}"

    def _follow_noted(self) -> str:
        """A BEFORE trigger of the application may change a row after it was noted."""
        values = self._values("new") + ([] if self._table.key else ["(select _pabal_rowid)"])
        rowid = "" if self._table.key else ", (select new._rowid_ as _pabal_rowid)"
        return (
            f"update _pabal_changes set ({', '.join(self.slots)}) = (select {', '.join(values)} "
            f"from {self._nulls()} as new{rowid}) {self._noted(self._notes('old'))}"
        )

    def _noted(self, condition: str) -> str:
        """Select among the notes of the running statement, without reading all older ones."""
        first = f"select id {_NOTES} limit 1 offset {len(self._table.unique) + _NESTED_CONFLICTS}"
        return (
            f"where operation = 'conflict' and id > coalesce(({first}), 0) "
            f"and layout = {self._number} and time = {NOW} and {condition}"
        )

    def _is(self, row: str) -> str:
        """The stored row is ``old`` or ``new``."""
        return self._has_identity(quoted(row, name) for name in self._identity)

    def _is_noted(self) -> str:
        return self._has_identity(map(self._slot, self._identity))

    def _has_identity(self, values: Iterable[str]) -> str:
        # The index needs its own collation, but keys of records are compared by their bytes.
        return " and ".join(
            f"{quoted('_pabal_row', name)} is {value} collate {quoted(collation)}"
            for name, value in zip(self._identity, values, strict=True)
            for collation in sorted({self._table.key_collations.get(name, "BINARY"), "BINARY"})
        )

    def _notes(self, row: str) -> str:
        """The noted row is ``old`` or ``new``."""
        return " and ".join(f"{self._slot(k)} is {quoted(row, k)}" for k in self._identity)

    def _slot(self, name: str) -> str:
        return f"_pabal_changes.v{self._logged.index(name)}"

    def _values(self, row: str) -> list[str]:
        """A subquery looks in the trigger's row first, and then in an outer table of its name."""
        return [f"(select {quoted(row, name)})" for name in self._table.types]

    def _nulls(self, limit: int | None = None) -> str:
        names = list(self._table.types)[:limit]
        return f"(select {', '.join(f'null as {quoted(name)}' for name in names)})"

    def _log_stored(self, operation: str, condition: str) -> str:
        return f"{self._insert(len(self.slots))} {self._select_stored(operation, condition)}"

    def _select_stored(self, operation: str, condition: str) -> str:
        rowid = [] if self._table.key else ["_pabal_row._rowid_"]
        values = ", ".join([*map(quoted, self._table.types), *rowid])
        return (
            f"select {self._number}, {operation}, {values} from {self._stored} "
            f"natural left join {self._nulls(_JOINED_COLUMNS)} where {condition}"
        )

    def _log(self, operation: str, values: Iterable[str], rest: str) -> str:
        insert = self._insert(len(self._table.types))
        return f"{insert} select {self._number}, {operation}, {', '.join(values)} {rest}"

    def _insert(self, count: int) -> str:
        return f"insert into _pabal_changes (layout, operation, {', '.join(self.slots[:count])})"
