"""No call spends its deadline on a frozen broker, and none blames a healthy one."""

import itertools
import subprocess
import sys
import warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

import pabal
from pabal import errors
from pabal._client import requests
from pabal._client.requests import patience
from pabal.admin._admin import client_of
from support.clients_world import eventually

pytestmark = pytest.mark.slow

HOUR_MS = 3_600_000
PATIENT = {"request_timeout_ms": HOUR_MS, "socket_connection_setup_timeout_ms": HOUR_MS}
PLACES = [("orders", index) for index in range(3)]
# Each gets an admin client that is connected to the broker which freezes, and one of its groups.
CALLS = {
    "lag": (lambda admin, group: admin.group(group).lag, 3),
    "state": (lambda admin, group: admin.describe_group(group).state, "Empty"),
    "groups": (lambda admin, group: group in str(admin.list_groups()), True),
    "offsets": (lambda admin, _: sum(admin.list_offsets(PLACES).values()), 3),
    "topics": (lambda admin, _: "orders" in admin.list_topics(), True),
    "settings": (
        lambda admin, _: "retention.ms" in admin.describe_configs("topic", "orders"),
        True,
    ),
    "transactions": (lambda admin, _: admin.list_transactions(), []),
    "directories": (lambda admin, _: sorted(admin.describe_log_dirs()), [1, 2]),
    "write": (lambda admin, _: admin.create_topic("bills", replication_factor=2), None),
}


@pytest.fixture
def cluster():
    with pabal.Cluster(brokers=3) as running:
        orders = running.create_topic("orders", partitions=3)
        for index in range(3):
            orders.write(["tea"], partition=index)
        yield running


def group_on(cluster, broker):
    for name in map("tills-{}".format, itertools.count()):
        (group := cluster.group(name)).reset("orders", to="earliest")
        if group.coordinator == broker:
            return name


def test_calls_return_once_the_others_have_taken_over(cluster):
    group = group_on(cluster, 0)
    patient = {"default_api_timeout_ms": HOUR_MS, "request_timeout_ms": HOUR_MS}
    with ExitStack() as stack, ThreadPoolExecutor(len(CALLS)) as pool, warnings.catch_warnings():
        warnings.filterwarnings("ignore", "cannot list the log directories of broker 0")
        admins = {name: stack.enter_context(cluster.admin(**patient)) for name in CALLS}
        for admin in admins.values():
            admin.list_topics()
        cluster.broker(0).pause()
        stack.callback(cluster.broker(0).resume)
        results = {name: pool.submit(CALLS[name][0], admins[name], group) for name in CALLS}
        assert {name: result.result(120) for name, result in results.items()} == {
            name: expected for name, (_, expected) in CALLS.items()
        }


@pytest.mark.parametrize("frozen", [0, 1])
def test_new_clients_pass_over_a_frozen_broker(cluster, frozen):
    def read(**options):
        with pabal.Consumer(servers, "orders", **PATIENT, **options) as consumer:
            return len(list(itertools.islice(consumer, 3)))

    def send():
        with pabal.Producer(servers, delivery_timeout_ms=2 * HOUR_MS, **PATIENT) as producer:
            return [producer.send("bills", "tea", partition=at).result().offset for at in range(3)]

    cluster.create_topic("bills", partitions=3)
    group, servers = group_on(cluster, frozen), cluster.bootstrap_servers
    with ThreadPoolExecutor() as pool, ExitStack() as stack:
        cluster.broker(frozen).pause()
        stack.callback(cluster.broker(frozen).resume)
        reads = pool.submit(read, since="earliest"), pool.submit(read, group=group)
        assert pool.submit(send).result(40) == [0, 0, 0]
        assert [one.result(40) for one in reads] == [3, 3]


def test_the_command_passes_over_a_frozen_bootstrap_server(cluster):
    line = f"-m pabal consume orders -b {cluster.bootstrap_servers} --timeout 1h"
    settings = [f"-X{name.replace('_', '.')}={value}" for name, value in PATIENT.items()]
    cluster.broker(0).pause()
    printed = subprocess.check_output([sys.executable, *line.split(), *settings], timeout=40)
    assert printed.split() == [b"tea"] * 3


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_write_stops_waiting_for_a_broker_that_freezes_during_it(cluster, host):
    servers = cluster.bootstrap_servers.replace("127.0.0.1", host)
    with (
        pabal.Admin(servers, default_api_timeout_ms=HOUR_MS, request_timeout_ms=HOUR_MS) as admin,
        ThreadPoolExecutor() as pool,
        cluster.delay_response("CreateTopics", 3600) as fault,
        ExitStack() as stack,
    ):
        creation = pool.submit(admin.create_topic, "bills")
        eventually(lambda: fault.fired)
        cluster.broker(0).pause()
        stack.callback(cluster.broker(0).resume)
        with pytest.raises(errors.BrokerNotAvailableError, match="may still take effect"):
            creation.result(40)
        assert "orders" in admin.list_topics()


def test_a_slow_write_goes_on_under_another_name_of_its_broker(cluster):
    servers = cluster.bootstrap_servers.replace("127.0.0.1", "localhost")
    with pabal.Admin(servers) as admin, cluster.delay_response("CreateTopics", 4) as fault:
        admin.create_topic("bills")
    assert fault.fired == 1


def test_a_new_client_reaches_brokers_that_are_only_slow(cluster):
    with cluster.delay_response("ApiVersions", 2.5), cluster.producer() as producer:
        assert producer.send("orders", "tea").result().offset == 1


def test_a_call_that_runs_out_of_time_names_the_frozen_broker(cluster):
    group = group_on(cluster, 0)
    with cluster.admin() as admin:
        described = admin.describe_group(group)
        cluster.delay_clients(3600, broker=1)
        with pytest.raises(errors.KafkaError, match=cluster.broker(1).address):
            requests.lag.of_group(client_of(admin).within(3), described)


def test_a_broker_that_is_only_slow_gets_all_the_time(cluster, monkeypatch):
    monkeypatch.setattr(patience, "BRIEF_SECONDS", 0.1)
    with cluster.admin() as admin:
        with cluster.delay_response("ListOffsets", 1):
            assert sum(admin.list_offsets(PLACES).values()) == 3
        with cluster.delay_response("CreateTopics", 1) as fault:
            admin.create_topic("bills")
        assert fault.fired == 1
