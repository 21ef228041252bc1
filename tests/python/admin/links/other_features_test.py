"""Links together with other features, and with what has troubled the users of other tools."""

import json
import time
from dataclasses import dataclass

import pytest

import pabal
from pabal.admin._links import LinkError
from pabal.connect import SqliteSink
from pabal.streams import col
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import commit, committed, records, send, stored, values
from support.server_processes import Servers, start

RESTLESS_SHARDS = {
    "pabal.shards": 3,
    "pabal.shards.balance.interval.ms": 10,
    "pabal.shards.balance.busy.percent": 0,
}


@dataclass
class Order:
    customer: str
    amount: int


def totals_after(cluster, amounts, **settings):
    """Send the amounts by customer, and run a program that adds them up."""
    shop = pabal.Streams("shop")
    shop.stream("orders", Order).group_by("customer").agg(total=col("amount").sum()).table("spent")
    send(cluster, *(json.dumps({"customer": one, "amount": amounts[one]}) for one in amounts))
    with shop.start(cluster, **settings) as running:
        running.wait_until_caught_up()
        rows = running.table("spent").scan().to_pylist()
    return {row["customer"]: row["total"] for row in rows}


def test_a_stream_program_moves_with_its_state(seoul, tokyo, link):
    assert totals_after(seoul, {"ann": 1}) == {"ann": 1}
    link.promote()
    assert totals_after(tokyo, {"ann": 10}) == {"ann": 11}
    link.reverse().promote()
    assert totals_after(seoul, {"ann": 100}) == {"ann": 111}


def test_a_queue_goes_on_with_its_oldest_unfinished_job(seoul, tokyo, link):
    def done_in(cluster):
        values = []
        with cluster.queue("orders", group="packers") as queue:
            queue.run(lambda job: values.append(job.value), until_empty=True)
        return values

    send(seoul, "tea")
    assert done_in(seoul) == [b"tea"]
    send(seoul, "cake")
    link.promote()
    assert done_in(tokyo) == [b"cake"]
    send(tokyo, "milk")
    link.reverse().promote()
    assert done_in(seoul) == [b"milk"]


@pytest.mark.parametrize("is_back", [False, True])
def test_saved_state_does_not_keep_what_a_fail_over_has_lost(seoul, tokyo, link, tmp_path, is_back):
    totals_after(seoul, {"ann": 1}, state_dir=tmp_path)
    link.wait_until_in_sync()
    link.cut()
    totals_after(seoul, {"ann": 1000}, state_dir=tmp_path)
    link.fail_over()
    others = {f"customer {number}": 1 for number in range(50)}
    totals_after(tokyo, others)  # The changelog grows past the offset that the folder has reached.
    if is_back:
        link.heal()
        link.reverse(discard=True).promote()
    totals = totals_after(seoul if is_back else tokyo, {"ann": 10}, state_dir=tmp_path)
    assert totals == {"ann": 11, **others}


@pytest.mark.parametrize("loses", [False, True])
def test_a_sink_warns_if_its_target_is_ahead_of_a_fail_over(seoul, tokyo, link, tmp_path, loses):
    def warns_after(cluster, *amounts):
        send(cluster, *(json.dumps({"amount": amount}) for amount in amounts))
        with cluster.worker() as worker:
            worker.create("archive", SqliteSink(tmp_path / "archive.db"), topics=["orders"])
            worker.wait_until_caught_up()
            return "has failed over" in str(worker.status("archive").tasks[0].details)

    assert not warns_after(seoul, 1)
    link.wait_until_in_sync()
    if loses:
        link.cut()
        warns_after(seoul, 2, 3)
    link.fail_over()
    assert warns_after(tokyo, 4, 5, 6) == loses
    assert not warns_after(tokyo, 7)


def test_a_stream_program_starts_while_another_cluster_is_down(seoul):
    with small_cluster() as one, small_cluster() as other:
        one.broker(0).kill()
        other.broker(0).kill()
        assert totals_after(seoul, {"ann": 1}) == {"ann": 1}


def test_a_topic_that_was_recreated_after_a_promotion_can_fail_back(seoul, tokyo, link):
    link.promote()
    tokyo.delete_topic("orders")
    seoul.delete_topic("orders")
    tokyo.create_topic("orders")
    send(tokyo, "tea")
    back = seoul.link(tokyo, name="back")
    back.promote()
    send(seoul, "cake")
    back.reverse().wait_until_in_sync()
    assert values(tokyo) == ["tea", "cake"]


def test_copies_move_between_shards_and_brokers(seoul):
    seoul.create_topic("events", partitions=6)
    with small_cluster(config=RESTLESS_SHARDS) as tokyo, seoul.producer() as producer:
        link = tokyo.link(seoul)
        for turn in range(40):
            producer.send_many("events", [b"x" * 1000] * 100, partition=turn // 10)
            producer.flush()
            if turn == 20:
                tokyo.add_broker()
                tokyo.balance(replication_factors={"events": 2})
        link.wait_until_in_sync()
        for index in range(6):
            for broker in tokyo.brokers:
                assert stored(broker, f"events-{index}") == stored(
                    seoul.broker(0), f"events-{index}"
                )


def test_large_records_and_odd_timestamps_are_copied(seoul, tokyo, link):
    config = {"max.message.bytes": 20_000_000, "message.timestamp.after.max.ms": 2**62}
    seoul.create_topic("files", config=config)
    seoul.create_topic("stamped", config={"message.timestamp.type": "LogAppendTime"})
    with seoul.producer(max_request_size=20_000_000) as producer:
        producer.send("files", b"x" * 15_000_000)
        producer.send("files", b"next year", timestamp=int(time.time() + 3e7) * 1000)
        producer.send("stamped", b"tea")
    link.wait_until_in_sync()
    for partition in ("files-0", "stamped-0"):
        assert stored(tokyo.broker(0), partition) == stored(seoul.broker(0), partition)


def test_a_group_keeps_its_offset_in_a_partition_that_is_empty_by_now(seoul, tokyo):
    send(seoul, *"abc")
    commit(seoul, "billing", 3)
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 3})
    tokyo.link(seoul, groups=".*").promote()
    send(tokyo, "d")
    assert committed(tokyo, "billing") == 3
    assert [(record.offset, record.value) for record in records(tokyo)] == [(4, b"d")]


def test_records_and_groups_go_on_while_brokers_are_down():
    with small_cluster(brokers=3) as seoul, small_cluster(brokers=3) as tokyo:
        seoul.create_topic("orders")
        link = tokyo.link(seoul, groups=".*")
        for turn in range(3):
            for cluster in (seoul, tokyo):
                cluster.broker(turn).kill()
            seoul.create_topic(f"topic-{turn}", replication_factor=2)
            send(seoul, str(turn))
            commit(seoul, "billing", turn + 1)
            link.wait_until_in_sync()
            assert committed(tokyo, "billing") == turn + 1
            for cluster in (seoul, tokyo):
                cluster.start()
                cluster.wait_until_in_sync()
        assert (values(tokyo), len(tokyo.topics())) == (["0", "1", "2"], 4)


def test_a_partition_without_a_leader_here_fails_over_later(seoul):
    with small_cluster(brokers=3, config={"default.replication.factor": 1}) as tokyo:
        send(seoul, "tea")
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        tokyo.topic("orders").leader(0).kill()
        assert "orders-0: no leader answers" in link.fail_over().problems
        tokyo.start()
        send(tokyo, "coffee")
        assert values(tokyo) == ["tea", "coffee"]


def test_names_that_collide_in_metrics_are_a_problem(seoul, tokyo, link):
    tokyo.create_topic("eu.orders")
    seoul.create_topic("eu_orders")
    with pytest.raises(LinkError, match="collides with topic"):
        link.wait_until_in_sync()


def test_two_sources_fill_one_cluster(seoul, tokyo, link):
    with small_cluster() as osaka:
        osaka.create_topic("payments")
        second = tokyo.link(osaka, name="osaka")
        second.wait_until_in_sync()
        second.cut()
        send(seoul, "tea")
        link.wait_until_in_sync()
        assert second.fail_over().topics == ("payments",)
        assert link.status().state == "copying"


def test_an_old_consumer_of_the_copy_reads_across_the_fail_over(seoul, tokyo, link):
    send(seoul, "a")
    with tokyo.consumer("orders", auto_offset_reset="earliest") as consumer:
        assert [record.value for record in consumer.poll(30)] == [b"a"]
        link.fail_over()
        send(tokyo, "b")
        assert [record.value for record in consumer.poll(30)] == [b"b"]


def test_a_link_survives_the_restart_of_its_cluster(seoul, tmp_path):
    with small_cluster(data_dir=tmp_path) as tokyo:
        tokyo.link(seoul).wait_until_in_sync()
    send(seoul, "tea")
    with small_cluster(data_dir=tmp_path) as tokyo:
        tokyo.links()["source"].promote()
        assert values(tokyo) == ["tea"]


def test_servers_with_a_controller_of_its_own(seoul, tmp_path):
    send(seoul, "tea")
    commit(seoul, "billing", 1)
    with Servers(tmp_path) as servers:
        controller, broker = servers.cluster("controller", "broker")
        start(controller, broker)
        with pabal.Admin(broker.address) as admin:
            link = admin.create_link("seoul", seoul.bootstrap_servers, groups=".*")
            link.wait_until_in_sync()
            assert broker.metric("pabal_link_lag_records") == 0
            assert controller.get("/metrics")[0] == 200
            link.promote()
            assert admin.list_group_offsets("billing") == {("orders", 0): 1}
            with pytest.raises(LinkError, match=r"needs a link of a pabal\.Cluster"):
                link.cut()
