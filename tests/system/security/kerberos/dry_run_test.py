"""The dry run's logins with Kerberos."""

import pytest

from support.dry_run import dry_run
from support.kdc import REALM, SERVICE, write_keytab
from system.security.kerberos.listener import RULES

exhaustive = pytest.mark.exhaustive
LISTENERS = ("CLIENT", "INNER", "CONTROLLER")


@pytest.fixture
def properties(realm, tmp_path):
    """A node with three listeners for Kerberos. Nodes log in at INNER and CONTROLLER."""
    addresses = [f"{name}://127.0.0.1:0" for name in LISTENERS]
    return {
        "process.roles": "broker,controller",
        "node.id": "1",
        "log.dirs": str(tmp_path / "data"),
        "listeners": ",".join(addresses),
        "advertised.listeners": ",".join(addresses).replace("127.0.0.1", "localhost"),
        "listener.security.protocol.map": ",".join(f"{name}:SASL_PLAINTEXT" for name in LISTENERS),
        "controller.listener.names": "CONTROLLER",
        "inter.broker.listener.name": "INNER",
        **{entry_of(name): realm.jaas(SERVICE) for name in LISTENERS},
    }


def entry_of(listener):
    return f"listener.name.{listener.lower()}.gssapi.sasl.jaas.config"


def failure_of(properties):
    done = dry_run(properties)
    assert done.returncode == 1, done.stderr
    return done.stderr.splitlines()[-1]


def test_each_listener_is_tried_and_its_user_is_printed(realm, properties, tmp_path):
    write_keytab(realm.keytab(SERVICE), [key._replace(version=9) for key in realm.keys(SERVICE)])
    realm.kinit(SERVICE)
    tickets, count = realm.cache.read_bytes(), realm.first_ticket_count(SERVICE)
    properties[entry_of("INNER")] = realm.jaas(SERVICE).replace(";", " useTicketCache=true;")
    properties[entry_of("CLIENT")] = realm.jaas("outside/localhost")
    properties[f"listener.name.inner.{RULES}"] = "RULE:[2:$1](kafka)s/.*/admin/"
    done = dry_run(properties)
    assert done.returncode == 0, done.stderr
    lines = [line for line in done.stderr.splitlines() if "logged in" in line]
    assert [line.partition("listener=")[2] for line in lines] == [
        f"CLIENT host=localhost principal=outside/localhost@{REALM} user=outside",
        f"INNER host=localhost principal={SERVICE}@{REALM} user=admin",
        f"CONTROLLER host=localhost principal={SERVICE}@{REALM} user=kafka",
    ]
    assert realm.first_ticket_count(SERVICE) == count + 1
    assert realm.cache.read_bytes() == tickets
    assert not (tmp_path / "data").exists()


@exhaustive
@pytest.mark.parametrize("roles", ["broker,controller", "broker"])
def test_an_outdated_keytab_fails_after_one_attempt(realm, properties, roles):
    if roles == "broker":
        properties = {
            name: properties[name] for name in properties if name != "advertised.listeners"
        }
        properties |= {
            "process.roles": "broker",
            "listeners": "INNER://127.0.0.1:0",
            "listener.security.protocol.map": "INNER:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "controller.quorum.voters": "2@localhost:1",
        }
    assert dry_run(properties, "--cluster-id", "c").returncode == 0
    realm.change_key(SERVICE)
    done = dry_run(properties, "--cluster-id", "c")
    assert done.returncode == 1
    assert "logins would fail" in done.stderr
    assert "outdated" in done.stderr
    assert realm.request_count("PREAUTH_FAILED") == 1


@exhaustive
def test_a_name_that_leads_to_another_principal_fails(realm, properties):
    other = properties | {entry_of("CLIENT"): realm.jaas("kafka/other")}
    assert "CLIENT at localhost: kafka/other" in failure_of(other)
    assert "is not for kafka/other" in failure_of(other)
    assert "nats/localhost" in failure_of(properties | {"sasl.kerberos.service.name": "nats"})


@exhaustive
def test_only_a_listener_between_nodes_needs_a_rule_for_the_node(properties):
    done = dry_run(properties | {f"listener.name.client.{RULES}": "RULE:[1:$1]"})
    assert done.returncode == 0
    assert "has no user name here" in done.stderr
    assert "no rule" in failure_of(properties | {f"listener.name.inner.{RULES}": "RULE:[1:$1]"})


@exhaustive
def test_a_realm_that_only_java_is_given_fails(properties, monkeypatch):
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.krb5.realm={REALM}")
    assert dry_run(properties).returncode == 0
    monkeypatch.setenv("KAFKA_OPTS", "-Djava.security.krb5.realm=OTHER.TEST")
    assert "put default_realm" in failure_of(properties)


@exhaustive
def test_a_principal_that_only_accepts_need_not_be_able_to_log_in(realm, properties):
    """In Active Directory, the name of a service is no name of a user."""
    entry = realm.jaas("outside/localhost")
    realm.administer("delprinc", "outside/localhost")
    assert "add isInitiator=false" in failure_of(properties | {entry_of("CLIENT"): entry})
    done = dry_run(properties | {entry_of("CLIENT"): entry.replace(";", " isInitiator=false;")})
    assert done.returncode == 0
    assert "cannot test the login" in done.stderr


@exhaustive
def test_a_kdc_that_is_down_is_only_a_warning(realm, properties):
    realm.stop()
    done = dry_run(properties)
    assert done.returncode == 0
    assert "Cannot contact any KDC" in done.stderr
