"""A topic that is deleted and undeleted gives librdkafka what it had acknowledged."""

import random
import shutil

import confluent_kafka
import pytest

import pabal
from pabal import errors
from python.health.inspection import findings
from support import damage
from support.clients_world import eventually
from support.ledger import PATIENCE, Ledger
from support.seed import SEED

RETENTION = "pabal.deleted.topics.retention.ms"
KEEPING = {
    RETENTION: 3_600_000,
    "auto.create.topics.enable": False,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    **damage.SMALL_SEGMENTS,
}


@pytest.fixture
def cluster():
    with pabal.Cluster(config=KEEPING) as started:
        yield started


@pytest.fixture
def admin(cluster):
    with cluster.admin() as connected:
        yield connected


def kept_folders(broker):
    return sorted(broker.directory.glob("*-deleted-stray"))


def delete(admin, name="orders"):
    """Also waits until the running brokers know."""
    admin.delete_topic(name)
    eventually(
        lambda: (
            not any(
                name == topic
                for own in admin.describe_log_dirs().values()
                for directory in own
                for topic, _ in directory.replicas
            )
        )
    )


def values(cluster, name="orders"):
    return [record.value for record in cluster.topic(name).read()]


def misses_everything(broker, moment):
    if moment == "before":
        broker.kill()


def misses_the_deletion(broker, moment):
    broker.kill() if moment == "before" else broker.start()


def misses_the_undeletion(broker, moment):
    if moment == "between":
        broker.stop()


def crashes(broker, _moment):
    broker.kill()
    broker.start()


def loses_its_folders(broker, _moment):
    for folder in kept_folders(broker):
        shutil.rmtree(folder)


def loses_segments(broker, _moment):
    for folder in kept_folders(broker):
        for segment in damage.files(folder)[-2:]:
            segment.unlink()


MISHAPS = [
    misses_everything,
    misses_the_deletion,
    misses_the_undeletion,
    crashes,
    loses_its_folders,
    loses_segments,
]


@pytest.mark.filterwarnings("ignore:orders-. ended at")
@pytest.mark.parametrize("rounds", [1, pytest.param(10, marks=pytest.mark.exhaustive)])
def test_records_return_whatever_happens_to_one_broker(rounds):
    chance = random.Random(SEED)
    config = {**KEEPING, "pabal.shards": 2, "log.flush.interval.messages": chance.choice([1, 1000])}
    with pabal.Cluster(3, config=config) as cluster, cluster.admin() as admin:
        admin.create_topic("orders", partitions=3, config={"retention.ms": -1})
        topic_id = admin.describe_topic("orders").id
        expected = [[], [], []]
        for mishap in chance.sample(MISHAPS * rounds, len(MISHAPS) * rounds):
            ledger = Ledger(cluster.bootstrap_servers, "orders", 3, transactional=True)
            ledger.expected = expected
            for aborts in (False, True, False):
                ledger.write(aborts=aborts)
            admin.delete_records({("orders", 0): expected[0].pop(0)[0] + 1})
            eventually(lambda ledger=ledger: ledger.read() == expected)
            victim = chance.choice(cluster.brokers)
            mishap(victim, "before")
            delete(admin)
            mishap(victim, "between")
            admin.undelete_topic("orders")
            cluster.start()
            cluster.wait_until_in_sync(timeout=PATIENCE)
            assert ledger.read() == expected, mishap.__name__
        assert admin.describe_topic("orders").id == topic_id
        assert admin.describe_configs("topic", "orders")["retention.ms"].value == "-1"
        copies = [damage.stored_values(broker.directory / "orders-1") for broker in cluster.brokers]
        assert copies[0] == copies[1] == copies[2]


def test_a_name_that_is_in_use_again_keeps_both_topics(cluster, admin):
    cluster.create_topic("orders").write([b"old"])
    delete(admin)
    cluster.create_topic("orders").write([b"new"])
    with pytest.raises(errors.TopicAlreadyExistsError, match="new_name"):
        admin.undelete_topic("orders")
    delete(admin)
    older, newer = admin.list_deleted_topics()
    with pytest.raises(errors.InvalidRequestError, match=f"{older.id}.*{newer.id}"):
        admin.undelete_topic("orders")
    admin.undelete_topic("orders", topic_id=older.id, new_name="x" * 249)
    admin.undelete_topic("orders")
    crashes(cluster.broker(0), "after")
    assert (values(cluster, "x" * 249), values(cluster)) == (["old"], ["new"])
    assert (admin.list_deleted_topics(), findings(admin)) == ([], {})


def test_the_loss_of_offsets_is_logged_once(cluster, admin, caplog):
    cluster.create_topic("orders", 3)
    delete(admin)
    admin.undelete_topic("orders", new_name="sales")
    assert caplog.text.count("topic sales is back, but any offsets of groups") == 1


def test_a_folder_that_cannot_be_kept_is_logged(cluster, admin):
    cluster.create_topic("orders").write([b"tea"])
    (cluster.broker(0).directory / "orders-0" / "pabal-deleted").mkdir()  # Blocks the note.
    delete(admin)
    eventually(lambda: "cannot keep a deleted partition" in "".join(cluster.broker(0).log_tail()))
    assert admin.list_deleted_topics() == []


def test_a_folder_that_missed_an_undeletion_is_not_taken_for_the_topic(cluster, admin):
    absent = cluster.add_broker()
    admin.create_topic("orders", replicas=[[0, absent.id]])
    cluster.topic("orders").write([b"tea"])
    delete(admin)
    absent.stop()
    admin.undelete_topic("orders")
    absent.start()
    absent.stop()
    cluster.topic("orders").write([b"coffee"])
    delete(admin)
    absent.start()
    loses_its_folders(cluster.broker(0), "between")
    with pytest.raises(errors.ReplicaNotAvailableError, match="lagged"):
        admin.undelete_topic("orders")


def test_two_topics_from_one_deleted_topic_stay_apart(cluster, admin):
    absent = cluster.add_broker()
    admin.create_topic("orders", replicas=[[0, absent.id]])
    # A follower that learns of the creation and the deletion together makes no folder.
    eventually((absent.directory / "orders-0").exists)
    delete(admin)
    eventually(lambda: kept_folders(absent))
    absent.stop()
    admin.undelete_topic("orders", new_name="peek")
    absent.start()
    eventually(admin.list_deleted_topics)
    admin.undelete_topic("orders")
    cluster.wait_until_in_sync()
    for name in ("orders", "peek"):
        cluster.topic(name).write([name])
        delete(admin, name)
    admin.undelete_topic("orders", new_name="third")
    assert values(cluster, "third") == ["orders"]


@pytest.mark.parametrize("hands_over", [False, True])
def test_an_open_transaction_is_aborted_and_named(cluster, admin, hands_over):
    admin.create_topic("orders", replicas=[[0, cluster.add_broker().id]])
    ledger = Ledger(cluster.bootstrap_servers, "orders")
    producer = confluent_kafka.Producer(ledger.client | {"transactional.id": "till"})
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    producer.produce("orders", b"aborted")
    assert producer.flush(PATIENCE) == 0
    ledger.write()
    delete(admin)
    producer.abort_transaction(PATIENCE)
    if hands_over:
        loses_segments(cluster.broker(0), "between")
    with pytest.warns(RuntimeWarning, match="transaction from offset 0 of orders-0"):
        admin.undelete_topic("orders")
    eventually(lambda: ledger.read() == ledger.expected)


def test_partitions_without_a_complete_replica_need_force(cluster, admin):
    absent = cluster.add_broker()
    admin.create_topic("orders", replicas=[[0], [absent.id]])
    ledger = Ledger(cluster.bootstrap_servers, "orders", 2)
    ledger.write()
    delete(admin)
    absent.stop()
    with pytest.raises(errors.ReplicaNotAvailableError, match=r"orders-1 .* start the brokers"):
        admin.undelete_topic("orders")
    with pytest.warns(RuntimeWarning, match="any records of orders-1"):
        admin.undelete_topic("orders", force=True)
    assert ledger.read() == [ledger.expected[0], []]


def test_a_loss_in_the_only_kept_folder_is_named(cluster, admin):
    cluster.create_topic("orders").write([b"tea"])
    delete(admin)
    loses_segments(cluster.broker(0), "between")
    with pytest.warns(RuntimeWarning, match="orders-0 ended at 1"):
        admin.undelete_topic("orders")


def test_the_files_go_when_their_time_is_up_also_after_a_restart(cluster, admin):
    cluster.create_topic("orders").write([b"tea"])
    delete(admin)
    crashes(cluster.broker(0), "between")
    assert findings(admin)["deleted-topic"].text.endswith("B of deleted topics: orders.")
    cluster.clock.advance("61m")
    eventually(lambda: not list(cluster.broker(0).directory.glob("orders-*")))
    with pytest.raises(errors.UnknownTopicOrPartitionError, match=RETENTION):
        admin.undelete_topic("orders")


def test_the_right_to_create_a_topic_opens_no_deleted_one():
    security = pabal.Security(users=["alice"], tls=False)
    with pabal.Cluster(config=KEEPING, security=security) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders").write([b"tea"])
        delete(admin)
        cluster.allow("alice", "all", topic="mine")
        admin.create_acls(pabal.Acl("alice", "describe", "cluster", "kafka-cluster"))
        with (
            cluster.admin(user="alice") as alice,
            pytest.raises(errors.ClusterAuthorizationFailedError, match="ALTER"),
        ):
            alice.undelete_topic("orders", new_name="mine")
