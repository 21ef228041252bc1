"""A new topic has no records of a deleted one, whose folder cannot be renamed or removed."""

import shutil
import subprocess
from contextlib import contextmanager, suppress

import pytest

import pabal

pytestmark = pytest.mark.slow


def run_or_skip(*command):
    if not shutil.which(command[0]) or subprocess.run(command, check=False).returncode != 0:
        pytest.skip(f"NOT TRIED: this user or file system refuses {command[0]}")


def store_orders(data):
    with pabal.Cluster(data_dir=data) as cluster:
        cluster.create_topic("orders").write(["tea", "coffee"])


@pytest.fixture
def image(tmp_path):
    """A cluster's folder in the lower layer of an overlayfs, which refuses to rename its parts."""
    store_orders(tmp_path / "lower" / "data")
    for name in ("upper", "work", "container"):
        (tmp_path / name).mkdir()
    layers = ",".join(f"{name}dir={tmp_path / name}" for name in ("lower", "upper", "work"))
    container = tmp_path / "container"
    run_or_skip("mount", "-t", "overlay", "-o", f"{layers},redirect_dir=off", "none", container)
    yield container / "data"
    subprocess.run(["umount", "--lazy", container], check=True)


@contextmanager
def immutable(folder):
    run_or_skip("chattr", "+i", folder)
    try:
        yield
    finally:
        subprocess.run(["chattr", "-i", folder], check=True)


def assert_only_new_record(data):
    with pabal.Cluster(data_dir=data) as cluster:
        assert cluster.topic("orders").read().values == ["mate"]


@pytest.mark.parametrize("retention", [0, 3_600_000])
def test_a_folder_of_an_image_is_removed_in_place(image, retention):
    config = {"pabal.deleted.topics.retention.ms": retention}
    with pabal.Cluster(data_dir=image, config=config) as cluster:
        orders = cluster.create_topic("orders", replace=True)
        orders.write(["mate"])
        assert orders.read().values == ["mate"]
    assert not any(b"coffee" in path.read_bytes() for path in image.rglob("*.log"))
    assert_only_new_record(image)


@pytest.mark.parametrize("restarts", [False, True])
def test_a_new_topic_waits_for_a_folder_that_cannot_be_removed(tmp_path, restarts):
    store_orders(tmp_path)
    with pabal.Cluster(data_dir=tmp_path) as cluster:
        broker = cluster.broker(0)
        with immutable(broker.directory / "orders-0"), cluster.admin() as admin:
            admin.delete_topic("orders")
            cluster.wait_until(lambda: "its space is not freed" in str(broker.log_tail()))
            with suppress(pabal.errors.RequestTimedOutError):  # It has no leader for now.
                admin.create_topic("orders", timeout=1)
            cluster.wait_until(
                lambda: "has the records of a deleted topic" in str(broker.log_tail())
            )
            cluster.create_topic("other").write(["alive"])
            if restarts:
                broker.kill()
        if restarts:
            broker.start()
        cluster.topic("orders").write(["mate"])
        assert cluster.topic("orders").read().values == ["mate"]
    assert_only_new_record(tmp_path)


def test_another_replica_leads_meanwhile(tmp_path):
    with pabal.Cluster(brokers=3, data_dir=tmp_path) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders").write(["tea"])
        with immutable(cluster.broker(0).directory / "orders-0"):
            admin.delete_topic("orders")
            admin.create_topic("orders", replicas=[[0, 1, 2]])
            cluster.topic("orders").write(["mate"])
        cluster.wait_until_in_sync(timeout=120)
        assert cluster.topic("orders").read().values == ["mate"]
