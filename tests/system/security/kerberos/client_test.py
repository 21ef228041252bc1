"""pabal's clients with GSSAPI, against a real KDC."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

import pabal
from pabal._protocol.properties import properties_text
from pabal.errors import InvalidConfigError, PabalError, SaslAuthenticationFailedError
from pabal.streams import col
from support.built import HAS_CONDA_LIBRARIES
from support.clients_world import eventually
from support.kdc import REALM
from system.security.kerberos.listener import FROM_KINIT, MODULE, TOKENS
from system.security.kerberos.listener import user_at as user_of

exhaustive = pytest.mark.exhaustive


def command(*words, **variables):
    return subprocess.run(
        [sys.executable, "-m", "pabal", *map(str, words)],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
    )


def library_thread_count():
    names = []
    for thread in Path("/proc/self/task").iterdir():
        with suppress(OSError):
            names.append((thread / "comm").read_text().strip())
    return names.count("pabal-library")


@pytest.mark.skipif(sys.platform != "linux", reason="the library has this name only on Linux")
@pytest.mark.skipif(HAS_CONDA_LIBRARIES, reason="LD_LIBRARY_PATH cannot hide the library of conda")
def test_only_a_login_with_kerberos_needs_the_library(tmp_path):
    (tmp_path / "libgssapi_krb5.so.2").touch()
    program = (
        "import pabal\n"
        "with pabal.Cluster(security=pabal.Security(users={'a': 'b'})) as cluster:\n"
        "    print(cluster.create_topic('orders').name, flush=True)\n"
        f"pabal.Admin('localhost:1', **{FROM_KINIT})\n"
    )
    variables = os.environ | {"LD_LIBRARY_PATH": str(tmp_path)}
    done = subprocess.run(
        [sys.executable, "-c", program], env=variables, capture_output=True, text=True, check=False
    )
    assert done.stdout == "orders\n"
    assert "install the package libgssapi-krb5-2" in done.stderr


def test_leftover_settings_of_kerberos_change_no_other_login(tmp_path, caplog):
    with pabal.Cluster(security=pabal.Security(users={"alice": "secret"})) as cluster:
        file = tmp_path / "client.properties"
        leftovers = {"sasl.kerberos.service.name": "kafka", "sasl.kerberos.kinit.cmd": "kinit"}
        file.write_text(properties_text(cluster.client_settings("alice", "librdkafka") | leftovers))
        with pabal.Cluster.connect(cluster.bootstrap_servers, security_file=file) as connected:
            assert connected.client_settings(library="librdkafka")["sasl.username"] == "alice"
        assert caplog.messages == []
        with cluster.admin(user="alice", sasl_kerberos_keytab="missing") as admin:
            assert admin.list_topics() == []
        assert "sasl_kerberos_keytab is ignored" in caplog.text


@exhaustive
def test_every_spelling_of_a_login_gives_its_principal(serve, realm, tmp_path, monkeypatch):
    server = serve(TOKENS)
    realm.kinit("default")
    realm.kinit("other", "-c", tmp_path / "other")
    keytab, protocol = realm.keytab("alice"), {"security_protocol": "SASL_PLAINTEXT"}
    file = tmp_path / "librdkafka.properties"
    file.write_text(
        f"security.protocol=sasl_plaintext\nsasl.mechanisms=GSSAPI\nsasl.kerberos.keytab={keytab}\n"
        f"sasl.kerberos.principal=alice@{REALM}\nsasl.kerberos.min.time.before.relogin=0\n"
        "sasl.kerberos.service.name=kafka\nsasl.kerberos.kinit.cmd=false\n"
    )
    cache = f"{MODULE} useTicketCache=true"
    cases = [
        ("default", {"sasl_kerberos_service_name": "kafka"}),
        ("default", {"sasl_kerberos_principal": "default"}),
        ("default", {"sasl_jaas_config": f"{cache} renewTGT=true serviceName=kafka;"}),
        ("other", {"sasl_jaas_config": f'{cache} ticketCache="{tmp_path}/other";'}),
        ("alice", {"sasl_kerberos_keytab": keytab}),
        ("alice", {"sasl_kerberos_keytab": f"FILE:{keytab}"}),
        ("alice", {"sasl_jaas_config": realm.jaas("alice").replace('keyTab="', 'keyTab="file:')}),
        ("alice", {"sasl_jaas_config": realm.jaas("alice")[:-1] + ' ticketCache="${unused}";'}),
        ("alice", {"security_file": file}),
    ]
    assert [user_of(server.address, **protocol | login) for _, login in cases] == [
        user for user, _ in cases
    ]
    jaas = tmp_path / "jaas.conf"
    jaas.write_text(f"Client {{ {cache}; }};\nKafkaClient {{ {realm.jaas('bob')} }};")
    monkeypatch.setenv("KAFKA_OPTS", f"-Xmx1g\n-Djava.security.auth.login.config={jaas}")
    assert user_of(server.address, **protocol) == "bob"
    assert user_of(server.address, **realm.login("alice")) == "alice"


@exhaustive
def test_a_given_entry_counts_before_the_environment(serve, realm, monkeypatch):
    server = serve(TOKENS)
    monkeypatch.setenv("PABAL_SASL_KERBEROS_KEYTAB", str(realm.keytab("alice")))
    monkeypatch.setenv("PABAL_SASL_KERBEROS_PRINCIPAL", "alice")
    monkeypatch.setenv("KAFKA_OPTS", "-Djava.security.auth.login.config=missing")
    assert user_of(server.address, **FROM_KINIT) == "alice"
    assert user_of(server.address, **FROM_KINIT, sasl_jaas_config=realm.jaas("bob")) == "bob"


@exhaustive
def test_many_threads_keep_their_principals_apart(serve, realm):
    server = serve(TOKENS)
    logins = {f"user-{number}": realm.login(f"user-{number}") for number in range(10)}
    users = [*logins] * 30
    with ThreadPoolExecutor(10) as pool:
        assert [*pool.map(lambda user: user_of(server.address, **logins[user]), users)] == users
    assert not realm.cache.exists()


@exhaustive
def test_a_failed_login_says_why(serve, realm):
    server = serve(TOKENS)

    def fails(reason, **login):
        with pytest.raises(SaslAuthenticationFailedError, match=reason):
            user_of(server.address, **login)

    fails("no ticket, so run kinit", **FROM_KINIT)
    realm.kinit("alice")
    fails("bob.*no ticket", **FROM_KINIT, sasl_kerberos_principal="bob")
    fails(
        "nats/127.0.0.1.* not found.*service.name", **FROM_KINIT, sasl_kerberos_service_name="nats"
    )
    realm.keytab("kafka/proxy")
    fails("kafka/proxy.*host name", **FROM_KINIT, sasl_kerberos_domain_name="proxy")
    login = realm.login("bob")
    realm.change_key("bob")
    fails("as bob: .*outdated", **login)

    def has_expired():
        try:
            return user_of(server.address, **FROM_KINIT) != "alice"
        except SaslAuthenticationFailedError as error:
            return "expired; run kinit again" in str(error)

    realm.kinit("alice", "-l", "2s")
    eventually(has_expired)


@exhaustive
def test_the_errors_lead_from_no_settings_to_the_ticket_of_kinit(serve, realm):
    server = serve(TOKENS)
    realm.kinit("alice")
    with pytest.raises(PabalError, match=r"to SASL_PLAINTEXT.*sasl\.mechanism to GSSAPI"):
        user_of(server.address)
    with pytest.raises(PabalError, match=r"kinit, set sasl\.mechanism to GSSAPI"):
        user_of(server.address, security_protocol="SASL_PLAINTEXT")
    assert user_of(server.address, **FROM_KINIT) == "alice"


@exhaustive
@pytest.mark.parametrize("principal", [None, "alice"])
def test_an_unreadable_keytab_is_not_called_missing(realm, principal):
    login = realm.login("alice") | {"sasl_kerberos_principal": principal}
    realm.keytab("alice").chmod(0)
    without_rights = ["setpriv", "--bounding-set=-all"] if os.getuid() == 0 else []
    program = f"import pabal; pabal.Admin('nowhere.invalid:1', **{login})"
    done = subprocess.run(
        [*without_rights, sys.executable, "-c", program],
        capture_output=True,
        text=True,
        check=False,
    )
    assert f"{realm.keytab('alice')}: Permission denied" in done.stderr


@exhaustive
def test_bad_settings_fail_before_any_connection(realm):
    login = realm.login("alice")
    cases = [
        (login | {"sasl_kerberos_keytab": "missing.keytab"}, r"keytab FILE:/.*missing\.keytab"),
        (login | {"sasl_kerberos_keytab": realm.file}, "keytab FILE:.*krb5.conf"),
        (login | {"sasl_kerberos_principal": "bob"}, "No key table entry.*bob"),
        (login | {"sasl_kerberos_principal": "${user}"}, "refers to a property"),
        (FROM_KINIT | {"username": "alice", "password": "secret"}, "no username or password"),
    ]
    for settings, reason in cases:
        with pytest.raises(InvalidConfigError, match=reason):
            pabal.Producer("localhost:1", **settings)
    realm.file.write_text("[libdefaults\n")
    with pytest.raises(InvalidConfigError, match=r"krb5\.conf.*Improper format"):
        pabal.Producer("localhost:1", **login)


@exhaustive
def test_tickets_are_renewed_with_the_keytab_of_the_moment(serve, realm):
    server = serve({"connections.max.reauth.ms": 300})
    realm.keytab("alice", lifetime="3s")
    server.admin.create_topic("orders")
    with pabal.Producer(server.address, **realm.login("alice")) as producer:

        def has_renewed(count):
            producer.send("orders", b"tea").result()
            return realm.first_ticket_count("alice") >= count

        eventually(lambda: has_renewed(3))
        realm.change_key("alice").replace(realm.keytab("alice"))
        eventually(lambda: has_renewed(6))
    assert "refused a login" not in server.log


@exhaustive
def test_kept_tickets_are_used_while_the_kdc_does_not_renew_them(serve, realm):
    server = serve({"connections.max.reauth.ms": 300})
    realm.keytab("alice", lifetime="20s")
    with pabal.Admin(server.address, **realm.login("alice")) as admin:
        admin.list_topics()
        with realm.silent():
            # The thread of the renewal is still there when the call has returned.
            eventually(lambda: admin.list_topics() == [] and library_thread_count() > 0)
    eventually(lambda: library_thread_count() == 0)


@exhaustive
def test_a_dead_kdc_holds_up_only_the_logins_that_need_it(serve, realm):
    server = serve({"sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-512"})
    server.admin.set_user("carol", "secret")
    with_password = {
        "security_protocol": "SASL_PLAINTEXT",
        "username": "carol",
        "password": "secret",
    }
    login = realm.login("bob")
    with ExitStack() as stack:
        old = stack.enter_context(pabal.Admin(server.address, **realm.login("alice")))
        old.list_topics()
        with realm.silent():
            patient = {"socket_connection_setup_timeout_ms": 3_600_000, **login}
            waiting = [pabal.Producer(server.address, max_block_ms=1, **patient) for _ in range(8)]
            for producer in waiting:
                with pytest.raises(PabalError, match="max_block_ms"):
                    producer.send("orders", b"tea")
            eventually(lambda: library_thread_count() >= len(waiting))
            assert old.describe_configs("broker", "1")  # It opens a further connection.
            with pabal.Admin(server.address, **with_password) as other:
                assert other.list_topics() == []
            for producer in waiting:
                producer.close()

            hasty = {"socket_connection_setup_timeout_ms": 100, "max_block_ms": 4000, **login}
            new = stack.enter_context(pabal.Producer(server.address, **hasty))
            with pytest.raises(PabalError, match="KDC has not answered"):
                new.send("orders", b"tea")
            assert library_thread_count() <= len(waiting) + 4
        eventually(lambda: library_thread_count() == 0)
        realm.stop()
        with pabal.Admin(server.address, **realm.login("dan")) as admin:
            with pytest.raises(PabalError, match="Cannot contact any KDC"):
                admin.list_topics(timeout=8)
            realm.start()
            assert admin.describe_cluster().brokers


@exhaustive
def test_a_process_ends_while_a_login_waits_for_the_kdc(server, realm):
    settings = {"max_block_ms": 500, "socket_connection_setup_timeout_ms": 3_600_000}
    program = (
        "import pabal\n"
        f"pabal.Producer({server.address!r}, **{settings | realm.login('alice')}).send('a', b'')"
    )
    with realm.silent():
        done = subprocess.run([sys.executable, "-c", program], capture_output=True, check=False)
    assert done.returncode == 1, done.stderr


@exhaustive
def test_links_backups_streams_and_workers_log_in(server, realm, tmp_path, cluster):
    login = realm.login("alice")
    with pabal.Cluster.connect(server.address, **login) as source:
        source.create_topic("orders").write([{"item": "tea", "amount": 3}] * 2)

        link = cluster.link(source, topics=["orders"])
        link.wait_until_in_sync()
        assert len(cluster.topic("orders").read()) == 2

        pabal.backup(server.address, tmp_path / "backup", **login)
        with pabal.Cluster(restore=tmp_path / "backup") as restored:
            assert len(restored.topic("orders").read()) == 2

        shop = source.streams("shop")
        shop.stream("orders").group_by("item").agg(total=col("amount").sum()).table("sold")
        with shop.start(server.address, **login) as running:
            running.wait_until_caught_up()
            assert running.table("sold")["tea"] == {"total": 6}

    java = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
    java |= {"sasl.jaas.config": realm.jaas("bob"), "sasl.kerberos.kinit.cmd": "/usr/bin/kinit"}
    worker, sink = tmp_path / "worker.properties", tmp_path / "sink.properties"
    converter = "org.apache.kafka.connect.storage.StringConverter"
    worker.write_text(
        properties_text(
            {prefix + name: java[name] for prefix in ("", "consumer.") for name in java}
            | {"bootstrap.servers": server.address}
            | {"key.converter": converter, "value.converter": converter}
        )
    )
    sink.write_text(
        "name=lines\nconnector.class=org.apache.kafka.connect.file.FileStreamSinkConnector\n"
        f"topics=orders\nfile={tmp_path}/lines.txt\n"
    )
    done = command("connect", "run", worker, sink, "--once")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "lines.txt").read_text().count("tea") == 2


@exhaustive
def test_a_link_without_a_keytab_warns_that_its_ticket_will_expire(server, realm, caplog):
    realm.kinit("alice")
    with pabal.Cluster.connect(server.address, **FROM_KINIT) as source, pabal.Cluster() as copy:
        source.create_topic("orders")
        copy.link(source, topics=["orders"]).wait_until_in_sync()
    assert "the link has no keytab" in caplog.text


@exhaustive
def test_the_command_line_takes_the_files_of_kafkas_tools(server, realm, tmp_path):
    server.admin.create_topic("orders")
    jaas, client = tmp_path / "jaas.conf", tmp_path / "client.properties"
    jaas.write_text(f"KafkaClient {{\n  {realm.jaas('alice')}\n}};\n")
    client.write_text("security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n")
    variables = {
        "KRB5_CONFIG": "",
        "KAFKA_OPTS": f"-Djava.security.auth.login.config={jaas} "
        f"-Djava.security.krb5.conf={realm.file}",
    }
    at = ("--bootstrap-server", server.address, "--command-config", client)
    assert command("kafka-topics", "--list", *at, **variables).stdout == "orders\n"
    assert "run kinit" in command("topic", "list", *at).stderr
    realm.kinit("alice")
    assert "orders" in command("topic", "list", *at).stdout


@exhaustive
def test_a_user_of_a_connected_cluster_does_not_get_the_principals_rights(serve, realm, caplog):
    config = {"sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-512"}
    server = serve(config | TOKENS)
    login = realm.login("alice") | {"sasl_mechanism": "GSSAPI"}
    with pabal.Cluster.connect(server.address, **login) as connected:
        connected.add_user("bob")
        with connected.admin(user="bob") as admin:
            assert admin.create_delegation_token().owner == "User:bob"
    assert caplog.messages == []
