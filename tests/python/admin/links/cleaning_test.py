"""What compaction and retention do while two logs differ must not cost a record."""

import random
import shutil
from contextlib import ExitStack, contextmanager
from unittest.mock import Mock

import pytest

from pabal._client import requests
from pabal.admin._links import LinkError, drill, failback, memos, resumption
from pabal.admin._links.truncation import save
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import (
    COMPACTED,
    QUICK_CLEANER,
    clean,
    commit,
    committed,
    configure,
    delete_before,
    delete_for_good,
    records,
    saved,
    send,
    setting,
    table,
    values,
)
from support.seed import seeds

FORGETFUL = {**COMPACTED, "delete.retention.ms": 0}
LARGE = "x" * 1000


@pytest.fixture
def tokyo():
    with small_cluster(config=QUICK_CLEANER) as cluster:
        yield cluster


@contextmanager
def forgotten(cluster, link, folder):
    """The link copies what is written within the block, but the source loses it."""
    broker = cluster.broker(0)
    broker.stop()
    shutil.copytree(broker.directory, folder / "backup")
    cluster.start()
    yield
    link.wait_until_in_sync()
    link.pause()
    broker.stop()
    shutil.rmtree(broker.directory)
    shutil.copytree(folder / "backup", broker.directory)
    cluster.start()
    link.resume()
    with pytest.raises(LinkError, match="the source has other records or none"):
        link.wait_until_in_sync()


@pytest.mark.parametrize("removal", ["compaction", "deletion"])
def test_an_aborted_transaction_stays_listed_when_it_is_removed(seoul, tokyo, link, removal):
    with seoul.producer(transactional_id="t") as producer:
        with producer.transaction():
            producer.send("orders", b"copied", key=b"tea", partition=0)
        with producer.transaction():
            producer.send("orders", b"first", key=b"milk", partition=0).result()
            with seoul.producer() as other:
                for _ in range(3500):
                    other.send("orders", b"plain", key=b"tea", partition=0)
            producer.send("orders", b"last", key=b"salt", partition=0).result()
            link.wait_until_in_sync()
            link.fail_over()
    records(seoul)  # Waits for the marker.
    if removal == "compaction":
        configure(tokyo, FORGETFUL)
        send(tokyo, "newer", key=b"milk")
        clean(tokyo)
    else:
        delete_before(tokyo, 10)
    tokyo.broker(0).restart()
    assert [record.value for record in link.lost_records()] == [b"first", b"last"]
    with pytest.raises(LinkError, match="this cluster lacks: 2 in orders-0"):
        link.reverse()


def test_a_replica_that_is_added_after_compaction_knows_the_place_of_the_fail_over(seoul):
    with small_cluster(brokers=2, config={**QUICK_CLEANER, "min.insync.replicas": 1}) as tokyo:

        def move_to(broker):
            with tokyo.admin() as admin:
                admin.alter_partition_reassignments({("orders", 0): [broker]})
            tokyo.wait_until(lambda: [*tokyo.topic("orders").partition(0).replicas] == [broker])

        configure(seoul, COMPACTED)
        link = tokyo.link(seoul)
        link.wait_until_in_sync()
        link.fail_over()
        send(seoul, "lost", key=b"tea")
        move_to(0)
        send(tokyo, "1", "2", key=b"milk")
        clean(tokyo)
        move_to(1)
        assert [record.value for record in link.lost_records()] == [b"lost"]


def test_a_transaction_whose_commit_is_truncated_is_saved(seoul, link, tmp_path):
    with seoul.producer(transactional_id="t") as producer:
        producer.begin_transaction()
        producer.send("orders", b"tea", partition=0).result()
        with forgotten(seoul, link, tmp_path):
            producer.commit_transaction()
            records(seoul)  # Waits for the marker.
    with pytest.raises(LinkError, match="resume with truncate"):
        link.resume(skip=True)
    assert saved(link.resume(truncate=True, save_to=tmp_path)) == ["tea"]


@pytest.mark.parametrize(
    ("policy", "later", "update"),
    [
        ("compact", "compact", "lost"),
        ("compact,delete", "compact,delete", None),
        ("compact", "delete", "lost"),
        ("delete", "delete", "lost"),
    ],
)
def test_the_way_back_restores_what_a_lost_update_displaced(seoul, link, policy, later, update):
    configure(seoul, {"cleanup.policy": policy, "unclean.leader.election.enable": True})
    send(seoul, "copied", key=b"tea")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, update, key=b"tea")
    commit(seoul, "billing", 2)
    configure(seoul, COMPACTED)
    clean(seoul)
    configure(seoul, {"cleanup.policy": later})
    seoul.broker(0).restart()
    back = link.reverse(discard=True)
    back.promote()
    assert table(seoul) == {b"tea": "copied"}
    assert back.lost.notes == ("topic orders is copied anew",)
    assert committed(seoul, "billing") == 1
    assert setting(seoul, "unclean.leader.election.enable") == "true"


@pytest.mark.parametrize("step", ["copy_again", "after the deletion", "await_state"])
@pytest.mark.parametrize("sequel", ["reverse", "resume"])
def test_a_killed_full_copy_gets_its_offsets_and_settings_back(
    seoul, link, monkeypatch, step, sequel
):
    configure(seoul, {**COMPACTED, "unclean.leader.election.enable": True})
    send(seoul, "copied", key=b"tea")
    link.wait_until_in_sync()
    link.fail_over()
    send(seoul, "lost", key=b"tea")
    commit(seoul, "late  billing", 2)
    monkeypatch.setattr(memos, "_SETTING_BYTES", 7)

    def delete_and_die(session, *_):
        requests.topics.delete(session.admin, "orders")
        raise KeyboardInterrupt

    with monkeypatch.context() as killed:
        if step == "after the deletion":
            killed.setattr(resumption, "copy_again", delete_and_die)
        else:
            killed.setattr(resumption, step, Mock(side_effect=KeyboardInterrupt))
        with pytest.raises(KeyboardInterrupt):
            link.reverse(discard=True)
    with seoul.admin() as admin:
        back = admin.links()["source-back"]
        assert "has not got its offsets" in str(back.status().left_behind)
        if sequel == "reverse":
            link.reverse(discard=True)
        else:
            back.resume(truncate=True)
        back.wait_until_in_sync(strict=True)
    assert table(seoul) == {b"tea": "copied"}
    assert committed(seoul, "late  billing") == 1
    assert setting(seoul, "unclean.leader.election.enable") == "true"


def test_truncation_restores_what_a_lost_update_displaced(seoul, tokyo, link, tmp_path):
    configure(seoul, COMPACTED)
    send(seoul, "kept", key=b"tea")
    with forgotten(seoul, link, tmp_path):
        send(seoul, "lost", key=b"tea")
        link.wait_until_in_sync()  # Hurries the link, which has lost its connection.
        tokyo.wait_until(lambda: send(seoul, "rice", key=b"rice") and values(tokyo)[:1] == ["lost"])
    link.pause()
    with pytest.raises(LinkError, match="copies no topic anew while paused"):
        link.resume("orders", truncate=True)
    assert saved(link.resume(truncate=True, save_to=tmp_path))[0] == "lost"
    link.wait_until_in_sync()
    assert table(tokyo) == {b"tea": "kept"}


def test_truncation_restores_what_was_deleted_with_lost_records(seoul, tokyo, link, tmp_path):
    send(seoul, "kept")
    with forgotten(seoul, link, tmp_path):
        send(seoul, "deleted", "lost")
        link.wait_until_in_sync()
        delete_before(seoul, 2)
        tokyo.wait_until(lambda: values(tokyo) == ["lost"])
    assert saved(link.resume(truncate=True, save_to=tmp_path)) == ["lost"]
    link.wait_until_in_sync()
    assert values(tokyo) == ["kept"]


def test_a_key_stays_deleted_if_only_the_new_home_has_compacted(seoul, tokyo, link):
    send(seoul, "3", key=b"tea")
    link.promote()
    configure(tokyo, FORGETFUL)
    delete_for_good(tokyo, "orders", b"tea")
    configure(tokyo, {"cleanup.policy": "delete"})
    link.reverse().wait_until_in_sync()
    assert table(seoul) == {}


@pytest.mark.parametrize("is_expired", [False, True])
def test_what_only_the_old_source_has_deleted_comes_back_unless_expired(seoul, link, is_expired):
    configure(seoul, {"retention.ms": "7d"})
    with seoul.producer() as producer:
        producer.send("orders", b"a", partition=0, timestamp=1 if is_expired else None)
    send(seoul, "b")
    link.wait_until_in_sync()
    link.fail_over()
    delete_before(seoul, 1)
    link.reverse().promote()
    assert values(seoul) == (["b"] if is_expired else ["a", "b"])


@contextmanager
def retention_during_the_turn(monkeypatch, *, is_drill):
    """Yields a link that has failed over, and the cluster that is to become the copy.

    That cluster's retention deletes the record "old" while the lost records are saved.
    """
    with small_cluster() as seoul, small_cluster() as tokyo, seoul.producer() as producer:
        seoul.create_topic("orders", config={"segment.ms": 1})
        link, now = tokyo.link(seoul), seoul.clock.timestamp()
        for age, value in [(20, "old"), (10, LARGE)]:
            producer.send("orders", value, timestamp=now - age).result()
            link.wait_until_in_sync()  # So that each record has a segment in the copy too.
        link.fail_over()
        copy, operation = (tokyo, drill) if is_drill else (seoul, failback)
        configure(copy, {"retention.bytes": len(LARGE)})

        def save_after_retention(records, folder):
            copy.clock.advance(minutes=6)
            assert "old" not in values(copy)
            return save(records, folder)

        monkeypatch.setattr(operation, "save", save_after_retention)
        yield link, copy


@pytest.mark.parametrize("is_drill", [False, True])
def test_what_retention_deletes_while_a_topic_becomes_a_copy_comes_back(monkeypatch, is_drill):
    with retention_during_the_turn(monkeypatch, is_drill=is_drill) as (link, copy):
        send(copy, "lost")
        if is_drill:
            link.resume(truncate=True, discard=True)
            link.wait_until_in_sync()
        else:
            link.reverse(discard=True).wait_until_in_sync()
        assert values(copy) == ["old", LARGE]


def test_a_drill_says_how_to_restore_a_topic_that_it_cannot_copy_anew(monkeypatch):
    with retention_during_the_turn(monkeypatch, is_drill=True) as (link, copy):
        monkeypatch.setattr(drill, "check_all_run", Mock(side_effect=LinkError("a broker is down")))
        with pytest.raises(LinkError, match="records of orders that the source still has: delete"):
            link.resume(truncate=True, discard=True)
        copy.delete_topic("orders")
        link.resume("orders")
        link.resume(truncate=True)
        link.wait_until_in_sync()
        assert values(copy) == ["old", LARGE]


def test_a_topic_that_differs_before_the_fail_over_is_not_deleted_unasked(tokyo, tmp_path):
    with small_cluster(brokers=3) as seoul:
        with seoul.admin() as admin:
            config = {"min.insync.replicas": 1, "unclean.leader.election.enable": True}
            admin.create_topic("orders", replicas=[[0, 1]], config=config)
        link = tokyo.link(seoul)
        send(seoul, "a", key=b"a")
        seoul.broker(1).stop()
        send(seoul, "b", key=b"b")
        link.wait_until_in_sync()
        link.fail_over()
        seoul.broker(0).kill()
        seoul.broker(1).start()
        send(seoul, "x", key=b"x")
        seoul.start()
        configure(seoul, {"cleanup.policy": "compact"})
        with pytest.raises(LinkError, match="other records or none from 1 on"):
            link.reverse()
        back = link.reverse(save_to=tmp_path)
        back.wait_until_in_sync()
        assert (saved(back.lost), values(seoul)) == (["x"], ["a", "b"])


def test_the_way_back_takes_over_from_a_run_that_only_deleted_a_topic(seoul, link):
    send(seoul, "tea")
    link.promote()
    link.reverse()
    seoul.delete_topic("orders")
    link.reverse().promote()
    assert values(seoul) == ["tea"]


@pytest.mark.parametrize("seed", seeds(2, of=4))
def test_histories_of_a_compacted_topic_match_a_model(seoul, tokyo, link, tmp_path, seed):
    choose = random.Random(seed).choice
    configure(seoul, {**COMPACTED, "cleanup.policy": choose(["compact", "compact,delete"])})
    source, copy, kept = seoul, tokyo, {}

    def write(producer):
        """Some updates and deletions, by partition and key."""
        places = [(choose([0, 1]), b"%d" % choose(range(8))) for _ in range(5)]
        changes = {place: choose([None, *"abcdef"]) for place in places}
        for (partition, key), value in changes.items():
            producer.send("orders", value, key=key, partition=partition).result()
        return changes

    for turn in range(3):
        last = {}  # The source's last change of each key, and whether it is lost.
        with ExitStack() as stack:
            plain = stack.enter_context(source.producer())
            endings = []
            for name in "xyz":
                producer = stack.enter_context(source.producer(transactional_id=name))
                producer.begin_transaction()
                changes = write(producer)
                if choose([True, True, False]):
                    endings.append(producer.commit_transaction)
                    last |= {place: (value, True) for place, value in changes.items()}
                else:
                    endings.append(producer.abort_transaction)
                kept |= (changes := write(plain))
                last |= {place: (value, False) for place, value in changes.items()}
            link.wait_until_in_sync()
            link.fail_over()
            for end in endings:
                end()
            last |= {place: (value, True) for place, value in write(plain).items()}
        with copy.producer() as producer:
            kept |= write(producer)
        for cluster in (source, copy):
            clean(cluster, 0)
            clean(cluster, 1)
        choose([source, copy]).broker(0).restart()

        listed = link.lost_records()
        assert {
            (one.partition, one.key): one.value and one.value.decode()
            for one in listed
            if one.key != b"rice"
        } == {place: value for place, (value, is_lost) in last.items() if is_lost}
        link = link.reverse(save_to=tmp_path / str(turn))
        assert [one for one in saved(link.lost) if one != "rice"] == [
            one.value and one.value.decode() for one in listed if one.key != b"rice"
        ]
        link.wait_until_in_sync()
        for index in (0, 1):
            expected = {key: value for (at, key), value in kept.items() if at == index and value}
            assert table(source, index) == table(copy, index) == expected
        source, copy = copy, source
