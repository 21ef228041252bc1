"""While the disk has not answered a read of a backlog, the same shard serves other partitions."""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import pabal
from support.clients_world import PATIENCE, eventually
from support.server_processes import Servers, start
from system.chaos.slow_disk import SlowDisk

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")]

# More batches than a segment keeps positions of.
BACKLOG = [b"%05d" % number * 1000 for number in range(100)]

# Runs its arguments under a seccomp filter that kills a process which calls cachestat (451).
FORBID_CACHESTAT = """
import ctypes, os, struct, sys
LOAD_NUMBER, IF_EQUAL, RETURN, KILL, ALLOW = 0x20, 0x15, 0x06, 0x80000000, 0x7FFF0000
SET_SECCOMP, FILTER, SET_NO_NEW_PRIVS = 22, 2, 38
steps = [(LOAD_NUMBER, 0, 0, 0), (IF_EQUAL, 0, 1, 451), (RETURN, 0, 0, KILL), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = struct.pack("HP", len(steps), ctypes.addressof(code))
prctl = ctypes.CDLL(None).prctl
assert prctl(SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
assert prctl(SET_SECCOMP, ctypes.c_ulong(FILTER), program) == 0
os.execv(sys.argv[1], sys.argv[1:])
"""


@pytest.fixture
def disk(tmp_path, monkeypatch):
    disk = SlowDisk(tmp_path)
    for name, value in disk.environment.items():
        monkeypatch.setenv(name, value)
    return disk


@pytest.fixture
def leader(tmp_path, disk):
    """Broker 0 of two, with one shard. It leads `live`, which both brokers acknowledge."""
    with Servers(tmp_path) as servers:
        first, second = servers.cluster("broker,controller", "broker")
        start(first, second)
        with pabal.Admin(first.address) as admin:
            admin.create_topic("live", replicas=[[0, 1]], config={"min.insync.replicas": 2})
        send(first, "live", [b"before"])
        yield first


def send(server, topic, values):
    with pabal.Producer(server.address) as producer:
        for value in values:
            producer.send(topic, value).result(PATIENCE)


def read(server, topic):
    with pabal.Consumer(server.address, topic) as consumer:
        return [record.value for record in consumer.read()]


def fill_backlog(server, segment_bytes=1 << 30):
    with pabal.Admin(server.address) as admin:
        admin.create_topic("backlog", replicas=[[0]], config={"segment.bytes": segment_bytes})
    send(server, "backlog", BACKLOG * 3)


def assert_live_topic_works(server):
    send(server, "live", [b"meanwhile"])
    assert read(server, "live") == [b"before", b"meanwhile"]


@pytest.mark.parametrize("files", ["*.log", "*.index"])
@pytest.mark.parametrize("segment_bytes", [1 << 20, 1 << 30], ids=["closed", "active"])
def test_a_consumer_of_a_backlog_delays_no_other_client(
    tmp_path, disk, leader, segment_bytes, files
):
    fill_backlog(leader, segment_bytes)
    disk.hold_one("uncached", tmp_path / "0" / "backlog-0" / files)
    with ThreadPoolExecutor() as pool:
        try:
            backlog = pool.submit(read, leader, "backlog")
            eventually(disk.is_holding)
            assert_live_topic_works(leader)
            assert not backlog.done()
        finally:
            disk.heal()
        assert backlog.result() == BACKLOG * 3


def test_a_hole_in_the_cached_records_delays_no_other_client(tmp_path, disk, leader):
    release = [int(number) for number in re.findall(r"\d+", os.uname().release)]
    kind = subprocess.check_output(["stat", "-f", "-c", "%T", tmp_path], text=True)
    if release < [6, 5] or not kind.startswith(("ext", "xfs")):
        pytest.skip("needs a kernel and a file system that count the cached pages")
    if "Seccomp:\t2" in Path("/proc/self/status").read_text():
        pytest.skip("the broker does not count them under a filter of system calls")
    values = [os.urandom(100_000) for _ in range(9)]  # The broker sends new records unread.
    with pabal.Admin(leader.address) as admin:
        admin.create_topic("new", replicas=[[0]])
    send(leader, "new", values)
    (segment,) = (tmp_path / "0" / "new-0").glob("*.log")
    with segment.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 300_000, 300_000, os.POSIX_FADV_DONTNEED)
    disk.hold_one("cold", segment)
    with ThreadPoolExecutor() as pool:
        try:
            new = pool.submit(read, leader, "new")
            eventually(lambda: disk.is_holding() or new.done())
            has_met_hole = disk.is_holding()
            assert_live_topic_works(leader)
        finally:
            disk.heal()
        assert new.result() == values
    if not has_met_hole:
        pytest.skip("NO HOLE WAS TRIED: the kernel has kept these pages, or read them ahead")


def test_a_broker_serves_records_under_a_filter_of_system_calls(tmp_path, monkeypatch):
    launcher = [sys.executable, "-c", FORBID_CACHESTAT]
    monkeypatch.setattr("support.server_processes.launcher_of", lambda program: launcher)
    values = [os.urandom(100_000)]  # Enough for sendfile.
    with Servers(tmp_path) as servers:
        (server,) = servers.cluster("broker,controller")
        start(server)
        with pabal.Admin(server.address) as admin:
            admin.create_topic("new", replicas=[[0]])
        send(server, "new", values)
        assert read(server, "new") == values


def test_retention_delays_no_client_while_it_reads_the_age_of_a_segment(tmp_path, disk, leader):
    fill_backlog(leader, 1 << 20)
    leader.stop()
    leader.properties["log.retention.check.interval.ms"] = "100"
    disk.hold_one("uncached", tmp_path / "0" / "backlog-0" / f"{0:020}.timeindex")
    start(leader)
    try:
        eventually(disk.is_holding)
        assert_live_topic_works(leader)
    finally:
        disk.heal()


def test_a_new_replica_delays_no_other_partition_of_its_broker(tmp_path, disk, leader):
    fill_backlog(leader)
    disk.hold_one("uncached", tmp_path / "0" / "backlog-0")
    with pabal.Admin(leader.address) as admin:
        admin.alter_partition_reassignments({("backlog", 0): [1]})
        eventually(disk.is_holding)
        assert_live_topic_works(leader)
        assert admin.list_partition_reassignments()
        disk.heal()
        eventually(lambda: not admin.list_partition_reassignments())
    assert read(leader, "backlog") == BACKLOG * 3
