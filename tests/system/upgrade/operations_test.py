"""Checks that resized clusters, killed balancing, queues and background clusters go on.

``python tests/system/upgrade/operations_test.py`` wrote the samples, with ``PYTHONPATH=tests`` and
the build of ``ca39ea2``.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import pabal
from pabal.balancing import cancel_moves
from support.kafka import free_ports
from system.upgrade.listing import KEPT, PATIENCE, opened
from system.upgrade.shares_test import SMALL, extract
from system.upgrade.write import pack

FOLDER = Path(__file__).parent / "operations"
RACKS = ["a", "b"]
OWN_THROTTLE = {"leader.replication.throttled.replicas": "0:7"}
QUEUE = {
    "tries": 2,
    "retry_delay": 0.01,
    "max_retry_delay": 0.02,
    "dead_letters": True,
    "isolation_level": "read_committed",
}
PABAL = (sys.executable, "-m", "pabal")


def write_resized(directory, controller=0):
    """Brokers 2 and 3 were added, and 3 and 0, the active controller, were removed."""
    with pabal.Cluster(2, racks=RACKS, data_dir=directory, config=SMALL) as cluster:
        while (active := cluster.controller()).id != controller:
            active.restart()
        cluster.create_topic("orders")
        with cluster.producer() as producer:
            producer.send("orders", "tea")
        cluster.add_broker(rack="c")
        cluster.add_broker(rack="c")
        cluster.remove_broker(3)
        cluster.remove_broker(0)


def write_resized_without_election(directory):
    """The same under one controller, so ``quorum-state`` still has the first voters."""
    write_resized(directory, controller=1)


def write_balancing(directory):
    """``pabal balance`` was killed while it copied a partition at one byte a second."""
    with pabal.Cluster(data_dir=directory, config=SMALL) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders", config=OWN_THROTTLE)
        with cluster.producer() as producer:
            producer.send_many("orders", [bytes(500_000)] * 10)
        cluster.add_broker()
        words = f"--topic orders --replication-factor 2 --throttle 1 -b {cluster.bootstrap_servers}"
        with subprocess.Popen([*PABAL, "balance", *words.split()]) as run:
            cluster.wait_until(admin.list_partition_reassignments)
            run.kill()


def write_queue(directory):
    """One dead letter was sent back and then accepted, and a second one waits."""
    with (
        pabal.Cluster(data_dir=directory, config=SMALL) as cluster,
        cluster.producer() as producer,
    ):
        producer.send("mails", "to ann").result()
        with cluster.queue("mails", group="senders", **QUEUE) as queue:
            queue.poll(PATIENCE)[0].reject("mailbox full")
            assert queue.redrive() == 1
            queue.poll(PATIENCE)[0].accept()
            producer.send("mails", "to bob", key="bob", headers={"trace": b"7"}).result()
            queue.poll(PATIENCE)[0].reject("no such address")


def write_background(directory):
    """A stopped cluster of ``pabal cluster up``, with its paths made relative."""
    settings = " ".join(f"-c {name}={value}" for name, value in SMALL.items())
    command(directory, f"cluster up shop --brokers 1 -p 0 --racks a {settings}")
    try:
        with pabal.Producer(bootstrap_servers=address_in(directory)) as producer:
            producer.send("orders", "tea")
    finally:
        command(directory, "cluster down shop")
    folder = directory / "pabal" / "shop"
    for path in (folder / "cluster.json", *folder.glob("broker-0.*")):
        path.write_text(path.read_text().replace(str(directory), "."))


def command(state, words):
    environment = {**os.environ, "XDG_STATE_HOME": str(state)}
    subprocess.run([*PABAL, *words.split()], env=environment, check=True, timeout=2 * PATIENCE)


def address_in(state):
    (broker,) = json.loads((state / "pabal/shop/cluster.json").read_text())["brokers"]
    return f"127.0.0.1:{broker['port']}"


def first_order(servers):
    with pabal.Consumer(
        "orders", bootstrap_servers=servers, auto_offset_reset="earliest"
    ) as consumer:
        return consumer.poll(PATIENCE)[0].value


def throttles(admin):
    return {
        name: entry.value
        for kind, which in (("topic", "orders"), ("broker", 0), ("broker", 1))
        for name, entry in admin.describe_configs(kind, which).items()
        if "throttled" in name and entry.source == kind
    }


@pytest.mark.parametrize("name", ["resized", "resized_without_election"])
def test_a_resized_cluster_has_its_brokers_and_uses_no_id_again(tmp_path, name):
    directory = extract(FOLDER / f"{name}.tar.xz", tmp_path)
    with pabal.Cluster(2, racks=RACKS, data_dir=directory, config=KEPT) as cluster:
        assert {one.id: one.rack for one in cluster.brokers} == {1: "b", 2: "c"}
        cluster.add_broker(rack="d")
    with pabal.Cluster(2, racks=RACKS, data_dir=directory, config=KEPT) as cluster:
        assert {one.id: one.rack for one in cluster.brokers} == {1: "b", 2: "c", 4: "d"}
        assert first_order(cluster.bootstrap_servers) == b"tea"


@pytest.mark.parametrize("cancels", [False, True])
def test_the_moves_and_throttles_of_a_killed_run_are_taken_over(tmp_path, cancels):
    directory = extract(FOLDER / "balancing.tar.xz", tmp_path)
    with pabal.Cluster(data_dir=directory, config=KEPT) as cluster, cluster.admin() as admin:
        assert len(throttles(admin)) == 4
        if cancels:
            assert cancel_moves(admin) == 1
        else:
            with pytest.warns(RuntimeWarning, match="an earlier run was killed"):
                cluster.balance()
        cluster.wait_until(lambda: throttles(admin) == OWN_THROTTLE)
        assert not admin.list_partition_reassignments()
        assert len(admin.describe_topic("orders").partitions[0].replicas) == (1 if cancels else 2)


def test_a_queue_keeps_its_settings_and_sends_each_dead_letter_back_once(tmp_path):
    with opened(extract(FOLDER / "queue.tar.xz", tmp_path)) as cluster:
        for other in ({"tries": 3}, {"retry_delay": 1}, {"dead_letters": False}):
            with pytest.raises(pabal.errors.InvalidConfigError, match="conflicts"):
                cluster.queue("mails", group="senders", **other)
        with cluster.queue("mails", group="senders", **QUEUE) as queue:
            assert queue.redrive() == 1
            (job,) = queue.poll(PATIENCE)
            assert (job.key, job.value, dict(job.headers)) == (b"bob", b"to bob", {"trace": b"7"})
            job.reject()
            assert (queue.redrive(), queue.redrive()) == (1, 0)


def test_the_position_of_sent_dead_letters_becomes_receipts(tmp_path):
    with opened(extract(FOLDER / "queue.tar.xz", tmp_path)) as cluster:
        assert cluster.group("senders").redrive() == 1
        cluster.group("dlq.senders.redrive.senders").delete()
        assert cluster.group("senders").redrive() == 0
        with cluster.consumer("dlq.senders", "dlq.senders.redriven") as reader:
            records = list(reader.read())
        first, second = (one.timestamp for one in records if one.topic == "dlq.senders")
        assert [(one.key.decode(), one.value) for one in records if one.topic != "dlq.senders"] == [
            (f"mails/0/0/{first}/senders", b""),
            (f"mails/0/2/{second}/senders", b""),
        ]


def test_a_background_cluster_comes_up_again(tmp_path):
    state = extract(FOLDER / "background.tar.xz", tmp_path)
    path = state / "pabal/shop/cluster.json"
    stored = json.loads(path.read_text())
    (broker,) = stored["brokers"]
    # The sample's process and ports may belong to another program here.
    broker.update(directory=str(state / broker["directory"]), pid=0)
    broker["port"], broker["controller_port"] = free_ports(2)
    path.write_text(json.dumps(stored))
    command(state, "cluster up shop")
    try:
        assert first_order(address_in(state)) == b"tea"
        with pabal.Admin(address_in(state)) as admin:
            assert [one.rack for one in admin.describe_cluster().brokers] == ["a"]
    finally:
        command(state, "cluster down shop")


if __name__ == "__main__":
    FOLDER.mkdir()
    for write in (
        write_resized,
        write_resized_without_election,
        write_balancing,
        write_queue,
        write_background,
    ):
        with tempfile.TemporaryDirectory() as temporary:
            write(Path(temporary))
            for reserve in Path(temporary).rglob(".reserve"):  # Large, and made anew at a start.
                reserve.unlink()
            pack(Path(temporary), FOLDER, write.__name__.removeprefix("write_"))
