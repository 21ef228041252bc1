"""Clients outlast restarts, idle connections, and the limits of hosted services."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import pabal
from pabal import errors
from pabal._client.requests.topic_policy import create_as_allowed
from support.clients_world import eventually

MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster():
    with pabal.Cluster(brokers=3) as running, running.admin() as admin:
        admin.create_topic("orders", replicas=[[2]])
        yield running


CALLS = {
    "Metadata": lambda admin: admin.describe_topic("orders").name,
    "ListOffsets": lambda admin: admin.list_offsets("orders"),
    "DescribeConfigs": lambda admin: admin.describe_configs("topic", "orders"),
    "FindCoordinator": lambda admin: admin.list_group_offsets("tills"),
    "ListGroups": lambda admin: admin.list_groups(),
}


@pytest.mark.parametrize("api", CALLS)
def test_a_call_outlasts_closed_connections(cluster, api):
    with pabal.Admin(cluster) as admin, cluster.lose_response(api, times=4):
        assert CALLS[api](admin) == CALLS[api](admin)


@pytest.mark.parametrize(
    ("api", "error"), [("Metadata", "LeaderNotAvailable"), ("ListOffsets", "RequestTimedOut")]
)
def test_a_call_outlasts_retriable_answers(cluster, api, error):
    with pabal.Admin(cluster) as admin, cluster.fail(api, error=error, times=3):
        assert "orders" in admin.list_topics()
        assert CALLS[api](admin) == CALLS[api](admin)


def test_a_call_waits_for_a_leader(cluster):
    cluster.broker(2).stop()
    with pabal.Admin(cluster, client_id="waiting") as admin, ThreadPoolExecutor(1) as pool:
        listing = pool.submit(admin.list_offsets, "orders")
        eventually(lambda: len(cluster.requests("Metadata", client_id="waiting")) > 3)
        cluster.broker(2).start()
        assert listing.result() == {("orders", 0): 0}


@pytest.mark.parametrize(("limit", "is_replaced"), [(100, True), (-1, False)])
@pytest.mark.parametrize("kind", [pabal.Admin, pabal.Producer])
def test_an_idle_connection_is_replaced(cluster, kind, limit, is_replaced):
    name = f"{kind.__name__}{limit}"
    with kind(cluster, client_id=name, connections_max_idle_ms=limit) as client:
        connections = []
        for idle_seconds in (0, 0.15):
            time.sleep(idle_seconds)
            if kind is pabal.Admin:
                client.list_topics()
            else:
                client.send("idle", b"tea", partition=0).result()
            connections.append(len(cluster.requests("ApiVersions", client_id=name)))
    assert (connections[1] > connections[0]) == is_replaced


def test_an_existing_topic_needs_no_right_to_read_its_settings():
    with pabal.Cluster(security=pabal.Security(tls=False, users=["till"])) as secured:
        secured.allow("till", "create", "write", topic="orders")
        with pabal.Admin(**secured.client_settings("till")) as admin:
            for _ in range(2):
                admin.create_topic("orders", retention="7d", exist_ok=True)
            assert admin.list_topics() == ["orders"]


def test_a_policy_costs_an_internal_topic_only_its_tuning(caplog):
    def create(config):
        if config.get("segment.bytes", 50 * MIB) < 50 * MIB:
            raise errors.PolicyViolationError
        if config.get("max.message.bytes", MIB) > 8 * MIB:
            raise errors.InvalidConfigError
        created.append(config)

    created = []
    wish = {"cleanup.policy": "compact", "segment.bytes": MIB, "max.message.bytes": 64 * MIB}
    create_as_allowed(create, "state", wish)
    assert created == [{"cleanup.policy": "compact", "max.message.bytes": 8 * MIB}]
    assert "so topic state has 8388608" in caplog.text
    with pytest.raises(errors.PolicyViolationError):
        create_as_allowed(create, "state", wish, chosen=["segment.bytes"])


def test_a_token_whose_expiry_is_in_milliseconds_is_renewed(cluster):
    def token():
        expiries.append(int(time.time() * 1000) + 200)
        return "token", expiries[-1]

    expiries = []
    servers = cluster.bootstrap_servers
    with pabal.Admin(servers, security_protocol="SASL_PLAINTEXT", token_callback=token):
        eventually(lambda: len(expiries) > 1)
