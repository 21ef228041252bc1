"""What a restored cluster has, and what a restore leaves alone."""

import shutil
from datetime import UTC, datetime, timedelta
from random import Random

import pytest
from confluent_kafka import Producer

import pabal
from pabal import _core
from pabal._client import requests
from pabal.admin._backups import BackupError, loading
from pabal.admin._backups.batch_runs import Run, abort_marker
from pabal.admin._backups.target import Target
from pabal.errors import ClusterAuthorizationFailedError, PolicyViolationError
from pabal.registry_client import RegistryClient
from python.admin.backups.contents import PATIENCE, committed, records, values
from python.admin.links.clusters import small_cluster
from support.kafka import free_ports


def settings_of(cluster, topic):
    client = requests.Client(cluster.bootstrap_servers)
    return requests.configs.values(client, "topic", [topic]).one()


def test_records_offsets_and_groups_return_on_each_of_more_brokers(shop, folder):
    mixed = shop.create_topic("mixed", 3)
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        with shop.producer(compression_type=codec, linger_ms=60_000) as producer:
            for number in range(10):
                producer.send("mixed", codec * 9, partition=number % 2, headers={"n": b"1"})
    with shop.admin() as admin:
        admin.delete_records({("mixed", 0): 7, ("mixed", 1): 25})  # Within a batch, and all.
    with shop.consumer("orders", group="billing") as consumer:
        next(consumer.read())
    assert pabal.backup(shop, folder).notes == ()
    with small_cluster(3, restore=folder) as restored:
        assert restored.group("billing").lag == 2
        restored.topic("mixed").leader(0).kill()
        restored.start()
        assert restored.topic("mixed").offsets() == mixed.offsets() == ((7, 25), (25, 25), (0, 0))
        assert records(restored, "mixed") == records(shop, "mixed")
        with restored.producer() as producer:
            assert producer.send("mixed", b"next", partition=1).result().offset == 25


def test_settings_return_with_the_defaults_that_decide_what_a_log_keeps(empty, folder):
    with small_cluster(2, config={"log.retention.ms": -1}) as source:
        source.create_topic("orders", config={"segment.bytes": 2**21, "min.insync.replicas": 2})
        pabal.backup(source, folder)
    assert "limited to 1" in str(pabal.restore(folder, empty))
    wanted = {"retention.ms": "-1", "segment.bytes": "2097152", "min.insync.replicas": "1"}
    assert wanted.items() <= settings_of(empty, "orders").items()


def test_an_open_transaction_is_aborted_and_returns_once_it_has_committed(shop, empty, folder):
    with shop.producer(transactional_id="till") as till:
        till.begin_transaction()
        till.send("orders", b"open").result()
        shop.topic("orders").write([b"behind"])
        pabal.backup(shop, folder)
        till.commit_transaction()
    pabal.backup(shop, folder)
    pabal.restore(folder, empty, number=1)
    assert values(empty, "orders")[3:] == [b"behind"]
    empty.delete_topic("orders")
    pabal.restore(folder, empty)
    assert values(empty, "orders")[3:] == [b"open", b"behind"]


def test_a_transaction_that_outlives_its_topic_is_not_split_in_silence(shop, folder):
    with shop.producer(transactional_id="till") as till:
        till.begin_transaction()
        till.send("orders", b"open").result()
        pabal.backup(shop, folder)
        shop.delete_topic("orders")
        with pytest.raises(BackupError, match="open transaction of till has written orders"):
            pabal.restore(folder, shop)
        till.commit_transaction()
    with shop.admin() as admin:
        shop.wait_until(lambda: "Complete" in admin.describe_transactions(["till"])["till"].state)
    with pytest.warns(RuntimeWarning, match="orders-0 are aborted, but may since have committed"):
        pabal.restore(folder, shop)


def test_a_queue_repeats_only_its_unfinished_jobs(shop, empty, folder):
    with shop.queue("orders", group="cooks", tries=7, retry_delay=0) as queue:
        tea, rice, soup = queue.poll(PATIENCE, 3)
        tea.release(), rice.accept(), soup.accept()
    pabal.backup(shop, folder)
    pabal.restore(folder, empty)
    jobs = []
    with empty.queue("orders", group="cooks") as queue:
        queue.run(lambda job: jobs.append((job.value, job.delivery_count)), until_empty=True)
    assert jobs == [(b"tea", 2)]
    client = requests.Client(empty.bootstrap_servers)
    limit = requests.configs.describe(client, "group", "cooks")["share.delivery.count.limit"]
    assert limit.value == "7"


def test_schemas_come_with_any_topic_and_no_id_gets_a_second_meaning(shop, empty, folder):
    registry = RegistryClient(shop.registry().url)
    saved = registry.register("saved", {"type": "int"}).id
    assert pabal.backup(shop, folder, topics="orders").topics == ("_schemas", "orders")
    lost = registry.register("lost", {"type": "long"}).id
    pabal.restore(folder, empty)
    restored = RegistryClient(empty.registry().url)
    assert "int" in restored.schema(saved).text
    assert restored.register("new", {"type": "string"}).id > lost
    shop.delete_topic("orders")
    assert pabal.restore(folder, shop, topics="orders").topics == ("orders",)


def test_no_group_is_ahead_of_its_log(shop, empty, folder):
    client = requests.Client(shop.bootstrap_servers)
    requests.group_offsets.commit(client, "hasty", {pabal.TopicPartition("orders", 0): 99})
    pabal.backup(shop, folder)
    pabal.restore(folder, empty)
    assert committed(empty, "hasty", "orders") == 3


def test_batches_of_any_size_get_right_checksums(shop, empty, folder):
    random = Random(0)
    with shop.producer() as producer:
        for size in [0, *range(4080, 4100), *[700_000] * 8]:  # Several fetches and two chunks.
            producer.send("orders", random.randbytes(size)).result(PATIENCE)
    pabal.backup(shop, folder)
    pabal.restore(folder, empty)
    assert records(empty, "orders") == records(shop, "orders")


def test_a_new_checksum_does_not_hide_damage():
    batch = bytearray(abort_marker(0, 0, (7, 0), 0))
    batch[-1] ^= 1
    _core.disown_batches(batch)
    with pytest.raises(ValueError, match="wrong checksum"):
        Run.of(bytes(batch), 0)


def test_retention_counts_from_the_restore(shop, folder, tmp_path):
    def write_old(cluster, topic):
        cluster.create_topic(topic, retention="1h")
        with cluster.producer() as producer:
            producer.send(topic, b"old", timestamp=datetime.now(UTC) - timedelta(days=30))

    write_old(shop, "clicks")
    pabal.backup(shop, folder)
    small_cluster(restore=folder, data_dir=tmp_path / "data").close()
    with small_cluster(data_dir=tmp_path / "data") as restored:
        write_old(restored, "witness")
        restored.clock.advance("50m")
        restored.wait_until(lambda: restored.topic("witness").offsets() == ((1, 1),))
        assert values(restored, "clicks") == [b"old"]
        restored.clock.advance("20m")
        restored.wait_until(lambda: restored.topic("clicks").offsets() == ((1, 1),))


class Sender:
    """An idempotent producer that keeps running while its cluster is replaced."""

    def __init__(self, port):
        settings = {"enable.idempotence": True, "reconnect.backoff.max.ms": 100, "log_level": 0}
        self.producer = Producer({"bootstrap.servers": f"127.0.0.1:{port}", **settings})
        self.errors = []

    def start(self, topic, value):
        self.producer.produce(topic, value, on_delivery=lambda error, _: self.errors.append(error))

    def send(self, topic, value):
        self.start(topic, value)
        assert self.producer.flush(PATIENCE) == 0
        assert not any(self.errors)


def test_a_producer_that_outlives_the_restore_loses_nothing(folder):
    (port,) = free_ports(1)
    with small_cluster(port=port) as lost:
        old = Sender(port)
        old.send("orders", b"saved")
        pabal.backup(lost, folder)
        old.send("orders", b"lost")
    old.start("orders", b"waiting")
    with small_cluster(port=port, restore=folder) as restored:
        old.send("orders", b"old")
        Sender(port).send("orders", b"new")
        assert values(restored, "orders") == [b"saved", b"waiting", b"old", b"new"]


def test_a_copy_of_a_servers_folder_repeats_no_producer_id(tmp_path):
    (port,) = free_ports(1)
    with small_cluster(data_dir=tmp_path / "data") as cluster:
        cluster.create_topic("orders")
    shutil.copytree(tmp_path / "data", tmp_path / "copy")
    with small_cluster(port=port, data_dir=tmp_path / "data"):
        old = Sender(port)
        old.send("before", b"x")
    with small_cluster(port=port, data_dir=tmp_path / "copy") as cluster:
        old.send("orders", b"old")
        Sender(port).send("orders", b"new")
        assert values(cluster, "orders") == [b"old", b"new"]


def test_a_lost_response_repeats_nothing_and_producers_wait(shop, empty, folder):
    pabal.backup(shop, folder)
    with empty.producer(client_id="early") as producer:

        def send_early():
            producer.send("orders", b"early")
            empty.wait_until(lambda: empty.requests("Produce", client_id="early"))

        empty.before("Produce", do=send_early, client_id="restorer")
        lost = empty.lose_response("Produce", client_id="restorer")
        pabal.restore(folder, empty, client_id="restorer")
    assert lost.fired
    assert values(empty, "orders") == [b"tea", b"rice", b"soup", b"early"]


def test_a_restore_outlasts_its_leader(shop, folder, monkeypatch):
    for _ in range(3):
        shop.topic("orders").write([b"more"])
        pabal.backup(shop, folder)
    monkeypatch.setattr(loading, "_REQUEST_BYTES", 1)
    with small_cluster(3) as target:
        kill = target.before("Produce", do=lambda: target.topic("orders").leader(0).kill(), skip=1)
        pabal.restore(folder, target)
        assert kill.fired
        with pytest.raises(BackupError, match=r"broker \d is down"):
            pabal.restore(folder, target)
        target.start()
        assert records(target, "orders") == records(shop, "orders")


def test_nothing_is_overwritten(shop, folder):
    shop.create_topic("mails")
    with shop.consumer("orders", group="billing") as consumer:
        list(consumer.read())
    pabal.backup(shop, folder)
    shop.delete_topic("orders")
    with pytest.raises(BackupError, match="already has mails"):
        pabal.restore(folder, shop)
    with shop.consumer("mails", group="billing") as consumer:
        list(consumer.read())
        with pytest.raises(BackupError, match="stop billing"):
            pabal.restore(folder, shop, topics="orders")
        assert list(shop.topics()) == ["mails"]
        assert pabal.restore(folder, shop, exclude="mails", groups=[]).groups == ()


def test_the_brokers_take_restored_batches_only_for_a_restore(shop, empty, folder, monkeypatch):
    pabal.backup(shop, folder)
    pabal.restore(folder, empty)
    monkeypatch.setattr(Target, "check", lambda *_: None)
    monkeypatch.setattr(Target, "create_topics", lambda _: None)
    for cluster in (shop, empty):
        with pytest.raises(PolicyViolationError, match="orders is not being restored"):
            pabal.restore(folder, cluster)


def test_the_topics_of_a_killed_restore_are_named(shop, empty, folder, monkeypatch):
    pabal.backup(shop, folder)
    monkeypatch.setattr(Target, "release_topics", lambda _: None)
    pabal.restore(folder, empty)
    with pytest.raises(BackupError, match="another restore has not finished orders"):
        pabal.restore(folder, empty)
    with pytest.raises(BackupError, match="a restore has not finished orders"):
        pabal.backup(empty, folder / "other")


def secured():
    users = {"ann": "ann's password"}
    return small_cluster(security=pabal.Security(tls=False, users=users, mechanism="PLAIN"))


def test_acls_and_quotas_return_and_passwords_are_named(empty, folder):
    with secured() as source, secured() as target:
        source.create_topic("orders")
        source.allow("ann", "read", topic="orders")
        with source.admin() as admin:
            admin.alter_quotas({"user": "ann"}, {"producer_byte_rate": 1e6})
            wanted = admin.describe_acls(), admin.describe_quotas()
        assert "passwords of these users are not saved: ann" in str(pabal.backup(source, folder))
        pabal.restore(folder, target)
        with target.admin() as admin:
            assert (admin.describe_acls(), admin.describe_quotas()) == wanted
        source.delete_topic("orders")
        assert "only with --acls" in str(pabal.restore(folder, source))
    assert "has no authorizer" in str(pabal.restore(folder, empty))


def test_a_user_with_few_rights_hears_what_is_missing(folder):
    with secured() as cluster, cluster.producer(transactional_id="till") as till:
        cluster.create_topic("orders")
        cluster.allow("ann", "all", topic="orders")
        login = cluster.client_settings("ann")
        servers = login.pop("bootstrap_servers")
        till.begin_transaction()
        till.send("orders", b"open").result()
        with pytest.raises(
            pabal.admin._backups.BackupError, match=r"may be cut, in orders-0 .* grant Read"
        ):
            pabal.backup(servers, folder, **login)
        assert "ACLs are not saved" in str(pabal.Backups(folder).list()[0])
        till.abort_transaction()
        cluster.delete_topic("orders")
        cluster.allow("ann", "describe", "describe_configs", cluster=True)
        with pytest.raises(ClusterAuthorizationFailedError, match="ALTER"):
            pabal.restore(folder, servers, **login)
