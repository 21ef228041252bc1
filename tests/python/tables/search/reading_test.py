"""The order, the limits and the end of a search."""

import random
from datetime import UTC, datetime

import pytest

import pabal
from pabal.tables._search.merging import Merge
from pabal.tables._search.topic_search import newest
from python.tables.search.searched_topic import Shelf, numbers


def spread(shelf, count, partitions, choose=None):
    """Sends the numbers below `count`, each with itself as its timestamp."""
    shelf.create(partitions)
    for number in range(count):
        partition = choose() if choose else number % partitions
        shelf.send(b"%d" % number, partition=partition, timestamp=number + 1)
    shelf.producer.flush()


def test_the_newest_records_of_all_partitions_come_first(any_shelf):
    choices = random.Random(1)
    spread(any_shelf, 3000, 4, lambda: choices.choice([0] * 20 + [1, 1, 3]))
    found = newest(any_shelf.servers, any_shelf.topic, 700)
    assert numbers(found) == list(range(2999, 2299, -1))
    assert (found.report.ending, found.report.is_complete) == ("limit", False)
    assert numbers(any_shelf.search(order="oldest", limit=50)) == list(range(50))


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_pages_have_every_record_once_whatever_the_timestamps(shelf, order):
    choices = random.Random(2)
    shelf.create(20)
    for number in range(900):
        shelf.send(b"%d" % number, partition=choices.randrange(20), timestamp=choices.randrange(9))
    shelf.producer.flush()
    pages = [shelf.search(order=order, limit=97)]
    while not pages[-1].report.is_complete:
        pages.append(shelf.search(order=order, limit=97, start=pages[-1].report.rest))
    records = [record for page in pages for record in page]
    assert sorted(numbers(records)) == list(range(900))
    offsets = [record.offset for record in records if record.partition == 3]
    assert offsets == sorted(offsets, reverse=order == "newest")


def test_later_pages_have_the_new_records_of_all_partitions(shelf):
    spread(shelf, 6, 3, iter([0, 1, 1, 1, 1, 1]).__next__)
    first = shelf.search(order="oldest", limit=3)
    for partition in range(3):
        shelf.send(b"%d" % (6 + partition), partition=partition, timestamp=7 + partition).result()
    assert numbers(first + shelf.search(order="oldest", start=first.report.rest)) == [*range(9)]


def test_many_partitions_are_not_all_visited_after_each_poll(shelf, monkeypatch):
    spread(shelf, 128, 64)
    calls, prune = [], Merge._prune
    monkeypatch.setattr(Merge, "_prune", lambda merge: calls.append(prune(merge)))
    assert numbers(shelf.search(limit=5)) == [127, 126, 125, 124, 123]
    assert 1 <= len(calls) <= 2


def test_a_search_starts_at_an_offset_or_a_time_in_chosen_partitions(any_shelf):
    spread(any_shelf, 100, 2)
    at = datetime.fromtimestamp(0.051, UTC)
    assert numbers(any_shelf.search(start=at, limit=3)) == [50, 49, 48]
    assert numbers(any_shelf.search(start=at, limit=3, order="oldest")) == [50, 51, 52]
    assert numbers(any_shelf.search(start=1, partitions=[1])) == [3, 1]
    assert numbers(any_shelf.search(start=49, order="oldest")) == [98, 99]
    assert any_shelf.search(start=2**63 - 1, order="oldest").report.is_complete
    assert any_shelf.search(start=1000).report.notes == ("No partition has reached offset 1000.",)
    with pytest.raises(ValueError, match="has no partition 2; it has 2"):
        any_shelf.search(partitions=[2])


def test_large_records_stop_at_the_size_limit(shelf):
    shelf.create(3).fill([bytes(100_000)] * 300)
    found = newest(shelf.servers, shelf.topic, 10_000, max_bytes=1_000_000)
    assert (len(found), found.report.ending) == (10, "max_bytes")
    assert found.report.read_count <= 48
    assert len(newest(shelf.servers, shelf.topic, 5, max_bytes=1)) == 1
    assert len(newest(shelf.servers, shelf.topic, 10_000, max_bytes="1MB")) == 10


def test_an_empty_topic_is_complete_and_a_missing_one_is_not_created(any_shelf):
    with pytest.raises(pabal.errors.UnknownTopicOrPartitionError):
        any_shelf.search()
    found = any_shelf.create(3).search()
    assert (found, str(found.report)) == ([], "0 matches in 0 records; complete")


def test_transactions_leave_gaps_and_hide_records_from_read_committed(any_shelf):
    topic = any_shelf.create().topic
    with pabal.Producer(any_shelf.servers, transactional_id=topic) as producer:
        for number in range(4):
            producer.begin_transaction()
            producer.send(topic, b"%d" % number).result()
            if number < 3:
                (producer.abort_transaction if number == 1 else producer.commit_transaction)()
        everything = any_shelf.search(isolation_level="read_uncommitted")
        committed = any_shelf.search()
        producer.abort_transaction()
    assert (numbers(everything), everything.report.is_complete) == ([3, 2, 1, 0], True)
    assert numbers(committed) == [2, 0]
    assert committed.report.notes == (
        "Open transactions hide at most 1 record from read_committed.",
    )
    assert numbers(any_shelf.search()) == [2, 0]


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_records_that_are_deleted_meanwhile_are_reported(any_shelf, order):
    spread(any_shelf, 500, 1)
    search = any_shelf.open(limit=None, order=order)
    records = iter(search)
    first = next(records)
    any_shelf.admin.delete_records({(any_shelf.topic, 0): 300})
    expected = range(499, 299, -1) if order == "newest" else [*range(16), *range(300, 500)]
    assert numbers([first, *records]) == list(expected)
    assert search.report.notes == ("Records of partition 0 were deleted during the search.",)


def test_partitions_without_a_leader_are_reported():
    with pabal.Cluster(brokers=3) as cluster, Shelf(cluster.bootstrap_servers) as shelf:
        shelf.admin.create_topic(shelf.topic, replicas=[[0], [1]])
        for number in range(100):
            shelf.send(b"%d" % number, partition=number % 2, timestamp=number).result()
        search = shelf.open(limit=None, timeout=0.5)
        records = iter(search)
        next(records)
        cluster.broker(1).stop()
        assert 0 in numbers(records)
        assert (list(search.report.problems), search.report.rest) == ([1], {1: 33})
        found = shelf.search(limit=None)
    assert numbers(found) == list(range(98, -1, -2))
    assert not found.report.is_complete
    assert found.report.notes == ("Cannot read partition 1: no leader.",)


def test_a_lost_cluster_is_not_awaited_for_each_partition():
    with pabal.Cluster() as cluster, Shelf(cluster.bootstrap_servers) as shelf:
        spread(shelf, 100, 100)
        search = shelf.open(limit=None, timeout=0.5)
        steps = search.steps()
        next(steps)
        cluster.broker(0).kill()
        list(steps)
    reasons = list(search.report.problems.values())
    assert len(reasons) > 60
    assert sum("no records arrived" in one for one in reasons) <= 32


def test_a_cancelled_search_can_be_continued(shelf):
    spread(shelf, 200, 2)
    search = shelf.open(limit=None)
    first = []
    for record in search:
        first.append(record)
        if len(first) == 40:
            search.cancel()
    assert search.report.ending == "cancelled"
    rest = shelf.search(limit=None, start=search.report.rest)
    assert numbers(first + rest) == list(range(199, -1, -1))
