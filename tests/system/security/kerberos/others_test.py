"""GSSAPI between pabal and others: Kafka's broker, its Java client, and librdkafka."""

import random
import re
import subprocess
from collections import Counter
from pathlib import Path
from urllib.request import urlopen

import pytest

import pabal
from pabal._protocol.properties import properties_text
from pabal.errors import PabalError
from support.clients_world import eventually, read
from support.kafka import QuickKafka, free_ports
from support.kdc import REALM, SERVICE, program
from support.seed import SEED
from support.wire import Wire
from system.security.kerberos.listener import (
    JAAS,
    RULES,
    TOKENS,
    messages_of_login,
    refusal_of,
    serving_kerberos,
    user_of,
)

pytestmark = [pytest.mark.exhaustive, pytest.mark.reference]

REAUTHENTICATION = {"connections.max.reauth.ms": "1500"}
PRINCIPALS = [
    *("alice", "Alice", "a.b-c_d", "HOST01$", "MÜLLER", "straße", "ΟΔΟΣ", "svc-kafka-kafka"),
    *(
        "kafka/host.example",
        "App/LOCALHOST",
        "alice/admin",
        "aaa/aa",
        "a/b/c",
        r"ann\@shop.example",
    ),
]
FORMATS = ["$1", "$1", "$1@$0", "$1@$0", "$2", "$1/$2@$0", "$2-$1", "$0.$1", "fixed", "$3", "$", ""]
FILTERS = ["", "", "(.*)", f"(.*@{REALM})", "(.*@OTHER)", "([a-z]+)", "(a|alice|kafka.*)", "()"]
PATTERNS = ["@.*", "@.*", "a", "a*", ".*", "", r"\$", "(.)(.*)", "^svc-", r"\W", "(a)|b", "[@].+$"]
REPLACEMENTS = ["", "", "x", "$0$0", "$2$1", "$1", r"\$", "$", "$10", "@"]
ENDINGS = ["", "", "", "/", "/L", "/U", "L", "U", "/X"]


def random_rule(chance):
    if chance.random() < 0.2:
        return "DEFAULT"
    rule = f"RULE:[{chance.choice('11223')}:{chance.choice(FORMATS)}]{chance.choice(FILTERS)}"
    if chance.random() < 0.7:
        repeats = chance.choice(["", "g"])
        rule += f"s/{chance.choice(PATTERNS)}/{chance.choice(REPLACEMENTS)}/{repeats}"
    return rule + chance.choice(ENDINGS)


def test_principals_get_the_names_that_kafka_gives_them(realm, tmp_path, monkeypatch):
    chance = random.Random(SEED)
    cases = [
        (
            chance.choice([REALM, REALM, "OTHER"]),
            ", ".join(random_rule(chance) for _ in range(chance.randint(1, 4))),
        )
        for _ in range(300)
    ]
    asked, answered = tmp_path / "asked", tmp_path / "answered"
    principals = [f"{name}@{REALM}" for name in PRINCIPALS]
    asked.write_text("".join("\t".join([*case, *principals]) + "\n" for case in cases), "utf-8")
    source = Path(__file__).with_name("ShortNames.java")
    done = QuickKafka().tool(str(source), str(asked), str(answered))
    assert done.returncode == 0, done.stderr
    caches = [tmp_path / f"tickets-{index}" for index in range(len(PRINCIPALS))]
    for name, cache in zip(PRINCIPALS, caches, strict=True):
        realm.kinit(name, "-c", cache)

    def name_in(server, cache):
        monkeypatch.setenv("KRB5CCNAME", str(cache))
        with Wire(server.port) as wire:
            return "REFUSED" if refusal_of(wire, messages_of_login()) else user_of(wire)

    def names(default_realm, rules):
        file = realm.configuration("server.conf", default_realm)
        monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.krb5.conf={file}")
        try:
            with serving_kerberos(realm, tmp_path, {RULES: rules, **TOKENS}) as server:
                return [name_in(server, cache) for cache in caches]
        except PabalError as error:
            assert RULES in str(error)
            return ["INVALID"]

    seen = Counter()
    for case, line in zip(cases, answered.read_text("utf-8").splitlines(), strict=True):
        assert names(*case) == line.split("\t"), case
        seen.update(line.split("\t"))
    assert seen["REFUSED"] and seen["INVALID"] and len(seen) > 50


def test_javas_client_logs_in_and_logs_in_again(serve, realm, tmp_path):
    (port,) = free_ports(1)
    server = serve(REAUTHENTICATION | {"pabal.metrics.listener": f"127.0.0.1:{port}"})
    server.admin.create_topic("orders")
    file = tmp_path / "client.properties"
    java = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
    file.write_text(properties_text(java | {"sasl.jaas.config": realm.jaas("alice")}))
    done = QuickKafka().tool(
        "org.apache.kafka.tools.VerifiableProducer",
        *("--bootstrap-server", server.address, "--command-config", str(file)),
        *("--topic", "orders", "--max-messages", "50", "--throughput", "10"),
    )
    assert '"acked":50' in done.stdout, done.stdout + done.stderr
    with urlopen(f"http://127.0.0.1:{port}/metrics") as response:
        results = re.findall(r'pabal_logins_total.*result="(\w+)"', response.read().decode())
    assert sorted(results) == ["accepted", "repeated"]


def test_librdkafka_logs_in(server, realm):
    server.admin.create_topic("orders")
    settings = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.kerberos.keytab": realm.keytab("alice"),
        "sasl.kerberos.principal": "alice",
    }
    kcat = [program("kcat"), "-b", server.address, "-t", "orders"]
    kcat += [f"-X{name}={value}" for name, value in settings.items()]
    subprocess.run([*kcat, "-P"], input=b"tea\n", check=True, timeout=60)
    assert subprocess.check_output([*kcat, "-C", "-e", "-q"], timeout=60) == b"tea\n"


def test_pabals_clients_log_in_to_kafka(realm, cluster):
    (port,) = free_ports(1)
    address = f"localhost:{port}"
    config = {
        "listeners": f"CLIENT://{address}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
        "CLIENT:SASL_PLAINTEXT",
        "sasl.kerberos.service.name": "kafka",
        "group.initial.rebalance.delay.ms": "0",
        JAAS: realm.jaas(SERVICE),
        RULES: "RULE:[1:$1]",
        **REAUTHENTICATION,
    }
    realm.keytab("alice", lifetime="4s")
    realm.kinit("bob")
    with (
        QuickKafka().broker(config),
        pabal.Cluster.connect(address, **realm.login("alice")) as kafka,
    ):
        kafka.create_topic("orders")
        sent = []
        with kafka.producer() as producer:

            def has_renewed():
                sent.append(producer.send("orders", b"tea").result())
                return realm.first_ticket_count("alice") > 5

            eventually(has_renewed)
        kinit = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "GSSAPI"}
        with pabal.Consumer(address, group="g", auto_offset_reset="earliest", **kinit) as consumer:
            consumer.subscribe(["orders"])
            assert len(read(consumer, len(sent))) == len(sent)
        cluster.link(kafka, topics=["orders"]).wait_until_in_sync()
        assert len(cluster.topic("orders").read()) == len(sent)
        # Kafka gives no reason for refusing a principal that no rule matches.
        with pytest.raises(PabalError, match="closed the connection"):
            pabal.Cluster.connect(address, **realm.login("alice/unmapped"))
