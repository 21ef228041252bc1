"""Groups that have members, and yet do not keep up."""

from types import SimpleNamespace

import pytest

from pabal._health.groups import read_groups
from pabal._health.progress import of_progress
from python.health.inspection import WAIT, findings, layout_of


@pytest.fixture
def member(cluster):
    with cluster.consumer("orders", group="billing", enable_auto_commit=False) as consumer:
        while len(consumer.assignment()) < 2:
            consumer.poll(0.05)
        yield consumer


@pytest.fixture
def play(cluster, admin, member, monkeypatch):
    """Returns the findings of two minutes, in which each partition gets a record a second."""

    def play(committed, backlog=0):
        start, groups, found = cluster.clock.timestamp() // 1000 - 120, None, []
        clock = SimpleNamespace(since_1970=lambda: start + second)
        monkeypatch.setattr("pabal._health.groups.real_time", clock)
        with cluster.producer(linger_ms=0) as producer:
            for second in range(10, 130, 10):
                seconds = range(second - 10 or -backlog, second)
                times = [1000 * (start + one) for one in seconds]
                for one in (0, 1):
                    values = [b"tea"] * len(times)
                    producer.send_many("orders", values, timestamps=times, partition=one).result()
                    member.commit({("orders", one): committed(second, one)})
                groups = read_groups(admin, layout_of(admin), WAIT, groups, clock=clock.since_1970)
                found.append(of_progress(groups.groups["billing"], groups))
        return found

    return play


def test_one_check_finds_old_unread_records(cluster, admin, member):
    with cluster.producer() as producer:
        producer.send("orders", b"tea", timestamp=cluster.clock.timestamp() - 6 * 3600_000)
    assert "billing has members, but is 1 record behind" in findings(admin)["old-lag"].text


def test_offsets_in_a_topic_that_is_no_longer_read_do_not_count(cluster, admin, member):
    with cluster.producer() as producer:
        producer.send("earlier", b"tea", timestamp=cluster.clock.timestamp() - 3600_000)
    member.commit({("earlier", 0): 0})
    assert findings(admin) == {}


def test_one_stuck_partition_is_named(play):
    last = play(lambda second, partition: 3 if partition else second)[-1]
    assert last.text.startswith("Group billing is stuck in orders-1: it is 117 records behind")


def test_a_slow_group_falls_behind(play):
    assert play(lambda second, _: second // 2, backlog=60)[-1].check == "growing-lag"


def test_a_group_that_commits_once_a_minute_is_well(play):
    assert not any(play(lambda second, _: second // 60 * 60))


def test_a_group_that_catches_up_is_well(play):
    assert not any(play(lambda second, _: 3 * second, backlog=900)[1:])
