"""Faults that cut, slow and reset connections."""

import pytest

import pabal
from python.cluster.faults.raw_requests import batches, ends, wire_to
from support.wire import Closed


def test_disconnect_resets_only_the_selected_connections(three):
    with wire_to(three, 0) as zero, wire_to(three, 1) as one:
        for wire in (zero, one):
            wire.ask("list_groups", 0)
        assert three.disconnect(client_id="other") == 0
        assert three.disconnect(broker=1) == 1
        with pytest.raises(Closed):
            one.receive_frame()
        assert zero.ask("list_groups", 0)["error_code"] == "none"
        three.broker(2).pause()
        assert three.disconnect() == 1
        three.broker(2).resume()


def test_a_cut_holds_the_requests_of_one_broker_until_it_ends(three):
    leader = three.topic("orders").leader(0).id
    with wire_to(three, leader) as cut, wire_to(three, (leader + 1) % 3) as other:
        with three.cut_clients(broker=leader):
            cut.post("produce", 9, acks=-1, timeout=10_000, topic_data=batches(("orders", 0)))
            other.ask("list_groups", 0)
            assert not cut.has_answer(0.05)
            assert ends(three) == [0, 0, 0]
        cut.answer("produce", 9)
    assert ends(three) == [1, 0, 0]


def test_a_cut_holds_the_response_to_a_produce_that_came_before_it():
    with pabal.Cluster(2, config={"broker.session.timeout.ms": 600_000}) as two:
        leader = two.create_topic("orders", 1, replication_factor=2).leader(0)
        follower = two.broker(1 - leader.id)
        with wire_to(two, leader.id) as wire:
            follower.pause()
            wire.post("produce", 9, acks=-1, timeout=60_000, topic_data=batches(("orders", 0)))
            segments = "**/orders-0/*.log"
            two.wait_until(lambda: any(f.stat().st_size for f in leader.directory.glob(segments)))
            with two.cut_clients():
                follower.resume()
                two.wait_until(lambda: two.requests("Produce"))
                assert not wire.has_answer(0.05)
            wire.answer("produce", 9)


def test_a_request_is_lost_if_its_connection_closes_during_a_cut(cluster):
    with cluster.cut_clients():
        with wire_to(cluster) as wire:
            wire.post("produce", 9, acks=1, timeout=1000, topic_data=batches(("orders", 0)))
        (request,) = cluster.wait_until(cluster.requests)
    assert (request.outcome, request.offsets) == ("dropped", {("orders", 0): None})
    assert ends(cluster) == [0, 0]


def test_a_slow_line_delays_requests_but_loses_none(cluster):
    with cluster.delay_clients(3600):
        with wire_to(cluster) as wire:
            wire.post("produce", 9, acks=0, timeout=1000, topic_data=batches(("orders", 0)))
            assert not wire.has_answer(0.05)
            assert ends(cluster) == [0, 0]
        cluster.wait_until(lambda: ends(cluster) == [1, 0])


def test_brokers_are_cut_off_and_slowed_in_processes_too(three):
    orders = three.topic("orders")
    leader = orders.leader(0).id
    with three.producer() as producer:
        with three.partition([leader], {0, 1, 2} - {leader}):
            sent = producer.send("orders", b"tea", partition=0)
            with pytest.raises(TimeoutError):
                sent.result(timeout=0.2)
        assert sent.result().offset == 0
        with three.delay(3600):
            sent = producer.send("orders", b"coffee", partition=0)
            with pytest.raises(TimeoutError):
                sent.result(timeout=0.2)
        assert sent.result().offset == 1


def test_a_cut_holds_for_a_broker_that_starts_during_it():
    with pabal.Cluster(3, isolation="process") as cluster:
        cluster.broker(2).kill()
        with cluster.partition([2], [0, 1]), pytest.raises(TimeoutError):
            cluster.broker(2).start(timeout=0.5)
        cluster.start()
        cluster.wait_until_in_sync()


def test_a_request_ends_the_wait_of_a_heartbeat_that_is_still_on_its_way():
    with pabal.Cluster() as cluster, wire_to(cluster) as wire:
        cluster.admin().list_group_offsets("shop")  # Waits for the coordinator.
        wire.ask("api_versions", 3, client_software_name="pabal", client_software_version="1")
        protocol = {"protocol_type": "other", "protocols": [{"name": "any", "metadata": b""}]}
        joined = wire.ask("join_group", 0, group_id="shop", session_timeout=30_000, **protocol)
        member = {name: joined[name] for name in ("generation_id", "member_id")}
        wire.ask("sync_group", 0, group_id="shop", assignments=[], **member)
        with cluster.delay_clients(0.05):
            with wire.together():
                wire.post("heartbeat", 0, group_id="shop", **member)
                wire.post("list_groups", 0)
            assert wire.has_answer(within=3)  # A heartbeat alone is held for four seconds.
            assert wire.answer("heartbeat", 0, later=1)["error_code"] == "none"
