"""Opens the stored application, and reads its topics.

All its paths are relative, so its folder has to be the working directory.
"""

from pathlib import Path

import pabal
from system.upgrade.listing import KEPT

CONFIG = {**KEPT, "group.initial.rebalance.delay.ms": 0}


def name_of(archive: Path) -> str:
    """Returns the name of an archive's format, for the ids of tests."""
    return archive.name.partition(".")[0]


def format_of(archive: Path) -> int:
    """Returns the number of an archive's format."""
    return int(name_of(archive).removeprefix("format_"))


ARCHIVES = sorted(Path(__file__).parent.glob("format_*.tar.xz"), key=format_of)


def opened(security: pabal.Security | None = None) -> pabal.Cluster:
    """Starts the broker of the application in the working directory."""
    cluster = pabal.Cluster(data_dir="cluster", config=CONFIG, security=security)
    cluster.wait_until_in_sync()  # Until then partitions may have no leader.
    return cluster


def records(cluster: pabal.Cluster, *topics: str) -> dict[str, list[pabal.Record]]:
    """Returns the committed records of each topic, by partition and offset."""
    found: list[pabal.Record] = []
    settings = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    with cluster.admin() as admin, cluster.consumer(**settings) as consumer:
        ends = {at: end for topic in topics for at, end in admin.list_offsets(topic).items() if end}
        consumer.assign(ends)

        def is_read() -> bool:
            found.extend(consumer.poll(0.01))
            return all(consumer.position(at) >= end for at, end in ends.items())

        cluster.wait_until(is_read, what="the end of the topics")
    found.sort(key=lambda record: (record.partition, record.offset))
    return {topic: [record for record in found if record.topic == topic] for topic in topics}
