"""The server's side of PLAIN and SCRAM, and what a connection may do before its login."""

from __future__ import annotations

import struct
import uuid
from contextlib import ExitStack
from pathlib import Path

import pytest

import pabal
from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError
from support.clients_world import eventually
from support.kafka import free_ports
from support.logins import log_in_plain, log_in_scram
from support.messages import API_NAMES
from support.wire import Closed, Plain, Wire
from system.security.guarded import errors, with_id
from system.security.listeners import Serve, Server, certificate_in, issue, serving
from system.security.rights import CASES, USUAL_FIELDS

JAAS = "listener.name.client.plain.sasl.jaas.config"
USERS = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="s3cret" user_bo=b;'
)
PROVIDERS = "org.apache.kafka.common.config.provider"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
SCRAM = "SCRAM-SHA-256"
CONFIG = {"sasl.enabled.mechanisms": f"PLAIN,{SCRAM}", JAAS: USERS}


@pytest.fixture
def server(serve: Serve) -> Server:
    return serve("SASL_PLAINTEXT", CONFIG)


def exchange(wire: Wire, mechanism: str, *messages: bytes) -> Plain:
    wire.ask("sasl_handshake", 1, mechanism=mechanism)
    return [wire.ask("sasl_authenticate", 2, auth_bytes=each) for each in messages][-1]


def is_served(wire: Wire) -> bool:
    try:
        return bool(wire.ask("metadata", 12, topics=[])["brokers"])
    except (Closed, ConnectionError):
        return False


def test_nothing_is_served_before_the_login_is_complete(server: Server) -> None:
    with Wire(server.port) as wire:
        assert wire.ask("api_versions", 0)["error_code"] == "none"
        assert not is_served(wire)
    with Wire(server.port) as wire:
        exchange(wire, SCRAM, b"n,,n=ann,r=nonce")
        assert not is_served(wire)
    with Wire(server.port) as wire, pytest.raises(Closed):
        wire.ask("sasl_authenticate", 2, auth_bytes=b"\0ann\0s3cret")
    server.await_log("Metadata arrived before the login")


def test_every_request_in_the_middle_of_a_login_is_refused(server: Server) -> None:
    with Wire(server.port) as wire:
        apis = wire.ask("api_versions", 0)["api_keys"]
    fields = {case.api: case.fields for case in reversed(CASES)}
    oldest = {"produce": 3, "describe_log_dirs": 3}  # Before, there is no request or no error.
    for api in apis:
        if (name := API_NAMES[api["api_key"]]) == "sasl_authenticate":
            continue
        request = with_id(USUAL_FIELDS | fields.get(name, {}), str(uuid.UUID(int=7)))
        for version in {oldest.get(name, api["min_version"]), api["max_version"]}:
            with Wire(server.port) as wire:
                wire.ask("sasl_handshake", 1, mechanism="PLAIN")
                answer = wire.ask(name, version, **request)
                assert {error for _, error in errors(answer)} == {"illegal_sasl_state"}, name
                assert not is_served(wire)
    assert server.admin.list_topics() == []
    server.await_log("Produce arrived in the middle of the login")


def test_requests_behind_a_failed_login_have_no_effect(serve: Serve) -> None:
    server = serve(
        "SASL_PLAINTEXT", CONFIG | {"connection.failed.authentication.delay.ms": 3_600_000}
    )
    with Wire(server.port) as wrong, Wire(server.port) as right:
        wrong.post("sasl_handshake", 1, mechanism="PLAIN")
        wrong.post("sasl_authenticate", 2, auth_bytes=b"\0ann\0guessed")
        wrong.post("metadata", 12, topics=[{"name": "orders"}], allow_auto_topic_creation=True)
        server.await_log("user=ann")
        # The hour of delay holds up neither this client nor the end of the server.
        assert log_in_plain(right, "ann", "s3cret")
        assert not right.ask("metadata", 12, topics=None)["topics"]
    assert "guessed" not in server.log


@pytest.mark.parametrize(
    ("mechanism", "messages", "problem"),
    [
        ("PLAIN", [b"ann"], "three parts"),
        ("PLAIN", [b"\0ann\0"], "password not specified"),
        ("PLAIN", [b"\0ann\0wrong"], "failed: Invalid username or password"),
        ("PLAIN", [b"\0line\nend\xff\0wrong"], "failed: Invalid username or password"),
        ("PLAIN", [b"bo\0ann\0s3cret"], "authorization id"),
        (SCRAM, [b""], "first SCRAM message is malformed"),
        (SCRAM, [b"n,,n=a=b,r=x"], "first SCRAM message is malformed"),
        (SCRAM, [b"n,a=bo,n=ann,r=x"], "authorization id"),
        (SCRAM, [b"n,,n=ann,r=x", b"c=biws"], "final SCRAM message is malformed"),
        (SCRAM, [b"n,,n=ann,r=x", b"c=biws,r=x,p=AA=="], "does not belong to the first"),
    ],
)
def test_a_bad_message_ends_the_connection(
    server: Server, mechanism: str, messages: list[bytes], problem: str
) -> None:
    with Wire(server.port) as wire:
        assert problem in exchange(wire, mechanism, *messages)["error_message"]
        assert not is_served(wire)
    assert "\nend" not in server.log


def test_an_unknown_user_looks_like_a_known_one(server: Server) -> None:
    def attempt(user: str) -> tuple[bytes, object]:
        with Wire(server.port) as wire:
            challenge = exchange(wire, SCRAM, f"n,,n={user},r=x".encode())["auth_bytes"]
            nonce, salt, iterations = challenge.split(b",")
            final = wire.ask("sasl_authenticate", 2, auth_bytes=b"c=biws," + nonce + b",p=AA==")
        return salt, (len(salt), iterations, final)

    server.admin.set_user("ann", "s3cret", iterations=5000)
    assert attempt("nobody") == attempt("nobody") != attempt("somebody")
    assert attempt("nobody")[1] == attempt("ann")[1]


def test_names_with_special_characters_log_in(server: Server) -> None:
    server.admin.set_user("Müller, a=b", "pass word")
    with Wire(server.port) as wire:
        assert log_in_scram(wire, "Müller=2C a=3Db", "pass word")


def test_kerberos_is_refused_with_the_alternatives(server: Server) -> None:
    with Wire(server.port) as wire:
        answer = wire.ask("sasl_handshake", 1, mechanism="GSSAPI")
    assert answer["error_code"] == "unsupported_sasl_mechanism"
    assert list(answer["mechanisms"]) == ["PLAIN", SCRAM]


def test_old_clients_send_their_messages_without_a_header(server: Server) -> None:
    with Wire(server.port) as wire, Wire(server.port) as wrong:
        for each, password in ((wire, b"s3cret"), (wrong, b"wrong")):
            each.ask("sasl_handshake", 0, mechanism="PLAIN")
            each.send_frame(b"\0ann\0" + password)
        assert wire.receive_frame() == b""
        assert is_served(wire)
        assert not is_served(wrong)


def test_strangers_get_little_memory_and_none_of_the_others(serve: Serve) -> None:
    limits = {"queued.max.request.bytes": 20_000, "pabal.login.timeout.ms": 3_600_000}
    server = serve("SASL_PLAINTEXT", CONFIG | limits)
    with ExitStack() as stack:
        for length in (60_000, 60_000, 70_000):
            stack.enter_context(Wire(server.port)).send(struct.pack(">i", length) + b"x")
        server.await_log("70000 bytes, expected 0 to 65536 (sasl.server.max.receive.size)")
        assert log_in_plain(stack.enter_context(Wire(server.port)), "ann", "s3cret")


def test_a_session_ends_unless_the_same_user_logs_in_again(serve: Serve) -> None:
    server = serve("SASL_PLAINTEXT", CONFIG | {"connections.max.reauth.ms": 200})
    with Wire(server.port) as renewing, Wire(server.port) as expiring:
        assert log_in_plain(renewing, "ann", "s3cret")
        assert exchange(expiring, "PLAIN", b"\0ann\0s3cret")["session_lifetime"] == 200
        eventually(lambda: not is_served(expiring))
        assert log_in_plain(renewing, "ann", "s3cret")
        assert "cannot change its user" in exchange(renewing, "PLAIN", b"\0bo\0b")["error_message"]


@pytest.mark.parametrize(
    ("config", "problem"),
    [
        ({}, r"GSSAPI \(Kerberos\), Kafka's default, needs a JAAS entry"),
        ({"sasl.enabled.mechanisms": "PLAIN"}, "PLAIN has no users"),
        (
            CONFIG | {JAAS: 'Module required user_ann="s3cret'},
            "column 33: expected a closing quote",
        ),
        (CONFIG | {"inter.broker.listener.name": "CLIENT"}, "sasl.mechanism.inter.broker.protocol"),
        (
            CONFIG | {"security.inter.broker.protocol": "SSL"},
            "no listener for brokers has that name",
        ),
        (
            CONFIG
            | {
                "authorizer.class.name": AUTHORIZER,
                "controller.quorum.voters": "1@127.0.0.1:0,2@127.0.0.1:0",
            },
            "super.users must name",
        ),
    ],
)
def test_a_bad_setting_stops_the_start(serve: Serve, config: dict[str, str], problem: str) -> None:
    with pytest.raises(PabalError, match=problem) as error:
        serve("SASL_PLAINTEXT", config)
    assert "s3cret" not in str(error.value)


def test_users_come_from_the_jaas_file_of_kafka_opts(
    serve: Serve, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = f"// Users\nKafkaServer {{\n  x.ScramLoginModule required; /* both */\n  {USERS}\n}};\n"
    (tmp_path / "jaas.conf").write_text(text, encoding="utf-8-sig", newline="\r\n")
    monkeypatch.setenv(
        "KAFKA_OPTS", f"-Xmx1g -Djava.security.auth.login.config={tmp_path}/jaas.conf"
    )
    config = {
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.jaas.config": "Stray required user_ann=old;",
    }
    with Wire(serve("SASL_PLAINTEXT", config).port) as wire:
        assert log_in_plain(wire, "ann", "s3cret")


def test_a_jaas_file_refers_to_the_properties_of_kafka_opts(
    serve: Serve, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    entry = 'x.PlainLoginModule required user_ann="${first}-${second}";'
    (tmp_path / "jaas.conf").write_text(f"KafkaServer {{ {entry} }};")
    file = f"-Djava.security.auth.login.config=={tmp_path}/jaas.conf"
    monkeypatch.setenv("KAFKA_OPTS", f"-Dfirst=old -Dfirst=one {file} -Dsecond=t=o")
    server = serve("SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "PLAIN"})
    for password, is_right in (("one-t=o", True), ("${first}-${second}", False)):
        with Wire(server.port) as wire:
            assert log_in_plain(wire, "ann", password) == is_right


def test_config_providers_fill_in_secrets(
    serve: Serve, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "secrets").write_text("part=two")
    monkeypatch.setenv("PART", "one")
    config = {
        JAAS: f'Module required user_ann="${{env:PART}}-${{file:{tmp_path}/secrets:part}}";',
        "config.providers": "env, file",
        "config.providers.env.class": f"{PROVIDERS}.EnvVarConfigProvider",
        "config.providers.file.class": f"{PROVIDERS}.FileConfigProvider",
    }
    with Wire(serve("SASL_PLAINTEXT", CONFIG | config).port) as wire:
        assert log_in_plain(wire, "ann", "one-two")


def test_a_user_who_was_removed_dynamically_stays_out_after_a_restart(tmp_path: Path) -> None:
    change = {
        "resource_type": 4,
        "resource_name": "1",
        "configs": [{"name": JAAS, "value": "Module required user_bo=b;"}],
    }
    with serving(tmp_path, "SASL_PLAINTEXT", CONFIG) as server, Wire(server.process.port) as wire:
        wire.ask("incremental_alter_configs", 1, resources=[change])
    with serving(tmp_path, "SASL_PLAINTEXT", CONFIG) as server, Wire(server.port) as wire:
        assert not log_in_plain(wire, "ann", "s3cret")
        assert server.log.index("loaded new security") < server.log.index("listener=CLIENT host=")


def test_the_first_user_does_not_lock_the_controllers_out(serve: Serve) -> None:
    config = {
        "controller.listener.names": "CLIENT,CONTROLLER",
        "sasl.enabled.mechanisms": SCRAM,
        "sasl.mechanism.controller.protocol": SCRAM,
        "sasl.jaas.config": "Module required username=node password=s3cret;",
    }
    server = serve("SASL_PLAINTEXT", config)
    server.admin.set_user("ann", "another")
    with Wire(server.port) as right, Wire(server.port) as wrong:
        assert log_in_scram(right, "node", "s3cret")
        assert not log_in_scram(wrong, "node", "another")


def test_three_nodes_use_scram_over_tls_among_themselves(tmp_path: Path) -> None:
    key = issue("nodes", None)
    (tmp_path / "key.pem").write_text(key)
    ports = free_ports(3)
    shared = {
        "process.roles": "broker,controller",
        "controller.quorum.voters": ",".join(f"{n}@127.0.0.1:{p}" for n, p in enumerate(ports)),
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL",
        "security.inter.broker.protocol": "SASL_SSL",
        "ssl.keystore.location": str(tmp_path / "key.pem"),
        "ssl.truststore.certificates": certificate_in(key),
        "sasl.enabled.mechanisms": SCRAM,
        "sasl.mechanism.inter.broker.protocol": SCRAM,
        "sasl.mechanism.controller.protocol": SCRAM,
        "sasl.jaas.config": 'ScramLoginModule required username="node" password="s3cret";',
        "connections.max.reauth.ms": "1000",
        "authorizer.class.name": AUTHORIZER,
        "super.users": "User:node",
        "default.replication.factor": "3",
        "min.insync.replicas": "3",
        "transaction.state.log.num.partitions": "1",
    }
    login: dict[str, Plain] = {
        "security_protocol": "SASL_SSL",
        "ssl_truststore_certificates": certificate_in(key),
        "sasl_mechanism": SCRAM,
        "sasl_jaas_config": shared["sasl.jaas.config"],
    }
    first_user = ["--add-scram", f"{SCRAM}=[name=node,password=s3cret]"]
    with ExitStack() as stack:
        nodes = []
        for node, port in enumerate(ports):
            own = {
                "node.id": str(node),
                "log.dirs": str(tmp_path / str(node)),
                "listeners": f"SASL_SSL://127.0.0.1:0,CONTROLLER://127.0.0.1:{port}",
            }
            nodes.append(ServerProcess(shared | own, "MkU3OEVBNTcwNTJENDM2Qg", first_user))
            stack.callback(nodes[-1].kill)
        for each in nodes:
            each.wait(60)
        address = f"127.0.0.1:{nodes[0].port}"
        with (
            pabal.Producer(address, transactional_id="till", **login) as producer,
            producer.transaction(),
        ):
            assert producer.send("orders", b"tea").result().offset == 0
