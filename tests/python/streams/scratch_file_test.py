"""Which steps copy their evicted keys to a scratch file."""

from pathlib import Path

import pytest

import pabal
from pabal.streams import col, record, session, tumbling
from python.streams.live import START, eventually

KEYS = [b"%05d" % number * 100 for number in range(24_000)]  # 12 MB, more than state may take.


@pytest.mark.parametrize(
    ("step", "round_count", "has_file"),
    [
        ("count", 1, False),
        ("count", 2, True),
        ("window", 1, False),
        ("unique", 1, False),
        ("session", 1, True),
    ],
)
def test_only_state_that_is_read_again_is_copied(
    cluster: pabal.Cluster, tmp_path: Path, step: str, round_count: int, has_file: bool
) -> None:
    cluster.create_topic("visits", partitions=1)
    keys = KEYS * round_count
    with cluster.producer() as producer:
        values, times = [b"1"] * len(keys), [START] * len(keys)
        producer.send_many("visits", values, keys=keys, timestamps=times).result()

    program = pabal.Streams("guests", on_error="stop")
    visits, count = program.stream("visits", str), col("value").len().alias("count")
    if step == "unique":
        visits.unique(within=3600).to("results")
    elif step == "count":
        visits.group_by(record.key).agg(count).to("results")
    else:
        window = session(hours=1) if step == "session" else tumbling(hours=1)
        visits.group_by(record.key).window(window, grace=0).agg(count).to("results")

    servers = cluster.bootstrap_servers
    with pabal.Admin(servers) as admin, program.start(servers, state_dir=tmp_path, memory=16 << 20):
        eventually(lambda: sum(admin.list_group_offsets("guests").values()) == len(keys))
        assert (tmp_path / "guests" / "scratch").exists() == has_file
