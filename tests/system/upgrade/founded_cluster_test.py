"""Checks that a cluster that 0.8.0 has founded with three controllers keeps its stored defaults.

``python tests/system/upgrade/founded_cluster_test.py`` wrote the archive, with ``PYTHONPATH=tests``
and the wheel of 0.8.0.
"""

import tempfile
from pathlib import Path

import pabal
from support.archives import unpack
from system.broker.replication_defaults_test import MINIMUM, minimum_of, replica_count
from system.upgrade.default_settings_test import FOLDER, SIZES
from system.upgrade.write import pack


def servers(directory, settings):
    """Unlike other clusters in a process, these have no replication factor in their files."""
    return pabal.Cluster(3, data_dir=directory, like_kafka=True, config=SIZES | settings)


def write(directory):
    with servers(directory, {"pabal.new.cluster.replicated": True}) as cluster:
        cluster.create_topic("orders", config={"retention.ms": -1}).write(["tea"])
    pack(directory, FOLDER, "founded")


def stored(folder):
    return unpack(FOLDER / "founded.tar.xz", folder) / "founded"


def test_a_new_topic_gets_the_stored_number_of_copies(tmp_path):
    with servers(stored(tmp_path), {}) as cluster, cluster.admin() as admin:
        assert cluster.topic("orders").read().values == ["tea"]
        admin.create_topic("payments")
        assert (replica_count(admin, "payments"), minimum_of(admin, "payments")) == (3, 2)


def test_a_minimum_above_the_registered_one_is_stored(tmp_path):
    with servers(stored(tmp_path), {MINIMUM: 3}) as cluster, cluster.admin() as admin:
        assert admin.describe_configs("broker", "")[MINIMUM].value == "3"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary))
