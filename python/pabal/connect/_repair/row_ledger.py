"""The rows that the readers of some topics have, in a temporary file: they may not fit in memory.

A row is known by its *name*: its key, or without one the digest of its values. Only a row without a
key can have several copies.
"""

import marshal
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Literal, NamedTuple

Owner = Literal["mine", "other", "unknown"]  # Other tables and connectors may share a topic.

_TABLES = """
    pragma journal_mode = off;
    pragma cache_size = -32000;
    create table rows (topic, name, digest, copies, owner, record, part, time,
        primary key (topic, name)) without rowid;
    create table spared (topic, name, primary key (topic, name)) without rowid;
    create table pages (page);
    begin;
"""
_ADD = "insert into rows values (?, ?, ?, ?, ?, ?, ?, ?) on conflict (topic, name) do update"
# A key is in two partitions after its schema or their number has changed.
_REPLACE = f"""{_ADD}
    set (digest, copies, owner, record, part, time) = (excluded.digest, excluded.copies,
        excluded.owner, excluded.record, excluded.part, excluded.time)
    where excluded.part = part or excluded.time >= time
"""
_REMOVE_COPY = "update rows set copies = copies - 1 where (topic, name) = (?, ?) and copies > 0"
_NAMES_PER_QUERY = 900  # Older versions of SQLite allow 999 parameters.


class Row(NamedTuple):
    """What a record says about a row."""

    name: bytes
    digest: bytes
    copies: int  # 0 for a delete.
    owner: Owner
    record: bytes  # As much of it as a delete needs.
    partition: int = 0
    time: int = 0

    @property
    def has_key(self) -> bool:
        """Whether the name is a key."""
        return self.name != self.digest


class Ledger:
    """Takes the records of topics, and then has the rows of a table crossed off.

    Examples
    --------
    >>> ledger = Ledger()
    >>> ledger.enter("t", [Row(key, b"old", 1, "mine", b"") for key in (b"1", b"2", b"3")])
    >>> ledger.cross_off_keys("t", [b"1", b"2"]) == {b"1": b"old", b"2": b"old"}
    True
    >>> [row.name for _, row in ledger.rows() if row.copies], ledger.close()
    ([b'3'], None)
    """

    def __init__(self) -> None:
        self.has_stray_delete = False  # A delete without a key has matched no row.
        self._has_spared = False
        self._file = sqlite3.connect("", isolation_level=None)  # SQLite removes it.
        self._file.executescript(_TABLES)

    def close(self) -> None:
        """Remove the file."""
        self._file.close()

    def enter(self, topic: str, rows: Sequence[Row]) -> None:
        """Apply the next records of a topic, except those that belong to others."""
        rows = [row for row in rows if row.owner != "other"]
        self._file.executemany(_REPLACE, [(topic, *row) for row in rows if row.has_key])
        for row in rows:
            if row.has_key:
                continue
            name = row.name if row.owner == "mine" else b"unknown" + row.name
            if row.copies:
                self._file.execute(f"{_ADD} set copies = copies + 1", (topic, name, *row[1:]))
            elif not self.cross_off_copy(topic, name) and row.owner == "mine":
                self.has_stray_delete = True

    def cross_off_keys(self, topic: str, names: Sequence[bytes]) -> dict[bytes, bytes]:
        """Cross off rows with a key, and return the digests that the table has sent for them."""
        query = "select name, digest from rows where copies and owner = 'mine' and"
        digests = dict(self._for_names(query, topic, names))
        self._for_names("update rows set copies = 0 where", topic, names)
        return digests

    def cross_off_copy(self, topic: str, name: bytes) -> bool:
        """Cross off one copy of a row without a key, and return whether there was one."""
        return bool(self._file.execute(_REMOVE_COPY, (topic, name)).rowcount)

    def rows(self) -> Iterator[tuple[str, Row]]:
        """Yield all rows with their topics. Those that are crossed off have no copies."""
        for topic, *row in self._file.execute("select * from rows"):
            yield topic, Row(*row)

    def spare(self, topic: str, name: bytes) -> None:
        """Note that a row has changed since the comparison began."""
        self._has_spared = True
        self._file.execute("replace into spared values (?, ?)", (topic, name))

    def spared(self, topic: str, names: Iterable[bytes]) -> set[bytes]:
        """Return those names that were passed to `spare`."""
        chosen = list(names) if self._has_spared else []
        return {name for (name,) in self._for_names("select name from spared where", topic, chosen)}

    def keep(self, page: Any) -> None:
        """Store some rows that are to be sent later."""
        self._file.execute("insert into pages values (?)", [marshal.dumps(page)])

    def kept(self) -> Iterator[Any]:
        """Yield what was passed to `keep`."""
        return (marshal.loads(page) for (page,) in self._file.execute("select page from pages"))

    def _for_names(self, start: str, topic: str, names: Sequence[bytes]) -> list[Any]:
        """Run a statement whose condition ends with the names."""
        found = []
        for first in range(0, len(names), _NAMES_PER_QUERY):
            some = names[first : first + _NAMES_PER_QUERY]
            statement = f"{start} topic = ? and name in ({','.join('?' * len(some))})"
            found += self._file.execute(statement, [topic, *some]).fetchall()
        return found
