"""Restores up to a time."""

import time
from datetime import UTC, datetime, timedelta

import pytest

import pabal
from pabal._client import requests
from pabal.admin._backups.manifest import Manifest, Remarks, SavedLog, SavedTopic
from pabal.admin._backups.rewinding import _Commit, _keep_whole
from pabal.cluster._cluster import parts_of
from python.admin.backups.contents import committed, table, values
from python.admin.backups.later_runs_test import COMPACTED, compact_away, put


def moment(cluster):
    """Returns a time after all timestamps so far, and before all later ones."""
    chosen = round(time.time() + 0.01, 3)
    cluster.wait_until(lambda: time.time() > chosen + 0.01)
    return datetime.fromtimestamp(chosen, UTC)


def read_all(cluster, topic):
    with cluster.consumer(topic, group="billing") as consumer:
        list(consumer.read())


@pytest.mark.parametrize("hours", [0, 2])
def test_a_time_ends_a_log_within_a_compressed_batch(shop, empty, folder, hours):
    first = datetime.now(UTC) - timedelta(days=1)
    with shop.producer(compression_type="zstd", linger_ms=60_000) as producer:
        for hour in range(5):
            producer.send("clicks", b"%d" % hour * 99, timestamp=first + timedelta(hours=hour))
    read_all(shop, "clicks")
    pabal.backup(shop, folder)
    report = pabal.restore(folder, empty, until=first + timedelta(hours=hours))
    assert values(empty, "clicks") == values(shop, "clicks")[:hours]
    assert committed(empty, "billing", "clicks") == 0
    assert "from the first record, and may repeat work: billing" in str(report)


def test_groups_and_deleted_topics_come_from_the_backup_before(shop, empty, folder):
    shop.create_topic("mails").write([b"hello"])
    read_all(shop, "orders")
    pabal.backup(shop, folder)
    shop.topic("orders").write([b"cake"])
    until = moment(shop)
    shop.topic("orders").write([b"mistake"])
    shop.delete_topic("mails")
    read_all(shop, "orders")
    pabal.backup(shop, folder)
    with pytest.warns(RuntimeWarning, match="end as in backup 1, .*: mails"):
        pabal.restore(folder, empty, until=until)
    assert (values(empty, "orders")[3:], values(empty, "mails")) == ([b"cake"], [b"hello"])
    assert committed(empty, "billing", "orders") == 3


@pytest.mark.parametrize("full", [False, True])
def test_a_fast_clock_drops_nothing_that_the_backup_before_has(shop, empty, folder, full):
    with shop.producer() as producer:
        producer.send("orders", b"fast", timestamp=moment(shop) + timedelta(minutes=30)).result()
        producer.send("orders", b"slow", timestamp=moment(shop) - timedelta(minutes=1))
    pabal.backup(shop, folder)
    until = moment(shop)
    pabal.backup(shop, folder, full=full)
    assert pabal.restore(folder, empty, until=until).problems == ()
    assert values(empty, "orders") == values(shop, "orders")
    empty.delete_topic("orders")
    with pytest.warns(RuntimeWarning, match="follow a later one, in orders-0"):
        pabal.restore(folder, empty, until=until, number=2)


def test_later_settings_partitions_and_deletions_are_undone(shop, empty, folder):
    pabal.backup(shop, folder)
    shop.topic("orders").write([b"cake"])
    until = moment(shop)
    with shop.admin() as admin:
        admin.delete_records({("orders", 0): 3})
    requests.configs.alter(parts_of(shop).admin(), "topic", "orders", {"retention.ms": "60000"})
    shop.topic("orders").add_partitions(3)
    pabal.backup(shop, folder)
    assert "as in backup 1: retention.ms" in str(pabal.restore(folder, empty, until=until))
    assert empty.topic("orders").offsets() == ((0, 4),)
    settings = requests.configs.describe(parts_of(empty).admin(), "topic", "orders")
    assert settings["retention.ms"].source != "topic"


def test_a_later_restore_does_not_replace_the_past(shop, empty, folder):
    pabal.backup(shop, folder)
    shop.topic("orders").write([b"cake"])
    pabal.backup(shop, folder)
    until = moment(shop)
    shop.delete_topic("orders")
    pabal.restore(folder, shop, number=1)
    shop.topic("orders").write([b"other"] * 2)
    pabal.backup(shop, folder)
    with pytest.warns(RuntimeWarning, match="backup 3 does not continue them: orders-0"):
        pabal.restore(folder, empty, until=until)
    assert values(empty, "orders")[3:] == [b"cake"]


def test_a_transaction_counts_when_it_commits(shop, empty, folder):
    shop.create_topic("ledger", 2)
    with shop.producer(transactional_id="till") as till:
        for value in (b"early", b"late"):
            till.begin_transaction()
            till.send("ledger", value, partition=0).result()
            until = moment(shop)
            till.send("ledger", value, partition=1)
            till.commit_transaction()
    pabal.backup(shop, folder)
    assert pabal.restore(folder, empty, until=until).problems == ()
    empty.topic("ledger").write([b"new"])
    assert sorted(values(empty, "ledger")) == [b"early", b"early", b"new"]


@pytest.mark.parametrize(("first_marker", "undone"), [(4990, [1]), (2000, [])])
def test_markers_on_both_sides_of_the_time_are_undone_or_named(first_marker, undone):
    logs = [SavedLog(0, 2, [], []) for _ in range(2)]
    topics = {"ledger": SavedTopic("", 1, 0, {}, {}, logs)}
    manifest = Manifest(1, 0, "", topics, {}, [], [], Remarks([], []))
    commits = [
        _Commit(marked, pabal.TopicPartition("ledger", index), 1, 0, written=1900)
        for index, marked in enumerate((first_marker, 5010))
    ]
    _keep_whole(manifest, 7, commits, until=5000)
    assert logs[0].undone == undone
    assert ("ledger-1 at offset 1" in str(manifest.remarks.problems)) == (not undone)


def test_compaction_costs_no_key_of_the_backup_before(shop, empty, folder):
    shop.create_topic("stock", compact=True, config=COMPACTED)
    put(shop, b"tea", b"good"), put(shop, b"rice", b"good")
    pabal.backup(shop, folder)
    put(shop, b"pie", b"good")
    until = moment(shop)
    put(shop, b"tea", b"bad")
    compact_away(shop, put(shop, b"rice", None))
    pabal.backup(shop, folder)
    with pytest.warns(RuntimeWarning, match="may be as in backup 1, .*: stock-0"):
        pabal.restore(folder, empty, until=until)
    assert table(empty, "stock") == dict.fromkeys([b"tea", b"rice", b"pie"], b"good")


def test_each_day_returns_although_objects_are_merged_and_records_expire(shop, empty, folder):
    days = {}
    with shop.producer(transactional_id="till") as till, shop.admin() as admin:
        for day in range(7):
            pabal.backup(shop, folder)
            with till.transaction():
                till.send("orders", b"%d" % day)
            shop.wait_until(lambda day=day: shop.topic("orders").offsets()[0][1] == 5 + 3 * day)
            days[moment(shop)] = values(shop, "orders")
            shop.topic("orders").write([b"evening"])
            admin.delete_records({("orders", 0): day})
    pabal.backup(shop, folder)
    (folder / "backups" / "00000005.json").write_text("")
    for day, (until, wanted) in enumerate(days.items()):
        if day not in (3, 4):  # These need the damaged manifest.
            pabal.restore(folder, empty, until=until)
            assert values(empty, "orders") == wanted
            empty.delete_topic("orders")
