"""One bad disk never beats two good ones: real servers under librdkafka.

recovery_page_test.py has the losses that need an operator.
"""

import pytest

import pabal
from python.health.inspection import findings
from support import damage
from support.ledger import Ledger

CONFIG = {
    **damage.SMALL_SEGMENTS,
    "offsets.topic.num.partitions": 1,
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 200,
}


@pytest.fixture
def cluster(request):
    config = CONFIG | getattr(request, "param", {})
    with pabal.Cluster(3, isolation="process", config=config) as running:
        yield running


@pytest.fixture
def ledger(cluster):
    """Each broker leads the partition with its number."""
    with cluster.admin() as admin:
        replicas = [[0, 1, 2], [1, 2, 0], [2, 0, 1]]
        admin.create_topic("orders", replicas=replicas, config={"flush.messages": 1})
    filled = Ledger(cluster.bootstrap_servers, "orders", 3)
    for _ in range(20):
        filled.write()
    filled.commit(7)
    return filled


def assert_nothing_is_lost(cluster, ledger):
    assert (ledger.read(), ledger.committed()) == (ledger.expected, 7)
    ledger.write()
    cluster.wait_until(
        lambda: all(
            damage.stored_values(broker.directory / f"orders-{index}") == ledger.values(index)
            for broker in cluster.brokers
            for index in range(3)
        )
    )
    cluster.wait_until_in_sync()


def crash_together(cluster):
    for broker in cluster.brokers:
        broker.pause()
    for broker in cluster.brokers:
        broker.kill()


def test_a_new_disk_after_a_crash_of_all_empties_nothing(cluster, ledger):
    crash_together(cluster)
    cluster.broker(2).lose_disk()
    cluster.start()
    assert_nothing_is_lost(cluster, ledger)


def test_two_of_three_servers_are_enough_after_a_crash_of_all(cluster, ledger):
    for broker in cluster.brokers:
        broker.pause()  # Broker 2 stays so, because a dead host refuses no connections.
    for broker in cluster.brokers[:2]:
        broker.kill()
    cluster.start()
    survivors = ",".join(broker.address for broker in cluster.brokers[:2])
    assert Ledger(survivors, "orders", 3).read() == ledger.expected
    cluster.broker(2).lose_disk()
    assert_nothing_is_lost(cluster, ledger)


def test_a_deleted_folder_is_copied_whichever_server_stopped_last(cluster, ledger):
    for broker in cluster.brokers:
        broker.stop()
        damage.spoil(broker.directory / f"orders-{broker.id}", "deleted")
    cluster.start()
    assert_nothing_is_lost(cluster, ledger)


@pytest.mark.parametrize("cluster", [damage.FAST_SCRUB], indirect=True, ids=["scrub"])
def test_three_replicas_with_damage_in_three_segments_all_heal(cluster, ledger):
    for broker in cluster.brokers:
        broker.stop()
        for index, how in enumerate(("deleted", "cut", "flipped")):
            damage.spoil(damage.files(broker.directory / f"orders-{index}")[broker.id], how)
    cluster.start()
    assert_nothing_is_lost(cluster, ledger)


@pytest.mark.parametrize("cluster", [damage.FAST_SCRUB], indirect=True, ids=["scrub"])
def test_the_background_pass_finds_what_rots_under_a_running_server(cluster, ledger):
    folders = [cluster.broker(0).directory / f"orders-{index}" for index in range(3)]
    for folder, how in zip(folders, ("flipped", "cut", "deleted"), strict=True):
        damage.spoil(damage.files(folder)[1], how)
    whole = [ledger.values(index) for index in range(3)]
    cluster.wait_until(lambda: list(map(damage.stored_values, folders)) == whole)
    assert_nothing_is_lost(cluster, ledger)
    with cluster.admin() as admin:
        assert "orders-0, orders-1 and orders-2" in findings(admin)["repaired"].text


@pytest.mark.parametrize(
    "cluster", [{"pabal.scrub.bytes.per.second": 0}], indirect=True, ids=["no scrub"]
)
@pytest.mark.parametrize("reader", ["consumer", "new replica"])
def test_a_leader_does_not_pass_on_a_flipped_bit(cluster, ledger, reader):
    leader = cluster.broker(0)
    leader.stop()
    damage.spoil(damage.files(leader.directory / "orders-0")[1], "flipped at the end")
    leader.start()
    cluster.wait_until_in_sync()
    with cluster.admin() as admin:
        admin.elect_leaders()
    cluster.wait_until(lambda: cluster.topic("orders").partition(0).leader == leader.id)
    if reader == "new replica":
        cluster.broker(1).lose_disk()
        cluster.wait_until_in_sync()
    assert_nothing_is_lost(cluster, ledger)


@pytest.mark.parametrize("lost", ["last segment", "folder"])
def test_an_only_replica_reuses_no_offset_after_a_loss(lost):
    with pabal.Cluster(isolation="process", config=CONFIG) as cluster:
        orders, broker = cluster.create_topic("orders"), cluster.broker(0)
        for number in range(10):
            orders.write([str(number)])
        broker.stop()
        folder = broker.directory / "orders-0"
        damage.spoil(folder if lost == "folder" else damage.files(folder)[-1], "deleted")
        left = damage.stored_values(folder)
        broker.start()
        orders.write(["new"])
        with pytest.raises(pabal.errors.CorruptMessageError, match="orders-0"):
            orders.read()
        with cluster.admin() as admin:
            ((span,),) = admin.give_up_damage("orders", 0).values()
        assert (span.first_offset, span.end_offset) == (len(left), 10)
        broker.restart()
        assert [row.offset for row in orders.read()] == [*range(len(left)), 10]
