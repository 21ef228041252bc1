"""The picture of replicas shows each broker's own log, as its files have it, also in a failure."""

import random
from xml.etree import ElementTree

import pytest

import pabal
from pabal import data_files
from support.seed import SEED

# Without this, a follower that is cut off would leave the in-sync replicas after three seconds.
PATIENT = {"broker.session.timeout.ms": 600_000, "replica.lag.time.max.ms": 600_000}


def texts(picture):
    found = ElementTree.fromstring(picture.svg).findall(".//{*}text")
    return ["".join(text.itertext()) for text in found]


def cut_off(cluster, broker):
    return cluster.partition([broker], [one.id for one in cluster.brokers if one.id != broker])


def keys_in_files(cluster, topic, partition, broker):
    files = sorted(cluster.broker(broker).directory.glob(f"{topic}-{partition}/*.log"))
    batches = [batch for file in files for batch in data_files.read_batches(file)]
    return {one.offset: one.key.decode() for batch in batches for one in batch.records()}


def logs(picture, partition=0):
    return {one.broker: list(one.keys.values()) for one in picture.lanes[partition].replicas}


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


def test_each_replica_is_drawn_as_its_files_have_it(cluster):
    dice = random.Random(SEED)
    topic = cluster.create_topic("orders", 4, 2, config={"min.insync.replicas": 1})
    for _ in range(5):
        keys = [f"<손님 {dice.randrange(30)}>" for _ in range(dice.randrange(1, 30))]
        topic.write(keys, keys=keys, compression=dice.choice(["none", "zstd"]))
    cluster.group("kitchen").reset("orders", to="earliest")
    picture = topic.plot("kitchen", replicas=True)
    assert picture.counts == topic.plot().counts
    for lane, state in zip(picture.lanes, topic.describe(), strict=True):
        assert (lane.leader.broker, lane.position, lane.lag) == (state.leader, 0, lane.records)
        assert [one.broker for one in lane.replicas] == sorted(state.replicas)
        for replica in lane.replicas:
            stored = keys_in_files(cluster, "orders", lane.partition, replica.broker)
            assert replica.keys == dict(list(stored.items())[-16:])
            assert replica.is_in_sync and replica.end == len(stored) == lane.high_watermark
    assert [text for text in texts(picture) if text.startswith("broker")] == [
        f"broker {broker}" for broker in range(3)
    ]
    assert texts(picture).count("leader") == str(picture).count(" leader ") == 4
    with pytest.raises(TypeError, match="replicas"):
        topic.plot(replicas=[0])


def test_a_follower_falls_behind_and_catches_up():
    with pabal.Cluster(brokers=3, config=PATIENT) as cluster:
        topic = cluster.create_topic("orders")
        topic.write(["tea"], keys=["ann"])
        state, controller = topic.partition(0), cluster.controller().id
        slow = next(one for one in state.replicas if one not in (state.leader, controller))
        with cut_off(cluster, slow):
            topic.write(["tea", "tea"], keys=["bob", "cy"], acks=1)
            picture = topic.plot(replicas=True)
        assert logs(picture)[state.leader] == ["ann", "bob", "cy"]
        assert logs(picture)[slow] == ["ann"]
        assert (picture.lanes[0].high_watermark, picture.counts) == (1, (1,))
        for text in ("log end 3", "2 uncommitted", "log end 1", "2 behind"):
            assert text in texts(picture) and text in str(picture)
        cluster.wait_until(lambda: topic.plot(replicas=True).lanes[0].high_watermark == 3)


@pytest.mark.slow
def test_a_leader_that_was_cut_off_is_drawn_with_the_record_that_it_will_lose(cluster):
    topic = cluster.create_topic("orders")
    topic.write(["tea"], keys=["ann"])
    old = topic.leader().id
    with cluster.producer(acks=1) as producer:
        producer.send("orders", "tea", key="ann").result()
        cluster.wait_until(lambda: topic.count() == 2)
        with cut_off(cluster, old):
            producer.send("orders", "tea", key="lost").result()
            cluster.wait_until(lambda: topic.partition(0).leader not in (old, -1))
            topic.write(["tea"], keys=["kept"])
            picture = topic.plot(replicas=True)
    assert {broker: keys[2:] for broker, keys in logs(picture).items()} == {
        broker: ["lost" if broker == old else "kept"] for broker in range(3)
    }
    assert [one.is_in_sync for one in picture.lanes[0].replicas] == [at != old for at in range(3)]
    cluster.wait_until_in_sync()
    assert logs(topic.plot(replicas=True))[old] == ["ann", "ann", "kept"]


@pytest.mark.parametrize("accident", ["kill", pytest.param("pause", marks=pytest.mark.slow)])
def test_a_broker_that_is_down_leaves_a_gap(cluster, accident):
    topic = cluster.create_topic("orders", 3, 1)
    topic.write(["tea"] * 6, partitioner="round_robin")
    cluster.group("kitchen").reset("orders", to=1)
    down = topic.leader(1)
    getattr(down, accident)()
    cluster.wait_until(lambda: topic.partition(1).leader < 0)
    picture = topic.plot("kitchen", replicas=True)
    assert picture.counts == (2, 0, 2) and logs(picture, 1) == {down.id: []}
    assert f"broker {down.id} does not answer" in texts(picture)
    assert "Not counted: the records of 1 partition" in str(picture)


@pytest.mark.slow
def test_a_large_topic_shows_the_ends_of_its_troubled_and_fullest_partitions(cluster):
    topic = cluster.create_topic("orders", 30, 2, config={"min.insync.replicas": 1})
    topic.write([b""] * 50_000, partition=17)
    picture = topic.plot(replicas=True)
    assert len(picture.shown) == 12 and 17 in picture.shown and len(picture.svg) < 100_000
    assert list(picture.lanes[17].leader.keys) == list(range(49_984, 50_000))
    assert topic.plot(partitions=[3], replicas=True).shown == (3,)
    cluster.broker(1).kill()
    cluster.wait_until(lambda: all(1 not in state.isr for state in topic.describe()))
    assert all(1 in topic.partition(at).replicas for at in topic.plot(replicas=True).shown)


def test_a_user_who_may_only_read_gets_the_committed_keys():
    with pabal.Cluster(security=pabal.Security(users=["root", "ann"], acls=True)) as cluster:
        cluster.create_topic("orders").write(["tea"], keys=["bob"])
        cluster.allow("ann", "read", topic="orders")
        settings = cluster.client_settings("ann")
        with pabal.Cluster.connect(
            settings.pop("bootstrap_servers"), read_only=True, **settings
        ) as it:
            assert logs(it.topic("orders").plot(replicas=True)) == {0: ["bob"]}
