"""The second load of ``soak``: ever new topics, groups, producers and connections.

A cycle sends the requests of a short-lived application. Whole clients would cost many times what
the brokers do.
"""

import struct
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from typing import Any

from benchmarks.clusters import PATIENCE
from benchmarks.wire import Connection, text
from pabal import errors
from pabal._client.requests.results import Message, failed_parts
from pabal._protocol import record_codec
from pabal._protocol.record_layouts import APIS
from support.batches import record_batch

# Whatever a cycle leaves behind expires within about a minute.
CONFIG = {
    "group.initial.rebalance.delay.ms": "0",
    "log.retention.check.interval.ms": "5000",
    "log.segment.delete.delay.ms": "1000",
    "offsets.retention.check.interval.ms": "5000",
    "offsets.retention.minutes": "1",
    "pabal.deleted.topics.retention.ms": "1000",
    "pabal.scrub.interval.ms": "600000",  # So that a run includes several passes.
    "producer.id.expiration.ms": "30000",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "5000",
    "transactional.id.expiration.ms": "30000",
}
CONCURRENT_CYCLES = 50
GROUP_KEY, TRANSACTION_KEY = 0, 1
TRANSACTIONAL_BATCH = 0x10


class Client(ExitStack):
    """A client id with its own connections, which end with the ``with`` block."""

    def __init__(self, name: str, ports: Sequence[int]) -> None:
        super().__init__()
        self.name = name
        self._ports = ports
        self._connections: dict[int, Connection] = {}

    def ask(self, broker: int, api: str, **fields: Any) -> Message:
        """Sends a request in its newest version, and again after a retriable error."""
        if broker not in self._connections:
            self._connections[broker] = self.enter_context(Connection(self._ports[broker]))
        connection = self._connections[broker]
        key, request, response = APIS[api]
        version = 5 if api == "InitProducerId" else request.high  # Its version 6 is unstable.
        header = struct.pack(">hhi", key, version, 0) + text(self.name) + b"\0"
        content = header + record_codec.encode(request, version, fields)
        for _ in attempts(f"{api} of {self.name} keeps failing"):
            connection.send_frame(struct.pack(">i", len(content)) + content)
            cursor = record_codec.Cursor(bytes(connection.receive()[1:]))
            answer = record_codec.decode(response, version, cursor)
            failures = {errors.error_class(part["errorCode"]) for _, part in failed_parts(answer)}
            if failures <= {errors.MemberIdRequiredError}:
                break
            assert all(failure.retriable for failure in failures), (api, answer)
        return answer


def attempts(failure: str) -> Iterator[None]:
    """Yields after short pauses, until the caller leaves the loop or the time is up."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        yield
        time.sleep(0.05)
    raise TimeoutError(failure)


class Cycle:
    """One application. Its topic, group and transactional id have the name of its client."""

    def __init__(self, client: Client, topic: Message, lasting: Message) -> None:
        self._client = client
        self._name = client.name
        self._topic_id = topic["topicId"]
        self._topics = (topic, lasting)
        self._ask_leader = partial(client.ask, topic["partitions"][0]["leaderId"])
        self._ask_group = partial(self._coordinator(GROUP_KEY), groupId=self._name)

    def _coordinator(self, key_type: int) -> Callable[..., Message]:
        found = self._ask_leader("FindCoordinator", keyType=key_type, coordinatorKeys=[self._name])
        return partial(self._client.ask, found["coordinators"][0]["nodeId"])

    def write(self, *, commit: bool) -> None:
        """Writes to both topics in a transaction."""
        ask = partial(self._coordinator(TRANSACTION_KEY), transactionalId=self._name)
        producer = ask("InitProducerId", transactionTimeoutMs=60_000)
        producer_id, epoch = producer["producerId"], producer["producerEpoch"]
        batch = record_batch(
            [b"value"],
            int(time.time() * 1000),
            producer_id=producer_id,
            producer_epoch=epoch,
            sequence=0,
            attributes=TRANSACTIONAL_BATCH,
        )
        for topic in self._topics:
            self._client.ask(
                topic["partitions"][0]["leaderId"],
                "Produce",
                transactionalId=self._name,
                acks=-1,
                timeoutMs=30_000,
                topicData=[{"topicId": topic["topicId"], "partitionData": [{"records": batch}]}],
            )
        ask("EndTxn", producerId=producer_id, producerEpoch=epoch, committed=commit)

    def read_in_classic_group(self) -> None:
        """Joins, reads, commits and leaves."""
        ask = partial(self._ask_group, protocolType="consumer")
        join = partial(ask, "JoinGroup", sessionTimeoutMs=45_000, rebalanceTimeoutMs=45_000)
        protocols = [{"name": "range", "metadata": b""}]
        member = join(protocols=protocols)["memberId"]
        generation = join(protocols=protocols, memberId=member)["generationId"]
        ask("SyncGroup", memberId=member, generationId=generation, protocolName="range")
        self._read_and_commit(member, generation)
        self._ask_group("LeaveGroup", members=[{"memberId": member}])

    def read_in_consumer_group(self) -> None:
        """The same with the protocol of KIP-848."""
        beat = partial(self._ask_group, "ConsumerGroupHeartbeat", memberId=self._name)
        joined = beat(
            rebalanceTimeoutMs=45_000, subscribedTopicNames=[self._name], topicPartitions=[]
        )
        self._read_and_commit(self._name, joined["memberEpoch"])
        beat(memberEpoch=-1)

    def _read_and_commit(self, member: str, epoch: int) -> None:
        # The fetch session is left open, as by a client that is killed.
        wanted = [{"topicId": self._topic_id, "partitions": [{"partitionMaxBytes": 1000}]}]
        self._ask_leader("Fetch", sessionEpoch=0, topics=wanted)
        offsets = [
            {"topicId": topic["topicId"], "partitions": [{"committedOffset": 1}]}
            for topic in self._topics
        ]
        self._ask_group(
            "OffsetCommit", memberId=member, generationIdOrMemberEpoch=epoch, topics=offsets
        )

    def read_in_share_group(self) -> None:
        """Takes the record without acknowledging it. Deletes the group, which would not expire."""
        start = [{"topicName": self._name, "partitions": [{"startOffset": 0}]}]
        self._ask_group("AlterShareGroupOffsets", topics=start)
        beat = partial(self._ask_group, "ShareGroupHeartbeat", memberId=self._name)
        beat(subscribedTopicNames=[self._name])
        fetched = self._ask_leader(
            "ShareFetch",
            groupId=self._name,
            memberId=self._name,
            maxWaitMs=30_000,
            minBytes=1,
            maxRecords=1,
            batchSize=1,
            topics=[{"topicId": self._topic_id, "partitions": [{"partitionIndex": 0}]}],
        )
        assert fetched["responses"][0]["partitions"][0]["acquiredRecords"], fetched
        beat(memberEpoch=-1)
        self._coordinator(GROUP_KEY)("DeleteGroups", groupsNames=[self._name])


def create_topics(admin: Client, names: Sequence[str], replicas: int) -> list[Message]:
    """Creates topics of one partition, and returns their metadata."""
    configs = [{"name": name, "value": "30000"} for name in ("retention.ms", "segment.ms")]
    shape = {"numPartitions": 1, "replicationFactor": replicas, "configs": configs}
    admin.ask(0, "CreateTopics", topics=[{"name": name, **shape} for name in names])
    wanted = [{"name": name} for name in names]
    return list(admin.ask(0, "Metadata", topics=wanted, allowAutoTopicCreation=False)["topics"])


def run_cycles(ports: Sequence[int], count: int) -> Iterator[int]:
    """Loads brokers whose ids begin at 0. Yields the number of finished cycles now and then."""
    readers = (Cycle.read_in_classic_group, Cycle.read_in_consumer_group, Cycle.read_in_share_group)

    def run_cycle(number: int, topic: Message) -> None:
        with Client(topic["name"], ports) as client:
            cycle = Cycle(client, topic, lasting)
            cycle.write(commit=number % 10 > 0)
            readers[number % len(readers)](cycle)

    with Client("admin", ports) as admin, ThreadPoolExecutor(CONCURRENT_CYCLES) as pool:
        (lasting,) = create_topics(admin, ["lasting"], len(ports))
        # With a default quota, the brokers count the bytes of each client id.
        quota = {
            "entity": [{"entityType": "client-id", "entityName": None}],
            "ops": [{"key": "producer_byte_rate", "value": 1e6}],
        }
        admin.ask(0, "AlterClientQuotas", entries=[quota])
        for first in range(0, count, CONCURRENT_CYCLES):
            numbers = range(first, min(first + CONCURRENT_CYCLES, count))
            names = [f"application-{number}" for number in numbers]
            # To save time, only a quarter of the topics have followers.
            replicas = len(ports) if first % (4 * CONCURRENT_CYCLES) == 0 else 1
            list(pool.map(run_cycle, numbers, create_topics(admin, names, replicas)))
            admin.ask(
                0, "DeleteTopics", topics=[{"name": name} for name in names], timeoutMs=60_000
            )
            yield numbers.stop
