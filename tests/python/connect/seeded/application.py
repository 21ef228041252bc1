"""The application: sessions that run statements in a database of their own."""

import re
import sqlite3
from abc import ABC, abstractmethod
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self

import psycopg
import pymysql

from python.connect.databases import Server
from python.connect.seeded.script import ANALYST, CATCH_UP, OPERATOR, Step

REFUSALS = (psycopg.Error, pymysql.Error, sqlite3.Error)
OBSERVER = "observer"  # The session that only reads.
# The kinds of values with which reports compute.
INTEGER, DECIMAL, TEXT, DATE = "integer", "decimal", "text", "date"
_PATIENCE = 60  # Seconds that a statement waits for a lock of the source.


class Column(NamedTuple):
    name: str
    type: str
    is_key: bool
    is_generated: bool


@dataclass
class Table:
    name: str
    columns: list[Column] = field(default_factory=list)


class Application(ABC):
    """Creates its database, and drops it at the end of a ``with`` block.

    In a rehearsal there is no source, so a statement could only wait for another session. All
    sessions share a thread, so it fails at once instead.
    """

    columns_query: str  # Returns a table's name, followed by the fields of `Column`.
    kinds: Mapping[str, str]  # By the type of a column.
    sends_generated_columns: bool

    def __init__(self, server: Server, *, is_rehearsal: bool) -> None:
        self.server = server
        self.database = server.create_database()
        self.in_transaction: set[str] = set()
        self._lock_timeout = 0 if is_rehearsal else _PATIENCE
        self._sessions: dict[str, Any] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for connection in self._sessions.values():
            connection.close()
        self.drop_database(self.database)

    @abstractmethod
    def connector_settings(self, database: str) -> dict[str, object]:
        """Returns the settings that lead a source or a sink to a database of this server."""

    @abstractmethod
    def session_settings(self, lock_timeout: int) -> list[str]:
        """Returns the first statements of each session."""

    @abstractmethod
    def drop_database(self, name: str) -> None:
        """Drops a database, whatever its last users have left behind."""

    @abstractmethod
    def excuses(self) -> dict[str, str]:
        """Returns the tables that no source could follow now, with the reasons."""

    @abstractmethod
    def topic_of(self, table: str) -> str:
        """Returns the topic to which the source writes a table."""

    def exact_text(self, column: str) -> str:
        """Returns the SQL for a text that is compared by its bytes, as programs do."""
        return column

    def sent_columns(self, table: Table) -> list[Column]:
        return [c for c in table.columns if self.sends_generated_columns or not c.is_generated]

    def query(self, statement: str, session: str = OBSERVER) -> list[Any]:
        if session not in self._sessions:
            self._sessions[session] = self.server.connect(self.database)
            for setting in self.session_settings(self._lock_timeout):
                self.query(setting, session)
        with closing(self._sessions[session].cursor()) as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall()) if cursor.description else []

    def execute(self, step: Step) -> None:
        self.query(step.text, step.actor)
        if re.fullmatch("begin( immediate)?|xa start .*", step.text):
            self.in_transaction.add(step.actor)
        elif re.fullmatch("commit|rollback|xa (commit|rollback) .*", step.text):
            self.in_transaction.discard(step.actor)

    def rehearse(self, step: Step) -> bool:
        """Returns whether a step is possible now, and if so executes the application's part."""
        if step.actor == ANALYST:
            return True
        if step.actor == OPERATOR:  # A snapshot may have to wait for open transactions.
            return not (self.in_transaction and step.text.startswith((CATCH_UP.text, "snapshot")))
        try:
            self.execute(step)
        except REFUSALS:
            return False
        return True

    def tables(self, session: str = OBSERVER) -> list[Table]:
        """Returns the tables as a session sees them, without partitions and temporary tables."""
        tables: dict[str, Table] = {}
        for name, *column in self.query(self.columns_query, session):
            tables.setdefault(name, Table(name)).columns.append(Column(*column))
        return list(tables.values())
