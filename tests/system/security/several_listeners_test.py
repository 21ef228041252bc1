"""A secured `pabal.Cluster` with several listeners at once."""

from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import Producer

import pabal
from pabal import errors
from pabal.cluster._security import Protocol

PROTOCOLS: list[Protocol] = ["SASL_SSL", "SSL", "SASL_PLAINTEXT", "PLAINTEXT"]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    security = pabal.Security(users=["alice", "bob"], mutual_tls=True, listeners=PROTOCOLS)
    with pabal.Cluster(2, security=security) as running:
        running.create_topic("orders", partitions=2)
        running.create_topic("salaries")
        running.allow("*", "produce", topic="orders")
        running.allow("alice", "produce", topic="salaries")
        yield running


def send(cluster: pabal.Cluster, topic: str, user: str | None, listener: str) -> None:
    with cluster.producer(user=user, listener=listener) as producer:
        producer.send(topic, b"tea").result(30)


@pytest.mark.parametrize("listener", PROTOCOLS)
def test_each_listener_has_addresses_and_settings(cluster: pabal.Cluster, listener: str) -> None:
    user = None if listener == "PLAINTEXT" else "bob"
    settings = cluster.client_settings(user, "librdkafka", listener=listener)
    assert settings["bootstrap.servers"] == cluster.listeners[listener]
    assert settings["security.protocol"] == listener
    assert ("ssl.key.location" in settings) == (listener == "SSL")
    assert (
        f"protocol={listener}\n" in cluster.client_properties(user, listener=listener).read_text()
    )
    producer, failures = Producer(settings), []
    for partition in range(2):
        producer.produce(
            "orders", partition=partition, on_delivery=lambda error, _: failures.append(error)
        )
    producer.flush(30)
    assert failures == [None, None]


def test_the_first_listener_is_the_default(cluster: pabal.Cluster) -> None:
    assert list(cluster.listeners) == PROTOCOLS
    assert cluster.bootstrap_servers == cluster.listeners["SASL_SSL"]
    assert cluster.client_settings("bob")["security_protocol"] == "SASL_SSL"


def test_a_user_has_the_same_rights_at_each_listener(cluster: pabal.Cluster) -> None:
    for listener in PROTOCOLS[:3]:
        send(cluster, "salaries", "alice", listener)
    with pytest.raises(errors.TopicAuthorizationFailedError):
        send(cluster, "salaries", None, "PLAINTEXT")
    with pytest.raises(ValueError, match="ANONYMOUS"):
        cluster.client_settings("alice", listener="PLAINTEXT")
    with pytest.raises(ValueError, match="no listener 'TLS', only SASL_SSL, SSL"):
        cluster.client_settings("alice", listener="TLS")


def test_a_revoked_user_is_shut_out_of_all_listeners(cluster: pabal.Cluster) -> None:
    cluster.add_user("carol")
    cluster.revoke_user("carol")
    with pytest.raises(errors.SaslAuthenticationFailedError):
        send(cluster, "orders", "carol", "SASL_SSL")
    with pytest.raises(errors.TopicAuthorizationFailedError):
        send(cluster, "orders", "carol", "SSL")
    cluster.add_user("carol")
    send(cluster, "orders", "carol", "SSL")


def test_all_listeners_get_a_new_certificate(cluster: pabal.Cluster) -> None:
    cluster.expire_certificate()
    for listener in PROTOCOLS[:2]:
        with pytest.raises(errors.SaslAuthenticationFailedError, match="expired"):
            send(cluster, "orders", "bob", listener)
    cluster.renew_certificate()


@pytest.mark.parametrize(
    "arguments",
    [
        {"listeners": []},
        {"listeners": "SSL"},
        {"listeners": ["SSL", "SSL"]},
        {"listeners": ["TLS"]},
        {"listeners": ["SSL"], "tls": False},
        {"listeners": ["SASL_SSL"], "mechanism": None},
        {"listeners": ["PLAINTEXT"], "mutual_tls": True},
    ],
)
def test_contradicting_listeners_are_refused(arguments: dict[str, Any]) -> None:
    with pytest.raises((TypeError, ValueError), match="listener"):
        pabal.Security(**arguments)
