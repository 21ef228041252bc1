"""Checks that the users, ACLs and quotas of an earlier release still apply."""

import pytest

import pabal
from pabal import errors
from system.upgrade.application.stored import opened

ACLS = {
    "allow User:* describe on every topic",
    "allow User:alice all on transactional id till from 10.0.0.0/8",
    "allow User:alice write on topic prefix vis",
    "allow User:bob read on every group",
    "deny User:bob describe on topic payments",
}
QUOTAS = [
    ({"user": "alice"}, {"producer_byte_rate": 1e6}),
    ({"user": "bob", "client-id": "till"}, {"request_percentage": 12.5}),
    ({"client-id": None}, {"consumer_byte_rate": 5e7}),
    ({"ip": "192.0.2.7"}, {"connection_creation_rate": 10}),
]


def login(user: str, password: str, bits: int) -> dict[str, str]:
    return {"username": user, "password": password, "sasl_mechanism": f"SCRAM-SHA-{bits}"}


def test_users_acls_and_quotas_apply() -> None:
    with opened(pabal.Security(tls=False)) as cluster:
        with cluster.admin() as admin:
            assert admin.describe_users(["alice", "bob", "carol"]) == {
                "alice": {"SCRAM-SHA-256": 4096, "SCRAM-SHA-512": 4096},
                "bob": {"SCRAM-SHA-256": 8192},
            }
            assert set(map(str, admin.describe_acls())) == ACLS
            quotas = [(quota.entity, quota.limits) for quota in admin.describe_quotas()]
            assert len(quotas) == len(QUOTAS)
            assert [quota for quota in QUOTAS if quota not in quotas] == []

        for bits in (256, 512):
            with cluster.producer(**login("alice", "tea for two", bits)) as producer:
                producer.send("visits", b"alice").result(30)
        bob = login("bob", "jam today", 256)
        with cluster.admin(**bob) as admin:
            assert {"orders", "payments"} & set(admin.list_topics()) == {"orders"}
        with (
            pytest.raises(errors.TopicAuthorizationFailedError),
            cluster.producer(**bob, enable_idempotence=False) as producer,
        ):
            producer.send("visits", b"bob").result(30)
        with (
            pytest.raises(errors.SaslAuthenticationFailedError),
            cluster.admin(**login("carol", "gone tomorrow", 512)) as admin,
        ):
            admin.list_topics()
