"""Under load and faults, a picture is a state that can exist, and agrees with the logs."""

import random
import threading
from contextlib import contextmanager, suppress
from itertools import count
from xml.etree import ElementTree

import pytest

import pabal
from pabal import explore
from pabal.errors import PabalError
from support.seed import SEED, seeds

UNSETTLED = {"uncommitted", "unconfirmed", "diverged", "open"}


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3) as cluster:
        yield cluster


def cut_off(cluster, broker):
    return cluster.partition(
        [broker], [other.id for other in cluster.brokers if other.id != broker]
    )


def texts(picture):
    found = ElementTree.fromstring(picture.svg).findall(".//{*}text")
    return " ".join("".join(text.itertext()) for text in found)


@contextmanager
def load(cluster, dice):
    """Writes unique keys with acks=1 and in transactions, and reads them in a group."""
    done, numbers = threading.Event(), count()

    def write():
        with suppress(PabalError, TimeoutError), cluster.producer(acks=1, linger_ms=0) as producer:
            while not done.wait(0.005):
                producer.send("orders", "tea", key=f"k{next(numbers)}")

    def transact():
        while not done.is_set():
            with suppress(PabalError, TimeoutError), cluster.producer(transactional_id="t") as till:
                while not done.wait(0.01):
                    till.begin_transaction()
                    till.send("orders", "tea", key=f"t{next(numbers)}").result()
                    done.wait(0.02)
                    dice.choice([till.commit_transaction, till.abort_transaction])()

    def read():
        with suppress(PabalError), cluster.consumer("orders", group="kitchen") as consumer:
            while not done.is_set():
                with suppress(PabalError, TimeoutError):
                    if consumer.poll(0.1):
                        consumer.commit(timeout=1)

    threads = [threading.Thread(target=work) for work in (write, transact, read)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()


def check_possible(lane):
    leader = lane.leader
    if leader is None or leader.high_watermark is None:
        assert all(copy.keys.keys() <= copy.marks.keys() for copy in lane.replicas)
        return
    assert leader.start <= leader.high_watermark <= leader.end
    assert (lane.position or 0) <= leader.high_watermark
    for copy in lane.replicas:
        if copy.is_in_sync and copy.end is not None:
            assert leader.high_watermark <= copy.end <= leader.end


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(1, of=8, first=SEED))
def test_pictures_under_load_and_faults_agree_with_the_logs(cluster, seed):
    dice = random.Random(seed)
    topic = cluster.create_topic("orders", 2)
    cluster.group("kitchen").reset("orders", to="earliest")
    lanes = []

    def draw():
        with suppress(PabalError):  # The broker that describes the topic has just been killed.
            lanes.extend(topic.plot("kitchen", replicas=True).lanes)
        return lanes[-2:]

    with load(cluster, random.Random(seed)):
        topic.wait_for(20)
        calm = [lane for _ in range(8) for lane in draw()]
        assert all(copy.is_in_sync for lane in calm for copy in lane.replicas)
        for fault in dice.sample(["kill", "cut"], 2):
            victim = topic.leader(dice.randrange(2))
            victim.kill() if fault == "kill" else cut_off(cluster, victim.id)
            cluster.wait_until(
                lambda old=victim.id: all(
                    lane.leader and lane.leader.broker != old for lane in draw()
                )
            )
            draw()
            cluster.heal()
            cluster.start()
            cluster.wait_until(lambda: all(c.is_in_sync for lane in draw() for c in lane.replicas))
    with cluster.producer(transactional_id="t") as successor, successor.transaction():
        pass  # This ends a transaction that a fault has left open.

    def stored(level):
        return {(row.partition, row.offset, row.key) for row in topic.read(isolation_level=level)}

    written, committed = stored("read_uncommitted"), stored("read_committed")
    seen = set()
    for lane in lanes:
        check_possible(lane)
        for copy in lane.replicas:
            for offset, key in copy.keys.items():
                record, mark = (lane.partition, offset, key), copy.marks.get(offset)
                seen.add(mark)
                if mark is None:
                    assert record in committed
                elif mark == "aborted":
                    assert record in written and record not in committed
                elif mark == "diverged":
                    assert record not in written
                else:
                    assert mark in UNSETTLED
    assert {None, "uncommitted"} <= seen


def test_only_the_records_of_committed_transactions_look_committed(cluster):
    topic = cluster.create_topic("orders")
    with (
        cluster.producer(transactional_id="slow") as slow,
        cluster.producer(transactional_id="till") as till,
        slow.transaction(),
    ):
        slow.send("orders", "tea", key="open").result()
        for key, end in (("aborted", till.abort_transaction), ("paid", till.commit_transaction)):
            till.begin_transaction()
            till.send("orders", "tea", key=key).result()
            end()
        cluster.wait_until(lambda: topic.offsets() == ((0, 5),))
        topic.write([None], keys=["gone"])
        picture = topic.plot(replicas=True)
    for copy in picture.lanes[0].replicas:
        assert copy.keys[3] == "paid"
        assert copy.marks == {0: "open", 1: "aborted", 2: "marker", 4: "marker", 5: "tombstone"}
    for meaning in ("open transaction", "is aborted", "◆ is the marker", "tombstone"):
        assert meaning in texts(picture)
    assert "1:aborted(aborted)" in str(picture)
    cluster.wait_until(lambda: topic.plot().lanes[0].marks == {5: "tombstone"})


@pytest.mark.slow
def test_a_deposed_leader_s_record_is_crossed_out_whichever_broker_is_asked(cluster):
    topic = cluster.create_topic("orders")
    old = topic.leader()
    with cluster.producer(acks=1) as producer:
        producer.partitions_for("orders")
        cut_off(cluster, old.id)
        producer.send("orders", "tea", key="lost").result()
    cluster.wait_until(lambda: topic.partition(0).leader not in (old.id, -1))
    topic.write(["tea"], keys=["kept"])
    assert f"broker {old.id} is cut off" in texts(topic.plot(replicas=True))
    with pabal.Cluster.connect(old.address) as minority:
        (lane,) = minority.topic("orders").plot(replicas=True).lanes
    assert lane.leader.keys == {0: "kept"}
    marks = {copy.broker: copy.marks for copy in lane.replicas if copy.marks}
    assert marks == {old.id: {0: "diverged"}}


def test_a_topic_without_a_leader_is_called_offline_and_not_empty(cluster):
    topic = cluster.create_topic("orders", 1, 1)
    topic.write(["tea"])
    topic.leader().kill()
    cluster.wait_until(lambda: topic.partition(0).leader < 0)
    assert str(topic.plot(replicas=True)).startswith("orders: 1 partition, offline\n")


def test_a_key_keeps_its_color_whatever_the_other_keys_are():
    def color(keys):
        groups = ElementTree.fromstring(explore.sketch(keys, 1).svg).findall(".//{*}g[{*}title]")
        return {group[0].text: group[1].get("fill") for group in groups}["cy"]

    assert color(["cy"]) == color(["ann", "bob", "cy"]) == color(["cy", "dan"])


@pytest.mark.parametrize("keys", [["a"], [f"customer-{number}" for number in range(500)]])
def test_a_picture_fits_into_600_pixels(keys):
    drawing = ElementTree.fromstring(explore.sketch(keys, 30, consumers=40, read=3).svg)
    assert float(drawing.get("width")) <= 600
    assert min(int(text.get("font-size")) for text in drawing.findall(".//{*}text")) >= 11
