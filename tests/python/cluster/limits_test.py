"""A cluster keeps what it has acknowledged until someone sets a limit."""

import stat
from datetime import UTC, datetime

import pytest

import pabal
from pabal.errors import InvalidConfigError

WEEK_MS = "604800000"


def retention(cluster):
    return cluster.create_topic("orders", exist_ok=True).config["retention.ms"]


def test_a_temporary_cluster_keeps_old_records_but_not_offsets():
    with pabal.Cluster() as cluster:
        orders = cluster.create_topic("orders")
        orders.write(["tea"], time=datetime(2013, 1, 1, tzinfo=UTC))
        cluster.group("billing").reset(orders, to="earliest")
        cluster.clock.advance(days=8)
        assert (len(orders), list(cluster.groups())) == (1, [])


def test_a_data_dir_keeps_records_and_offsets(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("orders").write(["tea", "rice"])
        cluster.group("billing").reset("orders", to=1)
    for like_kafka in (False, True):
        with pabal.Cluster(data_dir=tmp_path, like_kafka=like_kafka) as cluster:
            cluster.clock.advance(days=400)
            assert (len(cluster.topic("orders")), cluster.group("billing").lag) == (2, 1)


def test_like_kafka_keeps_seven_days_only_while_it_is_asked_for(tmp_path):
    for like_kafka, wanted in [(True, WEEK_MS), (False, "-1"), (True, WEEK_MS)]:
        with pabal.Cluster(data_dir=tmp_path, like_kafka=like_kafka) as cluster:
            assert retention(cluster) == wanted


def test_a_data_dir_remembers_the_latest_limit_in_any_unit(tmp_path):
    for config, wanted in [
        ({"log.retention.ms": 5_000_000}, "5000000"),
        ({}, "5000000"),
        ({"log.retention.hours": 2}, "7200000"),
        ({"log.retention.bytes": 1 << 30}, "7200000"),
        ({"log.retention.minutes": -1}, "-1"),
        ({}, "-1"),
    ]:
        with pabal.Cluster(data_dir=tmp_path, config=config) as cluster:
            assert retention(cluster) == wanted


def test_a_look_at_compacted_topics_deletes_no_key(tmp_path):
    config = {"log.cleanup.policy": "compact", "log.retention.hours": 1}
    with pabal.Cluster(data_dir=tmp_path, config=config) as cluster:
        cluster.create_topic("prices").write(["3"], keys=["tea"])
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.clock.advance(days=8)
        assert len(cluster.topic("prices")) == 1


def test_the_limits_of_a_failed_start_are_not_remembered(tmp_path):
    pabal.Cluster(data_dir=tmp_path).close()
    with pytest.raises(InvalidConfigError):
        pabal.Cluster(data_dir=tmp_path, config={"log.retention.ms": 1, "num.partitions": 0})
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        assert retention(cluster) == "-1"


def test_a_directory_without_limits_keeps_everything(tmp_path):
    with pabal.Cluster(data_dir=tmp_path, config={"log.retention.hours": 168}) as cluster:
        cluster.create_topic("orders").write(["tea"])
    (tmp_path / "pabal-limits.properties").unlink()
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.clock.advance(days=8)
        assert len(cluster.topic("orders")) == 1


def test_a_data_dir_can_bring_a_replaced_topic_back(tmp_path):
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        cluster.create_topic("orders").write(["tea"])
        cluster.create_topic("orders", replace=True)
        cluster.admin().undelete_topic("orders", new_name="old-orders")
        assert cluster.topic("old-orders").read().values == ["tea"]


def test_only_a_data_dir_that_the_cluster_creates_is_private(tmp_path):
    (tmp_path / "shared").mkdir()
    (tmp_path / "shared").chmod(0o755)
    for name, mode in [("new", 0o700), ("shared", 0o755)]:
        pabal.Cluster(data_dir=tmp_path / name).close()
        assert stat.S_IMODE((tmp_path / name).stat().st_mode) == mode


def test_log_dirs_keep_offsets_like_a_data_dir(tmp_path):
    with pabal.Cluster(config={"log.dirs": str(tmp_path)}) as cluster:
        cluster.create_topic("orders").write(["tea"])
        cluster.group("billing").reset("orders", to="earliest")
        cluster.clock.advance(days=8)
        assert cluster.group("billing").lag == 1
