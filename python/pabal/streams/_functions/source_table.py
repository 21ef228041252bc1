"""Stops a source when its table has another key, or has lost a column that its class needs."""

import contextlib
import logging
from collections.abc import Callable, Collection, Mapping, Set
from dataclasses import dataclass, field

from pabal._rows import changes
from pabal._rows.decoding import table_of
from pabal._rows.json_values import from_json, to_json
from pabal._rows.layout import layout_of
from pabal._rows.topic_types import TopicTypes
from pabal.errors import PabalError
from pabal.streams._functions.calls import ChangedTableError
from pabal.streams._functions.context import Context

__all__ = ["SourceTable"]

_log = logging.getLogger("pabal.streams")


@dataclass
class SourceTable:
    """What a program needs of the table whose change records it reads.

    A record that does not fit may be from before a change that the program already knows of. So
    the topic's newest records decide whether the program stops.
    """

    topic: str
    is_table: bool  # Otherwise it is read as a stream.
    key: tuple[str, ...]  # Empty unless the keys are read as named columns.
    is_key_given: bool  # Otherwise it was taken from the topic.
    fields: Mapping[str, bool]  # Those of its class that matter, and whether they have a default.
    required: Collection[str]  # The fields that cannot be null.
    describe: Callable[[Mapping[int, int] | None], TopicTypes]
    _newest: TopicTypes = field(default=TopicTypes(), init=False)
    # Tables, each with a column that it lacks.
    _reported: set[tuple[str, str]] = field(default_factory=set[tuple[str, str]], init=False)

    def followed(
        self, message: changes.Message, record: Context, table: Callable[[], str]
    ) -> changes.Message | None:
        """Return a change record as the program can read it; None if later records replace it.

        ``table`` returns the table that the record is from, because a topic may mix several.

        Raises
        ------
        ChangedTableError
            If the table has changed in a way that the program cannot follow.
        """
        key, value, translated = message
        headers = dict(record.headers)
        layout = layout_of(record.headers)
        # Other streams may have events of several kinds, each with its own columns.
        is_of_table = self.is_table or changes.POSITION in headers
        if is_of_table and value is not None and layout.is_complete:
            self._require_fields(layout.columns, value, record, table, self.required)
        elif value is not None and changes.OPERATION not in headers:
            own = dict(translated)
            if changes.OPERATION in own:  # Debezium's row has all columns, also if they are null.
                self._require_fields(changes.names_in(own, changes.UNCHANGED), value, record, table)
        if not self.key or layout.is_table:
            return message
        names = _columns_of(key)
        if names is None or (key is None and not self.is_table):
            return message
        if names == set(self.key):
            if self.is_table and value is None and changes.is_rekeyed(headers):
                self._refuse_new_key(changes.names_in(headers, changes.RESENT), record)
            return message
        if changes.POSITION not in headers and not self._may_have_had_key(names, record):
            return message
        if value is not None:
            self._require_key(self._newest_since(record).key or ())
        return None if self.is_table else self._with_own_key(message)

    def _may_have_had_key(self, names: Set[str], record: Context) -> bool:
        """Return whether other columns in the key of a foreign record mean that it has changed."""
        if self.is_key_given and names > set(self.key):  # Routes add a field to Debezium's keys.
            return False
        return (self._newest if self._newest.ends else self._newest_since(record)).is_repaired

    def _require_fields(
        self,
        columns: Collection[str],
        value: bytes,
        record: Context,
        find_table: Callable[[], str],
        presumed: Collection[str] = (),
    ) -> None:
        """Stop or warn. A topic's only table is taken to have had the ``presumed`` columns."""
        unlisted = [name for name in self.fields if name not in columns]
        # No header lists Debezium's columns, or a field that a transform has added.
        present = _columns_of(value) if unlisted else None
        missing = [name for name in unlisted if name not in (present or ())]
        table = find_table() if missing else ""
        for name in missing:
            if (table, name) in self._reported or self._has_column(table, name, record):
                continue
            has_default, is_mixed = self.fields[name], self._has_other_tables(table)
            is_presumed = name in presumed and not is_mixed
            if not has_default and (is_presumed or self._had_column(table, name, record)):
                raise ChangedTableError(
                    f"the column {name!r} of {self.topic} is gone, but its class has that field; "
                    "remove the field or give it a default, and start the program again"
                )
            self._reported.add((table, name))
            if has_default:
                effect = "results get the default of"
            else:
                effect = "its rows fail for" if name in self.required else "results get null for"
            where = f"{table} in {self.topic}" if is_mixed else self.topic
            _log.warning("%s has no column %r, so %s that field of its class", where, name, effect)

    def _has_other_tables(self, table: str) -> bool:
        return any(other != table for other, _ in self._newest.rows)

    def _has_column(self, table: str, name: str, record: Context) -> bool:
        newest = self._newest_since(record)
        if name in (newest.columns or ()) and not self._has_other_tables(table):
            return True
        return name in next((columns for origin, columns in newest.rows if origin == table), ())

    def _had_column(self, table: str, name: str, record: Context) -> bool:
        """Look at the records before this one, and at the first of each other partition."""
        before = dict.fromkeys(self._newest.ends, 1) | {record.partition or 0: record.offset or 0}
        earlier = self._described(before)
        deletes = (dict(one.headers) for one in earlier.sample if one.value is None)
        listed = ((table_of(None, own), layout_of(own.items()).listed) for own in deletes)
        return any(origin == table and name in has for origin, has in (*listed, *earlier.rows))

    def _refuse_new_key(self, key: Collection[str], delete: Context) -> None:
        """Stop before a repair's deletes empty the results, unless the old key has come back."""
        newest = self._newest_since(delete)
        at = delete.timestamp.timestamp() * 1000
        has_later_row = any(
            one.value is not None
            and (one.timestamp or 0) > round(at)
            and not changes.is_rekeyed(dict(one.headers))  # Debezium's deletes have values.
            for one in newest.sample
        )
        self._require_key((newest.key or ()) if has_later_row else key)

    def _require_key(self, key: Collection[str]) -> None:
        if set(key) != set(self.key):
            raise ChangedTableError(
                f"the key of {self.topic} is now ({', '.join(key) or 'none'}) instead of "
                f"({', '.join(self.key)}); define and start the program again, after an edit if it "
                "needs one, and it goes on with the new key"
            )

    def _with_own_key(self, message: changes.Message) -> changes.Message:
        """Give an event from before the change the key that its row has now."""
        _, value, headers = message
        if value is None:
            return message
        row = from_json(value)
        return to_json({name: row.get(name) for name in self.key}).encode(), value, headers

    def _newest_since(self, record: Context) -> TopicTypes:
        """Return what the topic declared at some time after a record was written."""
        if (record.offset or 0) >= self._newest.ends.get(record.partition or 0, 0):
            self._newest = self._described(None)
        return self._newest

    def _described(self, before: Mapping[int, int] | None) -> TopicTypes:
        try:
            return self.describe(before)
        except (PabalError, OSError) as error:  # The record may be fine, so it must not fail.
            raise ChangedTableError(
                f"{self.topic} has changed, and its other records cannot be read: {error}"
            ) from None


def _columns_of(data: bytes | None) -> set[str] | None:
    """Return the columns of a key or a value; None if it does not name them."""
    if data is None:
        return set()
    with contextlib.suppress(ValueError):
        return set(from_json(data)) if data.startswith(b"{") else None
    return None
