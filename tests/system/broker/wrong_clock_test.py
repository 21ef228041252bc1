"""A server whose wall clock is wrong deletes nothing by it, and says so."""

import os
import struct
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import pytest

import pabal
from support.clients_world import eventually
from support.server_processes import PATIENCE, Servers, start

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the wrong clock is for Linux")

MONTH = 30 * 86_400
GROUPS = ["a", "b", "c"]  # One for each partition of the offsets.
SETTINGS = {
    "broker.heartbeat.interval.ms": "100",
    "log.retention.check.interval.ms": "20",
    "offsets.retention.check.interval.ms": "20",
    "offsets.topic.num.partitions": "3",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "20",
    "transaction.state.log.num.partitions": "3",
}


class WrongClock:
    def __init__(self, folder):
        self._library, self._file = folder / "wrong_clock.so", folder / "error"
        source = Path(__file__).with_name("wrong_clock.cc")
        subprocess.run(["c++", "-shared", "-fPIC", "-o", self._library, source], check=True)
        self._file.touch()

    def set(self, seconds):
        with self._file.open("r+b") as file:
            file.write(struct.pack("q", seconds))

    def begin(self, server, seconds):
        self.set(seconds)
        preloaded = f"{os.environ.get('LD_PRELOAD', '')} {self._library}"
        with mock.patch.dict(os.environ, LD_PRELOAD=preloaded, CLOCK_ERROR_FILE=str(self._file)):
            server.begin()


@pytest.fixture(scope="module")
def clock(tmp_path_factory):
    return WrongClock(tmp_path_factory.mktemp("clock"))


def await_log(server, text):
    eventually(lambda: text in server.process.log_tail(1 << 20), f"the log lacks {text!r}")


def start_offset(admin, topic):
    return admin.list_offsets(topic, "earliest")[topic, 0]


def await_retention(server, admin, name):
    """Sees a record expire that is really old, on the first server."""
    admin.create_topic(name, replicas=[[0]])
    with pabal.Producer(server.address) as producer:
        producer.send(name, b"old", timestamp=int(time.time() - MONTH / 2) * 1000).result(PATIENCE)
    eventually(lambda: start_offset(admin, name) == 1)


@pytest.mark.parametrize("error", [MONTH, -MONTH], ids=["ahead", "behind"])
@pytest.mark.parametrize("since", ["a jump", "the start"])
def test_two_right_clocks_overrule_that_of_the_controller(tmp_path, clock, error, since):
    with Servers(tmp_path) as world:
        wrong, *others = world.cluster("broker,controller", "broker", "broker", settings=SETTINGS)
        clock.begin(wrong, error if since == "the start" else 0)
        start(*others)
        wrong.process.wait(PATIENCE)
        admin = world.enter_context(pabal.Admin(wrong.address))
        stamped = {"message.timestamp.type": "LogAppendTime"}
        admin.create_topic("orders", replicas=[[0, 1, 2]], config=stamped)

        def write(suffix):
            for name in (group + suffix for group in GROUPS):
                admin.alter_group_offsets(name, {("orders", 0): 1})
                producer = pabal.Producer(wrong.address, transactional_id=name)
                with producer, producer.transaction():
                    sent = producer.send("orders", b"tea").result(PATIENCE)
                assert abs(sent.timestamp / 1000 - time.time()) < MONTH / 2

        write("-before")
        clock.set(error)
        await_log(wrong, "this machine's clock is wrong")
        assert "pabal_clock_ahead_seconds 0" not in wrong.get("/metrics")[1]
        write("-during")
        await_retention(wrong, admin, "during")
        clock.set(0)
        await_log(wrong, "using this machine's clock again")
        await_retention(wrong, admin, "after")

        assert start_offset(admin, "orders") == 0
        producers = admin.describe_producers([("orders", 0)])["orders", 0]
        assert len(admin.list_groups()) == len(admin.list_transactions()) == len(producers) == 6


def test_nothing_expires_while_two_clocks_disagree(tmp_path, clock):
    with Servers(tmp_path) as world:
        first, second = world.cluster("broker,controller", "broker", settings=SETTINGS)
        start(first)
        clock.begin(second, MONTH)
        second.process.wait(PATIENCE)
        with pabal.Admin(first.address) as admin, pabal.Producer(first.address) as producer:
            admin.create_topic("orders", replicas=[[1, 0]])
            producer.send("orders", b"tea").result(PATIENCE)
            await_log(second, "paused until other nodes confirm")
            assert second.metric("pabal_expiry_paused") == 1
            clock.set(0)
            await_log(second, "expiry by age goes on")
            assert start_offset(admin, "orders") == 0


def test_a_single_server_doubts_a_jump_of_its_clock(tmp_path, clock):
    with Servers(tmp_path) as world:
        (server,) = world.cluster("broker,controller", settings=SETTINGS)
        clock.begin(server, 0)
        server.process.wait(PATIENCE)
        with pabal.Admin(server.address) as admin, pabal.Producer(server.address) as producer:
            admin.create_topic("orders")
            producer.send("orders", b"tea").result(PATIENCE)
            clock.set(MONTH)
            await_log(server, "paused for an hour")
            clock.set(0)
            await_retention(server, admin, "after")
            assert start_offset(admin, "orders") == 0
