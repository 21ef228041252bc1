"""``balance`` and ``remove_broker`` on running clusters."""

from collections import Counter

import pytest

import pabal
from pabal import errors
from pabal.admin._balancing import mover
from pabal.balancing import cancel_moves, plan_balance
from python.admin.balancing.inspection import SLOW, held, losing_nothing, replicas, throttles

RATE = "leader.replication.throttled.rate"
LEADERS = "leader.replication.throttled.replicas"
CORDON = "cordoned.log.dirs"


def test_a_cluster_grows_to_six_brokers_and_back_under_load():
    with pabal.Cluster(3, racks=["a", "b", "c"]) as cluster:
        orders = cluster.create_topic("orders", 12)
        with cluster.admin() as admin:
            admin.alter_group_offsets("readers", {("orders", 0): 0})
        with losing_nothing(cluster, "orders"):
            for _ in range(3):
                cluster.add_broker()
            cluster.balance()
            with cluster.admin() as admin:
                assert max(held(admin).values()) - min(held(admin)[one] for one in range(6)) <= 1
            assert Counter(one.leader for one in orders.describe()) == dict.fromkeys(range(6), 2)
            assert cluster.balance().moves == ()
            for broker in range(3):
                cluster.remove_broker(broker)
        assert [one.id for one in cluster.controllers()] == [3, 4, 5]
        with cluster.admin() as admin:
            assert {frozenset(one) for one in replicas(admin).values()} == {frozenset({3, 4, 5})}
            assert [one.id for one in admin.describe_cluster(fenced=True).brokers] == [3, 4, 5]
            assert list(admin.list_group_offsets("readers")) == [("orders", 0)]
            assert throttles(admin) == {}


def test_a_dry_run_shows_the_plan_and_moves_nothing(cluster, admin):
    plan = cluster.balance(dry_run=True)
    assert repr(plan).startswith("1 partition to change: 1 replica to copy, with 3.8 MiB")
    assert "2 → 1" in plan._repr_html_()
    assert held(admin) == {0: 2}
    seen = []
    plan.run(progress=seen.append)
    assert held(admin) == {0: 1, 1: 1}
    assert seen[-1] == (1, 1, plan.copied_bytes, plan.copied_bytes)


def test_a_topic_gets_more_replicas_and_fewer(cluster, admin):
    cluster.balance(replication_factors={"orders": 2})
    assert sorted(replicas(admin).values()) == [(0, 1), (1, 0)]
    cluster.balance(replication_factors={"orders": 1})
    assert sorted(replicas(admin).values()) == [(0,), (1,)]
    assert cluster.topic("orders").offsets() == ((0, 400), (0, 400))


@pytest.mark.parametrize("ending", [KeyboardInterrupt, TimeoutError])
def test_an_early_end_cancels_the_moves_and_restores_the_throttles(cluster, admin, ending):
    admin.alter_configs("broker", 0, {RATE: 123_456})
    admin.alter_configs("topic", "orders", {LEADERS: "7:7,0:0,1:0"})  # Two of them will move.
    earlier = throttles(admin)

    def interrupt(_):
        assert throttles(admin)[0, RATE] == str(SLOW)
        assert admin.list_partition_reassignments()
        if ending is KeyboardInterrupt:
            raise KeyboardInterrupt

    with pytest.raises(ending):
        plan_balance(admin, remove=[0]).run(throttle=SLOW, progress=interrupt, timeout=0.5)
    assert admin.list_partition_reassignments() == {}
    cluster.wait_until(lambda: held(admin) == {0: 2})
    assert throttles(admin) == earlier
    assert not admin.describe_configs("broker", 0)[CORDON].value


def test_a_plan_is_refused_if_its_partitions_have_changed(cluster, admin):
    plan = cluster.balance(dry_run=True)
    cluster.balance(replication_factors={"orders": 2})
    with pytest.raises(errors.PabalError, match="has changed since the plan was made"):
        plan.run()
    assert held(admin) == {0: 2, 1: 2}


def test_a_topic_may_be_deleted_while_it_moves(cluster, admin):
    def delete(_):
        if "orders" in admin.list_topics():
            admin.delete_topic("orders")

    cluster.balance(dry_run=True).run(throttle=SLOW, progress=delete)
    assert throttles(admin) == {}


def test_a_move_waits_for_a_broker_that_dies_and_says_so(cluster, admin):
    with pytest.warns(RuntimeWarning) as warned:

        def kill(_):
            cluster.broker(1).kill()
            if warned:
                raise KeyboardInterrupt

        with pytest.raises(KeyboardInterrupt):
            cluster.balance(dry_run=True).run(throttle=SLOW, progress=kill)
    assert "broker 1 is down; orders waits for it" in str(warned[0].message)
    assert "broker 1 is down and keeps its throttle" in str(warned[1].message)
    cluster.start()
    with pytest.warns(RuntimeWarning, match="earlier run"):
        cluster.balance()
    assert (held(admin), throttles(admin)) == ({0: 1, 1: 1}, {})


def test_a_dead_voter_is_removed():
    with pabal.Cluster(4) as cluster:
        cluster.create_topic("orders", 8)
        cluster.add_broker()
        with losing_nothing(cluster, "orders"):
            dead = cluster.broker(1)
            dead.kill()
            with pytest.raises(errors.InvalidUpdateVersionError, match="start broker 1"):
                cluster.remove_broker(0)
            cluster.remove_broker(1)
        assert not dead.directory.exists()
        assert [one.id for one in cluster.controllers()] == [0, 2, 3, 4]
        with cluster.admin() as admin:
            assert held(admin) == {0: 6, 2: 6, 3: 6, 4: 6}
            assert throttles(admin) == {}
        cluster.remove_broker(4)
        with pytest.raises(ValueError, match=r"too few brokers.* orders needs 3"):
            cluster.remove_broker(0)
        with pytest.raises(IndexError, match="no broker 1"):
            cluster.remove_broker(1)


def test_the_only_replica_is_not_given_up(cluster):
    cluster.balance()
    cluster.broker(1).kill()
    with pytest.raises(ValueError, match="has no leader to copy from"):
        cluster.remove_broker(1)
    cluster.start()
    assert cluster.topic("orders").offsets() == ((0, 400), (0, 400))


def test_a_cordoned_broker_gets_no_new_partitions(cluster, admin):
    admin.alter_configs("broker", 1, {CORDON: "*"})
    cluster.create_topic("bills", 4)
    assert held(admin) == {0: 6}
    assert cluster.balance().moves == ()
    with pytest.raises(errors.InvalidReplicationFactorError, match="cordoned"):
        cluster.create_topic("mails", replication_factor=2)
    with pytest.raises(errors.PabalError, match="nowhere"):
        admin.alter_configs("broker", 1, {CORDON: "/nowhere"})
    admin.alter_configs("broker", 1, {CORDON: None})
    cluster.balance()
    assert held(admin) == {0: 3, 1: 3}


def test_an_idle_partition_is_copied_to_the_end_under_the_leaders_throttle(cluster, admin):
    admin.alter_configs("broker", 0, {RATE: 2_000_000})
    admin.alter_configs("topic", "orders", {LEADERS: "*"})
    admin.alter_partition_reassignments({("orders", 0): [1]})
    cluster.wait_until(lambda: held(admin) == {0: 1, 1: 1})


@pytest.fixture
def many(admin, monkeypatch):
    """A plan of which one move runs, and one waits."""
    monkeypatch.setattr(mover, "_MOST_AT_ONCE", 1)
    monkeypatch.setattr(mover, "_SETTLING_SECONDS", 2)
    return plan_balance(admin, remove=[0])


@pytest.mark.filterwarnings("ignore:broker 0 gets no partitions")
def test_a_run_stops_if_somebody_cancels_its_move(admin, many):
    with pytest.raises(errors.PabalError, match="somebody else has changed orders-0, or cancelled"):
        many.run(throttle=SLOW, progress=lambda _: cancel_moves(admin))
    assert held(admin) == {0: 2}


def test_a_waiting_move_does_not_undo_a_change_of_somebody_else(cluster, admin, many):
    def change(_):
        if replicas(admin)["orders", 1] == (0,):
            admin.alter_partition_reassignments({("orders", 1): [0, 1]})
            cluster.wait_until(lambda: replicas(admin)["orders", 1] == (0, 1))

    with pytest.raises(errors.PabalError, match="somebody else has changed orders-1"):
        many.run(throttle=None, progress=change)
    assert replicas(admin)["orders", 1] == (0, 1)


def test_a_move_to_a_dead_broker_gets_another_target(cluster, admin):
    cluster.broker(1).stop()
    admin.alter_partition_reassignments({("orders", 0): [1]})
    cluster.remove_broker(1, timeout=60)
    assert held(admin) == {0: 2}


def test_a_run_ends_while_a_broker_is_down():
    with pabal.Cluster(3) as cluster:
        orders = cluster.create_topic("orders", 6)
        cluster.broker(0).kill()
        cluster.add_broker()
        cluster.wait_until(lambda: all(0 not in one.isr for one in orders.describe()))
        with pytest.warns(RuntimeWarning, match="unless you remove these: 0"):
            cluster.balance(timeout=60)
        assert cluster.admin().list_partition_reassignments() == {}


def test_a_move_of_others_to_a_broker_that_is_down_is_neither_awaited_nor_cancelled(cluster, admin):
    cluster.broker(1).stop()
    admin.alter_partition_reassignments({("orders", 0): [1]})
    with pytest.warns(RuntimeWarning, match="down"):
        cluster.balance(timeout=60)
    assert list(admin.list_partition_reassignments()) == [("orders", 0)]


def test_the_plan_warns_of_writes_that_will_be_refused(cluster, admin):
    admin.alter_configs("topic", "orders", {"min.insync.replicas": 2})
    (warning,) = cluster.balance(dry_run=True).warnings
    assert "orders takes no writes with acks=all" in warning


def test_the_partitions_of_a_cordoned_broker_stay(cluster, admin):
    admin.alter_configs("broker", 0, {CORDON: "*"})
    plan = plan_balance(admin)
    assert (plan.moves, len(plan.warnings)) == ((), 1)
    with pytest.warns(RuntimeWarning, match="broker 0 gets no partitions until"):
        assert cancel_moves(admin) == 0


def test_topics_and_groups_work_with_fewer_than_three_brokers(tmp_path):
    def check(cluster, name):
        assert len(cluster.create_topic(name).describe()[0].replicas) == 2
        with cluster.admin() as admin:
            admin.alter_group_offsets(name, {(name, 0): 0})

    with pabal.Cluster(3, data_dir=tmp_path) as cluster:
        cluster.remove_broker(1)
        check(cluster, "orders")
    with pabal.Cluster(3, data_dir=tmp_path) as cluster:
        check(cluster, "bills")
