"""A program with more tasks than one beat wakes, most of which rest."""

from pathlib import Path

import pytest

import pabal
from pabal.streams import Running, col, record, tumbling
from python.streams.live import MINUTE, PATIENCE, START, Topics, eventually, http
from python.streams.live_programs import Entry, entries

PARTITIONS = 130
ACCOUNTS = 40


@pytest.fixture
def topics(cluster: pabal.Cluster) -> Topics:
    cluster.create_topic("entries", partitions=PARTITIONS)
    cluster.create_topic("counts", partitions=1)
    return Topics(cluster.bootstrap_servers)


def send_one_entry_to_each_account(topics: Topics) -> None:
    rows = entries(0, ACCOUNTS, ACCOUNTS)
    topics.send("entries", rows, key=lambda row: row["account"], at=lambda _: START + MINUTE - 500)


def partitions_of(running: Running, role: str) -> list[int]:
    _, report = http(f"{running.url}/status")
    return sorted(task["partition"] for task in report["tasks"] if task["role"] == role)


def test_the_clock_closes_the_windows_of_resting_tasks(topics: Topics) -> None:
    shop = pabal.Streams("shop")
    accounts = shop.stream("entries", Entry, idle=1).group_by(record.key)
    accounts.window(tumbling(minutes=1), grace=0).agg(n=col("id").count()).to("counts")
    with shop.start(topics.servers):
        send_one_entry_to_each_account(topics)
        eventually(lambda: len(topics.records("counts")) == ACCOUNTS)
    assert [row["n"] for row in topics.values("counts")] == [1] * ACCOUNTS


@pytest.mark.slow
def test_resting_tasks_pause_resume_move_and_answer_queries(topics: Topics, tmp_path: Path) -> None:
    shop = pabal.Streams("shop")
    accounts = shop.stream("entries", Entry).group_by(record.key)
    accounts.agg(n=col("id").count()).table("by-account").to("counts")
    with shop.start(topics.servers, num_standby_replicas=1) as first:
        first.wait_until_caught_up(timeout=PATIENCE)
        first.pause()
        send_one_entry_to_each_account(topics)
        eventually(lambda: {one.state for one in first.time().partitions} == {"paused"})
        assert topics.values("counts") == []
        first.resume()
        first.wait_until_caught_up(timeout=PATIENCE)

        with shop.start(topics.servers, num_standby_replicas=1, state_dir=tmp_path) as second:
            eventually(lambda: len(partitions_of(second, "active")) == PARTITIONS // 2)
            eventually(lambda: partitions_of(first, "standby") == partitions_of(second, "active"))
            send_one_entry_to_each_account(topics)
            second.wait_until_caught_up(timeout=PATIENCE)

        eventually(lambda: partitions_of(first, "active") == list(range(PARTITIONS)))
        table = first.table("by-account")
        assert [table[f"a{index}"] for index in range(ACCOUNTS)] == [{"n": 2}] * ACCOUNTS
