"""pabal's clients log in to pabal and to Apache Kafka, and fail at once where they cannot."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import pabal
from pabal import errors
from pabal._base.real_time import is_true_by, monotonic
from pabal.cluster._certificates import CertificateAuthority
from pabal.cluster._process import ServerProcess
from support.kafka import CLUSTER_ID, KafkaNode, free_ports

PASSWORD = "open-sesame"
ALICE = {"username": "alice", "password": PASSWORD}
LISTENERS = {"TLS": "SSL", "MUTUAL": "SSL", "LOGIN": "SASL_SSL", "BRIEF": "SASL_PLAINTEXT"}
SESSION_SECONDS = 0.5  # At the listener BRIEF.
MODULES = {
    "PLAIN": f'plain.PlainLoginModule required user_alice="{PASSWORD}"',
    "SCRAM-SHA-256": "scram.ScramLoginModule required",
    "SCRAM-SHA-512": "scram.ScramLoginModule required",
    "OAUTHBEARER": 'oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="b"',
}
Settings = dict[str, Any]
Listeners = dict[str, Settings]


def token(lifetime: float = 3600) -> str:
    parts = {"alg": "none"}, {"sub": "alice", "exp": int(time.time() + lifetime)}
    encoded = (base64.urlsafe_b64encode(json.dumps(part).encode()) for part in parts)
    return "".join(f"{part.decode().rstrip('=')}." for part in encoded)


async def awaited_token() -> str:
    return token()


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("keys")
    authority = CertificateAuthority(folder, "ca")
    authority.issue(folder / "broker.pem", "broker", ["127.0.0.1"])
    authority.issue(folder / "alice.pem", "alice")
    authority.issue(folder / "expired.pem", "alice", expires=time.time() - 3600)
    CertificateAuthority(folder, "other")
    return folder


@pytest.fixture(autouse=True)
def beside_the_keys(keys: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(keys)


def broker_config(keys: Path, addresses: dict[str, str]) -> dict[str, str]:
    protocols = {"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", **LISTENERS}
    config = {
        "listeners": ",".join(f"{name}://{address}" for name, address in addresses.items()),
        "listener.security.protocol.map": ",".join(map(":".join, protocols.items())),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(keys / "broker.pem"),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(keys / "ca.pem"),
        "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
        "listener.name.mutual.ssl.client.auth": "required",
        "listener.name.login.sasl.enabled.mechanisms": ",".join(MODULES),
        "listener.name.brief.sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
        "connection.failed.authentication.delay.ms": "0",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "offsets.topic.num.partitions": "1",
    }
    for mechanism, module in MODULES.items():
        login, brief = (f"listener.name.{name}.{mechanism.lower()}" for name in ("login", "brief"))
        jaas = f"org.apache.kafka.common.security.{module};"
        config[f"{login}.sasl.jaas.config"] = config[f"{brief}.sasl.jaas.config"] = jaas
        config[f"{brief}.connections.max.reauth.ms"] = str(int(SESSION_SECONDS * 1000))
    return config


@pytest.fixture(
    scope="module", params=["pabal", pytest.param("kafka", marks=pytest.mark.reference)]
)
def at(request: pytest.FixtureRequest, keys: Path) -> Iterator[Listeners]:
    """For each listener of a broker, the settings of a client without its login."""
    kafka = request.getfixturevalue("kafka") if request.param == "kafka" else None
    protocols = {"PLAINTEXT": "PLAINTEXT", **LISTENERS, "CONTROLLER": "PLAINTEXT"}
    ports = dict(zip(protocols, free_ports(len(protocols)), strict=True))
    addresses = {name: f"127.0.0.1:{port}" for name, port in ports.items()}
    config = broker_config(keys, addresses) | {
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{addresses['CONTROLLER']}",
        "offsets.topic.replication.factor": "1",
    }
    with ExitStack() as stack:
        if kafka:
            stack.enter_context(KafkaNode(kafka, config)).wait(ports["PLAINTEXT"])
        else:
            server = ServerProcess(config | {"log.dirs": str(keys / "data")}, CLUSTER_ID)
            stack.callback(server.kill)
            server.wait(60)
        with pabal.Admin(addresses["PLAINTEXT"]) as admin:
            admin.set_user("alice", PASSWORD)
            admin.create_acls(pabal.Acl("alice", "all", "topic", "orders"))
            admin.create_acls(pabal.Acl("alice", "describe", "topic", "menu"))
            for topic in ("orders", "menu"):  # A broker that knows these has the ACLs, too.
                admin.create_topic(topic)
        yield {
            name: {
                "bootstrap_servers": addresses[name],
                "security_protocol": protocol,
                "ssl_cafile": "ca.pem",
            }
            for name, protocol in protocols.items()
        }


def produce(settings: Settings, topic: str = "orders", value: bytes = b"tea") -> int:
    with pabal.Producer(**settings) as producer:
        return producer.send(topic, value).result(30).offset


def consume(settings: Settings, topic: str = "orders") -> None:
    with pabal.Consumer(topic, **settings) as consumer:
        consumer.poll(30)


def join(settings: Settings) -> None:
    consume(settings | {"group_id": "kitchen"})


def join_classic(settings: Settings) -> None:
    join(settings | {"group_protocol": "classic"})


def transact(settings: Settings) -> None:
    with pabal.Producer(transactional_id="till", **settings) as producer:
        producer.begin_transaction(30)


def administer(settings: Settings) -> None:
    with pabal.Admin(**settings) as admin:
        admin.list_topics(timeout=30)


USES = administer, produce, consume, join, join_classic, transact
LOGINS = {
    "TLS 1.3": ("TLS", {}),
    "TLS 1.2": ("TLS", {"ssl_enabled_protocols": "TLSv1.2"}),
    "directory": ("TLS", {"ssl_cafile": "."}),
    "certificate": ("MUTUAL", {"ssl_certfile": Path("alice.pem")}),
    "PLAIN": ("LOGIN", {**ALICE, "sasl_mechanism": "PLAIN"}),
    "SCRAM-SHA-256": ("LOGIN", {**ALICE, "sasl_mechanisms": "SCRAM-SHA-256"}),
    "SCRAM-SHA-512": ("LOGIN", ALICE),
    "callback": ("LOGIN", {"token_callback": token}),
    "oauth_cb": ("LOGIN", {"oauth_cb": lambda _: (token(), time.time() + 60, "", {"a": "b"})}),
    "provider": ("LOGIN", {"sasl_oauth_token_provider": SimpleNamespace(token=awaited_token)}),
}


@pytest.mark.parametrize(("listener", "login"), LOGINS.values(), ids=LOGINS)
def test_a_large_record_is_written_and_read(at: Listeners, listener: str, login: Settings) -> None:
    value = bytes(range(251)) * 2000
    offset = produce(at[listener] | login, value=value)
    with pabal.Consumer("orders", **at[listener] | login) as consumer:
        consumer.seek(("orders", 0), offset)
        assert consumer.poll(30)[0].value == value


FAILURES = {
    "password": ("LOGIN", {**ALICE, "password": f"{PASSWORD}!"}, "(?i)invalid"),
    "user": ("LOGIN", {**ALICE, "username": "eve", "sasl_mechanism": "PLAIN"}, "(?i)invalid"),
    "token": ("LOGIN", {"token_callback": lambda: token(-3600)}, "token"),
    "mechanism": ("BRIEF", {**ALICE, "sasl_mechanism": "PLAIN"}, "SCRAM-SHA-512"),
    "authority": ("TLS", {"ssl_cafile": "other.pem"}, "certificate"),
    "no certificate": ("MUTUAL", {}, "certificate"),
    "expired certificate": ("MUTUAL", {"ssl_certfile": "expired.pem"}, "certificate"),
    "no TLS": ("TLS", {"security_protocol": "PLAINTEXT"}, "TLS"),
    "no SASL": ("LOGIN", {"security_protocol": "SSL"}, "SASL"),
    "needless SASL": ("TLS", {**ALICE, "security_protocol": "SASL_SSL"}, "SASL"),
}


@pytest.mark.parametrize(("listener", "login", "reason"), FAILURES.values(), ids=FAILURES)
def test_a_failed_login_is_raised(
    at: Listeners, listener: str, login: Settings, reason: str
) -> None:
    failed = errors.SaslAuthenticationFailedError, errors.UnsupportedSaslMechanismError
    for use in USES:
        with pytest.raises(failed, match=reason) as raised:
            use(at[listener] | login)
        assert PASSWORD not in str(raised.value)


@pytest.mark.parametrize("use", USES)
def test_tls_at_a_plain_listener_is_explained(
    at: Listeners, use: Callable[[Settings], object]
) -> None:
    # Kafka only closes the connection, as a broker that shuts down does.
    failed = errors.SaslAuthenticationFailedError, errors.BrokerNotAvailableError
    with pytest.raises(failed, match="not use TLS"):
        use(at["PLAINTEXT"] | {"security_protocol": "SSL"})


def test_the_host_name_is_checked(at: Listeners) -> None:
    servers = at["TLS"]["bootstrap_servers"].replace("127.0.0.1", "localhost")
    settings = at["TLS"] | {"bootstrap_servers": servers}
    with pytest.raises(errors.SaslAuthenticationFailedError, match="localhost"):
        administer(settings)
    administer(settings | {"ssl_check_hostname": False})
    administer(settings | {"ssl_endpoint_identification_algorithm": ""})


@pytest.mark.parametrize(
    ("use", "error", "words"),
    [
        (lambda one: produce(one, "menu"), errors.TopicAuthorizationFailedError, "write.*menu"),
        (lambda one: consume(one, "menu"), errors.TopicAuthorizationFailedError, "read.*menu"),
        (lambda one: produce(one, "pay"), errors.TopicAuthorizationFailedError, "topic pay"),
        (lambda one: consume(one, "pay"), errors.TopicAuthorizationFailedError, "topic pay"),
        (join, errors.GroupAuthorizationFailedError, "group kitchen"),
        (join_classic, errors.GroupAuthorizationFailedError, "group kitchen"),
        (transact, errors.TransactionalIdAuthorizationFailedError, "till"),
    ],
)
def test_a_refusal_names_the_resource(
    at: Listeners, use: Callable[[Settings], object], error: type[Exception], words: str
) -> None:
    with pytest.raises(error, match=f"(?i){words}"):
        use(at["LOGIN"] | ALICE)


def test_clients_outlast_their_sessions(at: Listeners) -> None:
    with (
        pabal.Producer(token_callback=token, **at["BRIEF"]) as producer,
        pabal.Consumer("orders", **at["BRIEF"] | ALICE) as consumer,
    ):
        consumer.seek(("orders", 0), producer.send("orders", b"tea").result(30).offset + 1)
        end = monotonic() + 2 * SESSION_SECONDS
        while monotonic() < end:
            offset = producer.send("orders", b"tea").result(30).offset
            assert [record.offset for record in consumer.poll(30)] == [offset]


def test_a_refused_token_names_the_callback_that_failed(
    at: Listeners, caplog: pytest.LogCaptureFixture
) -> None:
    tokens = [(token(-3600), time.time() + 0.2)]
    with pabal.Admin(token_callback=tokens.pop, **at["LOGIN"]) as admin:
        assert is_true_by(monotonic() + 30, lambda: bool(caplog.messages))
        with pytest.raises(
            errors.SaslAuthenticationFailedError, match="callback raised IndexError"
        ):
            admin.list_topics()


def test_the_next_login_uses_the_newest_token(at: Listeners) -> None:
    tokens = [token()]
    settings = at["BRIEF"] | {"token_callback": lambda: (tokens[-1], time.time() + 0.2)}
    with pabal.Admin(**settings) as admin:
        admin.list_topics()
        tokens.append(token(-3600))
        with pytest.raises(errors.SaslAuthenticationFailedError):
            is_true_by(monotonic() + 30, lambda: not admin.list_topics())
