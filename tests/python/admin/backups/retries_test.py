"""Requests to the store and to brokers that fail, hang or are throttled."""

import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import pabal
from pabal._client import requests
from pabal._client.requests import sending
from pabal._client.requests.counting import Mark, count_thoroughly
from pabal.admin._backups import BackupError
from python.admin.backups.contents import PATIENCE, committed, records, values
from python.admin.links.clusters import small_cluster


def commit(cluster, group, offset, topic="orders"):
    with cluster.admin() as admin:
        admin.alter_group_offsets(group, {(topic, 0): offset})


@pytest.mark.parametrize(
    ("fault", "times"), [(503, 4), (429, 4), (409, 2), ("lose", 4), ("hang", 1)]
)
def test_a_request_to_the_store_is_repeated(shop, empty, bucket, fault, times):
    tries = Counter()

    def fail(request):
        tries[request] += 1
        return fault if "/data/" in request.key and tries[request] <= times else None

    bucket.fault, timeout = fail, 4 if fault == "hang" else PATIENCE
    assert pabal.backup(shop, bucket.backups, timeout=timeout).number == 1
    pabal.restore(bucket.backups, empty, timeout=timeout)
    assert records(empty, "orders") == records(shop, "orders")


def test_a_refusal_is_not_repeated_and_an_outage_ends_the_run(shop, bucket):
    bucket.fault = lambda _: 403
    with pytest.raises(BackupError, match="refuses access"):
        pabal.backup(shop, bucket.backups)
    assert len(bucket.requests) == 1
    bucket.fault = lambda _: 503
    with pytest.raises(BackupError, match="503 Service Unavailable"):
        pabal.backup(shop, bucket.backups, timeout=2)


@pytest.mark.parametrize("expired", [0, 3])
def test_a_run_that_was_cut_off_does_not_send_its_objects_again(shop, empty, bucket, expired):
    shop.create_topic("films").write([os.urandom(400_000) for _ in range(40)])
    bucket.fault = lambda request: 403 if request.key.endswith(".json") else None
    with pytest.raises(BackupError):
        pabal.backup(shop, bucket.backups)
    shop.topic("films").write([b"new"])
    with shop.admin() as admin:
        admin.delete_records({("films", 0): expired})
    bucket.fault, bucket.requests = lambda _: None, []
    pabal.backup(shop, bucket.backups)
    assert sum(request.size_bytes for request in bucket.requests) < (5e6 if expired else 1e4)
    pabal.restore(bucket.backups, empty)
    assert records(empty, "films") == records(shop, "films")


@pytest.mark.slow
def test_any_response_of_a_broker_may_be_lost(shop, empty, folder):
    commit(shop, "billing", 2)
    pabal.backup(shop, folder, client_id="job")
    pabal.restore(folder, empty, client_id="job")
    for cluster in (shop, empty):
        for name in {request.name for request in cluster.requests(client_id="job")}:
            for skip in range(2 if name == "CreateTopics" else 1):  # The first only validates.
                empty.delete_topic("orders")
                with cluster.lose_response(name, times=2, skip=skip, client_id="job"):
                    pabal.backup(shop, folder, client_id="job", full=True)
                    pabal.restore(folder, empty, client_id="job")
                assert (empty.topic("orders").count(), empty.group("billing").lag) == (3, 1), name


@pytest.mark.slow
def test_the_successor_of_a_silent_leader_is_asked(folder):
    with small_cluster(2) as cluster, cluster.admin() as admin:
        admin.create_topic("orders", replicas=[[1, 0]])
        cluster.topic("orders").write([b"tea"])
        cluster.delay_response("Fetch", 600, broker=1, client_id="job")
        with ThreadPoolExecutor() as pool:
            run = pool.submit(pabal.backup, cluster, folder, timeout=8, client_id="job")
            cluster.wait_until(lambda: cluster.requests("Fetch", client_id="job"))
            with closing(requests.Client(cluster.bootstrap_servers)) as client:
                requests.replicas.reassign(client, {("orders", 0): [0]})
            assert run.result().size_bytes > 0


def test_a_fetch_without_partitions_is_repeated_after_its_pause(shop, folder, monkeypatch):
    decode, pauses = sending.decode, []

    def throttled(*arguments):
        response = decode(*arguments)
        if pauses and "sessionId" in response:
            response |= {"responses": [], "throttleTimeMs": pauses.pop()}
        return response

    monkeypatch.setattr(sending, "decode", throttled)
    pauses.append(2100)
    assert pabal.backup(shop, folder, timeout=2).size_bytes > 0
    with shop.producer(transactional_id="till") as till, till.transaction():
        till.send("orders", b"cake")
    commit(shop, "billing", 0)
    shop.wait_until(lambda: shop.topic("orders").offsets() == ((0, 5),))
    pauses.append(10)
    assert (shop.group("billing").lag, pauses) == (4, [])


@pytest.mark.slow
def test_the_pauses_of_a_quota_may_exceed_the_timeout(folder):
    with small_cluster(config={"quota.window.num": 2}) as cluster, cluster.admin() as admin:
        cluster.create_topic("films").write([os.urandom(600_000) for _ in range(2)])
        admin.alter_quotas({"client-id": "job"}, {"consumer_byte_rate": 1.5e5})
        assert pabal.backup(cluster, folder, timeout=2, client_id="job").size_bytes > 1_200_000


@pytest.mark.exhaustive
@pytest.mark.reference
def test_a_kafka_with_a_quota_is_backed_up_and_counted(kafka, empty, folder):
    settings = {"quota.window.num": "3", "offsets.topic.num.partitions": "1"}
    with kafka.broker(settings) as broker, pabal.Admin(broker.bootstrap_servers) as admin:
        servers = broker.bootstrap_servers
        admin.create_topic("films")
        pabal.Cluster.connect(servers).topic("films").write(
            [os.urandom(20_000) for _ in range(200)]
        )
        admin.alter_group_offsets("critics", {("films", 0): 0})
        wanted = records(broker, "films")
        admin.alter_quotas({"client-id": None}, {"consumer_byte_rate": 6e5})
        pabal.backup(servers, folder)
        with closing(requests.Client(servers)) as client:
            topic = requests.topics.describe(client, "films")
            mark, leaders = (
                Mark("films", 0, 0, topic.id),
                {("films", 0): topic.partitions[0].leader},
            )
            assert count_thoroughly(client, leaders, {mark: 200}, 0)[mark].records == 200
    pabal.restore(folder, empty)
    assert records(empty, "films") == wanted


@pytest.mark.parametrize("full", [False, True])
def test_a_damaged_partition_keeps_its_previous_copy(shop, empty, folder, full):
    shop.create_topic("mails").write([b"saved"])
    pabal.backup(shop, folder)
    for name in ("mails", "mails", "orders"):
        shop.topic(name).write([b"new"])
    commit(shop, "sender", 3, "mails")
    shop.broker(0).damage("mails", offset=1)
    problem = "mails-0 cannot be read, .* those of backup 1"
    with pytest.raises(BackupError, match=problem):
        pabal.backup(shop, folder, full=full)
    with pytest.warns(RuntimeWarning, match=problem):
        pabal.restore(folder, empty)
    assert (values(empty, "mails"), committed(empty, "sender", "mails")) == ([b"saved"], 1)
    assert records(empty, "orders") == records(shop, "orders")


@pytest.mark.slow
def test_groups_without_a_coordinator_keep_their_previous_offsets(empty, folder):
    with small_cluster(3, config={"offsets.topic.replication.factor": 1}) as cluster:
        cluster.create_topic("orders").write([b"tea"] * 2)
        for group in "abc":
            commit(cluster, group, 1)
        pabal.backup(cluster, folder)
        for group in "abc":
            commit(cluster, group, 2)
        cluster.broker(2).stop()
        with pytest.raises(BackupError, match=r"__consumer_offsets-\d cannot be read"):
            pabal.backup(cluster, folder, timeout=3)
        with pytest.warns(RuntimeWarning, match=r"__consumer_offsets-\d cannot be read"):
            pabal.restore(folder, empty)
    assert sorted(committed(empty, group, "orders") for group in "abc") == [1, 2, 2]
