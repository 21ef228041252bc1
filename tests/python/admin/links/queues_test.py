"""Queues and the settings of groups move over a link, and a group that cannot stops no other."""

import random
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

import pabal
from pabal.admin._links.link import Link
from python.admin.links.clusters import small_cluster
from python.admin.links.inspection import commit, committed, send, values

Tries = dict[tuple[int, int], int]  # The delivery count of each job, by partition and offset.

ISOLATION = "share.isolation.level"
TRIES = "share.delivery.count.limit"
SESSION = "consumer.session.timeout.ms"


def fill(cluster: pabal.Cluster, count: int, partition: int = 0) -> None:
    with cluster.producer() as producer:
        producer.send_many("orders", [b"job"] * count, partition=partition).result(30)


@contextmanager
def holding(cluster: pabal.Cluster, count: int, **arguments: Any) -> Iterator[list[pabal.Job]]:
    """Take so many jobs, on which the block decides."""
    with cluster.queue("orders", group="packers", retry_delay=0, **arguments) as queue:
        jobs: list[pabal.Job] = []

        def has_all() -> bool:
            jobs.extend(queue.poll(0.05, count - len(jobs)))
            return len(jobs) == count

        cluster.wait_until(has_all)
        yield jobs
        assert queue.flush()


def finish_all_but_first(cluster: pabal.Cluster, count: int) -> None:
    with holding(cluster, count) as jobs:
        for job in jobs:
            (job.accept if job.offset else job.release)()


def drain(cluster: pabal.Cluster, **arguments: Any) -> Tries:
    ran: list[pabal.Job] = []
    with cluster.queue("orders", group="packers", **arguments) as queue:
        queue.run(ran.append, until_empty=True)
    tries = {(job.partition, job.offset): job.delivery_count for job in ran}
    assert len(tries) == len(ran)
    return tries


def own_settings(cluster: pabal.Cluster, group: str) -> dict[str, str | None]:
    with cluster.admin() as admin:
        entries = admin.describe_configs("group", group)
    return {name: one.value for name, one in entries.items() if one.source == "group"}


def configure(cluster: pabal.Cluster, group: str, settings: dict[str, Any]) -> None:
    with cluster.admin() as admin:
        admin.alter_configs("group", group, settings)


def about(subject: str, lines: tuple[str, ...]) -> list[str]:
    return [line for line in lines if line.startswith(subject)]


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.exhaustive)])
def test_planned_moves_neither_lose_nor_repeat_a_job_or_a_try(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link, seed: int
) -> None:
    """Each turn adds jobs, decides on all, and moves the queue to the other cluster."""
    chance = random.Random(seed)
    unfinished: Tries = {}
    home, other = seoul, tokyo
    for turn in range(4):
        for partition in (0, 1):
            for offset in send(home, *"x" * chance.randint(5, 15), partition=partition):
                unfinished[partition, offset] = 0
        with holding(home, len(unfinished), tries=10, dead_letters=False) as jobs:
            assert {
                (one.partition, one.offset): one.delivery_count - 1 for one in jobs
            } == unfinished
            for job in jobs:
                if chance.random() < 0.4:
                    job.release()
                    unfinished[job.partition, job.offset] += 1
                else:
                    chance.choice([job.accept, job.reject])()
                    del unfinished[job.partition, job.offset]
                if chance.random() < 0.1:
                    link.wait_until_in_sync()
        report = link.promote()
        assert about("group", report.problems) == about("queue", report.problems) == []
        home, other = other, home
        link = link.reverse() if turn < 3 else link
    assert drain(home) == {job: count + 1 for job, count in unfinished.items()}


def test_a_state_of_many_ranges_moves_whole(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    """The brokers compare such a state on their compute pool."""
    fill(seoul, 200)
    with holding(seoul, 200) as jobs:
        for job in jobs:
            (job.accept if job.offset % 2 else job.release)()
    link.promote()
    assert drain(tokyo) == {(0, offset): 2 for offset in range(0, 200, 2)}


def test_a_job_keeps_waiting_for_its_retry(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 1)
    with seoul.queue("orders", group="packers", retry_delay=3600) as queue:
        (job,) = queue.poll(30)
        job.release()
        assert queue.flush()
    fill(seoul, 1)
    link.promote()
    with tokyo.queue("orders", group="packers") as queue:
        (job,) = queue.poll(30, 10)
        job.accept()
        assert job.offset == 1
        tokyo.clock.advance(3600)
        (job,) = queue.poll(30)
        job.accept()
        assert (job.offset, job.delivery_count) == (0, 2)


def test_a_fail_over_names_the_jobs_that_may_run_again(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 50)
    finish_all_but_first(seoul, 50)
    fill(seoul, 2)
    link.wait_until_in_sync()
    link.cut()
    assert len(drain(seoul)) == 3
    (problem,) = about("queue packers", link.fail_over().problems)
    assert problem.endswith("which then run again: 3 in orders-0 from offset 0")
    assert drain(tokyo) == {(0, 0): 2, (0, 50): 1, (0, 51): 1}


def test_the_way_back_forgets_the_finished_jobs_that_it_cuts_off(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 3)
    finish_all_but_first(seoul, 3)
    link.wait_until_in_sync()
    link.cut()
    fill(seoul, 9)
    finish_all_but_first(seoul, 10)
    link.fail_over()
    offsets = send(tokyo, "a", "b")
    link.heal()
    link.reverse(discard=True).promote()
    assert set(drain(seoul)) == {(0, offset) for offset in (0, *offsets)}


def test_a_promotion_names_a_queue_whose_workers_still_run(
    seoul: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 2)
    with holding(seoul, 2) as jobs:
        (problem,) = about("queue packers", link.promote().problems)
        assert "it still has workers at the source" in problem
        assert problem.endswith("2 in orders-0 from offset 0")
        for job in jobs:
            job.accept()


def test_a_queue_that_was_reset_at_the_source_is_named(seoul: pabal.Cluster, link: Link) -> None:
    fill(seoul, 5)
    finish_all_but_first(seoul, 5)
    link.wait_until_in_sync()
    seoul.group("packers").reset("orders", to="earliest")
    (problem,) = about("group packers", link.promote().problems)
    assert problem.startswith("group packers: it is ahead here")


def test_workers_that_follow_their_group_find_its_settings(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 1)
    drain(seoul, isolation_level="read_committed", dead_letters=True)
    with seoul.producer(transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send("orders", b"aborted", partition=0).result(30)
        producer.abort_transaction()
    send(seoul, "bad")
    link.promote()
    assert own_settings(tokyo, "packers") == own_settings(seoul, "packers")

    send(tokyo, "of a second topic", topic="returns")
    with tokyo.queue("orders", "returns", group="packers") as queue:
        queue.run(lambda job: job.reject(), until_empty=True)
    assert sorted(values(tokyo, "dlq.packers")) == ["bad", "of a second topic"]


def test_settings_follow_the_source_until_the_group_is_in_use_here(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    send(seoul, "tea")
    commit(seoul, "billing", 0)
    for value in ("50000", None, "55000"):
        configure(seoul, "billing", {SESSION: value})
        link.wait_until_in_sync()
        assert own_settings(tokyo, "billing") == ({SESSION: value} if value else {})

    with tokyo.consumer("orders", group_id="billing", enable_auto_commit=False) as consumer:
        assert consumer.poll(30)
        configure(seoul, "billing", {SESSION: "51000"})
        link.wait_until_in_sync()
        assert own_settings(tokyo, "billing") == {SESSION: "55000"}
        assert about("group", link.status().notes) == [
            f"group billing: it is in use here, and keeps its own {SESSION}"
        ]


def test_the_dry_run_names_what_this_cluster_lacks_for_a_queue(tokyo: pabal.Cluster) -> None:
    config = {f"group.{TRIES}": 7, "group.share.min.record.lock.duration.ms": 1000}
    with small_cluster(config=config) as seoul:
        configure(seoul, "packers", {"share.record.lock.duration.ms": 9000})
        fill(seoul, 1)
        drain(seoul, isolation_level="read_committed", dead_letters=True)
        link = tokyo.link(seoul, topics="orders", groups=".*")
        link.wait_until_in_sync()
        (problem,) = about("group packers", link.promote(dry_run=True).problems)
    assert "its dead-letter topic dlq.packers does not exist here" in problem
    assert "not copied: share.record.lock.duration.ms must be at least" in problem
    copied = own_settings(tokyo, "packers")
    assert (copied[ISOLATION], copied[TRIES]) == ("read_committed", "7")


def test_workers_that_move_first_go_on_while_a_dead_letter_waits(
    seoul: pabal.Cluster, tokyo: pabal.Cluster, link: Link
) -> None:
    fill(seoul, 1)
    drain(seoul, dead_letters=True)
    send(seoul, "bad")
    fill(seoul, 2500)  # More than share.partition.max.record.locks.
    link.wait_until_in_sync()
    done: list[int] = []

    def work(job: pabal.Job) -> None:
        if job.value == b"bad":
            job.reject()
        else:
            done.append(job.offset)

    with tokyo.queue("orders", group="packers", dead_letters=True) as queue:
        worker = threading.Thread(target=queue.run, args=[work], kwargs={"concurrency": 32})
        worker.start()
        try:
            tokyo.wait_until(lambda: len(done) >= 2500)
            link.promote()
            tokyo.wait_until(lambda: values(tokyo, "dlq.packers") == ["bad"])
        finally:
            queue.stop()
            worker.join()
    assert sorted(done) == list(range(2, 2502))


def test_missing_rights_are_named_and_stop_nothing_else(tokyo: pabal.Cluster) -> None:
    with small_cluster(security=pabal.Security(users=["link"])) as seoul:
        for topic in ("orders", "secrets"):
            send(seoul, *"abcde", topic=topic)
        seoul.allow("link", "read", "describe_configs", topic="orders")
        seoul.allow("link", "describe", group=["billing", "packers"])
        seoul.allow("link", "describe", cluster=True)  # It is listed all groups.
        for group in ("audit", "billing", "marketing"):
            commit(seoul, group, 2)
        commit(seoul, "billing", 1, topic="secrets")
        finish_all_but_first(seoul, 5)
        login = dict(seoul.client_settings("link"))
        link = tokyo.link(login.pop("bootstrap_servers"), groups=".*", source_config=login)
        link.wait_until_in_sync()
        assert committed(tokyo, "billing") == 2
        audit, marketing, packers = about("group", link.fail_over(dry_run=True).problems)
        assert audit.endswith("cannot read it: not authorized for DESCRIBE on group audit")
        assert marketing.startswith("group marketing: the link cannot read it")
        assert "not authorized for DESCRIBE_CONFIGS on group packers" in packers
        assert "run again (about 4)" in packers
        assert "not authorized for CLUSTER_ACTION on the cluster" in packers

        seoul.allow("link", "describe_configs", group="packers")
        seoul.allow("link", "cluster_action", cluster=True)
        link.wait_until_in_sync()
        assert "not authorized" not in str(about("group packers", link.fail_over().problems))
    assert own_settings(tokyo, "packers")["share.auto.offset.reset"] == "earliest"
    assert drain(tokyo) == {(0, 0): 2}


def test_a_coordinator_that_is_away_stops_only_its_own_groups(tokyo: pabal.Cluster) -> None:
    config = {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 3}
    with small_cluster(brokers=3, config=config) as seoul:
        send(seoul, *"abc")
        for group in "ab":  # Their hashes differ by one, so their coordinators differ.
            commit(seoul, group, 1)
        link = tokyo.link(seoul, groups=".*")
        link.wait_until_in_sync()
        seoul.topic("__consumer_offsets").leader(ord("a") % 3).kill()
        commit(seoul, "b", 2)
        tokyo.wait_until(lambda: committed(tokyo, "b") == 2)
        tokyo.wait_until(lambda: "no coordinator" in str(link.status().problems))
        assert committed(tokyo, "a") == 1
