"""What the buttons of a live picture work on."""

import logging
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import count
from typing import Any, NamedTuple, Protocol

from pabal._client.requests import Client
from pabal._console.live.members import Member, Team
from pabal._console.live.news import News
from pabal._console.live.playlist import Playlist
from pabal._console.live.sender import Sender
from pabal._console.local_cluster import Breakable, can_join
from pabal._console.source import Source
from pabal.errors import PabalError

__all__ = ["MOST_GROUPS", "Bench", "OwnCluster", "Subject"]

MOST_GROUPS = 2
# Records per second. The user's own rows go faster, so that their skew shows within seconds.
_RATES, _RATES_OF_ROWS = (0, 1, 4), (0, 4, 10, 20)
# Seconds per record. With the first pace for rows, a lag shrinks about as fast as it has grown.
_PACES, _PACES_OF_ROWS = (0.2, 1, 3), (0.12, 1, 3)


class OwnCluster(Breakable, Protocol):
    """What the buttons need of a `pabal.Cluster`."""

    def balance(
        self,
        *,
        replication_factors: Mapping[str, int] | None = ...,
        only: Sequence[str] | None = ...,
        timeout: float,
    ) -> object: ...


class _Backend(Protocol):
    is_closed: bool
    services: list[Callable[[], object]]  # Called when the cluster is closed.
    deletion_listeners: list[Callable[[str], None]]

    def admin(self) -> Client: ...
    def await_fencing(self, client: Client) -> None: ...


class Subject(NamedTuple):
    """What a live picture shows, and how it reaches the cluster."""

    topic: str
    groups: tuple[str, ...]
    partitions: tuple[int, ...] | None  # By default, the fullest.
    backend: _Backend
    connection: Mapping[str, Any]  # The arguments of a further client.
    cluster: OwnCluster | None  # None unless this process runs the brokers.
    playlist: Playlist | None = None  # The user's own rows.


class Bench(Source):
    """A console's source with a producer and consumers. Closing it undoes the picture's faults."""

    records_clicks = False

    def __init__(self, subject: Subject, news: News) -> None:
        cluster = subject.cluster
        super().__init__(subject.connection, cluster=cluster, registry=None, read_only=not cluster)
        self.subject, self.news = subject, news
        self.sender = Sender(self.connection, subject.topic, news, subject.playlist)
        self.rates = _RATES_OF_ROWS if subject.playlist else _RATES
        self.paces = _PACES_OF_ROWS if subject.playlist else _PACES
        self.teams: dict[str, Team] = {}  # Replaced, never changed.
        for group in subject.groups:
            self.add_team(group)
        self.killed: set[int] = set()
        self.fault_ids: set[int] = set()
        self._numbers = count(1)
        self._members_lock = threading.Lock()  # Guards the next two, and the teams' members.
        self._started: list[Member] = []
        self._is_ending = False

    def add_team(self, group: str) -> None:
        """Show another group."""
        seconds_per_record = self.paces[0] if self.subject.playlist else 1.0
        self.teams = {**self.teams, group: Team(group, seconds_per_record)}

    def team(self, group: str) -> Team:
        """Return one of the picture's groups."""
        if group not in self.teams:
            raise ValueError(f"the picture does not show group {group!r}")
        return self.teams[group]

    def add_member(self, team: Team, taken: Collection[str]) -> Member:
        """Start a consumer. Its name is not ``taken``, as by a member of another picture."""
        with self._members_lock:
            if self._is_ending:
                raise PabalError("the picture is closed")
            names = (f"consumer {number}" for number in self._numbers)
            name = next(name for name in names if name not in taken)
            member = Member(name, team, self.subject.topic, self.connection, self.news)
            team.members = {**team.members, name: member}
            self._started.append(member)
        return member

    def stop_member(self, team: Team, name: str, *, commits: bool) -> Member:
        """Let a consumer leave its group."""
        with self._members_lock:
            others = dict(team.members)
            if (member := others.pop(name, None)) is None:
                raise ValueError(f"{name} has already left group {team.group}")
            team.members = others
        member.stop(commits=commits)
        return member

    def forget_started_brokers(self) -> None:
        """Whoever kills such a broker next is the one to start it."""
        for broker in tuple(self.killed):
            if self.cluster and self.cluster.broker(broker).is_running:
                self.killed.discard(broker)

    def close(self) -> None:
        """Bring back the brokers that the buttons took away, and close all clients."""
        with self._members_lock:
            self._is_ending = True
        self.sender.close()
        try:
            self._repair()
        except (PabalError, RuntimeError, TimeoutError) as error:
            if self.cluster is not None and not self.cluster.is_closed:  # By another thread.
                logging.getLogger("pabal").warning(
                    "the live picture could not undo its faults: %s; call cluster.heal() and "
                    "cluster.start()",
                    error,
                )
        for team in self.teams.values():
            for name in team.members:
                self.stop_member(team, name, commits=True)
        for member in self._started:
            member.join()
        super().close()

    def _repair(self) -> None:
        if self.cluster is None or self.cluster.is_closed:
            return
        for fault in self.cluster.faults():
            if fault.id in self.fault_ids:
                fault.end()
        down = {broker.id for broker in self.cluster.brokers if not broker.is_running}
        if down and down <= self.killed and can_join(self.cluster, *down):
            self.cluster.start()  # Together, since one alone may have no majority.
            return
        for broker in down & self.killed:
            if can_join(self.cluster, broker):
                self.cluster.broker(broker).start()
