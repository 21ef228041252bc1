"""Checks that the limits which a data directory has stored go on applying."""

import pabal

# As Cluster(data_dir=..., config={"log.cleanup.policy": "compact", "log.retention.ms": 60000})
# has written it since the file exists.
SAMPLE = """\
offsets.retention.minutes=105120000
log.cleanup.policy=compact
log.retention.ms=60000
"""


def test_stored_limits_apply_and_stay(tmp_path):
    file = tmp_path / "pabal-limits.properties"
    file.write_text(SAMPLE)
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        config = cluster.create_topic("orders").config
        assert (config["cleanup.policy"], config["retention.ms"]) == ("compact", "60000")
    assert file.read_text() == SAMPLE
