"""Causes each loss of docs/guides/recovery.md on real servers, and types the page's commands."""

import re
import shlex
import shutil
from contextlib import suppress

import confluent_kafka
import pytest

import pabal
from pabal._cli.cli import main
from support import damage
from support.clients_world import eventually
from support.ledger import Ledger
from support.manual import blocks, matches, read_page

SECTIONS = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", read_page("guides/recovery"), re.M))
del SECTIONS["Two of three disks are lost"]  # lost_majority_test.py follows it.
# The disk of the machine that runs the tests may be full.
FULL_DISK = re.compile(r".*free in .*\n.*\n")


class Operator:
    def __init__(self, cluster, section, capsys):
        self.unread = blocks(section, "console")
        self._cluster = cluster
        self._capsys = capsys

    def follow(self):
        """Types the next block. The check is repeated until it prints what the page shows."""
        for step in self.unread.pop(0).split("$ pabal ")[1:]:
            command, _, shown = step.partition("\n")
            if command == "cluster check":
                with suppress(AssertionError):
                    eventually(lambda shown=shown: matches(shown, self.run("cluster check")))
            printed = self.run(command)
            assert matches(shown, printed), printed

    def run(self, command):
        status = main([*shlex.split(command), "-b", self._cluster.bootstrap_servers])
        printed, errors = self._capsys.readouterr()
        assert status == ("problem  " in printed), errors
        return FULL_DISK.sub("", printed)


def orders_on(cluster, replicas, **config):
    with cluster.admin() as admin:
        admin.create_topic("orders", replicas=[replicas], config=config)
    ledger = Ledger(cluster.bootstrap_servers, "orders")
    write_ten(ledger)
    return ledger


def write_ten(ledger):
    for _ in range(10):
        ledger.write([None])


def assert_on_disks(cluster, ledger):
    cluster.wait_until_in_sync()
    assert ledger.read() == ledger.expected
    for replica in cluster.topic("orders").partition(0).replicas:
        folder = cluster.broker(replica).directory / "orders-0"
        assert damage.stored_values(folder) == ledger.values()


def missing_file(cluster, operator):
    ledger, broker = orders_on(cluster, [0, 1, 2]), cluster.broker(0)
    broker.stop()
    damage.spoil(damage.files(broker.directory / "orders-0")[0], "deleted")
    broker.start()
    operator.follow()
    assert_on_disks(cluster, ledger)


def lost_disk(cluster, operator):
    ledger = orders_on(cluster, [2, 1, 0])
    cluster.broker(2).kill()
    operator.follow()
    assert "no leader" not in operator.run("cluster check")
    cluster.broker(2).lose_disk()
    cluster.start()
    operator.follow()
    assert_on_disks(cluster, ledger)


def no_leader(cluster, operator):
    behind, last = cluster.add_broker(), cluster.add_broker()
    ledger = orders_on(cluster, [2, 1])
    behind.stop()
    cluster.topic("orders").write(["only on broker 2"])
    last.kill()
    behind.start()
    operator.follow()
    operator.follow()
    last.lose_disk()
    last.start()
    assert_on_disks(cluster, ledger)


def return_with_an_old_disk(cluster):
    """Broker 2 leads with ten of twenty records, and broker 1, which has all, is down."""
    whole, restored = cluster.add_broker(), cluster.add_broker()
    ledger = orders_on(cluster, [2, 1])
    restored.pause()
    copy = shutil.copytree(restored.directory, cluster.data_dir / "copy")
    restored.resume()
    write_ten(ledger)
    with cluster.admin() as admin:
        cluster.wait_until(
            lambda: admin.describe_log_dirs([1])[1][0].logs["orders", 0].high_watermark == 20
        )
    whole.stop()
    restored.stop()
    damage.put_back(copy, restored.directory)
    restored.start()
    cluster.wait_until(lambda: cluster.topic("orders").partition(0).leader == restored.id)
    return ledger


def different_records(cluster, operator):
    ledger = return_with_an_old_disk(cluster)
    cluster.topic("orders").write(["tea", "coffee"])
    cluster.start()
    operator.follow()
    assert "contradicts the leader" in operator.run("cluster log-dirs --offsets")
    operator.follow()
    assert_on_disks(cluster, ledger)
    (aside,) = cluster.broker(2).directory.glob("orders-0.*-removed-stray")
    assert damage.stored_values(aside)[-2:] == [b"tea", b"coffee"]


def no_intact_copy(cluster, operator):
    ledger = orders_on(cluster, [0])
    cluster.broker(0).damage("orders", offset=4)
    operator.follow()
    ledger.write()
    with pytest.raises(confluent_kafka.KafkaException, match="INVALID_MSG"):
        ledger.read()
    operator.follow()
    del ledger.expected[0][4]
    assert_on_disks(cluster, ledger)


def deleted_topic(cluster, operator):
    ledger = orders_on(cluster, [0])
    operator.run("topic delete orders")
    operator.follow()
    assert_on_disks(cluster, ledger)


def sick_server(cluster, operator):
    ledger = orders_on(cluster, [2, 0, 1])
    with cluster.stall_disk(2):
        operator.follow()
        write_ten(ledger)
    assert_on_disks(cluster, ledger)


# With the number of controllers. Only brokers that are none can be down two at a time.
INCIDENTS = {
    "A file or folder is damaged or missing": (3, missing_file),
    "A server is sick": (3, sick_server),
    "A disk is lost": (3, lost_disk),
    "A partition has no leader": (1, no_leader),
    "Replicas have different records": (1, different_records),
    "No replica has a record intact": (1, no_intact_copy),
    "A topic was deleted": (1, deleted_topic),
}


@pytest.mark.parametrize("title", SECTIONS)
def test_the_page_leads_out_of_each_loss(title, capsys):
    controllers, incident = INCIDENTS[title]
    config = {
        **damage.SMALL_SEGMENTS,
        "offsets.topic.num.partitions": 1,
        "auto.create.topics.enable": False,
        "pabal.deleted.topics.retention.ms": 3_600_000,
    }
    with pabal.Cluster(controllers, isolation="process", config=config) as cluster:
        operator = Operator(cluster, SECTIONS[title], capsys)
        incident(cluster, operator)
        assert not operator.unread


def test_a_leader_with_an_old_disk_gives_way_by_itself_if_it_has_written_nothing():
    with pabal.Cluster(isolation="process") as cluster:
        ledger = return_with_an_old_disk(cluster)
        cluster.start()
        assert_on_disks(cluster, ledger)


@pytest.mark.parametrize("how", ["deleted", "cut", "flipped"])
def test_an_only_replica_takes_a_copy_of_its_damaged_segment_back(how):
    with pabal.Cluster(isolation="process", config=damage.SMALL_SEGMENTS) as cluster:
        ledger, broker = orders_on(cluster, [0]), cluster.broker(0)
        broker.stop()
        segment = damage.files(broker.directory / "orders-0")[1]
        copy = segment.read_bytes()
        damage.spoil(segment, how)
        broker.start()
        with pytest.raises(pabal.errors.CorruptMessageError):
            cluster.topic("orders").read()
        broker.stop()
        segment.write_bytes(copy)
        broker.start()
        assert_on_disks(cluster, ledger)
