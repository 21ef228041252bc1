"""ACLs, SCRAM users, quotas and delegation tokens.

Most of these scripts need a broker with `secured` settings, and take the `Clients` of
that broker. ``record_security.py`` stores Kafka's responses to them.
"""

from __future__ import annotations

import hashlib
import hmac
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import ExitStack

from support.logins import log_in_plain, log_in_scram
from support.wire import Plain, Wire
from support.wire_requests import quota
from system.conformance.scripts import script

Answers = Iterator[tuple[str, Plain]]

ANY = 1
TOPIC, GROUP, CLUSTER, TOKEN, USER = 2, 3, 4, 6, 7
MATCH, LITERAL, PREFIXED = 2, 3, 4
ALL, READ, WRITE, DESCRIBE, CREATE_TOKENS, DESCRIBE_TOKENS = 2, 3, 4, 8, 13, 14
DENY, ALLOW = 2, 3
HOUR = 3_600_000
TOKEN_KEY = "key of the tests"
PASSWORD = "secret"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "delegation.token.secret.key": TOKEN_KEY,
}


def secured(plain_port: int, sasl_port: int, controller_port: int) -> dict[str, str]:
    """The settings of a node whose super user needs no login."""
    users = " ".join(f'user_{name}="{PASSWORD}"' for name in ("ann", "bob", "cyd", "dan"))
    ports = {"PLAINTEXT": plain_port, "SASL_PLAINTEXT": sasl_port, "CONTROLLER": controller_port}
    package = "org.apache.kafka.common.security"
    return SETTINGS | {
        "process.roles": "broker,controller",
        "node.id": "1",
        "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
        "listener.security.protocol.map": (
            "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
        ),
        "controller.listener.names": "CONTROLLER",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        "connection.failed.authentication.delay.ms": "0",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": (
            f"{package}.plain.PlainLoginModule required {users};"
        ),
        "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": (
            f"{package}.scram.ScramLoginModule required;"
        ),
    }


class Clients(ExitStack):
    """Connections to a `secured` node; ``admin`` is that of the super user."""

    def __init__(
        self, plain_port: int, sasl_port: int, connect: Callable[[int], Wire] = Wire
    ) -> None:
        super().__init__()
        self._sasl_port = sasl_port
        self._connect = connect
        self.admin = self.enter_context(connect(plain_port))

    def connect(self) -> Wire:
        """Returns a connection that has yet to log in."""
        return self.enter_context(self._connect(self._sasl_port))

    def user(self, name: str) -> Wire:
        wire = self.connect()
        assert log_in_plain(wire, name, PASSWORD)
        return wire


def acl(name: str = "orders", **changes: Plain) -> Plain:
    return {
        "resource_type": TOPIC,
        "resource_name": name,
        "resource_pattern_type": LITERAL,
        "principal": "User:ann",
        "host": "*",
        "operation": READ,
        "permission_type": ALLOW,
    } | changes


def acl_filter(**changes: Plain) -> Plain:
    codes = ("resource_type_filter", "pattern_type_filter", "operation", "permission_type")
    return dict.fromkeys(codes, ANY) | changes


def credential(name: str, password: str = PASSWORD, **changes: Plain) -> Plain:
    return {
        "name": name,
        "mechanism": 1,
        "iterations": 4096,
        "salt": b"salt",
        "salted_password": hashlib.pbkdf2_hmac("sha256", password.encode(), b"salt", 4096),
    } | changes


def principals(*names: str, type_: str = "User") -> Plain:
    return [{"principal_type": type_, "principal_name": name} for name in names]


def log_in_token(wire: Wire, token: Plain) -> bool:
    return log_in_scram(wire, token["token_id"], b64encode(token["hmac"]).decode(), is_token=True)


@script
def security_disabled(wire: Wire) -> Answers:
    for version in (1, 2, 3):
        yield f"describe v{version}", wire.ask("describe_acls", version, **acl_filter())
        yield f"create v{version}", wire.ask("create_acls", version, creations=[acl(), acl("")])
        yield f"delete v{version}", wire.ask("delete_acls", version, filters=[acl_filter()])
    for verb in ("create", "renew", "expire", "describe"):
        yield f"{verb} token", wire.ask(f"{verb}_delegation_token", 2)["error_code"]


def acls(clients: Clients) -> Answers:
    ask = clients.admin.ask
    valid = [
        acl(),
        acl(),
        acl(operation=WRITE, permission_type=DENY, host="127.0.0.2"),
        acl("ord", resource_pattern_type=PREFIXED),
        acl("*", principal="User:*", operation=ALL),
        acl("a, ü\n", resource_type=GROUP, principal="User:CN=b b,O=ü\n"),
        acl("kafka-cluster", resource_type=CLUSTER),
    ]
    filters = {
        "all": acl_filter(),
        "name": acl_filter(resource_name_filter="orders"),
        "match": acl_filter(resource_name_filter="orders", pattern_type_filter=MATCH),
        "prefixes": acl_filter(pattern_type_filter=PREFIXED),
        "groups": acl_filter(resource_type_filter=GROUP),
        "everybody": acl_filter(principal_filter="User:*"),
        "host": acl_filter(host_filter="127.0.0.2"),
        "reading": acl_filter(operation=READ),
        "denials": acl_filter(permission_type=DENY),
        "empty name": acl_filter(resource_name_filter=""),
        "unknown operation": acl_filter(operation=99),
        "unknown type": acl_filter(resource_type_filter=99),
    }
    for number, (label, each) in enumerate(filters.items()):
        version = 1 + number % 3
        yield f"create for {label}", ask("create_acls", version, creations=valid)
        yield f"describe {label}", ask("describe_acls", version, **each)
        yield f"delete {label}", ask("delete_acls", version, filters=[each])
    hosts = ("", "a.example", "127.0.0.0/8", "127.0.0.1/8", "::1/128", "::/0")
    bad_subnets = ("127.0.0.0/33", "::/129", "127.0.0/8", "127.0.0.0/", "::ffff:127.0.0.0/104")
    for change in [
        {"resource_name": ""},
        {"resource_type": CLUSTER},
        {"resource_type": 99},
        {"resource_pattern_type": 99},
        {"operation": 15},
        {"operation": 16},
        {"permission_type": 99},
        *({"principal": principal} for principal in ("", "ann", "Group:x", "User:")),
        *({"host": host} for host in hosts + bad_subnets),
    ]:
        yield f"create {change}", ask("create_acls", 3, creations=[acl(**change), acl()])
    yield "overlap", ask("delete_acls", 3, filters=[filters["denials"], filters["all"]])
    for host in ("127.0.0.0/8", "127.0.0.2/31", "127.0.0.9/28", "127.0.0.1/32", "::/0"):
        ask("create_acls", 3, creations=[acl(host=host)])
        answer = clients.user("ann").ask(
            "metadata", 4, topics=[{"name": "orders"}], allow_auto_topic_creation=False
        )
        yield f"allow from {host}", answer["topics"][0]["error_code"]
        ask("delete_acls", 3, filters=[filters["all"]])
    yield "none left", ask("describe_acls", 3, **filters["all"])


def scram_users(clients: Clients) -> Answers:
    ask = clients.admin.ask
    changes = {
        "add": ([], [credential("ann"), credential("b=, ü\n", iterations=16384)]),
        "second mechanism": ([], [credential("ann", mechanism=2)]),
        "both at once": ([], [credential("bob"), credential("bob", mechanism=2)]),
        "delete and add": ([credential("ann")], [credential("ann")]),
        "delete twice": ([credential("ann")] * 2, []),
        "delete unknown": ([credential("x"), credential(""), credential("y", mechanism=0)], []),
        "invalid": ([], [credential(""), credential("x", mechanism=3), credential("cyd")]),
        "iterations": ([], [credential("x", iterations=4095), credential("y", iterations=16385)]),
        "invalid and repeated": ([], [credential("x", iterations=1), credential("x")]),
        "other password": ([], [credential("ann", "other")]),
        "first password": ([], [credential("ann")]),
        "delete": ([credential("ann"), credential("cyd")], []),
        "nothing": ([], []),
    }
    for label, (old, new) in changes.items():
        yield label, ask("alter_user_scram_credentials", 0, deletions=old, upsertions=new)
        yield f"after {label}", ask("describe_user_scram_credentials", 0, users=None)
        yield f"login after {label}", log_in_scram(clients.connect(), "ann", PASSWORD)
    for names in ([], ["ann", "cyd", ""], ["ann", "ann"]):
        users = [{"name": name} for name in names]
        yield f"describe {names}", ask("describe_user_scram_credentials", 0, users=users)


def client_quotas(clients: Clients) -> Answers:
    ask = clients.admin.ask
    eve = {"user": "eve"}
    entities = [
        eve,
        {"user": None},
        {"client-id": "a, ü\n"},
        {"user": "eve", "client-id": None},
        {"client-id": "app", "user": None},
        {},
        {"user": ""},
        {"group": "g"},
        {"user": "eve", "ip": None},
        {"ip": None},
    ]
    addresses = ("127.0.0.2", "0:0:0:0:0:0:0:1", "localhost", None, "1:2")
    changes = [
        *(quota(entity, producer_byte_rate=1e9) for entity in entities),
        *(quota({"ip": address}, connection_creation_rate=1e6) for address in addresses),
        *(quota(eve, consumer_byte_rate=rate) for rate in (0, -1, 1.5, 1e19, 2.0**63)),
        quota({"ip": None}, connection_creation_rate=2.0**31),
        quota(eve, request_percentage=250.5, controller_mutation_rate=0.5),
        quota(eve, producer_byte_rate=7, connection_creation_rate=1),
        quota(eve, unknown=1),
        quota(eve, unknown=None, controller_mutation_rate=None),
        quota(eve),
        quota(eve) | {"ops": quota(eve, producer_byte_rate=8)["ops"] * 2},
    ]
    for number, change in enumerate(changes):
        yield f"change {number}", ask("alter_client_quotas", number % 2, entries=[change])
    yield "twice", ask("alter_client_quotas", 1, entries=changes[:1] * 2)
    tried = [quota(eve, producer_byte_rate=9), quota({})]
    yield "validate", ask("alter_client_quotas", 1, entries=tried, validate_only=True)
    for parts in [
        [],
        *([("user", match, name)] for match in range(4) for name in ("eve", "", None)),
        *([(type_, 2, None)] for type_ in ("client-id", "ip", "group", "")),
        *([("user", 2, None), (type_, 1, None)] for type_ in ("client-id", "ip", "user")),
    ]:
        names = ("entity_type", "match_type", "match")
        components = [dict(zip(names, part, strict=True)) for part in parts]
        for strict in (False, True):
            answer = ask(
                "describe_client_quotas", int(strict), components=components, strict=strict
            )
            yield f"describe {parts}, strict {strict}", answer


def mutation_quota(clients: Clients) -> Answers:
    ask = clients.admin.ask
    ask("create_acls", 3, creations=[acl("*", principal="User:dan", operation=ALL)])
    ask("alter_client_quotas", 1, entries=[quota({"user": "dan"}, controller_mutation_rate=0.001)])

    def new(name: str) -> Plain:
        return {"topics": [{"name": name, "num_partitions": 2, "replication_factor": 1}]}

    more = {"topics": [{"name": "first", "count": 3}]}
    steps = [
        ("create_topics", 6, new("first")),
        ("create_topics", 6, new("first")),
        ("create_topics", 6, new("second")),
        ("create_topics", 6, new("second") | {"validate_only": True}),
        ("create_topics", 5, new("second")),
        ("create_partitions", 3, more),
        ("create_partitions", 2, more),
        ("delete_topics", 5, {"topic_names": ["first"]}),
        ("delete_topics", 4, {"topic_names": ["first"]}),
    ]
    for number, (api, version, fields) in enumerate(steps):
        # Each request gets a connection, because the broker stops reading from a throttled one.
        answer = clients.user("dan").ask(api, version, timeout=10_000, **fields)
        (result,) = answer.get("topics") or answer.get("results") or answer["responses"]
        owed_partitions = round(answer["throttle_time"] / 1e6)
        yield f"{number}: {api} v{version}", [result["error_code"], owed_partitions]
    yield "other user", ask("delete_topics", 5, topic_names=["second"], timeout=10_000)


def timeless(token: Plain) -> Plain:
    """A token without its random id, and with times in hours since it was issued."""
    signed = hmac.digest(TOKEN_KEY.encode(), token["token_id"].encode(), "sha512")
    times = ("issue_timestamp", "expiry_timestamp", "max_timestamp")
    hours = {name: round((token[name] - token["issue_timestamp"]) / HOUR) for name in times}
    return token | hours | {"token_id": len(token["token_id"]), "hmac": token["hmac"] == signed}


def delegation_tokens(clients: Clients) -> Answers:
    wires = {name: clients.user(name) for name in ("ann", "bob", "cyd", "dan")}

    def create(user: str, version: int = 3, **fields: Plain) -> Plain:
        return wires[user].ask("create_delegation_token", version, **fields)

    def describe(user: str, version: int = 3, owners: Plain = None) -> Plain:
        answer = wires[user].ask("describe_delegation_token", version, owners=owners)
        return answer | {"tokens": [timeless(each) for each in answer["tokens"]]}

    def change(user: str, verb: str, token: Plain, period: int) -> Plain:
        fields = {"hmac": token["hmac"], "renew_period": period, "expiry_time_period": period}
        answer = wires[user].ask(f"{verb}_delegation_token", 2, **fields)
        if answer["error_code"] != "none":
            return answer["error_code"]
        return round((answer["expiry_timestamp"] - token["issue_timestamp"]) / HOUR)

    def allow(user: str, operation: int, resource_type: int, name: str) -> None:
        rule = acl(name, resource_type=resource_type, principal=f"User:{user}", operation=operation)
        clients.admin.ask("create_acls", 3, creations=[rule])

    for_ann = {"owner_principal_type": "User", "owner_principal_name": "ann"}
    yield "for another, refused", timeless(create("bob", **for_ann))
    yield "renewer's type", timeless(create("ann", renewers=principals("x", type_="Group")))
    allow("bob", CREATE_TOKENS, USER, "User:ann")
    token = create("bob", renewers=principals("cyd"), **for_ann)
    yield "for another", timeless(token)
    wires |= {"token": clients.connect(), "anonymous": clients.admin}
    yield "login", log_in_token(wires["token"], token)
    for user in wires:
        yield f"{user} describes", describe(user)
        for verb in ("renew", "expire"):
            yield f"{user}: {verb}", change(user, verb, token, 2 * HOUR)
    for user in ("token", "anonymous"):
        yield f"{user} creates", timeless(create(user))
    for names in ([], ["ann"], ["bob"], ["cyd"], ["dan"]):
        yield f"owners {names}", describe("ann", owners=principals(*names))
    for verb in ("renew", "expire"):
        yield f"{verb} unknown", change("ann", verb, token | {"hmac": b"x"}, HOUR)
        for hours in (5, 50, 500):
            yield f"{verb} {hours} h", change("ann", verb, token, hours * HOUR)
    yield "renew by default", change("ann", "renew", token, -1)
    for version, hours in {1: -1, 2: 3, 3: 500}.items():
        created = create("ann", version, max_lifetime=hours * HOUR, **for_ann)
        yield f"create v{version}", timeless(created)
        yield f"describe v{version}", describe("ann", version)
    allow("dan", DESCRIBE, TOKEN, token["token_id"])
    yield "right to a token", describe("dan")
    allow("dan", DESCRIBE_TOKENS, USER, "User:ann")
    yield "right to an owner", describe("dan")
    yield "remove", change("cyd", "expire", token, -1)
    yield "renew removed", change("ann", "renew", token, HOUR)
    yield "login with removed", log_in_token(clients.connect(), token)

    brief = create("ann", max_lifetime=1)
    while change("ann", "renew", brief, HOUR) == 0:
        pass
    for user in ("dan", "ann"):
        for verb, period in (("renew", HOUR), ("expire", HOUR), ("expire", -1)):
            yield f"{user}: {verb} expired, {period}", change(user, verb, brief, period)


def security_state(clients: Clients) -> Answers:
    """Describes what the other scripts have left."""
    ask = clients.admin.ask
    yield "acls", ask("describe_acls", 3, **acl_filter())
    yield "users", ask("describe_user_scram_credentials", 0, users=None)
    yield "quotas", ask("describe_client_quotas", 1)
    yield "tokens", clients.user("ann").ask("describe_delegation_token", 3)
    yield "login", log_in_scram(clients.connect(), "founder", PASSWORD)


SECURED_SCRIPTS = [acls, scram_users, client_quotas, mutation_quota, delegation_tokens]
FOUNDER = ("--add-scram", f"SCRAM-SHA-256=[name=founder,password={PASSWORD}]")
