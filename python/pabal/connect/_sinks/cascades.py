"""Keeps the cascading foreign keys of a target from changing rows that a source has sent.

Topics are not read in step. A parent's delete may be written after children that are newer, and
its cascade would remove them. A database source sends the effects of its own cascades, so its
changes are written with the foreign keys turned off, as a replica of the database would do.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager

from pabal._base.real_time import monotonic
from pabal.connect._api import ConfigError
from pabal.connect._sinks.database import Database, ForeignKey, Name, Table
from pabal.connect._sinks.edits import Edit, changes_any
from pabal.connect._sinks.offset_table import OffsetTable, Stored

_CACHE_SECONDS = 10.0  # MariaDB opens all tables of a database to list foreign keys.


class Cascades:
    """Decides for which tables a task turns foreign keys off."""

    def __init__(
        self,
        database: Database,
        offsets: OffsetTable,
        topics_of: Callable[[Name], Collection[str]],
    ) -> None:
        self._database = database
        self._offsets = offsets
        self._topics_of = topics_of
        self._keys: dict[Name, tuple[float, list[ForeignKey]]] = {}  # Each with its expiry.

    def are_suspended(
        self, table: Table, edits: Sequence[Edit], pending: Collection[Stored]
    ) -> bool:
        """Return whether to write edits without foreign keys. Refuse those that may do harm.

        ``pending`` has the offsets that are committed together with the edits.
        """
        has_deletes = any(edit.is_delete for edit in edits)
        keys = self._foreign_keys(table, is_fresh=has_deletes)
        cascading = [
            key
            for key in keys
            if (key.cascades_deletes or key.cascading_columns) and self._is_written(key)
        ]
        if not cascading:
            return False
        is_copy = self._is_copy([table.name], pending) and any(
            self._is_copy(_spellings(key), pending) for key in cascading
        )
        remedy = "remove ON DELETE and ON UPDATE from the foreign key"
        if is_copy and all(self._can_do_without(key, pending) for key in keys):
            if not (obstacle := self._database.obstacle_to_suspension(table)):
                return True
            remedy = f"{obstacle}, or {remedy}"
        for key in sorted(key for key in cascading if key.is_incoming):
            is_deleted = has_deletes and key.cascades_deletes
            if is_deleted or changes_any(self._database, table, edits, key.cascading_columns):
                raise ConfigError(
                    f"{'deletes' if is_deleted else 'updates'} in table {table} cascade to "
                    f"{key.other[-1]}, where they may hit newer rows; {remedy}"
                )
        return False

    @contextmanager
    def suspended(self, is_suspended: bool) -> Iterator[None]:
        """Turn foreign keys off for a block within a transaction, if ``is_suspended``."""
        if not is_suspended:
            yield
            return
        self._database.enforce_foreign_keys(is_on=False)
        try:
            yield
        finally:
            self._database.enforce_foreign_keys(is_on=True)

    def _foreign_keys(self, table: Table, *, is_fresh: bool) -> list[ForeignKey]:
        expiry, keys = self._keys.get(table.name, (0.0, []))
        if is_fresh or monotonic() >= expiry:
            keys = self._database.foreign_keys(table)
            self._keys[table.name] = monotonic() + _CACHE_SECONDS, keys
        return keys

    def _can_do_without(self, key: ForeignKey, pending: Collection[Stored]) -> bool:
        """Return whether the other table of a foreign key is a copy, or may still become one."""
        if self._is_copy(names := _spellings(key), pending):
            return True
        if not key.is_incoming or any(map(self._stored, names)) or not self._is_written(key):
            return False
        child = self._database.describe(key.other)  # Without rows, it cannot keep orphans.
        return child is not None and self._database.is_empty(child)

    def _is_written(self, key: ForeignKey) -> bool:
        """Return whether a sink writes the other table of a foreign key."""
        return any(self._topics_of(name) or self._stored(name) for name in _spellings(key))

    def _is_copy(self, names: Sequence[Name], pending: Collection[Stored]) -> bool:
        """Return whether a table has got rows from a database source of pabal."""
        return any(
            one.is_of_source and one.target_table == ".".join(name)
            for name in names
            for one in (*pending, *self._stored(name))
        )

    def _stored(self, name: Name) -> list[Stored]:
        found = self._offsets.of_table(".".join(name)) if self._offsets.has_details else []
        return [stored for _, _, stored in found]


def _spellings(key: ForeignKey) -> list[Name]:
    """Return the names by which a sink may know the other table of a foreign key."""
    return [key.other, key.other[-1:]] if key.is_in_default_schema else [key.other]
