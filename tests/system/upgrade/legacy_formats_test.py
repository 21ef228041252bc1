"""Brokers, consumers and tools on logs that Kafka 0.10 wrote: messages of magic 0 and 1."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pyarrow as pa
import pytest

import pabal
from pabal._cli.cli import main
from pabal.data_files import CorruptFileError, StoredRecord, read_batches
from support.archives import unpack
from system.upgrade import legacy_logs
from system.upgrade.legacy_logs import FIRST_TIMESTAMP, FOLDER, OFFSETS, consumed, stored_batches

CODECS = ("none", "gzip", "snappy", "lz4")
Fields = tuple[int, int, bytes | None, bytes | None]


def written(offset: int, magic: int) -> Fields:
    """The record that Write.java sent."""
    return (
        offset,
        FIRST_TIMESTAMP + (offset ^ 1) * 1000 if magic else -1,
        b"often" if offset % 3 == 0 else b"key %d" % (offset % 50),
        None if offset % 11 == 10 else b"value %d" % offset,
    )


def fields(record: pabal.Record | StoredRecord) -> Fields:
    return record.offset, record.timestamp, record.key, record.value


def read(cluster: pabal.Cluster, topic: str, partition: int = 0, start: int = 0) -> list[Fields]:
    return list(map(fields, consumed(cluster.bootstrap_servers, (topic, partition), start)))


def log_bytes(partition: Path) -> bytes:
    return b"".join(log.read_bytes() for log in sorted(partition.glob("*.log")))


@pytest.fixture(scope="module")
def old(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return unpack(FOLDER / "logs.tar.xz", tmp_path_factory.mktemp("old"))


@contextmanager
def migrated(old: Path, *missing: str) -> Iterator[pabal.Cluster]:
    """A broker with the old partitions, without the files that match `missing`."""
    with pabal.Cluster(config=legacy_logs.SETTINGS) as cluster:
        legacy_logs.create_topics(cluster.bootstrap_servers, 0)
        broker = cluster.broker(0)
        broker.stop()
        legacy_logs.plant(old, broker.directory)
        for pattern in missing:
            for file in broker.directory.glob(pattern):
                file.unlink()
        broker.start()
        cluster.wait_until_in_sync()
        yield cluster


@pytest.fixture(
    scope="module",
    params=[
        pytest.param([], id="stopped"),
        pytest.param([".kafka_cleanshutdown", "*-offset-checkpoint"], id="crashed"),
        pytest.param(["*/*.timeindex"], id="without time indexes"),
    ],
)
def cluster(old: Path, request: pytest.FixtureRequest) -> Iterator[pabal.Cluster]:
    with migrated(old, *request.param) as running:
        yield running


def test_no_log_is_cut(cluster: pabal.Cluster, old: Path) -> None:
    for partition in old.glob("*-[0-9]"):
        assert log_bytes(cluster.broker(0).directory / partition.name) == log_bytes(partition)


@pytest.mark.parametrize("magic", [0, 1])
def test_every_codec_is_consumed_from_any_offset(cluster: pabal.Cluster, magic: int) -> None:
    for partition in range(len(CODECS)):
        for start in (0, 18):
            expected = [written(offset, magic) for offset in range(start, 40)]
            assert read(cluster, f"magic{magic}", partition, start) == expected


def test_gaps_of_compaction_are_kept(cluster: pabal.Cluster) -> None:
    records = [written(offset, offset // 40) for offset in range(80)]
    newest = {record[2]: record for record in records[:75]}  # The rest is the active segment.
    assert read(cluster, "cleaned") == sorted(newest.values()) + records[75:]


def test_wrapped_records_have_the_append_time(cluster: pabal.Cluster, old: Path) -> None:
    batches = stored_batches(old / "stamped-0")
    records = consumed(cluster.bootstrap_servers, ("stamped", 0))
    assert [(record.timestamp_type, record.timestamp) for record in records] == [
        ("append", batch.max_timestamp) for batch in batches for _ in range(batch.count)
    ]


def test_offsets_and_groups_are_those_of_kafka(cluster: pabal.Cluster) -> None:
    expected = (FOLDER / "offsets.txt").read_text().splitlines()
    # Kafka searches only one segment, here one of magic 0, and so misses the records after it.
    for second in (0, 7, 24):
        question = f"table at {FIRST_TIMESTAMP + second * 1000}"
        expected[expected.index(f"{question}: [None]")] = f"{question}: [40]"
    assert list(legacy_logs.offset_lines(cluster.bootstrap_servers)) == expected


def test_a_missing_timestamp_is_null_in_arrow(cluster: pabal.Cluster) -> None:
    times: list[int | None] = []
    with cluster.consumer() as consumer:
        consumer.assign([("table", 0)])
        consumer.seek(("table", 0), 0)
        while len(times) < 80:
            table = pa.table(consumer.poll_arrow(timeout=30))
            assert table.num_rows
            table.validate(full=True)
            times += table["timestamp"].cast(pa.int64()).to_pylist()
    assert times == [None] * 40 + [written(offset, 1)[1] for offset in range(40, 80)]


def test_compaction_writes_the_batches_that_kafka_writes(old: Path) -> None:
    with migrated(old) as cluster:
        servers, broker = cluster.bootstrap_servers, cluster.broker(0)
        lines = [
            line
            for topic in ("table", OFFSETS)
            for line in legacy_logs.compacted_lines(servers, broker.directory, topic)
        ]
        assert lines == (FOLDER / "compacted.txt").read_text().splitlines()
        broker.restart()
        assert read(cluster, "table") == read(cluster, "cleaned")
        with cluster.admin() as admin:
            assert set(admin.list_group_offsets("early").values()) == {7}


def test_records_without_timestamps_are_as_old_as_their_file(old: Path) -> None:
    with migrated(old) as cluster, cluster.admin() as admin:
        directory = cluster.broker(0).directory
        assert list(legacy_logs.compacted_lines(cluster.bootstrap_servers, directory, "magic0"))
        (directory / "magic0-1" / f"{35:020}.log").touch()
        day = 24 * 3600 * 1000
        admin.alter_configs("topic", "magic0", {"cleanup.policy": "delete", "retention.ms": day})
        expected = ((40, 40), (35, 40), (40, 40), (40, 40))
        cluster.wait_until(lambda: cluster.topic("magic0").offsets() == expected)


def test_a_follower_copies_old_and_new_records(old: Path) -> None:
    with migrated(old) as cluster, cluster.admin() as admin:
        with cluster.producer() as producer:
            assert producer.send("table", b"new", timestamp=5).result(30).offset == 80
        admin.delete_records({("magic0", 3): 27})  # Within a compressed message.
        follower = cluster.add_broker()
        moved = [("table", 0), ("cleaned", 0), ("magic0", 3)]
        admin.alter_partition_reassignments({place: [follower.id] for place in moved})
        cluster.wait_until(lambda: not admin.list_partition_reassignments())
        follower.kill()
        follower.start()
        cluster.wait_until_in_sync()
        assert log_bytes(follower.directory / "cleaned-0") == log_bytes(old / "cleaned-0")
        assert log_bytes(follower.directory / "table-0").startswith(log_bytes(old / "table-0"))
        assert read(cluster, "table", start=79) == [written(79, 1), (80, 5, None, b"new")]
        assert list(admin.list_offsets([("magic0", 3)], "earliest").values()) == [27]
        assert read(cluster, "magic0", 3, 27) == [written(offset, 0) for offset in range(27, 40)]


@pytest.mark.parametrize("magic", [0, 1])
@pytest.mark.parametrize("codec", CODECS)
def test_files_are_read(old: Path, magic: int, codec: str) -> None:
    batches = stored_batches(old / f"magic{magic}-{CODECS.index(codec)}")
    count = 1 if codec == "none" else 5
    assert {(one.magic, one.codec, one.count, one.valid) for one in batches} == {
        (magic, codec, count, True)
    }
    assert [batch.base_offset for batch in batches] == list(range(0, 40, count))
    records = [fields(record) for batch in batches for record in batch.records()]
    assert records == [written(offset, magic) for offset in range(40)]


def test_damage_anywhere_in_a_message_is_noticed(old: Path, tmp_path: Path) -> None:
    for partition in old.glob("magic*"):
        message = log_bytes(partition)[: stored_batches(partition)[0].size]
        for at in range(8, len(message)):  # The checksum does not cover the offset.
            damaged = tmp_path / f"{partition.name}-{at}.log"
            damaged.write_bytes(message[:at] + bytes([message[at] ^ 1]) + message[at + 1 :])
            with suppress(CorruptFileError):
                for batch in read_batches(damaged):
                    assert not batch.valid
                    list(batch.records())


def test_dump_prints_the_whole_directory(old: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["dump", str(old)]) == 0
    assert "magic 0, lz4\n    0  no time  often: value 0\n" in capsys.readouterr().out
    assert main(["dump", "--json", str(min(old.glob(f"{OFFSETS}-0/*.log")))]) == 0
    commit = json.loads(capsys.readouterr().out.splitlines()[1])
    assert commit["timestamp_type"] == "NoTimestampType"
    assert [record["value"]["offset"] for record in commit["records"]] == [7] * 4


def test_a_backup_restores_the_same_bytes(old: Path, tmp_path: Path) -> None:
    with migrated(old) as source:
        topics = pabal.backup(source, tmp_path).topics
        with pabal.Cluster(restore=tmp_path) as restored:
            for name in topics:
                logs = (each.broker(0).directory / f"{name}-0" for each in (source, restored))
                original, copy = map(log_bytes, logs)
                assert copy == original != b""
