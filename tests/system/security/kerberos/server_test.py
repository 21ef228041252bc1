"""The server's side of GSSAPI, against a real KDC."""

import random
import struct
from contextlib import ExitStack

import pytest

import pabal
from pabal._protocol.acls import Acl
from pabal.cluster._process import ServerProcess
from pabal.errors import PabalError, SaslAuthenticationFailedError
from support.clients_world import eventually
from support.kafka import CLUSTER_ID, free_ports
from support.kdc import REALM, SERVICE, program, write_keytab
from support.seed import SEED
from support.wire import Closed, Wire
from system.security.kerberos.listener import (
    ACLS,
    JAAS,
    NO_PROTECTION,
    RULES,
    TOKENS,
    Initiator,
    messages_of_login,
    refusal_of,
    user_of,
)
from system.security.listeners import certificate_in, issue

exhaustive = pytest.mark.exhaustive


def refusal(server, messages):
    """Returns why a login was refused, and checks that the connection is then served no more."""
    with Wire(server.port) as wire:
        reason = refusal_of(wire, messages)
        if reason is not None:
            with pytest.raises((Closed, ConnectionError)):
                wire.ask("metadata", 12, topics=[])
        return reason


def topics_of(server, **login):
    with pabal.Admin(server.address, **login) as admin:
        return admin.list_topics()


def test_principals_and_passwords_share_a_listener_with_tls_and_acls(serve, realm):
    key = issue("broker", None)
    config = {
        "sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-512",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": key,
        "ssl.keystore.certificate.chain": certificate_in(key),
    }
    server = serve(config | ACLS, "SASL_SSL")
    server.admin.set_user("carol", "secret")
    realm.kinit("dan")
    logins = {
        "alice": realm.login("alice", "SASL_SSL"),
        "bob": {"sasl_jaas_config": realm.jaas("bob/laptop")},
        "carol": {"username": "carol", "password": "secret"},
        "dan": {"security_protocol": "SASL_SSL", "sasl_mechanism": "GSSAPI"},
    }
    for user in logins:
        server.admin.create_topic(user)
        server.admin.create_acls([Acl(user, "describe", "topic", user)])
    with ExitStack() as stack:
        trust = {"ssl_ca_pem": certificate_in(key)}
        admins = {
            user: stack.enter_context(pabal.Admin(server.address, **login, **trust))
            for user, login in logins.items()
        }
        eventually(lambda: all(admins[user].list_topics() == [user] for user in logins))
    messages = messages_of_login()
    plain = serve()
    assert refusal(plain, messages) is None
    assert "replay" in refusal(plain, messages)


def test_only_the_keys_of_the_servers_principal_count_whatever_their_version(serve, realm):
    others = ["HTTP/localhost", "KAFKA/localhost", "kafka/other"]
    own = [key._replace(version=7) for key in realm.keys(SERVICE)]
    # In Active Directory, all services of one account have the same keys.
    twins = [key._replace(principal=f"host/localhost@{REALM}") for key in own]
    foreign = [key for service in others for key in realm.keys(service)]
    write_keytab(realm.keytab(SERVICE), [*twins, *foreign, *own, *twins])
    server = serve()
    realm.kinit("alice")
    assert refusal(server, messages_of_login()) is None
    for service in others:
        assert f"is not for {SERVICE}" in refusal(server, messages_of_login(service=service))
    # The name of the service stands outside of the ticket's encrypted part.
    first, choice = messages_of_login(service="KAFKA/localhost")
    assert b"KAFKA" in first
    assert refusal(server, [first.replace(b"KAFKA", b"kafka"), choice])


@exhaustive
def test_no_damaged_token_lets_anyone_in(server, realm):
    realm.kinit("alice")
    chance = random.Random(SEED)
    for index in (0, 1):
        for missing in range(1, len(messages_of_login()[index]) + 1):
            messages = messages_of_login()
            messages[index] = messages[index][:-missing]
            assert refusal(server, messages), (index, missing)
    for _ in range(200):
        first, choice = messages_of_login()
        assert refusal(server, [chance.randbytes(chance.randrange(2000))])
        # The ticket and the authenticator end in their checksums.
        changed = bytearray(first)
        changed[-chance.randint(1, 100)] ^= 1 << chance.randrange(8)
        assert refusal(server, [bytes(changed), choice])
        assert refusal(server, [first, messages_of_login()[1]])
    assert refusal(server, messages_of_login()) is None


@exhaustive
def test_a_changed_copy_of_a_token_is_a_replay_too(server, realm):
    """The name of the service and the options stand outside of the encrypted parts."""
    realm.kinit("alice")
    first, choice = messages_of_login()
    assert refusal(server, [first, choice]) is None
    assert "replay" in refusal(server, [first.replace(b"localhost", b"localhosT"), choice])
    server.await_log("Request is a replay")


@exhaustive
def test_a_client_cannot_act_as_another_or_ask_for_encryption(serve, realm):
    server = serve(TOKENS)
    realm.kinit("alice")
    with Wire(server.port) as wire:
        assert refusal_of(wire, messages_of_login(NO_PROTECTION + b"ANONYMOUS")) is None
        assert user_of(wire) == "alice"
    for choice in (b"\4\0\1\0", b"\1", b""):
        assert "use SASL_SSL" in refusal(server, messages_of_login(choice))


@exhaustive
@pytest.mark.parametrize("has_handshake", [True, False])
def test_old_clients_get_no_answer_to_their_last_message(serve, realm, has_handshake):
    server = serve(TOKENS)
    realm.kinit("alice")
    initiator = Initiator()
    with Wire(server.port) as wire:
        if has_handshake:
            wire.ask("sasl_handshake", 0, mechanism="GSSAPI")
        wire.send_frame(initiator.step())
        wire.send_frame(initiator.step(wire.receive_frame()))
        assert wire.receive_frame()
        with wire.together():
            wire.send_frame(initiator.sign(NO_PROTECTION))
            wire.post("metadata", 12, topics=[])
        assert wire.answer("metadata", 12)["brokers"]


@exhaustive
def test_a_large_ticket_fits_unless_the_limit_was_set(serve, realm):
    """A list of addresses stands for the list of groups in a ticket of Active Directory."""
    addresses = [f"extra_addresses = 127.0.{n // 256}.{n % 256}" for n in range(5000)]
    with realm.file.open("a") as file:
        print("[libdefaults]", *addresses, sep="\n", file=file)
    usual = serve()
    realm.kinit("alice", "-a")
    assert len(messages_of_login()[0]) > 70_000
    assert refusal(usual, messages_of_login()) is None
    with Wire(usual.port) as wire:
        wire.send(struct.pack(">i", 524_289))
        usual.await_log("524289 bytes, expected 0 to 524288 (sasl.server.max.receive.size)")
    limited = serve({"sasl.server.max.receive.size": 65_536})
    with pytest.raises((Closed, ConnectionError)):
        refusal(limited, messages_of_login())
    limited.await_log("expected 0 to 65536")


@exhaustive
def test_a_principal_without_a_rule_is_refused_until_the_rules_change(serve, realm):
    server = serve({RULES: "RULE:[2:$1]"})
    with pytest.raises(SaslAuthenticationFailedError, match=f"as alice: .*no rule of {RULES}"):
        topics_of(server, **realm.login("alice"))
    server.await_log(f"alice@{REALM}")
    server.admin.alter_configs("broker", "1", {RULES: "RULE:[1:$1]"})
    server.await_log("loaded new security settings")
    assert topics_of(server, **realm.login("alice")) == []
    with pytest.raises(PabalError, match="malformed"):
        server.admin.alter_configs("broker", "1", {RULES: "RULE:alice"})


@exhaustive
def test_a_replaced_keytab_needs_no_restart_of_server_or_client(server, realm):
    without_tickets = realm.login("bob")
    with pabal.Admin(server.address, **realm.login("alice")) as kept:
        assert kept.list_topics() == []
        renewed = realm.change_key(SERVICE)
        with pytest.raises(SaslAuthenticationFailedError, match=r"kvno 3.*outdated"):
            topics_of(server, **without_tickets)
        server.await_log("probably outdated")
        renewed.replace(realm.keytab(SERVICE))
        count = realm.first_ticket_count("alice")
        # This call opens a further connection, at first with a ticket for the old key.
        assert kept.describe_configs("broker", "1")
        assert realm.first_ticket_count("alice") == count + 1


@exhaustive
def test_a_refused_ticket_that_cannot_be_renewed_ends_the_login(server, realm):
    with pabal.Admin(server.address, **realm.login("alice")) as admin:
        assert admin.list_topics() == []
        realm.change_key(SERVICE).replace(realm.keytab(SERVICE))
        realm.change_key("alice")
        with pytest.raises(SaslAuthenticationFailedError, match="Renewing the ticket failed"):
            admin.describe_configs("broker", "1")


@exhaustive
@pytest.mark.parametrize("shift", ["+10m", "-10m", "+2h"])
def test_a_wrong_clock_is_named(serve, realm, monkeypatch, shift):
    preload = f"{program('faketime').removesuffix('bin/faketime')}$LIB/faketime/libfaketimeMT.so.1"
    realm.keytab(SERVICE)
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", preload)
        patch.setenv("FAKETIME", shift)
        patch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        server = serve()
    with pytest.raises(SaslAuthenticationFailedError, match="clocks"):
        topics_of(server, **realm.login("alice"))
    server.await_log("clocks")


@exhaustive
def test_bad_settings_stop_the_start_with_their_reason(serve, realm):
    entry = realm.jaas(SERVICE)
    cases = [
        ({JAAS: entry.replace(".keytab", ".missing")}, r"keytab FILE:.*\.missing"),
        ({JAAS: entry.replace("localhost@", "other@")}, "No key table entry.*kafka/other"),
        ({JAAS: entry.replace("useKeyTab=true", "")}, "useKeyTab=true"),
        ({RULES: "RULE:[1:$1](a**)"}, r"RULE:\[1:\$1\]\(a\*\*\) has a pattern"),
        ({JAAS: entry[:-1] + " serviceName=a;", "sasl.kerberos.service.name": "b"}, "serviceName"),
    ]
    for config, reason in cases:
        with pytest.raises(PabalError, match=reason):
            serve(config)


@exhaustive
def test_nodes_log_in_to_each_other_with_kafkas_files(realm, tmp_path, monkeypatch):
    """Tickets last three seconds and sessions one, so both are renewed while the test runs."""
    realm.keytab(SERVICE, lifetime="3s")
    jaas = tmp_path / "kafka_server_jaas.conf"
    jaas.write_bytes(f"KafkaServer {{\r\n\t{realm.jaas(SERVICE)}\r\n}};\r\n".encode("utf-8-sig"))
    ports = free_ports(6)
    voters = ",".join(f"{node}@localhost:{ports[3 + node]}" for node in range(3))

    def start(node):
        listeners = f"BROKER://127.0.0.1:{ports[node]},CONTROLLER://127.0.0.1:{ports[3 + node]}"
        properties = {
            "process.roles": "broker,controller",
            "node.id": str(node),
            "log.dirs": str(tmp_path / f"node-{node}"),
            "listeners": listeners,
            "advertised.listeners": listeners.replace("127.0.0.1", "localhost"),
            "listener.security.protocol.map": "BROKER:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "inter.broker.listener.name": "BROKER",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": voters,
            "sasl.kerberos.service.name": "kafka",
            "connections.max.reauth.ms": "1000",
            **ACLS,
            "super.users": "User:kafka;User:alice",
        }
        with monkeypatch.context() as patch:
            patch.setenv("KRB5_CONFIG", str(tmp_path / "missing"))
            files = (
                f"-Djava.security.krb5.conf={realm.file} -Djava.security.auth.login.config={jaas}"
            )
            patch.setenv("KAFKA_OPTS", files)
            return ServerProcess(properties, CLUSTER_ID)

    with ExitStack() as stack:
        nodes = [start(node) for node in range(3)]
        for node in nodes:
            stack.callback(node.kill)
        for node in nodes:
            node.wait(60)
        cluster = pabal.Cluster.connect(f"localhost:{ports[0]}", **realm.login("alice"))
        stack.enter_context(cluster)
        topic = cluster.create_topic("orders", replication_factor=3)
        producer = stack.enter_context(cluster.producer())
        sent = []

        def has_renewed_often():
            sent.append(producer.send("orders", b"tea").result())
            return realm.first_ticket_count(SERVICE) > 30

        eventually(has_renewed_often, seconds=120)
        assert len(topic.read()) == len(sent)
        assert not any("refused a login" in node.log_tail(1 << 20) for node in nodes)
        with realm.silent():
            nodes[0].stop(60)
