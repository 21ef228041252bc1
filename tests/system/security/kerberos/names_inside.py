"""How logins find principals and KDCs. names_test.py gives these tests a machine of their own."""

import base64
import random
import socket
import socketserver
import struct
import threading
from collections import Counter
from pathlib import Path

import pytest

import pabal
from pabal.errors import PabalError, SaslAuthenticationFailedError
from support.clients_world import eventually
from support.dry_run import dry_run
from support.kafka import QuickKafka, free_ports
from support.kdc import REALM, SERVICE, Realm, write_keytab
from support.seed import SEED
from support.wire import Wire
from system.security.kerberos.listener import (
    FROM_KINIT,
    JAAS,
    MODULE,
    RULES,
    TOKENS,
    messages_of_login,
    refusal_of,
    user_at,
)

SECOND = "kafka/b2.cluster.test"
SERVER_FAILURE, NO_SUCH_NAME = 2, 3
POINTER, LOCATION = 12, 33
OF_KDC = f"_kerberos._tcp.{REALM}"


class Dns(socketserver.UDPServer):
    """Knows only the records that a test gives it. With an `error`, it answers nothing else."""

    def __init__(self):
        super().__init__(("127.0.0.1", 53), socketserver.BaseRequestHandler)
        self.records = {}
        self.error = None
        self.asked = []

    def finish_request(self, request, client_address):
        query, listener = request
        end = query.index(0, 12) + 1
        name, (kind,) = query[12:end], struct.unpack_from(">H", query, end)
        self.asked.append(kind)
        content = None if self.error else self.records.get((name, kind))
        exists = any(name == known for known, _ in self.records)
        flags = 0x8180 | (self.error or (0 if exists else NO_SUCH_NAME))
        answer = query[:2] + struct.pack(">5H", flags, 1, bool(content), 0, 0) + query[12 : end + 4]
        if content:
            answer += struct.pack(">3HIH", 0xC00C, kind, 1, 0, len(content)) + content
        listener.sendto(answer, client_address)

    def name_kdc(self, realm):
        """Makes DNS the only way to find the KDC."""
        target = struct.pack(">3H", 0, 0, realm.port) + encoded("localhost")
        self.records[encoded(OF_KDC), LOCATION] = target
        self.records[encoded("localhost"), 1] = bytes([127, 0, 0, 1])
        realm.file.write_text(f"[libdefaults]\n default_realm = {REALM}\n dns_uri_lookup = false\n")


def encoded(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


@pytest.fixture(autouse=True)
def dns():
    assert [name for _, name in socket.if_nameindex() if name.startswith("e")] == [], (
        "run names_test.py"
    )
    with Dns() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def listening_at(realm, address, advertised, port):
    return {
        "listeners": f"OPEN://127.0.0.1:0,CLIENT://{address}:{port},CONTROLLER://127.0.0.1:0",
        "advertised.listeners": f"OPEN://127.0.0.1:0,CLIENT://{advertised}:{port}",
        JAAS: realm.jaas(SECOND),
        **TOKENS,
    }


def set_defaults(realm, *lines):
    realm.file.write_text("\n".join(["[libdefaults]", *lines, realm.file.read_text()]))


def test_an_alias_gets_the_ticket_of_the_broker_that_answers(serve, realm):
    (port,) = free_ports(1)
    realm.keytab("kafka/b1.cluster.test")
    serve(listening_at(realm, "127.0.0.3", "b2.cluster.test", port))
    assert user_at(f"all.cluster.test:{port}", **realm.login("alice")) == "alice"


@pytest.mark.parametrize("ban", ["rdns", "dns_canonicalize_hostname"])
def test_reverse_dns_is_not_asked_if_krb5_conf_forbids_it(serve, realm, dns, ban):
    (port,) = free_ports(1)
    dns.records[encoded("4.0.0.127.in-addr.arpa"), POINTER] = encoded("b2.cluster.test")
    serve(listening_at(realm, "127.0.0.4", "127.0.0.4", port))
    allowing = realm.file.read_text()
    set_defaults(realm, f"{ban} = false")
    with pytest.raises(SaslAuthenticationFailedError, match=f"advertised.listeners.*{ban} = true"):
        user_at(f"127.0.0.4:{port}", **realm.login("alice"))
    assert POINTER not in dns.asked
    realm.file.unlink()
    realm.file.write_text(allowing)
    # The library notices a change of the file only once a second.
    eventually(lambda: outcome(f"127.0.0.4:{port}", **realm.login("alice")) == "alice")


def outcome(address, **login):
    try:
        return user_at(address, **login)
    except (SaslAuthenticationFailedError, pabal.errors.InvalidConfigError) as error:
        return f"REFUSED: {error}"


@pytest.mark.parametrize(
    ("error", "has_logged_in"),
    [(SERVER_FAILURE, False), (SERVER_FAILURE, True), (NO_SUCH_NAME, True)],
)
def test_a_producer_outlasts_an_outage_of_the_kdcs_name(serve, realm, dns, error, has_logged_in):
    server = serve({"connections.max.reauth.ms": 300})
    realm.keytab("alice", lifetime="2s")
    server.admin.create_topic("orders")
    dns.name_kdc(realm)
    with pabal.Producer(server.address, **realm.login("alice")) as producer:
        if has_logged_in:
            producer.send("orders", b"first").result()
        dns.error = error
        dns.asked.clear()
        sent = []
        sender = threading.Thread(
            target=eventually,
            args=[lambda: sent.append(producer.send("orders", b"tea")) or not dns.error],
        )
        sender.start()
        eventually(lambda: dns.asked.count(LOCATION) > 16)
        dns.error = None
        sender.join()
        assert sent
        assert [each.exception() for each in sent] == [None] * len(sent)


def test_an_outage_of_reverse_dns_is_retried(serve, realm, dns):
    (port,) = free_ports(1)
    dns.records[encoded("4.0.0.127.in-addr.arpa"), POINTER] = encoded("b2.cluster.test")
    serve(listening_at(realm, "127.0.0.4", "127.0.0.4", port))
    dns.error = SERVER_FAILURE
    with pabal.Admin(f"127.0.0.4:{port}", **realm.login("alice")) as admin:
        with pytest.raises(PabalError, match="DNS does not answer") as caught:
            admin.list_topics(timeout=3)
        assert not isinstance(caught.value, SaslAuthenticationFailedError)
        dns.error = None
        assert admin.list_topics() == []


def test_a_mistyped_realm_is_not_retried(server, realm, dns, tmp_path):
    keys = [key._replace(principal="alice@PABAL.TSET") for key in realm.keys("alice")]
    dns.name_kdc(realm)
    with pytest.raises(SaslAuthenticationFailedError, match=r"TSET.*check the realm's name"):
        user_at(
            server.address, **FROM_KINIT, sasl_kerberos_keytab=write_keytab(tmp_path / "k", keys)
        )


def properties_of(realm, tmp_path, more):
    return {
        "process.roles": "broker,controller",
        "node.id": "1",
        "log.dirs": str(tmp_path / "data"),
        "listener.security.protocol.map": "OPEN:PLAINTEXT,CLIENT:SASL_PLAINTEXT,"
        "CONTROLLER:PLAINTEXT",
        "controller.listener.names": "CONTROLLER",
        **listening_at(realm, "127.0.0.3", "127.0.0.3", 9092),
        **more,
    }


@pytest.mark.parametrize(("between_nodes", "status"), [("OPEN", 0), ("CLIENT", 1)])
def test_the_dry_run_finds_an_address_without_reverse_dns(realm, tmp_path, between_nodes, status):
    properties = properties_of(realm, tmp_path, {"inter.broker.listener.name": between_nodes})
    assert "user=kafka" in dry_run(properties).stderr
    set_defaults(realm, "rdns = false")
    done = dry_run(properties)
    assert done.returncode == status
    assert "or set rdns = true" in done.stderr


def test_a_missing_krb5_conf_is_named(serve, realm, tmp_path, monkeypatch):
    realm.kinit("alice")
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.krb5.conf={tmp_path}/missing")
    for rules, status in (("DEFAULT", 1), ("RULE:[1:$1]", 0)):
        more = {RULES: rules, "inter.broker.listener.name": "OPEN"}
        done = dry_run(properties_of(realm, tmp_path, more))
        assert done.returncode == status
        assert f"{tmp_path}/missing cannot be read" in done.stderr
    with pytest.raises(SaslAuthenticationFailedError, match="DEFAULT needs a default realm"):
        user_at(serve().address, **FROM_KINIT)


def answers_of_java(tmp_path, cases):
    asked, answered = tmp_path / "asked", tmp_path / "answered"
    asked.write_text(
        "".join(
            "\t".join([*words, *(f"{name}={value}" for name, value in properties.items())]) + "\n"
            for *words, properties in cases
        )
    )
    done = QuickKafka().tool(
        str(Path(__file__).with_name("Logins.java")), str(asked), str(answered)
    )
    assert done.returncode == 0, done.stderr
    return answered.read_text().splitlines()


def random_keys(chance, own, others):
    """Returns the keys of a keytab, as administrators make them by hand or merge them."""
    version = chance.choice([own[0].version, own[0].version, 1, 9, 300])
    principal = chance.choice([own[0].principal] * 3 + [own[0].principal.upper()])
    keys = [
        key._replace(principal=principal, version=version)
        for key in chance.choice([own, own, own[:1], own[1:]])
    ]
    wrong = [key._replace(secret=key.secret[::-1]) for key in keys]
    older = [key._replace(version=max(version - 1, 1)) for key in wrong]
    keys = chance.choice([keys] * 4 + [older + keys, keys + older, wrong, []])
    return chance.choice([keys, others + keys, keys + others])


@pytest.mark.reference
def test_a_server_accepts_the_tickets_that_java_accepts(server, realm, tmp_path):
    chance = random.Random(SEED)
    own, others = realm.keys(SERVICE), realm.keys("HTTP/localhost")
    realm.kinit("alice")
    cases, accepted = [], []
    for number in range(120):
        keys = random_keys(chance, own, others)
        service = chance.choice([SERVICE] * 3 + ["HTTP/localhost"])
        write_keytab(realm.keytab(SERVICE), keys)
        with Wire(server.port) as wire:
            accepted.append(refusal_of(wire, messages_of_login(service=service)) is None)
        assert service == SERVICE or not accepted[-1]
        jaas, keytab = (
            tmp_path / f"{number}.conf",
            write_keytab(tmp_path / f"{number}.keytab", keys),
        )
        jaas.write_text(
            f"KafkaServer {{ {MODULE} useKeyTab=true storeKey=true isInitiator=false "
            f'keyTab="{keytab}" principal="{SERVICE}"; }};'
        )
        token = base64.b64encode(messages_of_login(service=service)[0]).decode()
        cases.append(("accept", token, {"java.security.auth.login.config": jaas}))
    seen = Counter(zip(answers_of_java(tmp_path, cases), accepted, strict=True))
    print(seen)
    assert seen["ACCEPTED", False] == 0  # pabal accepts a few more: Java tries only one key.
    assert seen["ACCEPTED", True] > 20
    assert seen["REFUSED", False] > 20


@pytest.mark.reference
def test_a_client_logs_in_where_java_does_or_names_the_remedy(serve, realm, tmp_path, monkeypatch):
    chance = random.Random(SEED)
    (port,) = free_ports(1)
    with Realm(tmp_path / "users", "USERS.TEST") as users:
        for each in (realm, users):
            trust = f"krbtgt/{REALM}@USERS.TEST"
            each.administer("addprinc", "-pw", "between", "-requires_preauth", trust)
        keys = {name: each.keys(name) for name, each in (("ann", realm), ("bob", users))}
        others = realm.keys("carol")
        monkeypatch.setenv("KRB5_CONFIG", str(realm.file))
        for name in ("ann", "carol"):
            realm.kinit(name, "-c", tmp_path / name)
        serve(listening_at(realm, "127.0.0.3", "b2.cluster.test", port) | {RULES: "RULE:[1:$1]"})
        both = f"{realm.file.read_text()}    USERS.TEST = {{\n kdc = 127.0.0.1:{users.port}\n }}\n"

        def random_case(folder):
            folder.mkdir()
            user = chance.choice(["ann", "ann", "bob"])
            write_keytab(folder / "keytab", random_keys(chance, keys[user], others))
            principal = chance.choice([keys[user][0].principal] * 2 + [user])
            properties = {
                "java.security.auth.login.config": folder / "jaas.conf",
                "java.security.krb5.conf": folder / "krb5.conf",
                "keys": folder,
                "lookup": "use_all_dns_ips",
            }
            if chance.random() < 0.15:
                properties["sun.security.krb5.principal"], principal = principal, "carol"
            paths = [f"{folder}/keytab", f"FILE:{folder}/keytab", f"ANY:FILE:{folder}/keytab"]
            path = chance.choice([*paths, "${keys}${/}keytab", f"{folder}/absent"])
            entry = f'useKeyTab=true keyTab="{path}" principal="{principal}"'
            if chance.random() < 0.4:
                cache = tmp_path / chance.choice(["ann", "carol", "absent"])
                entry += f' useTicketCache=true ticketCache="{cache}"'
            (folder / "jaas.conf").write_text(
                f"KafkaClient {{ {MODULE} refreshKrb5Config=true doNotPrompt=true {entry}; }};"
            )
            default = chance.choice(
                ["", "", "rdns = false", "dns_canonicalize_hostname = fallback"]
            )
            mapping = chance.choice(["", f"[domain_realm]\n .cluster.test = {REALM}\n"])
            text = both.replace("[libdefaults]\n", f"[libdefaults]\n {default}\n") + mapping
            (folder / "krb5.conf").write_text(text)
            host = chance.choice(["b2.cluster.test", "B2.Cluster.TEST", "b2", "127.0.0.3", "all"])
            if host == "all":
                host = "all.cluster.test"
                properties["lookup"] = "resolve_canonical_bootstrap_servers_only"
            return "connect", f"{host}:{port}", properties

        cases = [random_case(tmp_path / str(number)) for number in range(150)]
        realm.keytab("kafka/b1.cluster.test")
        seen = Counter()
        for case, of_java in zip(cases, answers_of_java(tmp_path, cases), strict=True):
            _, address, properties = case
            options = " ".join(f"-D{name}={value}" for name, value in properties.items())
            monkeypatch.setenv("KAFKA_OPTS", options)
            monkeypatch.setenv("KRB5_CONFIG", str(properties["java.security.krb5.conf"]))
            of_pabal = outcome(address, **FROM_KINIT)
            is_banned = "rdns = false" in properties["java.security.krb5.conf"].read_text()
            if of_java != "REFUSED" and of_pabal != of_java:
                assert is_banned, (case, of_java, of_pabal)
                assert "host name" in of_pabal, (case, of_pabal)
            seen[of_java, of_pabal.partition(":")[0]] += 1
    print(seen)
    assert min(seen["ann", "ann"], seen["bob", "bob"], seen["REFUSED", "REFUSED"]) > 5
