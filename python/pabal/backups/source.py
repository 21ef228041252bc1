"""The cluster that is backed up: its partitions, their offsets, and their batches as they are."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice

from pabal import _requests, errors
from pabal._base.arguments import LOG_END
from pabal._base.real_time import monotonic
from pabal._requests import Client
from pabal._requests.counting import FETCH, Mark, fetched_parts
from pabal._requests.results import Message, Results
from pabal._requests.routes import of_partition
from pabal._requests.sending import ask
from pabal.backups.batch_runs import Run
from pabal.backups.reports import BackupError, names_of
from pabal.backups.selection import Selection
from pabal.descriptions import TopicDescription, TopicPartition

Offsets = dict[TopicPartition, int]

_PARTITIONS_AT_ONCE = 4
_FETCH_BYTES = 1 << 20  # For each of them.
_PAUSE_SECONDS = 0.02


class Changed(Exception):
    """The cluster has changed during a step, which has to be repeated."""


def compacted_meanwhile(partitions: Iterable[TopicPartition]) -> Changed:
    """Return the error for logs that have lost records which a cut depends on."""
    return Changed(
        f"{names_of(partitions)} was compacted while it was read (higher values of "
        "min.compaction.lag.ms and delete.retention.ms avoid that)"
    )


def _unless_deleted(mark: Mark, error: errors.KafkaError) -> errors.KafkaError:
    if isinstance(error, errors.UnknownTopicIdError | errors.InconsistentTopicIdError):
        return errors.UnknownTopicOrPartitionError(f"topic {mark.topic} was deleted")
    return of_partition(mark, error)


_FETCH = FETCH._replace(explain=_unless_deleted)


class Source:
    """A cluster's selected and internal topics, as of the last `refresh`."""

    def __init__(self, client: Client, selection: Selection) -> None:
        self._client = client
        self.selection = selection
        self.topics: dict[str, TopicDescription] = {}
        self.selected: list[str] = []
        self.leader_epochs: Offsets = {}
        self._leaders: Offsets = {}

    @property
    def client(self) -> Client:
        """A client for one request, which outlasts the failure of a broker."""
        return self._client.patient(self._client.timeout)

    def refresh(self) -> bool:
        """Read the metadata, and return whether a topic or a leader has changed."""
        before = self.topic_ids(), self.leader_epochs
        described = _requests.topics.describe_each(self.client, None)
        self.topics = {
            name: topic
            for name, topic in described.all(errors.UnknownTopicOrPartitionError).items()
            if topic.internal or self.selection.has_topic(name)
        }
        if _requests.topics.NO_ID in self.topic_ids().values():
            raise BackupError("the cluster's topics have no ids: a backup needs at least Kafka 2.8")
        self.selected = [name for name, topic in self.topics.items() if not topic.internal]
        states = {
            TopicPartition(name, state.index): state
            for name, topic in self.topics.items()
            for state in topic.partitions
        }
        self.leader_epochs = {partition: state.leader_epoch for partition, state in states.items()}
        self._leaders = {partition: state.leader for partition, state in states.items()}
        return before != (self.topic_ids(), self.leader_epochs)

    def topic_ids(self) -> dict[str, str]:
        """Return the id of each topic."""
        return {name: topic.id for name, topic in self.topics.items()}

    def partitions(self, names: Iterable[str]) -> list[TopicPartition]:
        """Return the partitions of those of these topics that exist."""
        wanted = set(names)
        return [partition for partition in self._leaders if partition.topic in wanted]

    def offsets(
        self, partitions: Iterable[TopicPartition], which: int = LOG_END, *, stable: bool = False
    ) -> Offsets:
        """Return high watermarks, last stable offsets or log start offsets."""
        leaders = {partition: self._leaders[partition] for partition in partitions}
        found = _requests.offsets.at(self.client, leaders, which, committed=stable, leaders=leaders)
        self._leaders |= found.brokers
        return found.all()

    def read(
        self,
        starts: Mapping[TopicPartition, int],
        ends: Mapping[TopicPartition, int],
        last_epochs: Offsets | None = None,
        fetch_bytes: int = _FETCH_BYTES,
    ) -> Iterator[tuple[TopicPartition, Run | None]]:
        """Yield the batches from each start up to its end.

        A partition ends early with an empty run if its next batch passes the end, and with None if
        its log no longer continues there. ``last_epochs`` are those of the batches before.
        """
        waiting = iter([(at, start) for at, start in starts.items() if start < ends[at]])
        positions: Offsets = {}
        epochs, progressed = dict(last_epochs or {}), monotonic()
        while True:
            positions.update(islice(waiting, _PARTITIONS_AT_ONCE - len(positions)))
            if not positions:
                return
            asked, results = dict(positions), self._fetch(positions, epochs, fetch_bytes)
            parts = results.all(errors.OffsetOutOfRangeError)
            for mark, broker in results.brokers.items():
                partition, part = TopicPartition(*mark[:2]), parts.get(mark)
                self._leaders[partition] = broker
                if part is None or part.get("divergingEpoch", {}).get("endOffset", -1) >= 0:
                    del positions[partition]
                    yield partition, None
                elif run := _run_in(part["records"] or b"", mark, ends[partition]):
                    positions[partition], epochs[partition] = run.end, run.last_epoch
                    if run.end == ends[partition] or not run.content:
                        del positions[partition]
                    yield partition, run
            if positions != asked:
                progressed = monotonic()
            elif monotonic() > progressed + self._client.timeout:
                raise BackupError(f"the brokers send no more records of {names_of(positions)}")
            else:  # A quota is used up, or a new leader does not know the high watermark yet.
                time.sleep(_PAUSE_SECONDS)

    def _fetch(self, positions: Offsets, epochs: Offsets, size: int) -> Results[Mark, Message]:
        def request(marks: list[Mark]) -> Message:
            topics: dict[str, Message] = {}
            for name, index, offset, topic_id in marks:
                part = {"partition": index, "fetchOffset": offset, "partitionMaxBytes": size}
                part["lastFetchedEpoch"] = epochs.get(TopicPartition(name, index), -1)
                topic = topics.setdefault(name, {"topic": name, "topicId": topic_id})
                topic.setdefault("partitions", []).append(part)
            return {"topics": [*topics.values()]}

        leaders = {
            Mark(*partition, offset, self.topics[partition.topic].id): self._leaders[partition]
            for partition, offset in positions.items()
        }
        known = leaders if min(leaders.values()) >= 0 else None
        return ask(self.client, _FETCH, leaders, request, fetched_parts, known=known)


def _run_in(content: bytes, mark: Mark, end: int) -> Run | None:
    """Return None if the response has no whole batch."""
    try:
        run = Run.of(content, mark.offset, end)
        return run if run.content or Run.of(content, mark.offset).content else None
    except ValueError as error:
        raise BackupError(
            f"{mark.topic}-{mark.partition} is damaged in the cluster: {error}; repair it, or "
            "exclude the topic"
        ) from None
