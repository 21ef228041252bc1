"""An advance of the clock leaves a running consumer the offsets that real time would leave it."""

import asyncio
import random
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import aiokafka
import confluent_kafka
import kafka
import pytest

import pabal
from python.admin.links.clusters import small_cluster
from support.clients_world import PATIENCE, eventually
from support.seed import SEED, seeds
from support.wire import Wire
from support.wire_requests import settled

FOREVER = {"retention.ms": -1}
QUICK_START = {"group.initial.rebalance.delay.ms": 0}


def with_pabal(service, protocol):
    settings = {"group": service.group, "since": "earliest", "group_protocol": protocol}
    with pabal.Consumer(service.topic, bootstrap_servers=service.servers, **settings) as consumer:
        while service.is_running:
            if records := consumer.poll(0.05):
                service.seen += [record.offset for record in records]
                with suppress(pabal.errors.KafkaError):
                    consumer.commit()


def with_librdkafka(service, protocol):
    settings = {
        "bootstrap.servers": service.servers,
        "group.id": service.group,
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "auto.commit.interval.ms": 50,
        "log_level": 0,
    }
    if protocol == "classic":
        settings["heartbeat.interval.ms"] = 300
    with closing(confluent_kafka.Consumer(settings)) as consumer:
        consumer.subscribe([service.topic])
        while service.is_running:
            if (message := consumer.poll(0.05)) is not None:
                assert not (message.error() and message.error().fatal()), message.error()
                service.seen += [] if message.error() else [message.offset()]


def python_settings(service):
    return {
        "bootstrap_servers": service.servers,
        "group_id": service.group,
        "auto_offset_reset": "earliest",
        "auto_commit_interval_ms": 50,
        "heartbeat_interval_ms": 300,
    }


def with_kafka_python(service, _protocol):
    with closing(kafka.KafkaConsumer(service.topic, **python_settings(service))) as consumer:
        while service.is_running:
            for records in consumer.poll(1000).values():
                service.seen += [record.offset for record in records]


def with_aiokafka(service, _protocol):
    async def serve():
        async with aiokafka.AIOKafkaConsumer(service.topic, **python_settings(service)) as consumer:
            while service.is_running:
                for records in (await consumer.getmany(timeout_ms=50)).values():
                    service.seen += [record.offset for record in records]

    asyncio.run(serve())


CLIENTS = {
    "pabal classic": (with_pabal, "classic"),
    "pabal consumer": (with_pabal, "consumer"),
    "librdkafka classic": (with_librdkafka, "classic"),
    "librdkafka consumer": (with_librdkafka, "consumer"),
    "kafka-python": (with_kafka_python, "classic"),
    "aiokafka": (with_aiokafka, "classic"),
}
both_protocols = pytest.mark.parametrize("client", ["pabal consumer", "librdkafka classic"])


class Service:
    """A consumer in a thread, which notes the offsets of the records that it gets."""

    def __init__(self, cluster, client, topic="orders", group="tills"):
        self.servers, self.topic, self.group = cluster.bootstrap_servers, topic, group
        self.seen, self.is_running, self._cluster = [], True, cluster
        consume, protocol = CLIENTS[client]
        self._thread = threading.Thread(target=consume, args=[self, protocol])
        self._thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_running = False
        self._thread.join(PATIENCE)

    def handle_one(self):
        """Write a record, and wait until the service has committed it."""
        # Until it has joined again, it could get the record but not commit it.
        self._cluster.group(self.group).wait_until_listening(timeout=PATIENCE)
        topic = self._cluster.topic(self.topic)
        topic.write(["tea"])
        end = len(topic)
        eventually(lambda: stored(self._cluster, self.group).get(self.topic) == end)


def stored(cluster, group="tills"):
    with cluster.admin() as admin:
        return {topic: offset for (topic, _), offset in admin.list_group_offsets(group).items()}


@pytest.fixture
def cluster():
    with small_cluster() as running:
        running.create_topic("orders", config=FOREVER)
        yield running


@pytest.mark.parametrize("client", CLIENTS)
def test_a_running_consumer_repeats_nothing_after_a_year(cluster, client):
    with Service(cluster, client) as service:
        service.handle_one()
        cluster.clock.advance(days=365)
        assert stored(cluster) == {"orders": 1}
        service.handle_one()
    assert service.seen == [0, 1]
    cluster.clock.advance(days=8)
    assert cluster.groups() == {}


@both_protocols
def test_only_the_topics_that_members_read_keep_their_offsets(cluster, client):
    for name in ("refunds", "unread"):
        cluster.create_topic(name, config=FOREVER)
    cluster.group("tills").reset("unread", to="earliest")
    with Service(cluster, client) as first, Service(cluster, client, "refunds") as second:
        eventually(lambda: len(cluster.group("tills").members) == 2)
        first.handle_one()
        second.handle_one()
        cluster.clock.advance(days=30)
        assert stored(cluster) == {"orders": 1, "refunds": 1}


def connect(cluster):
    return Wire(int(cluster.broker(0).address.rpartition(":")[2]))


def join(wire, topic):
    """Join without an assignment, and return the fields that name the member."""
    subscription = struct.pack(f">hih{len(topic)}si", 0, 1, len(topic), topic.encode(), -1)
    protocols = [{"name": "range", "metadata": subscription}]
    request = {"group_id": "tills", "protocol_type": "consumer", "protocols": protocols}
    request |= {"session_timeout": 1_800_000, "rebalance_timeout": 60_000}
    member_id = settled(wire, "join_group", 4, **request)["member_id"]
    joined = wire.ask("join_group", 4, member_id=member_id, **request)
    return {"group_id": "tills"} | {name: joined[name] for name in ("member_id", "generation_id")}


def test_an_unread_topic_loses_its_offsets_although_the_group_is_rebalancing(cluster):
    cluster.create_topic("unread", config=FOREVER)
    cluster.group("tills").reset("orders", "unread", to="earliest")
    with connect(cluster) as wire:
        join(wire, "orders")
        cluster.clock.advance(days=30)
        assert stored(cluster) == {"orders": 0}


@pytest.mark.parametrize(("retention", "advances"), [(7 * 24 * 60, [43_200]), (60, [45, 45])])
def test_an_advance_after_an_outage_waits_for_a_member_that_is_slow_to_return(retention, advances):
    config = {"offsets.retention.minutes": retention, "offsets.retention.check.interval.ms": 60_000}
    with small_cluster(config=config) as cluster:
        for name in ("orders", "unread"):
            cluster.create_topic(name, config=FOREVER)
        cluster.group("tills").reset("orders", "unread", to="earliest")
        with connect(cluster) as wire:
            member = join(wire, "orders")
            settled(wire, "sync_group", 0, **member)
        cluster.broker(0).restart()
        eventually(lambda: stored(cluster))
        for minutes in advances[:-1]:
            cluster.clock.advance(minutes=minutes)
        with ThreadPoolExecutor() as pool, connect(cluster) as wire:
            advance = pool.submit(cluster.clock.advance, minutes=advances[-1])
            eventually(lambda: not cluster.group("tills").members)
            assert "orders" in stored(cluster)
            assert not advance.done()
            wire.ask("heartbeat", 0, **member)
            advance.result()
            assert stored(cluster) == {"orders": 0}


def idle_member(cluster, protocol="classic"):
    """A consumer that has committed, and does not notice the end of its session."""
    cluster.topic("orders").write(["tea"])
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": cluster.bootstrap_servers,
            "group.id": "tills",
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe(["orders"])
    consumer.commit(consumer.poll(PATIENCE), asynchronous=False)
    return consumer


def test_the_retention_of_a_classic_group_begins_when_its_expired_member_closes(cluster):
    with closing(idle_member(cluster)):
        cluster.clock.advance(days=30)
    cluster.broker(0).restart()
    cluster.clock.advance(days=6)
    assert stored(cluster) == {"orders": 1}
    cluster.clock.advance(days=2)
    assert stored(cluster) == {}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_consumer_that_has_unsubscribed_keeps_nothing(cluster, protocol):
    with closing(idle_member(cluster, protocol)) as consumer:
        consumer.unsubscribe()
        eventually(lambda: consumer.poll(0) or not cluster.group("tills").members)
        cluster.clock.advance(days=8)
        assert stored(cluster) == {}


def test_a_heartbeat_that_is_repeated_after_leaving_keeps_nothing(cluster):
    cluster.group("tills").reset("orders", to="earliest")
    with connect(cluster) as wire:
        member = join(wire, "orders")
        settled(wire, "sync_group", 0, **member)
        wire.ask("leave_group", 0, group_id="tills", member_id=member["member_id"])
        wire.ask("heartbeat", 0, **member)
        cluster.clock.advance(days=8)
        assert stored(cluster) == {}


def test_a_member_that_has_joined_again_with_its_id_keeps_its_offsets(cluster):
    cluster.group("tills").reset("orders", to="earliest")
    request = {"group_id": "tills", "member_id": "till", "rebalance_timeout": 60_000}
    request |= {"subscribed_topic_names": ["orders"], "topic_partitions": []}
    with connect(cluster) as wire:
        for epoch in (0, -1, 0):
            response = settled(wire, "consumer_group_heartbeat", 1, member_epoch=epoch, **request)
            assert response["error_code"] == "none"
        cluster.clock.advance(days=8)
        assert stored(cluster) == {"orders": 0}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_killed_consumer_keeps_nothing(cluster, protocol):
    cluster.topic("orders").write(["tea"])
    code = f"""if True:
        import pabal
        consumer = pabal.Consumer(
            "orders", bootstrap_servers={cluster.bootstrap_servers!r}, group="tills",
            since="earliest", group_protocol={protocol!r}, auto_commit_interval_ms=50,
        )
        consumer.run(len)
    """
    with subprocess.Popen([sys.executable, "-c", code]) as child:
        try:
            eventually(lambda: stored(cluster))
        finally:
            child.kill()
    cluster.clock.advance(days=8)
    assert stored(cluster) == {}


@pytest.mark.slow
@both_protocols
def test_a_consumer_has_time_to_find_its_new_coordinator(client):
    with small_cluster(3) as cluster:
        cluster.create_topic("orders", config=FOREVER)
        with Service(cluster, client) as service:
            service.handle_one()
            cluster.broker(cluster.group("tills").coordinator).kill()
            cluster.clock.advance(days=30)
            assert stored(cluster) == {"orders": 1}


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1, of=12))
def test_offsets_stay_while_a_service_runs_and_expire_a_week_after_it(seed):
    """The model of real time. Each service commits as it stops, so both protocols count alike."""
    draw = random.Random(f"{SEED} {seed}")
    is_like_kafka = draw.random() < 0.3
    with (
        small_cluster(like_kafka=is_like_kafka, config=QUICK_START) as cluster,
        ExitStack() as stack,
    ):
        running, idle_days = {}, {}
        for _ in range(12):
            name = draw.choice("abc")
            if service := running.pop(name, None):
                service.handle_one()
                service.__exit__()
                assert service.seen == sorted(set(service.seen))
                idle_days[name] = 0
                if not running:
                    cluster.broker(0).restart()
            else:
                cluster.create_topic(name, config=FOREVER, exist_ok=True)
                service = Service(cluster, draw.choice(list(CLIENTS)), topic=name, group=name)
                running[name] = stack.enter_context(service)
                service.handle_one()
                idle_days.pop(name, None)
            for days in draw.choices([2, 4, 8, 400], k=draw.randint(1, 2)):
                cluster.clock.advance(days=days)
                idle_days = {name: idle + days for name, idle in idle_days.items()}
                kept = running.keys() | {name for name, idle in idle_days.items() if idle < 7}
                assert {name for name in "abc" if stored(cluster, name)} == kept
