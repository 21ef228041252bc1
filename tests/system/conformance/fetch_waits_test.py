"""When a fetch with a minimum is answered: only a reader at the end of its partitions waits.

Every fetch here may wait for an hour. So one that returns was answered because of its records.
"""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field

import pytest

import pabal
from support.batches import record_batch
from support.clients_world import eventually, fresh, read
from support.kafka import KafkaReference
from support.seed import SEED, seeds
from support.share_member import RECORD_LIMIT, ShareGroup, batch_ranges
from support.wire import Plain, Wire
from support.wire_requests import NOW, create, settled

AN_HOUR = 3_600_000
TRANSACTIONAL = 16
PARTITIONS = range(4)
# A batch whose timestamp is later than the segment's first by more than this begins a new segment.
SEGMENT_MS = 1000
BY_TIMESTAMP = {"segment.ms": str(SEGMENT_MS), "retention.ms": "-1"}
SMALL_BROKER = {
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
}


def port_of(cluster: pabal.Cluster) -> int:
    return int(cluster.bootstrap_servers.rpartition(":")[2])


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    spread = {"pabal.shards": 2, "pabal.shards.balance.interval.ms": 0}
    with pabal.Cluster(config=SMALL_BROKER | spread) as running:
        yield running


@pytest.fixture(scope="module")
def orderly_kafka(kafka: KafkaReference) -> Iterator[int]:
    """The port of a broker that does one thing at a time, so that `has_answered` is exact."""
    with kafka.broker({"num.io.threads": "1", "num.network.threads": "1"}) as broker:
        yield broker.port


def has_answered(reader: Wire, other: Wire) -> bool:
    """Whether the reader has a response once the broker has handled all that it was sent."""
    for _ in range(3):  # A broker may take two requests that arrive together in either order.
        other.ask("api_versions", 0)
    return reader.has_answer(within=0)


@dataclass
class Log:
    """A partition, as both brokers have it."""

    end: int = 0
    open_from: int | None = None  # The first offset of a transaction that does not end.
    timestamp: int = NOW
    sizes: list[int] = field(default_factory=list)  # Of the batches.

    def readable_end(self, isolation_level: int) -> int:
        return self.open_from if isolation_level and self.open_from is not None else self.end


class Twins:
    """A topic with the same generated batches and segments on several brokers."""

    def __init__(self, chance: random.Random, *wires: Wire) -> None:
        self.chance, self.wires = chance, wires
        self.name = fresh()
        self.logs = [Log() for _ in PARTITIONS]
        for wire in wires:
            create(wire, self.name, len(PARTITIONS), **BY_TIMESTAMP)

    def append(self, index: int, *, may_roll: bool = True, opens: bool = False) -> None:
        log, chance = self.logs[index], self.chance
        values = [bytes(chance.choice([1, 100, 100, 700]))] * chance.randint(1, 3)
        if may_roll and chance.random() < 0.2:
            log.timestamp += 2 * SEGMENT_MS
        for wire in self.wires:
            name, producer = {}, {}
            if opens:
                name = {"transactional_id": fresh()}
                settled(wire, "find_coordinator", 2, key=name["transactional_id"], key_type=1)
                given = settled(wire, "init_producer_id", 5, **name, transaction_timeout=900_000)
                producer = {key: given[key] for key in ("producer_id", "producer_epoch")}
                producer |= {"sequence": 0, "attributes": TRANSACTIONAL}
            batch = record_batch(values, log.timestamp, **producer)
            data = [{"name": self.name, "partition_data": [{"index": index, "records": batch}]}]
            sent = settled(wire, "produce", 12, acks=-1, timeout=30_000, topic_data=data, **name)
            assert sent["responses"][0]["partition_responses"][0]["base_offset"] == log.end, sent
        if opens:
            log.open_from = log.end
        log.end += len(values)
        log.sizes.append(len(batch))

    def fetch(self) -> Plain:
        """Returns a request whose limits are often at or next to the end of a batch."""
        chance, isolation_level = self.chance, self.chance.randint(0, 1)

        def size(log: Log) -> int:
            return sum(log.sizes[-chance.randint(1, 4) :]) + chance.choice([-1, 0, 0, 1, 300])

        partitions = [
            {
                "partition": index,
                "fetch_offset": max(0, log.readable_end(isolation_level) - behind),
                "partition_max_bytes": chance.choice([0, size(log), size(log), *[1 << 20] * 4]),
            }
            for index in chance.sample(PARTITIONS, chance.choice([1, 1, 2, 4]))
            for log, behind in [(self.logs[index], chance.choice([0, 0, 0, 1, 2, 4, 12]))]
        ]
        some = size(self.logs[partitions[0]["partition"]])
        return {
            "replica_id": -1,
            "isolation_level": isolation_level,
            "session_epoch": chance.choice([-1, 0]),
            "min_bytes": chance.choice([1, some, some, 3 * some, 1 << 20]),
            "max_bytes": chance.choice([some, 2 * some, *[1 << 24] * 4]),
            "topics": [{"topic": self.name, "partitions": partitions}],
        }


def is_due(request: Plain, response: Plain, *, only_if_served: bool = False) -> bool:
    """Whether a response of pabal has its minimum, is full, or leaves readable records out.

    With ``only_if_served``, a partition counts as left out only if it has records in the response.
    """
    end = "last_stable_offset" if request["isolation_level"] else "high_watermark"
    total, is_behind, is_full = 0, False, True
    wanted, given = request["topics"][0]["partitions"], response["responses"][0]["partitions"]
    for asked, data in zip(wanted, given, strict=True):
        assert data["error_code"] == "none", data
        records = data["records"] or b""
        total += len(records)
        is_full &= len(records) >= max(asked["partition_max_bytes"], 1)
        if records:
            is_behind |= batch_ranges(records)[-1][1] + 1 < data[end]
        elif not only_if_served:
            is_behind |= asked["fetch_offset"] < data[end]
    minimum = min(request["min_bytes"], request["max_bytes"])
    return total > 0 and (total >= minimum or is_behind or is_full)


def compare(topic: Twins, kafka_reader: Wire, reader: Wire) -> str:
    """Sends a fetch to both brokers, and appends until pabal answers. Returns what happened."""
    kafka, broker = topic.wires
    request, version = topic.fetch(), topic.chance.choice([4, 7, 11, 12])
    for each in (kafka_reader, reader):
        each.ask("api_versions", 0)  # Kafka accepts connections on another thread.
        each.post("fetch", version, max_wait=AN_HOUR, **request)
    for append_count in range(5):
        if append_count:
            asked = topic.chance.choice(request["topics"][0]["partitions"])
            # Kafka ends the wait of a reader that has read all of a segment when the next begins.
            is_at_end = asked["fetch_offset"] == topic.logs[asked["partition"]].end
            topic.append(asked["partition"], may_roll=not is_at_end)
        kafka_has_answered = has_answered(kafka_reader, kafka)
        present = broker.ask("fetch", version, max_wait=0, **request)
        must_answer = kafka_has_answered or is_due(
            request, present, only_if_served=append_count > 0
        )
        if not must_answer and not has_answered(reader, broker):
            continue
        assert reader.has_answer(within=30), f"waits after {append_count} appends: {request}"
        response = reader.answer("fetch", version)
        if not kafka_has_answered or append_count:
            assert is_due(request, response), f"is early after {append_count} appends: {request}"
        if not kafka_has_answered:
            return "before Kafka"
        return "after an append" if append_count else "at once"
    reader.reconnect()
    return "both wait"


@pytest.mark.reference
@pytest.mark.parametrize("seed", seeds(1, of=8, first=SEED))
def test_a_fetch_waits_no_longer_than_in_kafka_and_for_its_minimum(
    orderly_kafka: int, cluster: pabal.Cluster, seed: int
) -> None:
    chance = random.Random(seed)
    outcomes: Counter[str] = Counter()
    with ExitStack() as stack:
        ports = (orderly_kafka, port_of(cluster)) * 2
        kafka, broker, kafka_reader, reader = (stack.enter_context(Wire(port)) for port in ports)
        for _ in range(4):
            topic = Twins(chance, kafka, broker)
            for index in PARTITIONS:
                for _ in range(chance.randint(1, 10)):
                    topic.append(index)
            topic.append(0, opens=True)
            for _ in range(50):
                outcomes[compare(topic, kafka_reader, reader)] += 1
                kafka_reader.reconnect()
    assert set(outcomes) == {"at once", "after an append", "before Kafka", "both wait"}


VALUES = [bytes([number]) * 1000 for number in range(20)]
LIMITS = {
    "segment": ({}, BY_TIMESTAMP),
    "partition": ({"replica.fetch.max.bytes": 2500}, {}),
    "response": ({"replica.fetch.response.max.bytes": 2500}, {}),
}
PATIENT_FETCHERS = {
    "replica.fetch.min.bytes": 1 << 20,
    "replica.fetch.wait.max.ms": AN_HOUR,
    "replica.lag.time.max.ms": 2 * AN_HOUR,
    "replica.socket.timeout.ms": 2 * AN_HOUR,
}


def fill(cluster: pabal.Cluster, topic: str) -> None:
    """Writes a batch for each value. With `BY_TIMESTAMP`, a segment has two of them."""
    with cluster.producer(acks=1) as producer:
        for number, value in enumerate(VALUES):
            producer.send(topic, value, timestamp=NOW + 600 * number).result()


@pytest.mark.parametrize(
    ("settings", "config"),
    [
        ({}, BY_TIMESTAMP),
        ({"max_partition_fetch_bytes": 2500}, {}),
        ({"fetch_max_bytes": 2500}, {}),
    ],
    ids=LIMITS,
)
def test_a_consumer_reads_a_backlog(cluster: pabal.Cluster, settings: Plain, config: Plain) -> None:
    topic = cluster.create_topic(fresh(), config={"retention.ms": -1, **config}).name
    fill(cluster, topic)
    patient = {"fetch_min_bytes": 1 << 20, "fetch_max_wait_ms": AN_HOUR}
    with cluster.consumer(topic, since="earliest", **patient, **settings) as consumer:
        assert [record.value for record in read(consumer, 18)] == VALUES[:18]


def log_end_offset(port: int, topic: str) -> int:
    """Of any replica; -1 if there is none yet."""
    topics = [{"name": topic, "partitions": [{"timestamp": -1}]}]
    with Wire(port) as wire:
        response = wire.ask("list_offsets", 7, replica_id=-2, topics=topics)
    return int(response["topics"][0]["partitions"][0]["offset"])


@pytest.mark.parametrize("limit", LIMITS)
def test_a_follower_copies_a_backlog(limit: str) -> None:
    settings, config = LIMITS[limit]
    with pabal.Cluster(brokers=2, config=PATIENT_FETCHERS | settings) as two, two.admin() as admin:
        admin.create_topic("orders", replicas=[[0]], config={"retention.ms": -1, **config})
        fill(two, "orders")
        admin.alter_partition_reassignments({("orders", 0): [0, 1]})
        port = int(two.bootstrap_servers.rpartition(":")[2])
        eventually(lambda: log_end_offset(port, "orders") >= 18)


def backlog_fetch(topic: str, **fields: Plain) -> Plain:
    """Returns a fetch that has room for one of the batches of `fill`, and wants many more."""
    topics = [{"topic": topic, "partitions": [{"partition": 0, "partition_max_bytes": 1500}]}]
    patient = {"min_bytes": 1 << 20, "max_bytes": 1 << 24, "max_wait": AN_HOUR}
    return {"topics": topics, "session_epoch": -1, **patient, **fields}


def test_a_consumer_with_a_backlog_is_held_to_its_quota() -> None:
    with pabal.Cluster() as one, one.admin() as admin, Wire(port_of(one)) as wire:
        admin.create_topic("orders", config={"retention.ms": -1})
        fill(one, "orders")
        admin.alter_quotas({"user": None}, {"consumer_byte_rate": 10})
        eventually(lambda: wire.ask("fetch", 11, **backlog_fetch("orders"))["throttle_time"] > 0)
        wire.post("fetch", 11, **backlog_fetch("orders"))
        assert not wire.has_answer(within=0.1)


def test_a_follower_with_a_backlog_is_held_to_its_throttle() -> None:
    throttled = {"leader.replication.throttled.replicas": "*", "retention.ms": -1}
    with pabal.Cluster(brokers=3) as three, three.admin() as admin:
        admin.create_topic("orders", replicas=[[0, 1]], config=throttled)
        admin.alter_configs("broker", 0, {"leader.replication.throttled.rate": 10})
        three.broker(1).stop()
        fill(three, "orders")
        with Wire(int(three.broker(0).address.rpartition(":")[2])) as follower:
            request = backlog_fetch("orders", replica_id=1)
            first = follower.ask("fetch", 11, **request)
            assert first["responses"][0]["partitions"][0]["records"]
            follower.post("fetch", 11, **request)
            assert not follower.has_answer(within=0.2)
            admin.alter_configs("broker", 0, {"leader.replication.throttled.rate": None})
            assert follower.answer("fetch", 11)["responses"][0]["partitions"][0]["records"]


@pytest.mark.parametrize("limit", ["segment", "records", "locks"])
def test_a_share_fetch_takes_from_a_backlog(cluster: pabal.Cluster, limit: str) -> None:
    name = fresh()
    settings = {"share.partition.max.record.locks": 100} if limit == "locks" else {}
    with Wire(port_of(cluster)) as wire:
        (topic_id,) = create(wire, name, **BY_TIMESTAMP)
        with ShareGroup(wire, name, settings, topic_id=topic_id) as group:
            member = group.joined("worker")
            group.produce(100)
            most = 100 if limit == "records" else 500
            member.post_fetch(min_bytes=1 << 20, max_records=most, max_wait=AN_HOUR, **RECORD_LIMIT)
            assert not member.wire.has_answer(within=0.05)
            later = 2 * SEGMENT_MS if limit == "segment" else 0
            group.append(record_batch([b"job"], NOW + later))
            (partition,) = member.receive("share_fetch")
            assert partition["acquired"][0][:2] == [0, 100 if limit == "segment" else 99]
