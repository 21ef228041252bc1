"""A link never jumps or truncates by itself."""

import shutil

import pytest

from pabal.admin._links import LinkError
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import (
    COMPACTED,
    commit,
    committed,
    delete_for_good,
    records,
    saved,
    send,
    stored,
    values,
)


def test_a_gap_stops_the_partition_until_it_is_skipped(seoul, tokyo, link):
    send(seoul, "a")
    link.wait_until_in_sync()
    link.pause()
    send(seoul, *"bcd")
    send(seoul, "other", partition=1)
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 3})
    link.resume()
    message = "the copy ends at offset 1, but the source has deleted all before 3"
    with pytest.raises(LinkError, match=message):
        link.wait_until_in_sync()
    assert link.status().state == "stopped"
    assert 'stopped_partitions{link="source",topic="orders"} 1' in tokyo.broker(0).metrics()
    with pytest.raises(LinkError, match=message):
        link.resume(truncate=True)
    assert values(tokyo) == ["a"]
    assert tokyo.wait_until(lambda: values(tokyo, partition=1)) == ["other"]
    link.resume(skip=True)
    link.wait_until_in_sync()
    assert values(tokyo) == ["d"]


def test_a_source_that_lost_records_stops_every_replica_from_losing_them(tmp_path):
    with small_cluster(brokers=3) as seoul, small_cluster(brokers=3) as tokyo:
        with seoul.admin() as admin:
            config = {"min.insync.replicas": 1, "unclean.leader.election.enable": True}
            admin.create_topic("orders", replicas=[[0, 1]], config=config)
        link = tokyo.link(seoul, groups=".*")
        send(seoul, "a")
        seoul.broker(1).stop()
        send(seoul, "b", "c")
        commit(seoul, "billing", 3)
        link.wait_until_in_sync()
        seoul.broker(0).kill()
        seoul.broker(1).start()
        send(seoul, "x", "y", "z")
        seoul.start()
        commit(seoul, "billing", 2)
        with pytest.raises(LinkError, match="ends at offset 3, but the source has other records"):
            link.wait_until_in_sync()
        assert values(tokyo) == ["a", "b", "c"]
        tokyo.group("senders").reset("orders", to="latest", share=True)

        lost = link.resume(truncate=True, save_to=tmp_path)
        link.wait_until_in_sync()
        assert (saved(lost), lost.rewound) == (["b", "c"], ("billing", "senders"))
        assert tokyo.group("senders").partitions()[0].committed == 1
        assert committed(tokyo, "billing") == 2
        for replica in tokyo.topic("orders").partition(0).replicas:
            assert stored(tokyo.broker(replica)) == stored(seoul.broker(1))


def test_a_gap_also_stops_a_copy_that_is_still_empty(seoul, link):
    link.pause()
    send(seoul, "a")
    with seoul.admin() as admin:
        admin.delete_records({("orders", 0): 1})
    link.resume()
    with pytest.raises(LinkError, match="the source has deleted all before 1"):
        link.wait_until_in_sync()


def test_a_copy_deletes_nothing_by_settings_that_may_be_outdated(seoul, tokyo, link):
    seoul.create_topic("events", config={"retention.ms": 60_000, "segment.ms": 1})
    tokyo.create_topic("own", config={"retention.ms": 60_000})
    send(seoul, *"ab", topic="events")
    send(tokyo, "c", topic="own")
    link.wait_until_in_sync()
    tokyo.clock.advance(hours=1)
    tokyo.wait_until(lambda: tokyo.topic("own").offsets() == ((1, 1),))
    assert values(tokyo, "events") == ["a", "b"]


def delete_a_key_unseen(seoul, link):
    seoul.create_topic("prices", config={**COMPACTED, "delete.retention.ms": 1})
    send(seoul, "3", topic="prices", key=b"tea")
    link.wait_until_in_sync()
    link.pause()
    delete_for_good(seoul, "prices", b"tea")


@pytest.mark.parametrize("restarts", [False, True])
def test_a_compacted_topic_is_copied_again_after_a_long_break(seoul, tokyo, link, restarts):
    delete_a_key_unseen(seoul, link)
    if restarts:
        tokyo.broker(0).restart()
    link.resume()
    with pytest.raises(LinkError, match="may keep keys that the source has deleted"):
        link.wait_until_in_sync()
    link.resume(truncate=True)
    link.wait_until_in_sync()
    assert {record.key for record in records(tokyo, "prices")} == {b"rice"}


def test_the_operator_may_accept_that_deleted_keys_stay(seoul, tokyo, link):
    delete_a_key_unseen(seoul, link)
    link.resume(skip=True)
    link.wait_until_in_sync()
    assert {record.key for record in records(tokyo, "prices")} == {b"tea", b"rice"}


def test_a_topic_that_is_deleted_or_made_anew_at_the_source_keeps_its_copy(seoul, tokyo, link):
    send(seoul, "tea")
    link.wait_until_in_sync()
    seoul.delete_topic("orders")
    with pytest.raises(LinkError, match="no longer has the topic"):
        link.wait_until_in_sync()
    seoul.create_topic("orders")
    send(seoul, "new", "newer")
    with pytest.raises(LinkError, match="the source's topic was created anew"):
        link.wait_until_in_sync()
    assert link.status(patience=0).state == "stopped"
    assert values(tokyo) == ["tea"]

    tokyo.delete_topic("orders")
    link.wait_until_in_sync()
    assert link.status().notes == ("topic orders: the copy was deleted here",)
    link.resume("orders")
    link.wait_until_in_sync()
    assert values(tokyo) == ["new", "newer"]


def test_an_empty_copy_that_is_made_anew_at_once_gets_in_sync(tokyo, link):
    for _ in range(10):
        link.pause("orders")
        link.resume("orders")
        tokyo.delete_topic("orders")
        link.resume("orders")
        link.wait_until_in_sync()


def test_a_copy_is_not_made_anew_while_a_broker_may_have_the_old_one(seoul):
    with small_cluster(brokers=3) as tokyo:
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        tokyo.broker(2).stop()
        tokyo.delete_topic("orders")
        with pytest.raises(LinkError, match="while broker 2 is down"):
            link.resume("orders")


def test_a_source_that_is_restored_from_a_backup_is_noticed(tokyo, tmp_path):
    with small_cluster(data_dir=tmp_path / "seoul") as seoul:
        seoul.create_topic("orders")
        send(seoul, "a")
        link = tokyo.link(seoul)
        seoul.broker(0).stop()
        directory = seoul.broker(0).directory
        shutil.copytree(directory, tmp_path / "backup")
        seoul.start()
        with seoul.producer(transactional_id="t") as producer, producer.transaction():
            producer.send("orders", b"open").result()
            send(seoul, "b")
            link.wait_until_in_sync()
            link.pause()
        seoul.broker(0).stop()
        shutil.rmtree(directory)
        shutil.copytree(tmp_path / "backup", directory)
        seoul.start()
        link.resume()
        with pytest.raises(LinkError, match="the source has other records or none from 1 on"):
            link.wait_until_in_sync()
        send(seoul, "x", "y", "z")
        with pytest.raises(LinkError, match="the source has other records or none from 1 on"):
            link.wait_until_in_sync()
        lost = link.resume(truncate=True, save_to=tmp_path / "lost")
        assert saved(lost) == ["open", "b"]
        assert "also counts unfinished transactions" in lost.notes[0]
        link.wait_until_in_sync()
        assert values(tokyo) == ["a", "x", "y", "z"]


@pytest.mark.parametrize("at_source", ["", "bcdef"], ids=["shorter", "longer"])
def test_every_replica_gives_up_what_it_wrote_after_a_fail_over(seoul, at_source):
    with small_cluster(brokers=2, config={"default.replication.factor": 2}) as tokyo:
        link = tokyo.link(seoul)
        send(seoul, "a")
        link.wait_until_in_sync()
        link.fail_over()
        send(tokyo, "x", "y")
        send(seoul, *at_source)
        with tokyo.admin() as admin:
            admin.alter_configs("broker", "", {"pabal.link.source.paused": None})
            for state in ("sealed", "copying"):
                admin.alter_configs("topic", "orders", {"pabal.link.state": state})
        with pytest.raises(LinkError, match="the source has other records or none from 1 on"):
            link.wait_until_in_sync()
        link.resume(truncate=True)
        send(seoul, "z")
        link.wait_until_in_sync()
        assert values(tokyo) == ["a", *at_source, "z"]
        for broker in tokyo.brokers:
            tokyo.wait_until(lambda broker=broker: stored(broker) == stored(seoul.broker(0)))
