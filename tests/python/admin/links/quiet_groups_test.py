"""The offsets of links, sinks and stream programs outlast weeks without a record."""

from dataclasses import dataclass

import pytest

import pabal
from pabal.connect import Sink
from python.admin.links.clusters import small_cluster
from support.clients_world import eventually
from support.housekeeping import RARE_HOUSEKEEPING


@pytest.fixture
def tokyo():
    config = RARE_HOUSEKEEPING | {"offsets.retention.check.interval.ms": 43_200_000}
    with small_cluster(config=config) as cluster:
        yield cluster


@dataclass
class Order:
    item: str


@dataclass
class Discard(Sink):
    def write(self, records):
        pass


def offsets(cluster, group):
    with cluster.admin() as admin:
        return sorted(admin.list_group_offsets(group).values())


def test_a_link_renews_the_groups_that_it_copies(seoul, tokyo, link):
    seoul.group("tills").reset("orders", to="earliest")
    link.wait_until_in_sync()
    tokyo.clock.advance(days=6)
    link.promote()
    tokyo.clock.advance(days=6)
    assert offsets(tokyo, "tills") == [0, 0]


@pytest.mark.parametrize("is_paused", [False, True])
def test_a_sink_renews_its_offsets(tokyo, is_paused):
    def commit_count():
        commits = tokyo.requests("OffsetCommit", group="connect-out")
        return sum(commit.outcome == "ok" for commit in commits)

    tokyo.create_topic("orders", config={"retention.ms": -1}).write(["tea"])
    with pabal.connect.Worker(tokyo) as worker:
        worker.create("out", Discard(), topics=["orders"])
        worker.wait_until_caught_up()
        if is_paused:
            worker.pause("out")
        before = commit_count()
        tokyo.clock.advance(days=6)
        eventually(lambda: commit_count() > before)
    tokyo.clock.advance(days=6)
    assert offsets(tokyo, "connect-out") == [1]


def test_the_offsets_of_a_program_age_only_after_its_end(tokyo, tmp_path):
    orders = tokyo.create_topic("orders", 2, config={"retention.ms": -1})
    orders.write([{"item": "tea"}], partition=1)
    program = pabal.Streams("shop")
    program.stream("orders", Order).to("served")
    with program.start(tokyo, state_dir=tmp_path) as running:
        running.wait_until_caught_up()
        for _ in range(3):
            tokyo.clock.advance(days=5)
            orders.write([{"item": "tea"}], partition=0)
            running.wait_until_caught_up()
    tokyo.clock.advance(days=6)
    assert offsets(tokyo, "shop") == [1, 3]
