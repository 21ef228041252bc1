"""The cluster that is backed up: its partitions, their offsets, and their batches as they are."""

import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import islice

from pabal import errors
from pabal._base.arguments import LOG_END
from pabal._base.real_time import monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.counting import FETCH, Mark, fetched_parts
from pabal._client.requests.results import Message, Results
from pabal._client.requests.routes import of_partition
from pabal._client.requests.sending import ask
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.admin._backups.batch_runs import Run
from pabal.admin._backups.reports import BackupError, names_of
from pabal.admin._backups.selection import Selection

Offsets = dict[TopicPartition, int]

_PARTITIONS_AT_ONCE = 4
_FETCH_BYTES = 1 << 20  # For each partition.
_PAUSE_SECONDS = 0.02
_NOT_OF_A_PARTITION = (errors.UnknownTopicOrPartitionError, errors.UnsupportedVersionError)


class Changed(Exception):
    """The cluster has changed during a step, which has to be repeated."""


class Narrowed(Changed):
    """Some partitions cannot be read, so a step has to be repeated without them."""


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
    """A cluster's selected and internal topics, as of the last `refresh`.

    A partition that fails in spite of the retries is ``unreadable`` for the rest of the run.
    """

    def __init__(self, client: Client, selection: Selection) -> None:
        self.client = client.unattended()
        self.selection = selection
        self.topics: dict[str, TopicDescription] = {}
        self.selected: list[str] = []
        self.unreadable: dict[TopicPartition, str] = {}  # With the reasons.
        self.leader_epochs: Offsets = {}
        self._leaders: Offsets = {}

    def refresh(self) -> bool:
        """Read the metadata, and return whether a topic or a leader has changed."""
        before = self.topic_ids(), self.leader_epochs
        described = requests.topics.describe_each(self.client, None)
        self.topics = {
            name: topic
            for name, topic in described.all(errors.UnknownTopicOrPartitionError).items()
            if topic.internal or self.selection.has_topic(name)
        }
        if requests.topics.NO_ID in self.topic_ids().values():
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
        """Return the readable partitions of those of these topics that exist."""
        wanted = set(names)
        return [at for at in self._leaders if at.topic in wanted and at not in self.unreadable]

    def offsets(
        self, partitions: Iterable[TopicPartition], which: int = LOG_END, *, stable: bool = False
    ) -> Offsets:
        """Return high watermarks, last stable offsets or log start offsets."""
        leaders = {partition: self._leaders[partition] for partition in partitions}
        found = requests.offsets.at(self.client, leaders, which, committed=stable, leaders=leaders)
        self._leaders |= found.brokers
        return self._checked(found)

    def offsets_since(self, partitions: Collection[TopicPartition], time: int) -> Offsets:
        """Return the first offset from a time on, or else the end of the log."""
        ends, found = self.offsets(partitions), self.offsets(partitions, max(time, 0))
        return {at: ends[at] if offset < 0 else offset for at, offset in found.items()}

    def _checked[K: (TopicPartition, Mark), V](
        self, results: Results[K, V], *ignored: type[errors.KafkaError]
    ) -> dict[K, V]:
        failed: dict[TopicPartition, str] = {}
        for subject, error in results.errors.items():
            if isinstance(error, errors.TopicAuthorizationFailedError):
                if subject.topic in self.selected:  # The cut copes with the internal topics.
                    failed |= dict.fromkeys(self.partitions([subject.topic]), str(error))
            elif not isinstance(error, ignored + _NOT_OF_A_PARTITION):
                failed[TopicPartition(*subject[:2])] = str(error)
        if failed and failed.keys() != set(self.partitions(self.selected)):
            raise self._without(failed)
        return results.all(*ignored)

    def _without(self, failed: Mapping[TopicPartition, str]) -> Exception:
        self.unreadable |= failed
        if self.selected and not self.partitions(self.selected):
            return BackupError(f"cannot read {names_of(failed)}: {min(failed.values())}")
        return Narrowed()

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
            parts = self._checked(results, errors.OffsetOutOfRangeError)
            for mark, broker in results.brokers.items():
                partition, part = TopicPartition(mark.topic, mark.partition), parts.get(mark)
                self._leaders[partition] = broker
                if part is None or part.get("divergingEpoch", {}).get("endOffset", -1) >= 0:
                    del positions[partition]
                    yield partition, None
                elif run := self._run_in(part["records"] or b"", mark, ends[partition]):
                    positions[partition], epochs[partition] = run.end, run.last_epoch
                    if run.end == ends[partition] or not run.content:
                        del positions[partition]
                    yield partition, run
            if positions != asked:
                progressed = monotonic()
            elif monotonic() > progressed + self.client.timeout:
                raise self._without(dict.fromkeys(positions, "the leader sends no more records"))
            else:  # A new leader does not know the high watermark yet.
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

    def _run_in(self, content: bytes, mark: Mark, end: int) -> Run | None:
        """Return None if the response has no whole batch."""
        try:
            run = Run.of(content, mark.offset, end)
            return run if run.content or Run.of(content, mark.offset).content else None
        except ValueError as error:
            reason = f"the log is damaged in the cluster: {error}"
            raise self._without({TopicPartition(mark.topic, mark.partition): reason}) from None
