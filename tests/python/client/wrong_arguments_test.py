"""Invalid arguments are refused at once, with an error that names the argument."""

from __future__ import annotations

import asyncio
import copy
import pickle
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

import pytest

import pabal
from pabal import aio, errors
from pabal._protocol.records import OffsetAndMetadata

ON_CLUSTER: list[tuple[Callable[[Any], object], type[Exception], str]] = [
    (lambda c: c.create_topic(3), TypeError, "name must be a str, not int: 3"),
    (lambda c: c.create_topic("\ud800"), ValueError, "name cannot be encoded"),
    (lambda c: c.create_topic("t", partitions="3"), TypeError, "partitions must be an integer"),
    (lambda c: c.create_topic("t", partitions=True), TypeError, "partitions must be an integer"),
    (lambda c: c.create_topic("t", partitions=2**40), ValueError, "between -1 and 2147483647"),
    (lambda c: c.create_topic("t", replication_factor="1"), TypeError, "replication_factor must"),
    (lambda c: c.create_topic("t", config=3), TypeError, "expected a mapping of config"),
    (lambda c: c.delete_topic(3), TypeError, "name must be a str"),
    (lambda c: c.topic(None), TypeError, "name must be a str"),
    (lambda c: c.topic("odd").partition("0"), TypeError, "number must be an integer, not str: '0'"),
    (lambda c: c.topic("odd").leader(7), IndexError, "odd has no partition 7; it has 2"),
    (lambda c: c.topic("odd").add_partitions("4"), TypeError, "total must be an integer"),
    (lambda c: c.topic("odd").add_partitions(2**40), ValueError, "total must be between"),
    (lambda c: c.group(3), TypeError, "group_id must be a str"),
    (lambda c: c.group("g").reset("odd", to=2**70), ValueError, "an offset must be between 0 and"),
    (lambda c: c.group("g").reset(5, to="latest"), TypeError, "a topic must be a str"),
    (lambda c: c.broker("0"), TypeError, "a broker.s id must be"),
    (lambda c: c.broker(-1), IndexError, "no broker -1; its ids are 0 to 1"),
    (lambda c: c.broker(0).log_tail("x"), TypeError, "lines must be an integer"),
    (lambda c: c.partition([0], [0]), ValueError, "broker 0 is on both sides"),
    (lambda c: c.partition([0], []), ValueError, "one side has no brokers"),
    (lambda c: c.partition(0, [1]), TypeError, "must be a list or another iterable, not int: 0"),
    (lambda c: c.clock.advance(), TypeError, "needs a duration, or days, hours, minutes or"),
    (lambda c: c.clock.advance(float("nan")), ValueError, "duration must be 0 or more"),
    (lambda c: c.clock.advance(float("inf")), ValueError, "more than a hundred years"),
    (lambda c: c.clock.advance(hours=float("nan")), ValueError, "hours must be 0 or more"),
    (lambda c: c.clock.advance(days=-1), ValueError, "days must be 0 or more"),
    (lambda c: c.clock.advance(minutes="1"), TypeError, "minutes must be a number, got str"),
]

ON_CONSUMER: list[tuple[Callable[[Any], object], type[Exception], str]] = [
    (lambda c: c.seek(("odd", 0), 2**63), ValueError, "an offset must be between 0 and"),
    (lambda c: c.seek(("odd", 0), "1"), TypeError, "an offset must be an integer"),
    (lambda c: c.seek(("odd", "0"), 1), TypeError, "the partition of 'odd' must be an integer"),
    (lambda c: c.seek("odd", 0), TypeError, "a partition must be a pair .* not str: 'odd'"),
    (lambda c: c.seek(("z", 0), 0), ValueError, "z-0 is not assigned"),
    (lambda c: c.offsets_for_times("t"), TypeError, "expected a mapping of times by partition"),
    (lambda c: c.offsets_for_times({("odd", 0): "t"}), TypeError, "a time must be a datetime or"),
    (lambda c: c.seek_to_time("yesterday"), TypeError, "not str: 'yesterday'"),
    (lambda c: c.seek_to_time(datetime.min), ValueError, "a time must not be before 1970"),
    (lambda c: c.pause(["odd"]), TypeError, "a partition must be a pair like .* not list"),
    (lambda c: c.pause(("z", 0)), ValueError, "z-0 is not assigned"),
    (lambda c: c.position("odd"), TypeError, "a partition must be a pair"),
    (lambda c: c.lag("odd"), TypeError, "a partition must be a pair"),
    (lambda c: c.assign("odd"), TypeError, "partitions must be a list"),
    (lambda c: c.assign(("odd", 0)), TypeError, "a partition must be a pair .* not str: 'odd'"),
    (lambda c: c.assign([("odd", -1)]), ValueError, "the partition of 'odd' must be between 0 and"),
    (lambda c: c.poll(max_records="3"), TypeError, "max_records must be an integer"),
    (lambda c: c.poll(max_records=2**70), ValueError, "max_records must be between 1 and"),
    (lambda c: c.subscribe(pattern="("), ValueError, r"invalid pattern '\('"),
    (lambda c: c.subscribe(pattern=3), TypeError, "pattern must be a str"),
]

ON_MEMBER: list[tuple[Callable[[Any], object], type[Exception], str]] = [
    (lambda c: c.commit({"odd": 1}), TypeError, "a partition must be a pair"),
    (lambda c: c.commit({("odd", 0): -1}), ValueError, "an offset must be 0 or more"),
    (lambda c: c.commit({("odd", 0): OffsetAndMetadata(1, b"m")}), TypeError, "the metadata of"),
    (lambda c: c.commit(wait="no"), TypeError, "wait must be True or False"),
    (lambda c: c.committed("odd"), TypeError, "a partition must be a pair"),
]

ON_PRODUCER: list[tuple[Callable[[Any], object], type[Exception], str]] = [
    (lambda p: p.send("odd", b"v", partition="0"), TypeError, "partition must be"),
    (lambda p: p.send("odd", b"v", partition=2**70), ValueError, "partition must be between"),
    (lambda p: p.send("odd", b"v", timestamp=1.5), TypeError, "timestamp must be"),
    (lambda p: p.send("odd", b"v", timestamp=-1), ValueError, "timestamp must be 0 or more"),
    (lambda p: p.send_many(3, [b"v"]), TypeError, "topic must be a str"),
    (lambda p: p.send_many("odd", [b"v"], partition="0"), TypeError, "partition must be"),
    (lambda p: p.send_many("odd", [b"v"], timestamps=["0"]), TypeError, "timestamp must be"),
    (lambda p: p.partitions_for(3), TypeError, "topic must be a str"),
    (lambda p: p.send("odd", b"v").result("soon"), TypeError, "timeout must be a"),
    (lambda p: p.send_many("odd", [b"v"]).result("soon"), TypeError, "timeout must be a"),
]

ON_ADMIN: list[tuple[Callable[[Any], object], type[Exception], str]] = [
    (lambda a: a.create_topic(3), TypeError, "name must be a str"),
    (lambda a: a.create_topic("t", replicas=3), TypeError, "replicas must be a list"),
    (lambda a: a.create_topic("t", replicas=[[0.5]]), TypeError, "a broker.s id must be"),
    (lambda a: a.create_topic("t", dry_run="no"), TypeError, "dry_run must be True or"),
    (lambda a: a.list_offsets(3), TypeError, "partitions must be a list"),
    (lambda a: a.list_offsets("odd", "yesterday"), ValueError, "not 'yesterday'"),
    (lambda a: a.describe_configs("topic", None), TypeError, "name, as a broker.s id"),
    (lambda a: a.alter_configs("topic", "odd", 3), TypeError, "expected a mapping of changes"),
    (lambda a: a.elect_leaders([("odd", 2**40)]), ValueError, "the partition of 'odd' must be"),
    (lambda a: a.describe_log_dirs([2**40]), ValueError, "a broker's id must be between"),
    (lambda a: a.describe_group(3), TypeError, "group_id must be a str"),
    (lambda a: a.alter_group_offsets("g", {("odd", 0): 2**70}), ValueError, "an offset must be"),
]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster(brokers=2) as made:
        made.create_topic("odd", partitions=2)
        yield made


def refuse(
    target: object, cases: list[tuple[Callable[[Any], object], type[Exception], str]]
) -> None:
    for call, kind, words in cases:
        with pytest.raises(kind, match=words):
            call(target)


def test_arguments_of_cluster_methods(cluster: pabal.Cluster) -> None:
    refuse(cluster, ON_CLUSTER)


@pytest.mark.parametrize(
    ("name", "value", "kind", "words"),
    [
        ("brokers", "3", TypeError, "brokers must be a number"),
        ("config", 3, TypeError, "expected a mapping of config"),
        ("data_dir", 3, TypeError, "data_dir must be a path"),
        ("data_dir", "a\0b", ValueError, "data_dir contains a NUL"),
    ],
)
def test_arguments_of_cluster(name: str, value: object, kind: type[Exception], words: str) -> None:
    with pytest.raises(kind, match=words):
        pabal.Cluster(**{name: value})  # type: ignore[arg-type]


@pytest.mark.parametrize("client", [pabal.Producer, pabal.Consumer, pabal.Admin])
def test_settings_in_the_form_of_other_clients(client: Any) -> None:
    settings = {"bootstrap.servers": "127.0.0.1:9092"}
    with pytest.raises(TypeError, match="settings are keyword arguments, .* not a dict"):
        client(settings)
    with pytest.raises(TypeError, match="in Python its name is bootstrap_servers"):
        client(**settings)


def test_a_group_and_its_id_are_one_setting() -> None:
    with pytest.raises(TypeError, match="group_id and group are the same setting"):
        pabal.Consumer("odd", group="one", group_id="other")


def test_arguments_of_consumer_methods(cluster: pabal.Cluster) -> None:
    with cluster.consumer("odd") as reader:
        refuse(reader, ON_CONSUMER)
        assert len(reader.assignment()) == 2
    with cluster.consumer(group="odd") as member:
        refuse(member, ON_MEMBER)


def test_arguments_of_producer_methods(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer:
        refuse(producer, ON_PRODUCER)


def test_arguments_of_admin_methods(cluster: pabal.Cluster) -> None:
    with cluster.admin() as admin:
        refuse(admin, ON_ADMIN)


def test_the_clock_may_advance_by_zero(cluster: pabal.Cluster) -> None:
    cluster.clock.advance(0)
    cluster.clock.advance(hours=0)


def test_numpy_integers_are_accepted(cluster: pabal.Cluster) -> None:
    numpy = pytest.importorskip("numpy")
    topic = cluster.create_topic("counted", partitions=numpy.int64(3))
    assert topic.partitions == 3
    with cluster.producer() as producer:
        sent = producer.send("counted", b"v", partition=numpy.int32(2), timestamp=numpy.int64(7))
        assert sent.result(30).timestamp == 7


@pytest.mark.parametrize("name", ["", "a b", ".", "..", "x" * 250, "smile☺"])
def test_invalid_topic_names_are_refused(cluster: pabal.Cluster, name: str) -> None:
    with cluster.consumer(group="odd") as reader:
        for use in (
            lambda: reader.subscribe([name]),
            lambda: reader.assign([(name, 0)]),
            lambda: reader.end_offsets((name, 0)),
        ):
            with pytest.raises((errors.InvalidTopicError, TypeError), match="topic"):
                use()
    with cluster.producer(max_block_ms=3_600_000) as producer:
        for send in (
            lambda: producer.send(name, b"v"),
            lambda: producer.send_many(name, [b"v"]),
            lambda: producer.partitions_for(name),
        ):
            with pytest.raises(errors.InvalidTopicError, match="[Tt]opic name"):
                send()
        producer.send("odd", b"v").result(30)  # The invalid names did not harm the producer.

    async def sent() -> None:
        async with aio.Producer(cluster.bootstrap_servers) as client:
            with pytest.raises(errors.InvalidTopicError, match="[Tt]opic name"):
                await client.send(name, b"v")

    asyncio.run(sent())


def test_connected_objects_cannot_be_pickled(cluster: pabal.Cluster) -> None:
    with cluster.producer() as producer, cluster.consumer("odd") as reader:
        with cluster.admin() as admin:
            topic = cluster.topic("odd")
            group, broker = cluster.group("odd"), cluster.broker(0)
            connected = (cluster, cluster.clock, topic, group, broker, producer, reader, admin)
            for one in connected:
                for take in (pickle.dumps, copy.deepcopy, copy.copy):
                    with pytest.raises(TypeError, match="pass bootstrap_servers instead"):
                        take(one)
        sent = producer.send("odd", b"v")
        for under_way in (sent, producer.send_many("odd", [b"v"])):
            with pytest.raises(TypeError, match=r"pass its result\(\)"):
                pickle.dumps(under_way)
        assert pickle.loads(pickle.dumps(sent.result(30))) == sent.result()
        assert pickle.loads(pickle.dumps(topic.partition(0))) == topic.partition(0)

    async def awaited() -> None:
        async with aio.Producer(cluster.bootstrap_servers) as one:
            with pytest.raises(TypeError, match=r"a pabal\.aio\.Producer cannot be pickled"):
                pickle.dumps(one)

    asyncio.run(awaited())


@pytest.mark.parametrize("client", [pabal.Producer, pabal.Consumer, pabal.Admin])
def test_protocols_and_dotted_names_are_checked(client: Callable[..., Any]) -> None:
    with pytest.raises(ValueError, match="starts with SSL://, but security_protocol is PLAINTEXT"):
        client(bootstrap_servers="SSL://localhost:9", security_protocol="PLAINTEXT")
    with pytest.raises(ValueError, match="names both PLAINTEXT and SSL"):
        client(bootstrap_servers="SSL://localhost:9,PLAINTEXT://localhost:10")
    with pytest.raises(TypeError, match="in Python its name is client_id"):
        client(bootstrap_servers="localhost:9", **{"client.id": "x"})
    client(bootstrap_servers="PLAINTEXT://localhost:9, localhost:10").close()


def test_a_client_of_another_loop_is_refused(cluster: pabal.Cluster) -> None:
    servers = cluster.bootstrap_servers

    async def make() -> tuple[aio.Producer, aio.Consumer, aio.Admin]:
        producer, reader = aio.Producer(servers), aio.Consumer("odd", bootstrap_servers=servers)
        await (await producer.send("odd", b"v"))
        await reader.poll()
        return producer, reader, aio.Admin(servers)

    async def use(producer: aio.Producer, reader: aio.Consumer, admin: aio.Admin) -> None:
        for call in (
            lambda: producer.send("odd", b"v"),
            lambda: producer.send_many("odd", [b"v"]),
            lambda: producer.flush(),
            lambda: reader.poll(),
            lambda: reader.commit(),
            lambda: admin.list_topics(),
        ):
            with pytest.raises(RuntimeError, match="belongs to the event loop.*which is closed"):
                await call()
        for _ in range(2):
            for one in (producer, reader, admin):
                await one.close()

    asyncio.run(use(*asyncio.run(make())))
    for client in (aio.Producer, aio.Consumer, aio.Admin):
        with pytest.raises(RuntimeError, match=f"create a pabal.aio.{client.__name__} inside"):
            client(bootstrap_servers=servers)
