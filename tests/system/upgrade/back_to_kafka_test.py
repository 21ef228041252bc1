"""After a clean stop, no file misleads Kafka, whatever an earlier run has left."""

import struct
import subprocess

import pytest

import pabal
from pabal._protocol.data_files.indexes import time_index
from pabal.cluster._process import properties_text, server_program
from support.batches import crc32c
from support.server_processes import CLUSTER_ID, Servers, start

HOUR_MS = 3_600_000
PREALLOCATED = bytes(120_000)


@pytest.fixture
def server(tmp_path):
    with Servers(tmp_path) as servers:
        (made,) = servers.cluster("broker,controller", settings={"log.retention.ms": "-1"})
        yield made


def run(server, hours=(), size=10):
    """Starts the server, writes a batch with each of these timestamps, and stops it."""
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        if not cluster.topics():
            cluster.create_topic("orders", partitions=1, config={"segment.ms": 10 * HOUR_MS})
        with cluster.producer() as producer:
            for hour in hours:
                producer.send("orders", bytes(size), timestamp=hour * HOUR_MS).result()
    server.stop()


def largest_hours(folder):
    """Returns what Kafka takes for the largest timestamp of each segment."""
    segments = sorted(folder.glob("*.log"))
    assert all(segment.with_suffix(".index").exists() for segment in segments)
    entries = [list(time_index(segment.with_suffix(".timeindex"))) for segment in segments]
    for segment, own in zip(segments, entries, strict=True):
        assert segment.with_suffix(".timeindex").stat().st_size == 12 * len(own)
    return [own[-1][0] // HOUR_MS for own in entries]


@pytest.mark.parametrize("size", [10, 3000, 9000])
def test_the_time_index_ends_with_the_largest_timestamp(server, tmp_path, size):
    run(server, [1, 2, 3], size)
    assert largest_hours(tmp_path / "0/orders-0") == [3]
    run(server, [5], 10)
    assert largest_hours(tmp_path / "0/orders-0") == [5]
    run(server, [4, 20, 19], size)
    assert largest_hours(tmp_path / "0/orders-0") == [5, 20]


@pytest.mark.parametrize(
    "left",
    [
        {"1.timeindex": struct.pack(">qi", 20 * HOUR_MS, 0)},
        {"0.timeindex": b"", "1.timeindex": b""},
        {"0.timeindex": None, "1.timeindex": None},
        {"0.index": None, "1.index": None},
        {"1.index": PREALLOCATED, "1.timeindex": PREALLOCATED},
    ],
    ids=["outdated", "emptied", "only offsets", "only times", "preallocated"],
)
def test_a_start_and_a_stop_mend_what_was_left(server, tmp_path, left):
    run(server, [1, 20, 21])
    folder = tmp_path / "0/orders-0"
    for name, content in left.items():
        file = folder / f"{'0' * 19}{name}"
        file.unlink() if content is None else file.write_bytes(content)
    run(server)
    assert largest_hours(folder) == [1, 21]
    assert [file.stat().st_size for file in folder.glob("*.index")] == [0, 0]


def test_a_stop_rewrites_no_index_that_is_true(server, tmp_path):
    def times_of_change():
        return {file: file.stat().st_mtime_ns for file in tmp_path.glob("0/orders-0/*index")}

    run(server, [1, 20, 21], 3000)
    before = times_of_change()
    run(server)
    assert times_of_change() == before


def bootstrap_file(level):
    """Returns a file with this metadata.version, as kafka-storage writes it."""

    def batch(offset, attributes, key, value):
        key_size = bytes([2 * len(key)]) if key else b"\1"
        record = b"\0\0\0" + key_size + key + bytes([2 * len(value)]) + value + b"\0"
        body = struct.pack(">hiqqqhii", attributes, 0, 0, 0, -1, -1, -1, 1)
        body += bytes([2 * len(record)]) + record
        return struct.pack(">qiibI", offset, len(body) + 9, 0, 2, crc32c(body)) + body

    feature = b"\1\x0c\0\x11metadata.version" + struct.pack(">hb", level, 0)
    return (
        batch(0, 0x20, b"\0\0\0\3", bytes(11))
        + batch(1, 0, b"", feature)
        + batch(2, 0x20, b"\0\0\0\4", bytes(3))
    )


def test_pabal_writes_no_bootstrap_file(server, tmp_path):
    run(server)
    assert not (tmp_path / "0/bootstrap.checkpoint").exists()


@pytest.mark.parametrize(("level", "stays"), [(17, True), (21, True), (33, False)])
def test_a_bootstrap_file_stays_unless_the_cluster_lacks_its_level(server, tmp_path, level, stays):
    formatting = [server_program(), "--format", "--cluster-id", CLUSTER_ID, "/dev/stdin"]
    subprocess.run(formatting, input=properties_text(server.properties), text=True, check=True)
    file = tmp_path / "0/bootstrap.checkpoint"
    file.write_bytes(bootstrap_file(21))  # The cluster is founded at the level of Kafka 3.9.
    run(server)
    file.write_bytes(bootstrap_file(level))
    run(server)
    assert file.exists() == stays
