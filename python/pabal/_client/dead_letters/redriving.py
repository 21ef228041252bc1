"""Sends a group's dead letters back to their topics, whether pabal or Kafka has written them.

Each letter gets a receipt in the topic ``TOPIC.redriven``, in the transaction that sends it. A
committed offset would not do, because it expires and the letters do not.
"""

import logging
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, suppress
from itertools import chain
from typing import Any, NamedTuple

from pabal import errors
from pabal._base.plurals import counted
from pabal._base.real_time import is_true_by, monotonic
from pabal._client import requests
from pabal._client.consuming.consumer import Consumer, read_batches
from pabal._client.dead_letters import topics
from pabal._client.dead_letters.headers import (
    PROGRAMS,
    Header,
    Letter,
    Origin,
    letters_in,
    receipt_of,
)
from pabal._client.producing.producer import Producer
from pabal._client.requests import Client
from pabal._core import DeliveryFuture
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record

_RECEIPT_CONFIG = {"cleanup.policy": "compact"}
_MARKER_SECONDS = 5.0
_READING = {"allow_auto_create_topics": False, "enable_auto_commit": False, "fetch_max_wait_ms": 2}

_log = logging.getLogger("pabal")


class _Waiting(NamedTuple):
    """A dead letter without a receipt."""

    record: Record
    letter: Letter
    origin: Origin
    receipt: bytes


class _Resent(NamedTuple):
    key: bytes | None
    value: bytes | None
    headers: list[Header]
    timestamp: int | None


def redrive(
    client: Client,
    login: Mapping[str, Any],
    group: str,
    topic: str | None,
    *,
    all_groups: bool,
    all_steps: bool,
) -> int:
    """Carry out `pabal.Group.redrive`. ``login`` has the arguments of an admin client."""
    names = _topics_of(client, group) if topic is None else [topic]
    with ExitStack() as stack:

        def consumer(**settings: Any) -> Consumer:
            return stack.enter_context(Consumer(**{**login, **_READING, **settings}))

        reader = consumer(isolation_level="read_committed")
        originals = consumer(isolation_level="read_uncommitted", max_poll_records=1)
        redrives = [_Redrive(client, reader, originals, group, name) for name in names]
        if not all_groups:
            _check_readers(client, group, {name for one in redrives for name in one.targets})
        if not all_steps and (count := sum(len(one.partly_handled) for one in redrives)):
            raise errors.PabalError(
                f"no dead letter of {group} was sent back, because other steps of the program may "
                f"have used {counted(count, 'record')} already, and would do so a second time; if "
                "that does no harm, pass all_steps=True (--all-steps in a shell)"
            )
        return sum(one.carry_out(login) for one in redrives)


def _topics_of(client: Client, group: str) -> list[str]:
    """Return the topics in which the group's writers put dead letters unless they name another."""
    names: list[str] = []
    with suppress(errors.GroupAuthorizationFailedError, errors.UnsupportedVersionError):
        settings = requests.configs.values(client, "group", [group]).one()
        names += filter(None, [settings.get(topics.GROUP_SETTING)])
    with suppress(ValueError, errors.InvalidTopicError):
        names += [topics.of_group(group), topics.of_application(group)]
    described = requests.topics.describe_each(client, names)
    if described.found:
        return list(described.found)
    described.all(errors.UnknownTopicOrPartitionError)
    raise errors.InvalidConfigError(
        f"group {group} has no topic for dead letters with a default name; if it writes them to "
        'another topic, pass dead_letters="TOPIC" (--dead-letters in a shell)'
    )


def _check_readers(client: Client, group: str, targets: Collection[str]) -> None:
    for topic in sorted(targets):
        readers = requests.lag.readers_of(client, topic, with_hidden=True)
        if others := [name for name in readers if name != group]:
            raise errors.PabalError(
                f"no dead letter of {group} was sent back, because {', '.join(others)} would get "
                f"them from {topic} a second time; if that does no harm, pass all_groups=True "
                "(--all-groups in a shell)"
            )


class _Redrive:
    """The letters of one group in one topic, up to its present end, so that none can circle."""

    def __init__(
        self, client: Client, reader: Consumer, originals: Consumer, group: str, topic: str
    ) -> None:
        self._client = client
        self._reader = reader
        self._originals = originals
        self._group = group
        self._topic = topic
        self._receipts = topics.of_receipts(topic)
        self._ranges = self._whole(topic)
        self._sent_before = self._earlier_position()
        self._skipped: Counter[str] = Counter()  # By the reason.
        self._has_work = False
        #: The records that an aggregate or another branch of a program may get a second time.
        self.partly_handled: set[Origin] = set()
        keys: dict[TopicPartition, dict[int, bytes | None]] = defaultdict(dict)
        for record, letter, origin, _ in chain.from_iterable(self._batches()):
            self._has_work = True
            if not self._was_sent(record):
                if letter.is_partly_handled:
                    self.partly_handled.add(origin)
                own = keys[TopicPartition(origin.topic, origin.partition)]
                if not (letter.is_copy and record.key is None):
                    own[origin.offset] = record.key if letter.is_copy else None
        described = requests.topics.describe_each(client, {at.topic for at in keys})
        found = described.all(errors.UnknownTopicOrPartitionError)
        #: The topics that get records, with their numbers of partitions.
        self.targets = {name: len(one.partitions) for name, one in found.items()}
        self._keys = {at: own for at, own in keys.items() if own and at.topic in found}

    def carry_out(self, login: Mapping[str, Any]) -> int:
        """Send the letters, log which stay behind, and return how many were sent."""
        count = 0
        if self._has_work:
            if not topics.exists(self._client, self._receipts):
                topics.create(self._client, self._receipts, _RECEIPT_CONFIG)
            settings = {key: one for key, one in login.items() if "default_api_timeout" not in key}
            # A large record may have fitted into its topic only because it was compressed.
            settings |= {"max_request_size": topics.MAX_RECORD_BYTES, "compression_type": "gzip"}
            with Producer(transactional_id=self._receipts, **settings) as producer:
                count = self._send_all(producer)
        for reason, skipped in self._skipped.items():
            _log.warning(
                "not sent back from %s: %s %s", self._topic, counted(skipped, "record"), reason
            )
        return count

    def _send_all(self, producer: Producer) -> int:
        superseded = {one for at, keys in self._keys.items() for one in self._superseded(at, keys)}
        sent: set[tuple[Origin, int]] = set()  # A record may have several letters.
        futures: dict[tuple[str, int], DeliveryFuture] = {}  # The last of each partition.
        with producer.transaction(self._client.timeout):
            pass  # This fences any other redrive, whose receipts are complete from here on.
        for batch in filter(None, self._batches()):
            resents = [
                (one, self._resent(one, superseded)) for one in batch if self._has_target(one)
            ]
            with producer.transaction(self._client.timeout):
                for one, resent in resents:
                    if resent and (identity := (one.origin, hash(resent[:2]))) not in sent:
                        sent.add(identity)
                        futures[one.origin[:2]] = self._send(producer, one.origin, resent)
                    futures[self._receipts, 0] = producer.send(self._receipts, b"", key=one.receipt)
        self._await_markers(futures.values())
        return len(sent)

    def _await_markers(self, futures: Iterable[DeliveryFuture]) -> None:
        """Wait until readers see the records, unless another transaction is open before them."""
        results = [future.result() for future in futures]
        lasts = {TopicPartition(one.topic, one.partition): one.offset for one in results}
        is_true_by(
            monotonic() + _MARKER_SECONDS,
            lambda: all(self._reader.end_offsets(at)[at] > last for at, last in lasts.items()),
        )

    def _send(self, producer: Producer, origin: Origin, resent: _Resent) -> DeliveryFuture:
        """Choose the record's partition, because its producer's partitioner is unknown."""
        partition = origin.partition if origin.partition < self.targets[origin.topic] else None
        return producer.send(origin.topic, partition=partition, **resent._asdict())

    def _batches(self) -> Iterator[list[_Waiting]]:
        """Yield the group's letters that have no receipt."""
        self._skipped.clear()
        receipts = set()
        if topics.exists(self._client, self._receipts):
            receipts = {record.key for record in self._read(self._whole(self._receipts))}
        for records in read_batches(self._reader, self._ranges, timeout=self._client.timeout):
            batch = filter(None, map(self._waiting, records))
            yield [one for one in batch if one.receipt not in receipts]

    def _waiting(self, record: Record) -> _Waiting | None:
        letters = {letter.group: letter for letter in letters_in(record)}
        letter = letters.get(self._group) or letters.get("")
        if not letters:
            self._skipped["without the headers of a dead letter"] += 1
        elif letter and not letter.origin:
            self._skipped["for which no record of a topic has failed"] += 1
        elif letter and letter.origin:
            return _Waiting(record, letter, letter.origin, receipt_of(record, letter))
        return None

    def _has_target(self, one: _Waiting) -> bool:
        if one.origin.topic in self.targets or self._was_sent(one.record):
            return True
        self._skipped[f"of the topic {one.origin.topic}, which does not exist"] += 1
        return False

    def _resent(self, one: _Waiting, superseded: Collection[Origin]) -> _Resent | None:
        """Return what to send for a letter. The original supplies what the letter lacks."""
        record, letter, (topic, partition, offset), _ = one
        if self._was_sent(record):
            return None
        if one.origin in superseded:
            self._skipped[f"whose key has a newer value in the compacted topic {topic}"] += 1
            return None
        copy = _Resent(record.key, record.value, letter.headers, None)
        if not letter.is_whole and partition < self.targets[topic]:
            place = {TopicPartition(topic, partition): range(offset, offset + 1)}
            found = next(self._originals.read(place, timeout=self._client.timeout), None)
            if found is not None and (not letter.is_copy or (found.key, found.value) == copy[:2]):
                timestamp = found.timestamp if letter.prefix == PROGRAMS else None
                return _Resent(found.key, found.value, list(found.headers), timestamp)
        if letter.is_copy is False:
            self._skipped[f"without a copy of the original, which {topic} has deleted"] += 1
            return None
        return copy

    def _superseded(self, at: TopicPartition, keys: Mapping[int, bytes | None]) -> list[Origin]:
        """Return the records that, if they were sent again, would replace a newer value."""
        settings = requests.configs.values(self._client, "topic", [at.topic], ["cleanup.policy"])
        if "compact" not in settings.one().get("cleanup.policy", ""):
            return []
        newest = {key: offset for offset, key in sorted(keys.items()) if key is not None}
        end = self._whole(at.topic).get(at, range(0)).stop
        for record in self._read({at: range(min(keys), end)}) if min(keys) < end else ():
            if record.offset in keys or record.key in newest:
                newest[record.key] = record.offset
        return [Origin(*at, offset) for offset in keys.keys() - newest.values()]

    def _earlier_position(self) -> Mapping[TopicPartition, int]:
        """Return up to where the letters were sent when a consumer group kept track of that."""
        with suppress(errors.GroupAuthorizationFailedError):
            return requests.group_offsets.read(self._client, f"{self._topic}.redrive.{self._group}")
        return {}

    def _was_sent(self, record: Record) -> bool:
        return record.offset < self._sent_before.get(
            TopicPartition(record.topic, record.partition), 0
        )

    def _whole(self, topic: str) -> dict[TopicPartition, range]:
        count = len(requests.topics.describe(self._client, topic).partitions)
        ends = self._reader.end_offsets(*(TopicPartition(topic, index) for index in range(count)))
        return {at: range(end) for at, end in ends.items()}

    def _read(self, ranges: Mapping[TopicPartition, range]) -> Iterator[Record]:
        return self._reader.read(ranges, timeout=self._client.timeout)
