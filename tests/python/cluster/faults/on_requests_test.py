"""Faults that fail, lose, delay and hold single requests."""

import os
import threading

import confluent_kafka
import kafka
import pytest

import pabal
from pabal import errors
from pabal.cluster._faults import NeverFiredError
from python.cluster.faults.raw_requests import batches, ends, produce, wire_to
from support.wire import Closed


def test_only_the_selected_partition_fails_and_is_not_written(cluster):
    with (
        wire_to(cluster) as wire,
        cluster.fail("Produce", topic="orders", partition=1, error=errors.NotEnoughReplicasError),
    ):
        assert produce(wire, ("orders", 0), ("orders", 1), ("bills", 1)) == {
            ("orders", 0): "none",
            ("orders", 1): "not_enough_replicas",
            ("bills", 1): "none",
        }
    assert (ends(cluster), ends(cluster, "bills")) == ([1, 0], [0, 1])


@pytest.mark.parametrize(
    ("error", "carried_out", "written"),
    [
        ("RequestTimedOut", None, 1),
        ("NotEnoughReplicasAfterAppend", None, 1),
        ("RequestTimedOut", False, 0),
        ("NotLeaderOrFollower", True, 1),
        ("TransactionalIdAuthorizationFailed", True, 1),
    ],
)
def test_some_errors_come_after_the_write(cluster, error, carried_out, written):
    with wire_to(cluster) as wire, cluster.fail("Produce", error=error, carried_out=carried_out):
        assert produce(wire, ("orders", 0)) != {("orders", 0): "none"}
    assert ends(cluster) == [written, 0]


def test_faults_hit_in_the_order_in_which_they_were_set(cluster):
    with (
        wire_to(cluster) as wire,
        cluster.fail("Produce", error="NotEnoughReplicas", skip=1, times=2),
        cluster.fail("Produce", error="MessageTooLarge", skip=1, times=1),
    ):
        found = [produce(wire, ("orders", 0))["orders", 0] for _ in range(5)]
    assert found == ["none", *["not_enough_replicas"] * 2, "message_too_large", "none"]


def test_times_count_for_all_brokers_together_and_outlive_them(three):
    leaders = [one.leader for one in three.topic("orders").describe()]

    def attempt(index):
        with wire_to(three, leaders[index]) as wire:
            return produce(wire, ("orders", index))["orders", index]

    with three.fail("Produce", error="MessageTooLarge", times=2) as fault:
        assert attempt(0) == "message_too_large"
        three.broker(leaders[0]).kill()
        three.start()
        assert [attempt(1), attempt(2)] == ["message_too_large", "none"]
    assert fault.fired == 2
    assert [one.broker for one in three.requests("Produce")] == leaders


def test_a_broker_that_restarts_or_was_paused_has_the_faults(isolation):
    with pabal.Cluster(isolation=isolation) as cluster:
        cluster.create_topic("orders")
        cluster.broker(0).pause()
        with cluster.fail("Produce", error="MessageTooLarge", client_id="conf*", broker=0):
            cluster.broker(0).resume()
            for _ in range(2):
                with wire_to(cluster) as wire:
                    assert produce(wire, ("orders", 0)) == {("orders", 0): "message_too_large"}
                cluster.broker(0).restart()


def test_a_failure_with_acks_0_closes_the_connection(cluster):
    with wire_to(cluster) as wire, cluster.fail("Produce", error="NotLeaderOrFollower"):
        wire.post("produce", 9, acks=0, timeout=1000, topic_data=batches(("orders", 0)))
        with pytest.raises(Closed):
            wire.receive_frame()


@pytest.mark.parametrize("skip", [0, 3])
def test_batches_in_flight_do_not_overtake_a_refused_one(cluster, skip):
    settings = {"enable.idempotence": True, "batch.num.messages": 1, "retry.backoff.ms": 1}
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": cluster.bootstrap_servers, **settings}
    )
    values = [b"%d" % number for number in range(20)]
    with cluster.fail("Produce", error="NotEnoughReplicas", times=1, skip=skip):
        for value in values:
            producer.produce("orders", value, partition=0)
        assert producer.flush(30) == 0
    with cluster.consumer("orders", auto_offset_reset="earliest") as consumer:
        assert [next(iter(consumer)).value for _ in values] == values
    assert ends(cluster) == [20, 0]


def test_a_fetch_in_a_session_fails_for_a_topic_that_it_does_not_name(cluster):
    consumer = kafka.KafkaConsumer(
        bootstrap_servers=cluster.bootstrap_servers, auto_offset_reset="none", fetch_max_wait_ms=10
    )
    places = [kafka.TopicPartition(topic, 0) for topic in ("orders", "bills")]
    consumer.assign(places)
    for place in places:
        consumer.seek(place, 0)
    cluster.wait_until(lambda: not consumer.poll(10) and len(cluster.requests("Fetch")) > 2)
    assert cluster.requests("Fetch")[-1].topics == ()
    with (
        cluster.fail("Fetch", topic="orders", error="OffsetOutOfRange", times=1),
        pytest.raises(kafka.errors.OffsetOutOfRangeError, match="orders"),
    ):
        cluster.wait_until(lambda: consumer.poll(10))
    with cluster.producer() as producer:
        producer.send("orders", b"tea", partition=0)
    assert list(cluster.wait_until(lambda: consumer.poll(10))) == places[:1]
    consumer.close()


def test_metadata_of_all_topics_has_the_error_of_one(cluster):
    with (
        wire_to(cluster) as wire,
        cluster.fail("Metadata", topic="or*", error="LeaderNotAvailable"),
    ):
        answer = wire.ask("metadata", 12, topics=None)
    assert len(answer["brokers"]) == 1
    assert {
        one["name"]: (one["error_code"], len(one["partitions"])) for one in answer["topics"]
    } == {
        "orders": ("leader_not_available", 0),
        "bills": ("none", 2),
    }


def test_a_forwarded_request_is_hit_once_and_only_in_part(three):
    topics = [{"name": name, "num_partitions": 1, "replication_factor": 1} for name in "ab"]
    follower = next(one.id for one in three.brokers if one is not three.controller())
    with (
        wire_to(three, follower) as wire,
        three.fail("CreateTopics", topic="a", error="PolicyViolation", skip=0) as fault,
    ):
        answer = wire.ask("create_topics", 7, topics=topics, timeout=10_000)
    assert {one["name"]: one["error_code"] for one in answer["topics"]} == {
        "a": "policy_violation",
        "b": "none",
    }
    assert (fault.fired, len(three.requests("CreateTopics"))) == (1, 1)


def test_followers_and_the_clusters_own_methods_are_spared(three):
    three.fail("Fetch", error="NotLeaderOrFollower")
    three.fail("ListOffsets", error="NotLeaderOrFollower")
    with three.producer() as producer:
        producer.send("orders", b"tea", partition=0).result()
    assert ends(three) == [1, 0, 0]
    assert [fault.fired for fault in three.faults()] == [0, 0]
    assert three.requests("Fetch", "ListOffsets") == []


def test_a_request_between_nodes_can_fail(three):
    with (
        three.fail("WriteTxnMarkers", error="NotEnoughReplicas", times=2) as fault,
        three.producer(transactional_id="billing") as producer,
    ):
        for _ in range(2):
            with producer.transaction():
                for index in range(3):
                    producer.send("orders", b"tea", partition=index)
        three.wait_until(lambda: ends(three) == [4, 4, 4])
    assert fault.fired == 2


@pytest.mark.parametrize(("is_idempotent", "copies"), [(False, 2), (True, 1)])
def test_a_lost_response_makes_duplicates_without_idempotence(three, is_idempotent, copies):
    with (
        three.producer(enable_idempotence=is_idempotent) as producer,
        three.lose_response("Produce"),
    ):
        producer.send("orders", b"tea", partition=0).result()
    assert ends(three) == [copies, 0, 0]
    assert [one.outcome for one in three.requests("Produce")] == ["response lost", "ok"]


def test_a_delayed_response_comes_after_the_work_and_when_its_fault_ends(three):
    with three.producer() as producer:
        with three.delay_response("Produce", 3600):
            sent = producer.send("orders", b"tea", partition=0)
            three.wait_until(lambda: ends(three) == [1, 0, 0])
            assert not sent.done()
        assert sent.result().offset == 0


def test_a_delay_ends_by_itself(cluster):
    with cluster.producer() as producer, cluster.delay_response("Produce", 0.02):
        assert producer.send("orders", b"tea", partition=0).result().offset == 0


@pytest.mark.parametrize("ending", ["stop", "kill"])
def test_a_broker_ends_while_faults_hold_requests(isolation, ending):
    with pabal.Cluster(isolation=isolation) as cluster, wire_to(cluster) as one:
        delay = cluster.delay_response("ListGroups", 3600)
        one.post("list_groups", 0)
        delay.wait()
        cluster.cut_clients()
        with wire_to(cluster) as other:
            other.post("list_groups", 0)
            getattr(cluster.broker(0), ending)()
            with pytest.raises(Closed):
                other.receive_frame()


def test_an_action_runs_before_the_request_is_handled(three):
    seen = []
    with (
        three.producer() as producer,
        three.before("Produce", skip=1, do=lambda: seen.append(ends(three))),
    ):
        for _ in range(3):
            producer.send("orders", b"tea", partition=0).result()
    assert seen == [[1, 0, 0]]


def test_a_fault_that_an_action_sets_hits_the_held_request(cluster):
    with wire_to(cluster) as wire, cluster.before("Produce", do=cluster.fill_disk):
        assert produce(wire, ("orders", 0)) == {("orders", 0): "kafka_storage_error"}


def test_heal_also_ends_what_a_running_action_sets(cluster):
    def cut_late():
        cluster.wait_until(lambda: not hold.is_active)
        cluster.cut_clients()

    hold = cluster.before("ListGroups", do=cut_late)
    with wire_to(cluster) as wire:
        wire.post("list_groups", 0)
        hold.wait()
        cluster.heal()
    assert cluster.faults() == []


def test_an_action_cannot_be_a_coroutine(cluster):
    async def action(): ...

    with (
        wire_to(cluster) as wire,
        pytest.raises(TypeError, match="cannot be a coroutine"),
        cluster.before("ListGroups", do=action),
    ):
        wire.ask("list_groups", 0)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_leaves_the_faults_of_its_parent_alone(cluster):
    with wire_to(cluster) as wire, cluster.fail("Produce", error="MessageTooLarge") as fault:
        if (child := os.fork()) == 0:
            fault.end()
            os._exit(0)
        os.waitpid(child, 0)
        assert produce(wire, ("orders", 0)) == {("orders", 0): "message_too_large"}


def test_a_client_falls_back_after_an_unsupported_version(cluster):
    with cluster.fail("ApiVersions", error="UnsupportedVersion", times=1):
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap_servers})
        assert "orders" in producer.list_topics(timeout=30).topics


def test_a_failed_action_fails_the_block(cluster):
    with (
        cluster.producer() as producer,
        pytest.raises(ValueError, match="no group nobody has members"),
        cluster.before("Produce", do=lambda: cluster.expel("nobody")),
    ):
        producer.send("orders", b"tea").result()
    assert "pabal-fault" not in [thread.name for thread in threading.enumerate()]


def test_a_full_disk_refuses_records_and_commits_but_not_reading(cluster):
    with cluster.producer() as producer:
        producer.send("orders", b"tea", partition=0).result()
        with (
            cluster.consumer("orders", group="cooks", auto_offset_reset="earliest") as consumer,
            cluster.fill_disk(0),
        ):
            sent = producer.send("orders", b"coffee", partition=0)
            assert [record.value for record in consumer.poll(timeout=30)] == [b"tea"]
            with pytest.raises(errors.PabalError):
                consumer.commit(timeout=0.2)
        assert sent.result().offset == 1
    assert {one.outcome for one in cluster.requests() if one.fault} == {
        "KafkaStorage",
        "NotCoordinator",
    }


def test_a_block_whose_fault_never_fired_says_what_happened_instead(cluster):
    with cluster.producer() as producer:
        with (
            pytest.raises(NeverFiredError, match=r"(?s)topic='ordres'\) never fired.*orders-0@0"),
            cluster.fail("Produce", topic="ordres", error="NotEnoughReplicas"),
        ):
            producer.send("orders", b"tea", partition=0).result()
        with (
            pytest.raises(NeverFiredError, match="selected only 1 request"),
            cluster.lose_response("Produce", skip=1),
        ):
            producer.send("orders", b"tea").result()


def test_a_fault_ends_after_an_exception_without_hiding_it(cluster):
    with pytest.raises(KeyError), cluster.lose_response("Produce") as fault:
        raise KeyError
    assert (fault.is_active, cluster.faults()) == (False, [])


@pytest.mark.parametrize(
    "error",
    [
        errors.NotLeaderOrFollowerError,
        "not_leader_or_follower",
        "NotLeaderOrFollowerException",
        confluent_kafka.KafkaError.NOT_LEADER_FOR_PARTITION,
        confluent_kafka.KafkaError(6),
        kafka.errors.NotLeaderForPartitionError,
    ],
)
def test_an_error_is_named_as_any_library_names_it(cluster, error):
    assert "'NotLeaderOrFollower'" in str(cluster.fail("ProduceRequest", error=error))


@pytest.mark.parametrize(
    ("request_name", "arguments", "problem", "message"),
    [
        ("Prodcue", {}, ValueError, "did you mean Produce. choose one of AddOffsetsToTxn"),
        ("Produce", {"error": "NotCoordinator"}, ValueError, "cannot have.*NotEnoughReplicas"),
        ("Produce", {"error": "NotEnoughReplica"}, ValueError, "did you mean NotEnoughReplicas"),
        ("Produce", {"error": 0}, ValueError, "cannot have the error 0"),
        ("Produce", {"error": KeyError}, TypeError, "class of pabal.errors"),
        ("Heartbeat", {"topic": "orders"}, ValueError, "by topic: use group, client_id, broker"),
        ("Fetch", {"group": "cooks"}, ValueError, "by group: use topic, partition"),
        ("Produce", {"topics": ["orders"]}, TypeError, "by topics"),
        ("Produce", {"topic": "or*ers"}, errors.InvalidTopicError, "invalid topic name"),
        ("Produce", {"client_id": ""}, ValueError, "must not be empty"),
        ("Produce", {"times": 0}, ValueError, "times must be 1 or more"),
        ("Produce", {"partition": -1}, ValueError, "partition must be between"),
        ("Produce", {"broker": 3}, IndexError, "no broker 3"),
    ],
)
def test_bad_input_is_refused_at_the_call(pabal_cluster, request_name, arguments, problem, message):
    with pytest.raises(problem, match=message):
        pabal_cluster.fail(request_name, **{"error": "UnknownServer", **arguments})
    assert pabal_cluster.faults() == []


def test_a_full_table_refuses_another_fault_and_keeps_the_others(cluster):
    with pytest.raises(RuntimeError, match="table of faults is full"):
        for _ in range(100):
            cluster.cut_clients(client_id="x" * 10_000)
    assert 5 < len(cluster.faults()) < 100
    cluster.heal()
    assert cluster.cut_clients().is_active


@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_short_fetches_split_batches_and_deliver_each_record_once(cluster, compression):
    with cluster.producer(transactional_id="shop", compression_type=compression) as producer:
        for values in ([b"0", b"1", b"2"], [b"aborted"] * 3, [b"3", b"4"]):
            producer.begin_transaction()
            producer.send_many("orders", values, partition=0, headers={"a": b"b"}).result()
            (producer.abort_transaction if b"aborted" in values else producer.commit_transaction)()
    servers = cluster.bootstrap_servers
    settings = {"bootstrap.servers": servers, "group.id": "g", "check.crcs": True}
    consumer = confluent_kafka.Consumer(settings)
    with cluster.shorten_fetches(2, topic="orders"):
        consumer.assign([confluent_kafka.TopicPartition("orders", 0, 0)])
        records = [(one.value(), one.headers()) for one in consumer.consume(5, timeout=30)]
    consumer.close()
    assert records == [(b"%d" % number, [("a", b"b")]) for number in range(5)]
    fetches = cluster.requests("Fetch")[:4]
    assert [(one.offsets["orders", 0], one.fault) for one in fetches] == [
        (offset, "shortened") for offset in (0, 2, 5, 7)
    ]


def test_a_fault_can_count_from_the_first_fetch_with_records(cluster):
    with pytest.raises(ValueError, match="pass skip=1"):
        cluster.before("Fetch", do=print, from_records=True)
    with cluster.consumer("orders", auto_offset_reset="earliest", fetch_max_wait_ms=20) as consumer:
        cluster.shorten_fetches(2, times=1, from_records=True)
        with cluster.delay_response("Fetch", 3600, skip=1, from_records=True) as later:
            cluster.wait_until(lambda: consumer.poll(0.01) or len(cluster.requests("Fetch")) > 2)
            with cluster.producer(linger_ms=1000) as producer:
                producer.send_many("orders", [b"tea"] * 5, partition=0)
            assert len(consumer.poll(60)) == 2
            cluster.wait_until(lambda: not consumer.poll(0.01) and later.fired)
