"""Replaces Kafka's nodes with pabal under load, one at a time, and goes back."""

import re
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from system.passage.guide import Operator
from system.passage.history import History
from system.passage.load import TOPICS, running_load
from system.passage.nodes import SEPARATE, Layout, MixedCluster

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(1800)]

NO_QUEUE = ("classic", "consumer")
LAYOUTS = {
    "4.4-secured": Layout(secured=True, dynamic_voters=True, log_dir_count=2),
    "4.4-kerberos": Layout(kerberos=True),
    "4.4-never-raised": Layout(metadata_version="3.3-IV3", groups=("classic",)),
    "4.3": Layout("4.3.0"),
    "4.2": Layout("4.2.0", dynamic_voters=True),
    "4.1": Layout("4.1.1", groups=NO_QUEUE),
    "4.0": Layout("4.0.1", groups=NO_QUEUE, dynamic_voters=True),
    "3.9-secured": Layout("3.9.1", groups=("classic",), secured=True, log_dir_count=2),
}
ROUGH_LAYOUTS = {
    "4.4-separate": Layout(roles=SEPARATE),
    "3.9-dynamic": Layout("3.9.1", groups=("classic",), dynamic_voters=True),
}
SHORT_METADATA_LOG = {
    "metadata.log.max.record.bytes.between.snapshots": "2000",
    "metadata.log.segment.ms": "5000",
    "metadata.max.retention.ms": "1",
}


class Passage:
    """A cluster of Kafka with its clients and its operator."""

    def __init__(self, stack, layout, directory):
        self.cluster = stack.enter_context(MixedCluster(layout, directory))
        self.cluster.start()
        self.load = stack.enter_context(running_load(self.cluster))
        self.history = History(self.cluster)
        self.operator = Operator(self.cluster)
        features = self.cluster.admin.describe_features()
        print(features)
        self._levels = features.finalized
        self.verify()
        self.operator.check()
        for node in self.cluster.nodes.values():
            self.operator.dry_run(node)

    def step(self, node, program, while_stopped=None):
        self.operator.replace(node, program, while_stopped)
        self.verify()

    def crash(self, node, program):
        """Kills a node, and starts this program on what it has left."""
        node.kill()
        self.load.await_progress()
        node.start(program)
        self.cluster.await_in_sync()
        self.cluster.elect_preferred_leaders()
        self.verify()

    def outdate_stopped_node(self):
        """Changes the metadata until the active controller has deleted what the node lacks."""
        admin = self.cluster.admin
        end = admin.describe_quorum().high_watermark

        def is_deleted():
            admin.alter_quotas({"user": "filler" * 100}, {"producer_byte_rate": int(time.time())})
            first = self.cluster.active_controller().segments("__cluster_metadata")[0]
            return int(first.stem) > end

        self.cluster.until(is_deleted, "the metadata log keeps its start")

    def verify(self):
        programs = [node.program for node in self.cluster.nodes.values()]
        print(time.strftime("%X"), *programs, "led by", self.cluster.active_controller().id)
        self.load.await_progress()
        if len(set(programs)) == 1:
            self.history.await_compaction()
        self.history.verify()
        self.history.extend()
        assert self.cluster.admin.describe_features().finalized == self._levels

    def finish(self):
        self.load.finish()
        self.cluster.until(self._are_replicas_equal, "the replicas differ")
        for log in self.cluster.directory.glob("*/*-pabal.log"):
            assert re.findall(".*(?:level=error|damaged).*", log.read_text()) == []

    def _are_replicas_equal(self):
        def content(node, topic, partition):
            return b"".join(file.read_bytes() for file in node.segments(topic, partition))

        return all(
            len({content(node, topic, partition) for node in self.cluster.brokers}) == 1
            for topic in TOPICS
            for partition in range(3)
        )


@pytest.fixture
def begin(tmp_path):
    with ExitStack() as stack:
        yield lambda layout: Passage(stack, layout, tmp_path)


@pytest.mark.parametrize("name", LAYOUTS)
def test_clean_steps_lose_nothing_and_rebalance_no_group(begin, name):
    passage = begin(LAYOUTS[name])
    stable = len(passage.load.events)
    for program in ("pabal", "kafka"):
        while node := passage.operator.next_node(program):
            passage.step(node, program)
    # pabal now finds its own files beside logs that Kafka has changed since.
    passage.step(passage.operator.next_node("pabal"), "pabal")
    passage.finish()
    assert passage.load.select("rebalanced", since=stable) == []


@pytest.mark.parametrize("name", ROUGH_LAYOUTS)
def test_snapshots_and_kills_while_mixed_lose_nothing(begin, name):
    passage = begin(replace(ROUGH_LAYOUTS[name], settings=SHORT_METADATA_LOG))
    cluster = passage.cluster
    for program in ("pabal", "kafka"):
        # All other nodes run the other program, so the snapshot is one of that.
        first = passage.operator.next_node(program)
        passage.step(first, program, while_stopped=passage.outdate_stopped_node)
        passage.crash(first, "pabal")
        while all(voter.program != program for voter in cluster.voters):
            passage.step(passage.operator.next_node(program), program)
        passage.crash(cluster.active_controller(), program)
        while node := passage.operator.next_node(program):
            passage.step(node, program)
    passage.finish()
