"""What a link copies, and what it leaves alone."""

import re

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from pabal._protocol.records import OffsetAndMetadata
from pabal.admin._links import LinkError
from pabal.errors import PolicyViolationError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import (
    COMPACTED,
    commit,
    committed,
    records,
    send,
    setting,
    stored,
    values,
)


def test_a_copy_has_the_same_bytes_and_the_same_id(seoul, tokyo, link):
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        send(seoul, codec * 100, compression_type=codec)
    with seoul.producer(transactional_id="t") as producer:
        with producer.transaction():
            producer.send("orders", b"kept", partition=0, headers={"from": b"till"})
        producer.begin_transaction()
        producer.send("orders", b"aborted", partition=0).result()
        producer.abort_transaction()
    assert values(seoul)[-1] == "kept"
    link.wait_until_in_sync()
    assert stored(tokyo.broker(0)) == stored(seoul.broker(0))
    assert values(tokyo) == values(seoul)
    assert tokyo.topic("orders").id == seoul.topic("orders").id


def test_later_topics_partitions_and_settings_follow(seoul, tokyo, link):
    seoul.create_topic("payments", config={"retention.ms": 5_000_000, "min.insync.replicas": 2})
    seoul.topic("orders").add_partitions(3)
    send(seoul, "tea", partition=2)
    link.wait_until_in_sync()
    assert values(tokyo, partition=2) == ["tea"]
    assert setting(tokyo, "retention.ms", "payments") == "5000000"
    assert setting(tokyo, "min.insync.replicas", "payments") == "1"
    with seoul.admin() as admin:
        admin.alter_configs("topic", "payments", {"retention.ms": None, "segment.ms": 60_000})
    link.wait_until_in_sync()
    assert setting(tokyo, "retention.ms", "payments") == "-1"
    assert setting(tokyo, "segment.ms", "payments") == "60000"


def test_the_defaults_of_this_cluster_do_not_delete_what_the_source_keeps(seoul):
    with small_cluster(config={"log.retention.ms": 1000, "log.cleanup.policy": "compact"}) as tokyo:
        tokyo.link(seoul).wait_until_in_sync()
        assert setting(tokyo, "retention.ms") == "-1"
        assert setting(tokyo, "cleanup.policy") == "delete"


def test_patterns_match_whole_names_and_never_internal_topics(seoul, tokyo):
    for name in ("orders.eu", "old-orders", "payments"):
        seoul.create_topic(name)
    commit(seoul, "billing", 0)
    commit(seoul, "billing-test", 0)
    link = tokyo.link(seoul, topics=["orders.*", "__.*"], groups="billing")
    link.wait_until_in_sync()
    assert list(tokyo.topics()) == ["orders", "orders.eu"]
    assert list(tokyo.groups()) == ["billing"]
    assert tokyo.topic("__consumer_offsets").id != seoul.topic("__consumer_offsets").id
    link.alter(topics="payments")
    send(seoul, "tea")
    link.wait_until_in_sync()
    assert "payments" in tokyo.topics()
    assert values(tokyo) == ["tea"]


def test_excluded_topics_get_no_copy_and_do_not_count_as_lost(seoul, tokyo):
    for name in ("tmp-1", "no-tmp-1"):
        send(seoul, "tea", topic=name)
    tokyo.create_topic("tmp-1")
    link = tokyo.link(seoul, exclude=["tmp-.*", "later"])
    link.wait_until_in_sync()
    assert list(tokyo.topics()) == ["no-tmp-1", "orders", "tmp-1"]
    assert (link.status().problems, link.status().notes) == ((), ())

    link.alter(exclude=["tmp-.*", "orders"])
    send(seoul, "tea")
    send(seoul, "rice", topic="later")
    link.wait_until_in_sync()
    assert (values(tokyo), values(tokyo, "later")) == (["tea"], ["rice"])
    assert link.status().notes == (
        "topic orders: it is excluded, but its copy goes on until you delete it",
    )

    link.fail_over()
    tokyo.create_topic("tmp-2")
    link.reverse().wait_until_in_sync()
    assert "tmp-2" not in seoul.topics()


def test_a_copy_begins_where_the_source_does_and_follows_its_deletions(seoul, tokyo):
    send(seoul, *"abcd")
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 2})
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        assert tokyo.topic("orders").offsets()[0] == (2, 4)
        admin.delete_records({("orders", 0): 3})
    tokyo.wait_until(lambda: tokyo.topic("orders").offsets()[0] == (3, 4))


def test_a_topic_that_was_once_compacted_survives_a_kill_of_its_copy(seoul, tokyo):
    seoul.create_topic("prices", config=COMPACTED)

    def is_compacted():
        send(seoul, "1", "2", topic="prices", key=b"tea")
        return records(seoul, "prices")[0].offset > 2

    seoul.wait_until(is_compacted)
    with seoul.admin() as admin:
        admin.alter_configs("topic", "prices", {"cleanup.policy": "delete"})
    tokyo.link(seoul).wait_until_in_sync()
    before = [record.offset for record in records(tokyo, "prices")]
    seoul.close()
    tokyo.broker(0).kill()
    tokyo.start()
    assert [record.offset for record in records(tokyo, "prices")] == before


def test_only_the_link_changes_a_copy(tokyo, link):
    with tokyo.admin() as admin, tokyo.producer(transactional_id="t") as producer:
        producer.begin_transaction()
        for change in (
            lambda: send(tokyo, "tea"),
            lambda: producer.send("orders", b"tea").result(),
            lambda: admin.delete_records({("orders", 0): 0}),
            lambda: admin.create_partitions("orders", 5),
            lambda: admin.alter_configs("topic", "orders", {"cleanup.policy": "compact"}),
            lambda: admin.alter_configs("topic", "orders", {"pabal.link.state": None}),
            link.delete,
        ):
            with pytest.raises(PolicyViolationError):
                change()
        producer.abort_transaction()
        admin.alter_configs("topic", "orders", {"unclean.leader.election.enable": True})
    with pytest.raises(PolicyViolationError, match="a copy that only link source changes"):
        send(tokyo, "tea")
    assert tokyo.topic("orders").offsets() == ((0, 0), (0, 0))


def test_a_user_cannot_make_a_link_copy_what_it_does_not_cover(seoul, tokyo):
    secret = seoul.create_topic("secret")
    tokyo.link(seoul, topics="orders")
    config = {
        "pabal.link": "source",
        "pabal.link.state": "copying",
        "pabal.link.source.id": secret.id,
    }
    with pytest.raises(PolicyViolationError, match="does not copy topic secret"):
        tokyo.create_topic("secret", config=config)


def test_one_request_cannot_give_two_copies_one_id(seoul, tokyo, link):
    config = {
        "pabal.link": "source",
        "pabal.link.state": "copying",
        "pabal.link.source.id": "q1Sh9zXhQ0uN0vGm7dWc2A",
    }
    admin = AdminClient({"bootstrap.servers": tokyo.bootstrap_servers})
    created = admin.create_topics([NewTopic(name, 1, config=config) for name in ("one", "two")])
    assert created["one"].result(30) is None
    assert "has the id of another topic" in str(created["two"].exception(30))


def test_group_offsets_come_with_their_metadata(seoul, tokyo, link):
    send(seoul, *"abc")
    with seoul.consumer(group_id="billing", enable_auto_commit=False) as consumer:
        consumer.assign([("orders", 0)])
        consumer.commit({("orders", 0): OffsetAndMetadata(2, "März", 0)})
    link.wait_until_in_sync()
    with tokyo.consumer(group_id="billing") as consumer:
        assert consumer.committed(("orders", 0)) == (2, "März", 0)


def test_group_offsets_stay_within_the_copy_and_never_go_back(seoul, tokyo, link):
    send(seoul, *"abc")
    link.wait_until_in_sync()
    commit(seoul, "billing", 10)
    link.wait_until_in_sync()
    assert committed(tokyo, "billing") == 3
    commit(seoul, "billing", 1)
    link.wait_until_in_sync()
    assert committed(tokyo, "billing") == 3
    assert "it is ahead here" in link.status().notes[0]


def test_a_group_with_members_here_keeps_its_own_offsets(seoul, tokyo, link):
    send(seoul, *"abc")
    settings = {"group_id": "billing", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    with tokyo.consumer("orders", **settings) as consumer:
        assert consumer.poll(30)
        commit(seoul, "billing", 2)
        link.wait_until_in_sync()
        assert committed(tokyo, "billing") is None
        assert link.status().notes == ("group billing: it has members here",)
    link.wait_until_in_sync()
    assert committed(tokyo, "billing") == 2


def test_links_in_both_directions_make_no_loop(seoul, tokyo, link):
    tokyo.create_topic("payments")
    back = seoul.link(tokyo)
    send(seoul, "tea")
    send(tokyo, "yen", topic="payments")
    for one in (back, link):
        one.wait_until_in_sync()
    assert values(seoul) == values(tokyo) == ["tea"]
    assert values(seoul, "payments") == values(tokyo, "payments") == ["yen"]
    seoul.delete_topic("orders")
    back.wait_until_in_sync()
    assert list(seoul.topics()) == ["payments"]


def test_a_copy_can_be_copied(seoul, tokyo, link):
    send(seoul, "tea")
    link.wait_until_in_sync()
    with small_cluster() as osaka:
        further = osaka.link(tokyo)
        further.wait_until_in_sync()
        link.fail_over()
        send(tokyo, "coffee")
        further.wait_until_in_sync()
        assert stored(osaka.broker(0)) == stored(tokyo.broker(0))


def test_lag_shows_in_the_status_and_the_metrics(seoul, tokyo, link):
    send(seoul, "x" * 1000)
    link.wait_until_in_sync()
    assert str(link.status(patience=30).lag) == "none"
    link.pause()
    send(seoul, "x" * 1000, "x" * 1000)
    status = link.status(patience=30)
    assert (status.state, status.lag.records, status.lag.is_exact) == ("paused", 2, True)
    assert 2000 < status.lag.bytes < 2300
    assert status.lag.seconds > 0
    assert 'pabal_link_lag_records{link="source",topic="orders"} 2' in tokyo.broker(0).metrics()
    with pytest.raises(LinkError, match="is paused"):
        link.wait_until_in_sync()
    link.resume()
    link.wait_until_in_sync()
    assert len(values(tokyo)) == 3


def test_lag_is_never_called_zero_while_the_source_is_silent(seoul, tokyo, link):
    link.cut()
    send(seoul, "tea")
    status = link.status(patience=0.05)
    assert (status.state, status.lag.is_exact) == ("disconnected", False)
    assert re.search(r"at least 0 records, as of \d{4}-", str(status))
    with pytest.raises(TimeoutError, match="the source does not answer"):
        link.wait_until_in_sync(timeout=0.05)
    tokyo.create_topic("own")
    assert send(tokyo, "rice", topic="own") == [0]
    link.heal()
    link.delay(0.02)
    link.wait_until_in_sync()
    assert values(tokyo) == ["tea"]


def test_a_throttle_holds_the_copy_back(seoul, tokyo):
    link = tokyo.link(seoul, throttle=10)
    send(seoul, "x" * 10_000)
    link.wait_until_in_sync()
    send(seoul, "tea")
    with pytest.raises(TimeoutError, match="orders-0 is 1 behind"):
        link.wait_until_in_sync(timeout=0.3)
    link.alter(throttle=0)
    link.wait_until_in_sync()


def test_names_stay_text_in_a_notebook(seoul, link):
    send(seoul, "tea")
    commit(seoul, "<b>", 1)
    link.wait_until_in_sync()
    commit(seoul, "<b>", 0)
    assert "group &lt;b&gt;: it is ahead" in link.status(patience=30)._repr_html_()


def test_the_minimum_of_replicas_is_raised_up_to_the_replicas_of_the_copy():
    def minimum(topic):
        link.wait_until_in_sync()
        return setting(tokyo, "min.insync.replicas", topic)

    with small_cluster(3) as seoul, small_cluster(2) as tokyo, tokyo.admin() as admin:
        for name, count in (("payments", 3), ("orders", 1), ("clicks", 1)):
            seoul.create_topic(name, replication_factor=3, config={"min.insync.replicas": count})
        link = tokyo.link(seoul)
        assert (minimum("payments"), minimum("orders")) == ("2", "1")
        seoul.topic("orders").config["min.insync.replicas"] = 2
        assert minimum("orders") == "2"

        admin.alter_configs("broker", "", {"pabal.link.source.memo.copies.minimum": None})
        seoul.topic("clicks").config["min.insync.replicas"] = 2
        assert minimum("clicks") == "1"
        link.promote()
        assert setting(tokyo, "min.insync.replicas", "payments") == "2"


def test_a_copy_that_syncs_each_record_goes_on_fetching_meanwhile(seoul):
    orders = seoul.topic("orders")
    with small_cluster(config={"log.flush.interval.messages": 1}) as tokyo:
        link = tokyo.link(seoul, topics="orders")
        link.wait_until_in_sync()
        copy = tokyo.topic("orders")
        with tokyo.stall_disk():
            for _ in range(3):
                orders.write(["tea"], partition=0)
                tokyo.wait_until(lambda: copy.size_bytes() == orders.size_bytes())
            assert len(copy) == 0  # Readers get only what is on the disk.
        link.wait_until_in_sync()
        assert len(copy) == 3
