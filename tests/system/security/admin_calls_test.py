"""`pabal.Admin` on a secured cluster: ACLs, users, quotas, tokens, and its refusals."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from datetime import timedelta
from unittest import mock

import pytest

import pabal
from pabal import aio, errors
from pabal._client import requests
from pabal._client.client_security import with_defaults
from pabal._protocol.acls import Acl, AclFilter, rules
from pabal._protocol.record_codec import encode
from pabal._protocol.record_layouts import APIS
from pabal.admin import Quota
from pabal.admin._admin import client_of
from support.clients_world import eventually

NAMES = ["a,b=c", " two words ", "Zoë 김", "line\r\nend", "n" * 300]
Call = Callable[[pabal.Admin], object]
Login = Callable[..., pabal.Admin]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    security = pabal.Security(users={name: "secret" for name in ("nobody", "viewer", "maker")})
    config = {"offsets.topic.num.partitions": 1, "controller.quota.window.num": 1}
    with pabal.Cluster(security=security, config=config) as started:
        started.create_topic("orders")
        started.allow("viewer", "describe", topic="orders", group="kitchen")
        started.allow("viewer", "all", group="own")
        started.allow("maker", "create", topic="*")
        yield started


@pytest.fixture(scope="module")
def admin(cluster: pabal.Cluster) -> Iterator[pabal.Admin]:
    with cluster.admin() as opened:
        yield opened


@pytest.fixture
def login(cluster: pabal.Cluster) -> Login:
    defaults = cluster.client_settings("nobody", "pabal")
    return lambda **settings: pabal.Admin(**with_defaults(settings, defaults))


@pytest.mark.parametrize("name", NAMES, ids=range(len(NAMES)))
def test_a_rule_is_created_found_and_deleted(admin: pabal.Admin, name: str) -> None:
    rule = Acl(name, "read", "group", name, pattern="prefixed", permission="deny", host="127.0.0.2")
    admin.create_acls([rule, rule])
    eventually(lambda: admin.describe_acls(AclFilter(name)) == [rule])
    assert admin.describe_acls(AclFilter(name=f"{name}-1", resource_type="group")) == []
    assert rule in admin.describe_acls(AclFilter(name=f"{name}-1", pattern="match"))
    assert admin.delete_acls([]) == admin.delete_acls(AclFilter(name, permission="allow")) == []
    assert admin.delete_acls([rule, AclFilter(name)]) == [rule]


@pytest.mark.parametrize("name", NAMES, ids=range(len(NAMES)))
def test_a_user_logs_in_until_deleted(admin: pabal.Admin, login: Login, name: str) -> None:
    admin.set_user(name, "pä ss,=", iterations=4097)
    mechanisms = {"SCRAM-SHA-256": 4097, "SCRAM-SHA-512": 4097}
    eventually(lambda: admin.describe_users([name, "missing"]) == {name: mechanisms})
    for mechanism in mechanisms:
        with login(username=name, password="pä ss,=", sasl_mechanism=mechanism) as user:
            assert user.list_topics() == []
    admin.delete_user(name, mechanisms=["SCRAM-SHA-256"])
    admin.delete_user(name)
    eventually(lambda: name not in admin.describe_users())
    with pytest.raises(errors.ResourceNotFoundError, match="there is no user"):
        admin.delete_user(name)


def test_a_refused_login_is_not_retried(login: Login) -> None:
    with login(password="wrong") as user, pytest.raises(errors.SaslAuthenticationFailedError):
        user.describe_group("kitchen", timeout=timedelta(days=1))


def test_quotas_are_changed_one_by_one(admin: pabal.Admin) -> None:
    entity = {"user": "Zoë,\n", "client-id": None}
    admin.alter_quotas(entity, {"request_percentage": 5}, dry_run=True)
    admin.alter_quotas(entity, {"producer_byte_rate": 1e6, "consumer_byte_rate": 7})
    admin.alter_quotas(entity, {"consumer_byte_rate": None})
    expected = [Quota(entity, {"producer_byte_rate": 1e6})]
    eventually(lambda: admin.describe_quotas({"user": "Zoë,\n"}) == expected)
    assert admin.describe_quotas({"client-id": None}) == expected
    assert expected[0] in admin.describe_quotas()
    with pytest.raises(errors.InvalidRequestError):
        admin.alter_quotas({"ip": "127.0.0.2"}, {"producer_byte_rate": 1})


def test_topics_are_created_over_the_quota_and_without_the_right_to_describe(
    admin: pabal.Admin, login: Login
) -> None:
    admin.alter_quotas({"user": "maker"}, {"controller_mutation_rate": 4})
    eventually(lambda: admin.describe_quotas({"user": "maker"}))
    with login(username="maker") as maker:
        maker.create_topic("first", 7)
        maker.create_topic("second")
    eventually(lambda: {"first", "second"} <= set(admin.list_topics()))


def test_a_throttle_time_beyond_the_timeout_is_an_error(admin: pabal.Admin, login: Login) -> None:
    entity = {"user": "maker", "client-id": "slow"}
    admin.alter_quotas(entity, {"controller_mutation_rate": 0.001})
    eventually(lambda: admin.describe_quotas(entity))
    with login(username="maker", client_id="slow") as maker:
        maker.create_topic("third")
        with pytest.raises(errors.ThrottlingQuotaExceededError):
            maker.create_topic("fourth")


def test_the_life_of_a_token(admin: pabal.Admin, login: Login) -> None:
    token = admin.create_delegation_token(owner="viewer", renewers=["a, b"], max_lifetime=3600)
    assert (token.owner, token.renewers) == ("User:viewer", ("User:a, b",))
    assert token.renewable_until - token.issued == timedelta(hours=1)
    assert "hmac" not in repr(token)
    eventually(lambda: admin.describe_delegation_tokens(["viewer"]) == [token])
    module = (
        "org.apache.kafka.common.security.scram.ScramLoginModule required "
        f'username="{token.id}" password="{token.password}" tokenauth="true";'
    )
    with login(sasl_jaas_config=module) as holder:
        assert holder.list_topics() == ["orders"]
    with login(username="viewer") as owner:
        assert owner.renew_delegation_token(token.hmac, 600) < token.expires
        owner.expire_delegation_token(token.hmac)
        with pytest.raises(errors.DelegationTokenNotFoundError):
            owner.renew_delegation_token(token.hmac)


PARTITION = ("orders", 0)
REFUSED: list[tuple[Call, str]] = [
    (lambda a: a.create_topic("new"), "CREATE on topic new"),
    (lambda a: a.delete_topic("orders"), "DELETE on topic orders"),
    (lambda a: a.describe_topic("hidden"), "DESCRIBE on topic hidden"),
    (lambda a: a.list_offsets("hidden"), "DESCRIBE on topic hidden"),
    (lambda a: a.create_partitions("orders", 2), "ALTER on topic orders"),
    (lambda a: a.delete_records({PARTITION: 0}), "DELETE on topic orders"),
    (lambda a: a.describe_configs("broker", 0), "DESCRIBE_CONFIGS on the cluster"),
    (
        lambda a: a.alter_configs("topic", "orders", {"flush.ms": 1}),
        "ALTER_CONFIGS on topic orders",
    ),
    (lambda a: a.describe_group("hidden"), "DESCRIBE on group hidden"),
    (lambda a: a.delete_group("kitchen"), "DELETE on group kitchen"),
    (lambda a: a.alter_group_offsets("kitchen", {PARTITION: 0}), "READ on group kitchen"),
    (lambda a: a.alter_group_offsets("own", {PARTITION: 0}), "READ on topic orders"),
    (lambda a: a.alter_group_offsets("own", {("hidden", 0): 0}), "DESCRIBE on topic hidden"),
    (lambda a: a.delete_group_offsets("kitchen", [PARTITION]), "DELETE on group kitchen"),
    (lambda a: a.elect_leaders(), "ALTER on the cluster"),
    (lambda a: a.list_partition_reassignments(), "DESCRIBE on the cluster"),
    (lambda a: a.alter_replica_log_dirs({("orders", 0, 0): "/absent"}), "ALTER on the cluster"),
    (lambda a: a.describe_log_dirs(), "DESCRIBE on the cluster"),
    (lambda a: a.describe_quorum(), "DESCRIBE on the cluster"),
    (lambda a: a.describe_acls(), "DESCRIBE on the cluster"),
    (lambda a: a.create_acls(Acl("viewer", "all", "cluster")), "ALTER on the cluster"),
    (lambda a: a.delete_acls(AclFilter()), "ALTER on the cluster"),
    (lambda a: a.describe_users(), "DESCRIBE on the cluster"),
    (lambda a: a.delete_user("maker"), "ALTER on the cluster"),
    (lambda a: a.describe_quotas(), "DESCRIBE_CONFIGS on the cluster"),
    (lambda a: a.alter_quotas({"ip": None}, {}), "ALTER_CONFIGS on the cluster"),
    (lambda a: a.create_delegation_token(owner="maker"), "CREATE_TOKENS on user User:maker"),
]


@pytest.mark.parametrize(("call", "right"), REFUSED)
def test_a_refusal_names_operation_and_resource(login: Login, call: Call, right: str) -> None:
    with login(username="viewer") as viewer, pytest.raises(errors.KafkaError) as refusal:
        call(viewer)
    assert str(refusal.value) == f"not authorized for {right}"
    assert refusal.value.name.endswith("AUTHORIZATION_FAILED")


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda a: Acl("bob", "fly", "topic", "t"), "operation must be one of"),
        (lambda a: Acl("bob", "read", "topic"), "name of the topic is missing"),
        (lambda a: AclFilter(""), "must not be empty"),
        (lambda a: rules("allow", "bob", "write", group="g"), "a group has no operation write"),
        (lambda a: rules("deny", "bob", "read", topic="t", host="localhost"), "an IP address"),
        (lambda a: a.create_acls([AclFilter()]), "expected a pabal.Acl"),
        (lambda a: a.delete_acls(None), "must be a list"),
        (lambda a: a.describe_acls(AclFilter("n" * 40_000)), "longer than 32767 bytes"),
        (lambda a: a.set_user("bob", b"hunter2"), "must be a str"),
        (lambda a: a.set_user("bob", "hunter2\ud800"), "UTF-8"),
        (lambda a: a.set_user("bob", ""), "must not be empty"),
        (lambda a: a.set_user("bob", "hunter2", iterations=10**9), "between 4096 and 16384"),
        (lambda a: a.set_user("bob", "hunter2", mechanisms=["PLAIN"]), "SCRAM-SHA-256"),
        (lambda a: a.alter_quotas({"users": "bob"}, {}), "user, client-id, ip"),
        (lambda a: a.alter_quotas({"user": "bob"}, {"rate": float("nan")}), "above 0"),
        (lambda a: a.renew_delegation_token("hunter2"), "must be bytes"),
    ],
)
def test_wrong_arguments_are_refused(admin: pabal.Admin, call: Call, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message) as refusal:
        call(admin)
    assert "hunter2" not in str(refusal.value)


def test_a_request_is_repeated_at_the_controller(admin: pabal.Admin) -> None:
    moved = encode(APIS["DescribeAcls"][2], 3, {"errorCode": errors.NotControllerError.code})
    client = client_of(admin).within(60)
    core = client.connections = mock.Mock(wraps=client.connections)
    core.exchange.side_effect = [[(0, "", 3, moved)], mock.DEFAULT, [(0, "", 3, moved[:5])]]
    assert requests.security.describe_acls(client, None)
    assert [call.args[0][0][0] >= 0 for call in core.exchange.mock_calls] == [False, True]
    with pytest.raises(errors.InvalidRequestError, match="malformed DescribeAcls response"):
        requests.security.describe_acls(client, None)


def test_the_asyncio_client_has_the_same_calls(cluster: pabal.Cluster) -> None:
    async def create_token() -> str:
        async with aio.Admin(**cluster.client_settings("nobody", "pabal")) as admin:
            return (await admin.create_delegation_token()).owner

    assert asyncio.run(create_token()) == "User:nobody"
