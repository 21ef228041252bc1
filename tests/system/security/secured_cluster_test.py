"""`pabal.Cluster` with `pabal.Security`: its listeners, its changes, and its other features."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal import Cluster, Security, errors
from pabal.cluster._autopsy import autopsy
from pabal.connect import SqliteSink, SqliteSource
from pabal.schemas import AvroSerializer
from support.housekeeping import RARE_HOUSEKEEPING

LoginFailed = errors.SaslAuthenticationFailedError
PASSWORD = "open-sesame"


def order(cluster: Cluster, user: str | None = "alice", **settings: Any) -> int:
    with cluster.producer(user=user, **settings) as producer:
        return producer.send("orders", b"tea").result(30).offset


def topics_at(address: str, settings: dict[str, Any]) -> list[str]:
    with pabal.Admin(**{**settings, "bootstrap_servers": address}) as admin:
        return admin.list_topics()


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_every_broker_has_applied_a_change_when_it_returns(isolation: Any) -> None:
    with Cluster(3, isolation=isolation, security=Security(users=["alice"])) as cluster:

        def assert_visible(topics: list[str]) -> None:
            for broker in cluster.brokers:
                assert topics_at(broker.address, cluster.client_settings("alice")) == topics

        def assert_refused(settings: dict[str, Any], reason: str | None = None) -> None:
            for broker in cluster.brokers:
                with pytest.raises(LoginFailed, match=reason):
                    topics_at(broker.address, settings)

        if isolation == "thread":
            cluster.delay(0.03, [cluster.controller().id], [(cluster.controller().id + 1) % 3])
        cluster.create_topic("orders")
        assert_visible([])
        cluster.allow("alice", "read", topic="ord", prefixed=True)
        assert_visible(["orders"])
        denial = cluster.deny("*", "all", topic="orders")
        assert_visible([])
        cluster.revoke(denial)
        assert_visible(["orders"])
        cluster.add_user("alice", PASSWORD)
        assert_visible(["orders"])
        cluster.expire_certificate()
        assert_refused(cluster.client_settings("alice"), "expired")
        assert order(cluster, None) == 0
        cluster.renew_certificate()
        assert_visible(["orders"])
        cluster.revoke_user("alice")
        assert_refused(cluster.client_settings("alice"))


@pytest.mark.pabal_secure_cluster(mutual_tls=True)
def test_no_listener_is_open_to_strangers(pabal_secure_cluster: Cluster) -> None:
    broker = pabal_secure_cluster.broker(0)
    trusting = {"security_protocol": "SSL", "enable_ssl_certificate_verification": False}
    alice = pabal_secure_cluster.client_settings("alice") | trusting
    assert topics_at(broker.address, alice) == []
    for address in (broker.address, broker._internal_address, broker.controller_address):
        for settings in ({}, trusting) if address == broker.address else ({}, trusting, alice):
            with pytest.raises(LoginFailed):
                topics_at(address, settings)


def test_a_revoked_user_loses_open_connections(pabal_secure_cluster: Cluster) -> None:
    cluster = pabal_secure_cluster
    with cluster.admin(user="alice") as admin:
        admin.list_topics()
        cluster.revoke_user("alice")
        with pytest.raises(LoginFailed):
            admin.list_topics()
        cluster.add_user("alice")
        assert admin.list_topics() == []


@pytest.mark.pabal_secure_cluster(mutual_tls=True, users=["Zoë M/2", "root"], super_users=["root"])
def test_users_with_certificates_expire_and_are_revoked(pabal_secure_cluster: Cluster) -> None:
    cluster, user = pabal_secure_cluster, "Zoë M/2"
    cluster.allow(user, "produce", topic="orders")
    cluster.expire_certificate(user)
    with pytest.raises(LoginFailed, match="expired"):
        order(cluster, user)
    cluster.clock.advance(hours=2)
    cluster.renew_certificate(user, valid_for=3600)
    assert order(cluster, user) == 0
    cluster.revoke_user(user)
    with pytest.raises(errors.TopicAuthorizationFailedError):
        order(cluster, user)
    cluster.add_user(user)
    assert order(cluster, user) == 1
    assert order(cluster, "root") == 2
    with pytest.raises(ValueError, match="super user"):
        cluster.revoke_user("root")


@pytest.mark.pabal_secure_cluster(mechanism=None)
def test_clients_without_a_login_are_anonymous(pabal_secure_cluster: Cluster) -> None:
    cluster = pabal_secure_cluster
    cluster.create_topic("orders")
    assert topics_at(cluster.bootstrap_servers, cluster.client_settings()) == []
    cluster.allow("ANONYMOUS", "describe", topic="orders")
    assert topics_at(cluster.bootstrap_servers, cluster.client_settings()) == ["orders"]


def test_a_given_login_never_gets_the_rights_of_the_cluster(pabal_secure_cluster: Cluster) -> None:
    cluster = pabal_secure_cluster
    cluster.add_user("carol", PASSWORD)
    with pytest.raises(errors.TopicAuthorizationFailedError):
        order(cluster, None, username="carol", password=PASSWORD)
    with pytest.raises(LoginFailed):
        order(cluster, "carol", password="wrong")


def test_quotas_are_set_and_removed(pabal_secure_cluster: Cluster) -> None:
    cluster = pabal_secure_cluster
    cluster.set_quota("alice", client_id="*", producer_byte_rate=1000, request_percentage=50)
    cluster.set_quota("alice", client_id="*", request_percentage=None)
    with cluster.admin() as admin:
        (quota,) = admin.describe_quotas()
    assert quota.entity == {"user": "alice", "client-id": None}
    assert quota.limits == {"producer_byte_rate": 1000}


@pytest.mark.pabal_cluster(brokers=3)
def test_failures_and_new_brokers_work_as_without_security(pabal_secure_cluster: Cluster) -> None:
    cluster = pabal_secure_cluster
    orders = cluster.create_topic("orders")
    with cluster.timeline() as timeline:
        orders.leader(0).kill()
        cluster.allow("alice", "produce", topic="orders")
        assert order(cluster) == 0
    assert "killed" in str(timeline)
    cluster.start()
    cluster.wait_until_in_sync()

    leader = orders.leader(0).id
    cluster.partition([leader], {0, 1, 2} - {leader})
    with cluster.producer(user="alice") as producer:
        unreplicated = producer.send("orders", b"milk")
        with pytest.raises(TimeoutError):
            unreplicated.result(0.2)
        cluster.heal()

    for added in (cluster.add_broker(), cluster.add_controller()):
        assert topics_at(added.address, cluster.client_settings("alice")) == ["orders"]
    assert "value=b'tea'" in autopsy(cluster)


def test_a_change_avoids_a_broker_that_is_cut_off(
    pabal_secure_cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = pabal_secure_cluster
    connected = cluster.add_controller()
    cluster.add_broker()
    cluster.remove_controller(0)
    cluster.partition([0], [1, 2])
    monkeypatch.setattr("pabal.cluster._waiting._LONGEST_PROPAGATION", 0.1)
    cluster.add_user("carol")
    cluster.wait_until(lambda: topics_at(connected.address, cluster.client_settings("carol")) == [])


@pytest.mark.pabal_cluster(
    config={**RARE_HOUSEKEEPING, "delegation.token.expiry.check.interval.ms": 2**31 - 1}
)
@pytest.mark.pabal_secure_cluster(mutual_tls=True, acls=False)
def test_certificates_outlast_years(pabal_secure_cluster: Cluster) -> None:
    pabal_secure_cluster.clock.advance(days=2 * 365)
    added = pabal_secure_cluster.add_broker()
    assert topics_at(added.address, pabal_secure_cluster.client_settings("alice")) == []


def test_workers_and_registries_log_in(pabal_secure_cluster: Cluster, tmp_path: Path) -> None:
    cluster = pabal_secure_cluster
    with closing(sqlite3.connect(tmp_path / "shop.db")) as shop:
        shop.executescript(
            "create table cups (id integer primary key); insert into cups values (1)"
        )
    worker = cluster.worker()
    worker.create("shop", SqliteSource(tmp_path / "shop.db", tables=["cups"]))
    worker.create("copy", SqliteSink(tmp_path / "copy.db"), topics=["shop.cups"])
    worker.wait_until_caught_up()
    assert worker.status("copy").records == 1

    with pytest.raises(errors.TopicAuthorizationFailedError):
        cluster.registry(user="alice")
    serializer = AvroSerializer({"type": "int"}, registry=cluster.registry().url)
    with cluster.producer(value_serializer=serializer) as producer:
        assert producer.send("counts", 1).result(30).offset == 0


@pytest.mark.parametrize(("brokers", "isolation"), [(1, "process"), (3, "thread")])
def test_a_data_directory_stays_secured(tmp_path: Path, brokers: int, isolation: Any) -> None:
    options = {"data_dir": tmp_path, "isolation": isolation}
    with Cluster(brokers, security=Security(users={"alice": PASSWORD}), **options) as cluster:
        cluster.allow("alice", "produce", topic="orders")
        order(cluster)
        alice, properties = cluster.client_settings("alice"), cluster.client_properties("alice")
        authority = Path(alice["ssl_cafile"]).read_text()
        assert PASSWORD not in f"{alice} {cluster} {autopsy(cluster)}"
    assert not properties.exists()
    for path in filter(Path.is_file, tmp_path.rglob("*")):
        assert PASSWORD.encode() not in path.read_bytes()
    assert {path.stat().st_mode & 0o077 for path in tmp_path.glob("pabal-keys/*")} == {0}

    with pytest.raises(ValueError, match="is secured: pass security="):
        Cluster(brokers, **options)
    with Cluster(brokers, security=Security(), **options) as cluster:
        assert order(cluster, None, username="alice", password=PASSWORD, ssl_ca_pem=authority) == 1
        one_line = authority.replace("\n", "\\n")
        assert order(cluster, None, username="alice", password=PASSWORD, ssl_ca_pem=one_line) == 2
        with pytest.raises(ValueError, match="no login for user 'alice'"):
            cluster.client_settings("alice")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"users": f"alice:{PASSWORD}"}, "a dict or a list"),
        ({"users": [("alice", PASSWORD)]}, "name must be a str"),
        ({"users": {"alice": PASSWORD.encode()}}, "password of alice must be a str"),
        ({"users": {"alice": ""}}, "must not be empty"),
        ({"users": ["a\nb"]}, "invalid user name"),
        ({"users": ["pabal"]}, "the cluster's own user"),
        ({"users": ["a,b"], "mutual_tls": True}, "for a certificate"),
        ({"users": ["alice"], "mechanism": None}, "cannot log in"),
        ({"super_users": ["a;User:b"]}, "semicolon"),
        ({"mutual_tls": True, "tls": False}, "needs tls=True"),
        ({"mechanism": "GSSAPI"}, "must be one of"),
    ],
)
def test_invalid_security_is_refused(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message) as raised:
        Security(**arguments)
    assert PASSWORD not in str(raised.value)


def test_calls_name_the_option_that_they_need() -> None:
    with pytest.raises(ValueError, match="config cannot have ssl.client.auth"):
        Cluster(security=Security(), config={"ssl.client.auth": "none"})
    with Cluster() as cluster, pytest.raises(RuntimeError, match="security=pabal.Security"):
        cluster.producer(user="alice")
    with Cluster(security=Security(tls=False, acls=False)) as cluster:
        with pytest.raises(RuntimeError, match="acls=True"):
            cluster.deny("alice", "read", topic="orders")
        with pytest.raises(RuntimeError, match="tls=True"):
            cluster.expire_certificate()
