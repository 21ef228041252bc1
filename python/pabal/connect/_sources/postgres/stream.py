"""The connection on which PostgreSQL sends the changes of a replication slot."""

from __future__ import annotations

import itertools
import math
from collections.abc import Generator, Iterable, Iterator

from pabal._base.real_time import monotonic
from pabal.connect._drivers import quoted
from pabal.connect._drivers.postgres import connect
from pabal.connect._sources.postgres import pgoutput
from pabal.connect._sources.postgres.connection import copy_data, finish, receive, run


class Stream:
    """A replication connection."""

    def __init__(self, dsn: str) -> None:
        self._connection = connect(dsn, replication="database")
        self._acknowledged = 0
        self._is_started = False
        self._unanswered_since = math.inf

    @property
    def silent_seconds(self) -> float:
        """How long the server has not answered."""
        return max(0.0, monotonic() - self._unanswered_since) if self._is_started else 0.0

    def close(self) -> None:
        """Close the connection, which drops its temporary slot."""
        self._is_started = False
        self._connection.close()

    def create_slot(self, name: str | None) -> Generator[None, None, tuple[int, str]]:
        """Create a slot, without a name a temporary one. Return its LSN and its snapshot's name.

        PostgreSQL first waits for all transactions that are under way.
        """
        info = self._connection.info
        slot = quoted(name) if name else f"pabal_snapshot_{info.backend_pid} TEMPORARY"
        fails_over = (
            name
            and info.server_version >= 17_0000
            and info.parameter_status("in_hot_standby") != "on"
        )
        options = "(SNAPSHOT 'export', FAILOVER)" if fails_over else "EXPORT_SNAPSHOT"
        command = f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput {options}"
        _, lsn, snapshot, _ = yield from run(self._connection, command)
        return pgoutput.parse_lsn(lsn), snapshot

    def enable_failover(self, slot: str) -> Generator[None, None, None]:
        """Let the standbys keep a copy of a slot that was created without that."""
        yield from run(self._connection, f"ALTER_REPLICATION_SLOT {quoted(slot)} (FAILOVER)")

    def start(self, slot: str, publication: str, lsn: int) -> Generator[None, None, None]:
        """Ask for the transactions that commit at ``lsn`` or later."""
        names = quoted(publication).replace("'", "''")
        yield from run(
            self._connection,
            f"START_REPLICATION SLOT {quoted(slot)} LOGICAL {pgoutput.format_lsn(lsn)} "
            f"(proto_version '1', publication_names '{names}', messages 'true')",
        )
        self._is_started = True

    def messages(self) -> Iterator[bytes | None]:
        """Yield the server's messages, an empty one after each batch, and None before each wait."""
        return itertools.chain.from_iterable(self._batches())

    def _batches(self) -> Iterator[Iterable[bytes | None]]:
        while True:
            messages, has_ended = copy_data(self._connection)
            if not (messages or has_ended):
                yield [None]
                # A busy server has sent more during the commit, and a look costs less than a wait.
                messages, has_ended = copy_data(self._connection)
            self._is_started = not has_ended
            if messages:
                self._unanswered_since = math.inf
                yield [*messages, b""]
            if has_ended:
                yield finish(self._connection)
                raise ConnectionError("PostgreSQL ended the replication stream")
            if not messages and not receive(self._connection):
                self._unanswered_since = min(self._unanswered_since, monotonic())
                self.acknowledge(wants_reply=True)

    def acknowledge(self, lsn: int = 0, *, wants_reply: bool = False) -> None:
        """Let the server discard the log before ``lsn``. Also shows that this end is alive."""
        if self._is_started:
            self._acknowledged = max(self._acknowledged, lsn)
            update = pgoutput.status_update(self._acknowledged, wants_reply)
            self._connection.pgconn.put_copy_data(update)
            self._connection.pgconn.flush()
