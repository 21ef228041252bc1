"""Opens data directories of any format, and lists their settings, records and offsets."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from pathlib import Path

import pabal

# The archived records get older every day, so retention must not delete them.
KEPT = {
    "log.retention.ms": -1,
    "offsets.retention.minutes": 2_147_483_647,
    "transactional.id.expiration.ms": 2_147_483_647,
}
PATIENCE = 60.0


def opened(directory: Path) -> pabal.Cluster:
    """A cluster on a data directory, with as many brokers as it had."""
    brokers = len(list(directory.glob("broker-*")))
    cluster = pabal.Cluster(brokers, data_dir=directory, config=KEPT)
    cluster.wait_until_in_sync()  # Until then partitions may have no leader.
    return cluster


def listing(cluster: pabal.Cluster) -> str:
    """Settings, committed records and committed offsets, one per line.

    For a compacted topic only the last value of each key, because compaction may still run.
    """
    with cluster.admin() as admin:
        lines = [f"brokers {changed(admin, 'broker', '')}".rstrip()]
        for topic in sorted(admin.list_topics()):
            settings = changed(admin, "topic", topic)
            lines.append(f"topic {topic} {settings}".rstrip())
            ends = admin.list_offsets(topic, "latest")
            records = list(committed_records(cluster, ends))
            if "cleanup.policy=compact" in settings:
                last = {record.key: record for record in records}
                records = [record for record in last.values() if record.value is not None]
            lines += [record_line(record) for record in records]
        for group in sorted(admin.list_groups(), key=lambda one: one.id):
            lines.append(f"group {group.id} {changed(admin, 'group', group.id)}".rstrip())
            lines += positions(cluster, group.id, list(admin.list_group_offsets(group.id)))
    return "\n".join(lines) + "\n"


def changed(admin: pabal.Admin, resource: str, name: str) -> str:
    """The settings of a topic, of a group or of all brokers that are not defaults."""
    source = "brokers" if resource == "broker" else resource
    entries = admin.describe_configs(resource, name).items()  # type: ignore[arg-type]
    return " ".join(f"{key}={entry.value}" for key, entry in entries if entry.source == source)


def committed_records(
    cluster: pabal.Cluster, ends: Mapping[pabal.TopicPartition, int | None]
) -> Iterator[pabal.Record]:
    """All records up to these offsets, except for those of aborted transactions."""
    for place, end in ends.items():
        with cluster.consumer(isolation_level="read_committed") as consumer:
            consumer.assign([place])
            consumer.seek_to_beginning(place)
            deadline = time.monotonic() + PATIENCE
            # An open transaction keeps readers waiting until its timeout.
            while consumer.position(place) < (end or 0):
                assert time.monotonic() < deadline, f"{place} cannot be read to its end, {end}"
                yield from consumer.poll(timeout=0.1)


def record_line(record: pabal.Record) -> str:
    headers = "".join(f" {name}={value!r}" for name, value in record.headers)
    return (
        f"    {record.partition}:{record.offset} {record.timestamp} "
        f"{record.key!r} {record.value!r}{headers}"
    )


def positions(
    cluster: pabal.Cluster, group: str, places: list[pabal.TopicPartition]
) -> Iterator[str]:
    """The committed offsets of a group."""
    with cluster.consumer(group=group, enable_auto_commit=False) as consumer:
        for place in sorted(places):
            position = consumer.committed(place)
            assert position is not None
            yield f"    {place.topic}:{place.partition} {position.offset} {position.metadata!r}"
