"""The picture's own consumers. They read slowly and commit by hand, so that both can be watched."""

import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pabal._base.plurals import counted
from pabal._client.consuming.consumer import Consumer
from pabal._console.live.news import THREAD_NAME, News, spoken
from pabal._partitioning.key_counts import key_text
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal.errors import PabalError

__all__ = ["Delivery", "Member", "Progress", "Team"]

_MOST_KEPT = 4
_POLL_SECONDS = 1.0
_ANSWER_SECONDS = 3.0
_SETTINGS = {
    "enable_auto_commit": False,
    "allow_auto_create_topics": False,
    # A broker that is cut off goes on answering, so only new metadata reveals its successor.
    "metadata_max_age_ms": 2000,
}


@dataclass
class Team:
    """What the picture's members of one group have in common."""

    group: str
    seconds_per_record: float
    records_per_commit: int = 5
    members: dict[str, Member] = field(default_factory=dict)  # Replaced, never changed.
    delivered: dict[int, int] = field(default_factory=dict)  # The highest offset, by partition.


class Delivery(NamedTuple):
    """A record that a member has got."""

    number: int
    key: str
    partition: int
    offset: int
    is_repeated: bool


class Progress(NamedTuple):
    """What only the member itself knows."""

    positions: Mapping[int, int] = {}  # Of the partitions from which it has read.
    deliveries: tuple[Delivery, ...] = ()  # The latest, oldest first.
    uncommitted_count: int = 0


class Member:
    """A consumer in a thread of its own. Other threads read its `progress`."""

    def __init__(
        self, name: str, team: Team, topic: str, connection: Mapping[str, Any], news: News
    ) -> None:
        self.name = name
        self.progress = Progress()
        self._team, self._news = team, news
        self._ending = threading.Event()
        self._may_commit = True
        settings: dict[str, Any] = {**connection, **_SETTINGS, "client_id": name}
        self._consumer = Consumer(
            topic, group=team.group, on_revoked=self._revoked, on_lost=self._forget, **settings
        )
        self._thread = threading.Thread(target=self._run, name=THREAD_NAME, daemon=True)
        self._thread.start()

    def stop(self, *, commits: bool) -> None:
        """Begin to leave the group."""
        self._may_commit = commits
        self._ending.set()
        self._consumer.stop()

    def join(self) -> None:
        """Wait until the member has ended."""
        self._thread.join()

    def _run(self) -> None:
        while not self._ending.is_set():
            try:
                for record in self._consumer.poll(_POLL_SECONDS, limit=1):
                    self._process(record)
            except PabalError as error:
                self._news.add("bad", f"{self.name} cannot read: {error}")
                self._ending.wait(_ANSWER_SECONDS)
        self._commit()
        with suppress(PabalError, TimeoutError):  # Then the coordinator removes the member.
            self._consumer.close(_POLL_SECONDS)

    def _process(self, record: Record) -> None:
        partition, offset, key = record.partition, record.offset, key_text(record.key)
        highest = self._team.delivered.get(partition, -1)
        self._team.delivered[partition] = max(highest, offset)
        positions, latest, uncommitted_count = self.progress
        number = latest[-1].number + 1 if latest else 0
        self.progress = Progress(
            {**positions, partition: offset + 1},
            (*latest, Delivery(number, key, partition, offset, offset <= highest))[-_MOST_KEPT:],
            uncommitted_count + 1,
        )
        if offset <= highest:
            where = f"partition {partition}, offset {offset}"
            self._news.add("warn", f"Redelivery: {self.name} gets {spoken(key)} again ({where}).")
        self._news.note_change()
        self._ending.wait(self._team.seconds_per_record)
        if self.progress.uncommitted_count >= self._team.records_per_commit:
            self._commit()

    def _commit(self) -> None:
        if not (self._may_commit and self.progress.uncommitted_count):
            return
        try:
            self._consumer.commit(timeout=_ANSWER_SECONDS)
        except (PabalError, TimeoutError) as error:
            records = counted(self.progress.uncommitted_count, "record")
            self._news.add("bad", f"{self.name} could not commit {records}: {error}")
        else:
            self.progress = self.progress._replace(uncommitted_count=0)
            self._news.note_change()

    def _revoked(self, partitions: Iterable[TopicPartition]) -> None:
        self._commit()
        self._forget(partitions)

    def _forget(self, partitions: Iterable[TopicPartition]) -> None:
        gone = {partition for _, partition in partitions}
        kept = {index: at for index, at in self.progress.positions.items() if index not in gone}
        self.progress = self.progress._replace(positions=kept)
