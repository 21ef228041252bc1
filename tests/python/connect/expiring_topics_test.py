"""A worker does not keep its state in a topic that deletes old records."""

import pytest

import pabal
from pabal.errors import PabalError

WEEK = {"retention.ms": 7 * 86_400_000}


@pytest.mark.parametrize(
    ("kind", "config"),
    [
        ("offsets", WEEK),
        ("offsets", {**WEEK, "cleanup.policy": "compact,delete"}),
        ("offsets", {"retention.ms": -1, "retention.bytes": 1 << 30}),
        ("configs", WEEK),
    ],
)
def test_a_worker_starts_only_once_its_topic_is_compacted(kind, config):
    name = f"connect-standalone-{kind}"
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        cluster.create_topic(name, 1, config=config)
        with pytest.raises(PabalError, match=f"topic {name} cleanup.policy=compact"):
            cluster.worker()
        admin.alter_configs("topic", name, {"cleanup.policy": "compact"})
        cluster.worker().close()
