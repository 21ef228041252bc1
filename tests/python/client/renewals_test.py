"""A consumer keeps its offsets from expiring, and changes none by doing so."""

import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import pabal
from pabal._client.consuming.consumer import OffsetAndMetadata, poller_of
from support.clients_world import PATIENCE, eventually, read
from support.housekeeping import RARE_HOUSEKEEPING
from support.seed import SEED

PARTITIONS = [("orders", index) for index in range(3)]
FIRST = PARTITIONS[0]
CONFIG = RARE_HOUSEKEEPING | {
    "offsets.retention.check.interval.ms": 43_200_000,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
}
LONG_SESSIONS = {f"group.consumer.{kind}session.timeout.ms": 2**31 - 1 for kind in ("", "max.")}


@pytest.fixture
def cluster(request):
    with pabal.Cluster(config=CONFIG | getattr(request, "param", LONG_SESSIONS)) as running:
        orders = running.create_topic("orders", 3, config={"retention.ms": -1})
        running.group("tills").reset("orders", to="earliest")
        for index in range(3):
            orders.write(["tea"] * 2, partition=index)
        yield running


def stored(cluster):
    with cluster.admin() as admin:
        offsets = admin.list_group_offsets("tills")
    return [offsets.get(partition) for partition in PARTITIONS]


def reader(cluster, *, is_member=True, **settings):
    consumer = cluster.consumer(group="tills", **{"enable_auto_commit": False} | settings)
    if is_member:
        consumer.subscribe("orders")
    else:
        consumer.assign(PARTITIONS)
    return consumer


def pass_time(cluster, consumer, days):
    """Returns once the renewal of the next poll has ended."""
    cluster.clock.advance(days=days)
    assert consumer.poll() == []
    with poller_of(consumer).renewals.suspended(PATIENCE):
        pass


def work(consumer, producer, way, count):
    records = []
    if way == "run":
        consumer.run(records.append, until_empty=True)
        return records
    records = read(consumer, count)
    offsets = {(record.topic, record.partition): record.offset + 1 for record in records}
    if way == "transaction":
        with producer() as sender, sender.transaction():
            sender.send_offsets(consumer, offsets)
    elif way != "automatic":
        consumer.commit(offsets if way == "explicit" else None)
    return records


@pytest.mark.parametrize("is_member", [True, False])
@pytest.mark.parametrize("way", ["automatic", "manual", "explicit", "transaction", "run"])
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 5))]
)
def test_weeks_with_quiet_partitions_and_downtime_skip_nothing(cluster, seed, way, is_member):
    draw, ends, seen = random.Random(f"{SEED} {seed} {way}"), [2, 2, 2], []

    def write(index):
        cluster.topic("orders").write(["tea"], partition=index)
        ends[index] += 1

    def producer():
        return cluster.producer(transactional_id="till")

    for _ in range(3):
        busy, is_automatic = draw.randrange(3), way in ("automatic", "run")
        with reader(cluster, is_member=is_member, enable_auto_commit=is_automatic) as consumer:
            for _ in range(draw.randint(2, 4)):
                write(busy)
                seen += work(consumer, producer, way, sum(ends) - len(seen))
                pass_time(cluster, consumer, draw.uniform(0.5, 3))
            cluster.clock.advance(days=draw.uniform(4, 6))
        cluster.clock.advance(days=draw.uniform(2, 3.5))
        assert stored(cluster) == ends
        assert sorted((record.partition, record.offset) for record in seen) == [
            (index, offset) for index, end in enumerate(ends) for offset in range(end)
        ]
        write(draw.randrange(3))


@pytest.mark.parametrize("is_member", [True, False])
def test_only_what_was_committed_is_renewed(cluster, is_member):
    commit = OffsetAndMetadata(1, "half", 0)
    with reader(cluster, is_member=is_member) as consumer:
        assert len(read(consumer, 6)) == 6
        consumer.commit({FIRST: commit})
        for _ in range(2):
            pass_time(cluster, consumer, 5)
        assert consumer.committed(FIRST) == commit
    cluster.clock.advance(days=5)
    assert stored(cluster) == [1, 0, 0]


@pytest.mark.parametrize("is_automatic", [True, False])
def test_the_resets_and_deletions_of_others_stay(cluster, is_automatic):
    consumer = reader(cluster, is_member=False, enable_auto_commit=is_automatic)
    with consumer, cluster.admin() as admin:
        assert len(read(consumer, 6)) == 6
        consumer.commit()
        admin.alter_group_offsets("tills", {FIRST: 1, PARTITIONS[1]: 9})
        admin.delete_group_offsets("tills", [PARTITIONS[2]])
        for _ in range(4):
            pass_time(cluster, consumer, 3)
    assert stored(cluster) == [1, 9, None]


def test_a_renewal_that_is_refused_reads_the_offsets_again(cluster):
    with reader(cluster, is_member=False) as consumer:
        assert len(read(consumer, 6)) == 6
        cluster.fail("OffsetCommit", error="NotCoordinator", times=1)
        cluster.before("FindCoordinator", do=lambda: cluster.group("tills").reset("orders", to=1))
        pass_time(cluster, consumer, 1)
    assert stored(cluster) == [1, 1, 1]


@pytest.mark.parametrize("commits", [True, False])
def test_an_open_transaction_decides_its_offsets(cluster, commits):
    with (
        reader(cluster) as consumer,
        cluster.producer(transactional_id="till", transaction_timeout_ms=900_000) as producer,
    ):
        assert len(read(consumer, 6)) == 6
        producer.begin_transaction()
        producer.send_offsets(consumer, {FIRST: 2})
        pass_time(cluster, consumer, 0.002)
        assert sorted(cluster.requests("OffsetCommit")[-1].offsets) == PARTITIONS[1:]
        (producer.commit_transaction if commits else producer.abort_transaction)()
    eventually(lambda: stored(cluster) == [2 * commits, 0, 0])


@pytest.mark.parametrize("way", ["manual", "transaction"])
def test_a_commit_waits_for_a_renewal_under_way(cluster, way):
    is_held, may_go_on = threading.Event(), threading.Event()

    def commit():
        if way == "manual":
            return consumer.commit()
        with producer.transaction():
            return producer.send_offsets(consumer)

    producer = cluster.producer(transactional_id="till")
    with reader(cluster) as consumer, producer, ThreadPoolExecutor(1) as pool:
        assert len(read(consumer, 6)) == 6
        cluster.clock.advance(hours=1)
        cluster.after("OffsetFetch", do=lambda: (is_held.set(), may_go_on.wait(PATIENCE)))
        eventually(lambda: consumer.poll() or is_held.is_set())
        committing = pool.submit(commit)
        with pytest.raises(TimeoutError):
            committing.result(0.3)
        may_go_on.set()
        committing.result()
    eventually(lambda: stored(cluster) == [2, 2, 2])


def test_a_recent_commit_is_not_repeated_and_an_observer_commits_nothing(cluster):
    with reader(cluster, is_member=False) as observer:
        assert len(read(observer, 6)) == 6
        observer.assign([FIRST])
    with reader(cluster) as consumer:
        assert len(read(consumer, 6)) == 6
        consumer.commit()
    assert len(cluster.requests("OffsetCommit")) == 1


def test_renewals_that_keep_failing_are_reported(cluster, caplog):
    with reader(cluster) as consumer:
        assert len(read(consumer, 6)) == 6
        cluster.fail("OffsetCommit", error="GroupAuthorizationFailed", times=3)
        for count in (0, 0, 1):
            pass_time(cluster, consumer, 1)
            assert caplog.text.count("cannot be renewed") == count


def test_offsets_that_expired_under_a_reader_return(cluster):
    with reader(cluster, is_member=False) as consumer:
        assert len(read(consumer, 6)) == 6
        consumer.commit()
        cluster.clock.advance(days=8)
        eventually(lambda: stored(cluster) == [None] * 3)
    assert stored(cluster) == [2, 2, 2]


@pytest.mark.parametrize("cluster", [{}], indirect=True)
def test_a_member_whose_group_has_expired_joins_again(cluster):
    with reader(cluster, since="earliest") as consumer:
        assert len(read(consumer, 6)) == 6
        # After a real expiry, the error depends on whether a heartbeat was waiting.
        cluster.fail("ConsumerGroupHeartbeat", error="GroupIdNotFound", times=1)
        assert len(read(consumer, 6)) == 6
        cluster.clock.advance(days=8)
        assert len(read(consumer, 6)) == 6
