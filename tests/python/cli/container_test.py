"""`pabal broker --from-environment`, with the kinds of settings that public compose files have.

`make check-image` checks the image itself.
"""

import os
import re
import shlex
import subprocess
import sys
import urllib.request
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

import pabal
from pabal._cli.cli import main
from pabal._cli.container.start import setup_from
from pabal.cluster._certificates import CertificateAuthority
from pabal.config import BROKER
from pabal.errors import PabalError
from support.clients_world import eventually
from support.kafka import free_ports
from support.manual import read_page

EXAMPLES = Path(__file__).parents[3] / "docs" / "examples"
SECRET = "open-sesame"
KRAFT = {
    "KAFKA_NODE_ID": "1",
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "RAFT",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@127.0.0.1:0",
    "KAFKA_LISTENERS": "MY_TLS://127.0.0.1:0,RAFT://127.0.0.1:0",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "MY_TLS:SSL,RAFT:PLAINTEXT",
}
ZOOKEEPER = {
    "KAFKA_BROKER_ID": "1",
    "KAFKA_ZOOKEEPER_CONNECT": "127.0.0.1:2181",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
}


def properties_of(variables):
    return setup_from(variables, {}).properties


class Container:
    """The image's command as a process of this host."""

    def __init__(self, folder, variables, options=(), shell=()):
        folder.mkdir(exist_ok=True)
        self._url, self._log = folder / "url", folder / "log"
        inherited = {name: text for name, text in os.environ.items() if "KAFKA" not in name}
        own = {"KAFKA_LOG_DIRS": str(folder / "data"), "KAFKA_PABAL_SHARDS": "1"}
        words = ["broker", "--from-environment", "--ready-url-file", self._url, *options]
        with self._log.open("w") as log:
            self.process = subprocess.Popen(
                [*shell, sys.executable, "-m", "pabal", *words],
                env=inherited | own | variables,
                stdout=log,
                stderr=log,
            )

    @property
    def log(self):
        return self._log.read_text()

    def is_healthy(self):
        assert self.process.poll() is None, self.log
        try:
            with urllib.request.urlopen(self._url.read_text(), timeout=30):
                return True
        except urllib.error.HTTPError as error:
            error.close()
        except OSError, ValueError:
            pass
        return False

    def stop(self):
        self.process.terminate()
        assert self.process.wait(60) == 0, self.log


@pytest.fixture
def start(tmp_path):
    with ExitStack() as stack:

        def start(variables, name="broker", **how):
            container = Container(tmp_path / name, variables, **how)
            stack.callback(stack.enter_context(container.process).kill)
            return container

        yield start


def test_every_setting_has_a_variable():
    for name in BROKER:
        setup = setup_from(KRAFT | {f"KAFKA_{name.upper().replace('.', '_')}": "7"}, {})
        assert (setup.properties[name], setup.warnings) == ("7", [])


def test_without_variables_there_is_one_broker_at_localhost():
    properties = properties_of({"KAFKA_LISTENERS": ""})
    assert properties["listeners"] == "PLAINTEXT://0.0.0.0:9092,PABAL_CONTROLLER://127.0.0.1:0"
    assert properties["advertised.listeners"] == "PLAINTEXT://localhost:9092"


def test_a_volume_of_apaches_image_is_preferred(monkeypatch, tmp_path):
    monkeypatch.setattr("pabal._cli.container.defaults._APACHE_FOLDERS", [str(tmp_path)])
    assert properties_of({"KAFKA_LOG_DIRS": ""})["log.dirs"] == "/var/lib/kafka/data"
    (tmp_path / "meta.properties").touch()
    assert properties_of({})["log.dirs"] == str(tmp_path)


@pytest.mark.parametrize("stored", [["second"], ["own"], ["first", "own"]])
def test_data_in_another_usual_folder_is_not_passed_over(monkeypatch, tmp_path, stored):
    first, second, own = (str(tmp_path / name) for name in ("first", "second", "own"))
    monkeypatch.setattr("pabal._cli.container.defaults._APACHE_FOLDERS", [first, second])
    monkeypatch.setattr("pabal._cli.container.defaults._OWN_FOLDER", own)
    monkeypatch.setattr("os.path.ismount", lambda folder: folder == first)
    for name in stored:
        (tmp_path / name).mkdir()
        (tmp_path / name / "meta.properties").touch()
    with pytest.raises(PabalError, match=f"{stored[-1]} has a broker's data.*KAFKA_LOG_DIRS"):
        properties_of({})
    assert properties_of({"KAFKA_LOG_DIRS": own})["log.dirs"] == own


def test_a_node_does_not_silently_become_a_cluster_of_its_own():
    with pytest.raises(PabalError, match="VOTERS is missing or empty"):
        properties_of(KRAFT | {"KAFKA_CONTROLLER_QUORUM_VOTERS": ""})
    assert "cannot join others" in setup_from({"KAFKA_NODE_ID": "2"}, {}).warnings[0]


def test_the_example_of_the_guide_listens_on_its_advertised_ports():
    (example,) = re.findall(r"```yaml\n(.*?)```", read_page("guides/containers"), re.DOTALL)
    setup = setup_from(yaml.safe_load(example)["services"]["kafka"]["environment"], {})
    assert setup.properties["listeners"].startswith("HOST://0.0.0.0:9092,INTERNAL://0.0.0.0:19092")
    assert setup.warnings == ["ignoring KAFKA_HEAP_OPTS"]


def test_a_separate_controller_may_listen_on_all_addresses(monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "voter")
    variables = {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "RAFT://0.0.0.0:9093"}
    assert properties_of(KRAFT | variables)["advertised.listeners"] == "RAFT://voter:9093"


def test_variables_override_a_mounted_file():
    file = {"num.partitions": "2", "log.dir": "/data"}
    properties = setup_from({"KAFKA_NUM_PARTITIONS": "3"}, file).properties
    assert (properties["num.partitions"], properties["log.dir"]) == ("3", "/data")
    assert "log.dirs" not in properties


@pytest.mark.parametrize("prefix", ["MY__TLS_SCRAM___SHA___256", "MY_TLS_SCRAM-SHA-256"])
def test_a_listener_and_a_mechanism_are_found_in_each_spelling(prefix):
    properties = properties_of(KRAFT | {f"KAFKA_LISTENER_NAME_{prefix}_SASL_JAAS_CONFIG": "x"})
    assert properties["listener.name.my_tls.scram-sha-256.sasl.jaas.config"] == "x"


@pytest.mark.parametrize(
    ("written", "read"),
    [("a \\\n  b\n", "a b"), ("a\nb=c", "a\nb=c"), (r"a\nb\\w", "a\nb\\w"), (" ", ""), ("é", "é")],
)
def test_values_have_the_escapes_of_a_properties_file(written, read):
    assert properties_of(KRAFT | {"KAFKA_SASL_JAAS_CONFIG": written})["sasl.jaas.config"] == read


def test_ignored_variables_are_named_without_their_values():
    names = ["CONFLUENT_LICENSE", "KAFKA_CLUSTER_ID", "KAFKA_NUM_IO_THREADS", "KAFKA_OPTS"]
    setup = setup_from(dict.fromkeys([*names, "KAFKA_SOCKET_REQUEST_MAX_BYTE", "HOME"], SECRET), {})
    misspelled = "ignoring KAFKA_SOCKET_REQUEST_MAX_BYTE; did you mean 'socket.request.max.bytes'?"
    assert setup.warnings == [*(f"ignoring {name}" for name in names), misspelled]
    assert SECRET not in repr(setup)


@pytest.mark.parametrize(
    ("others", "variable"),
    [
        (KRAFT, "KAFKA_SSL_CLIENTAUTH"),
        (KRAFT, "KAFKA_AUTHORISER_CLASS_NAME"),
        (KRAFT, "KAFKA_AUTHORIZER_CLASS"),
        (KRAFT, "KAFKA_SSL_TRUST_STORE_LOCATION"),
        (KRAFT, "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP"),
        (KRAFT, "KAFKA_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH"),
        (KRAFT, "KAFKA_LISTENER_NAME_MY_TLS_CLIENT_AUTH"),
        (KRAFT, "KAFKA_LISTENER_NAME_MY_TLS_PLAIN_SSL_CLIENT_AUTH"),
        (KRAFT, "KAFKA_LISTENER_NAME_MY_TLS_AUTHORIZER_CLASS_NAME"),
        (KRAFT, "KAFKA_LISTENER_MY_TLS_SSL_CLIENT_AUTH"),
        (KRAFT, "KAFKA_SSL_KEY_CREDENTIALS"),
        ({}, "KAFKA_CFG_LISTENERS"),
        ({}, "KAFKA_SASL_JAAS_CONFIG"),
        ({}, "KAFKA_CLIENT_PASSWORDS"),
    ],
)
def test_a_restriction_is_never_ignored(others, variable):
    with pytest.raises(PabalError, match=variable) as refusal:
        properties_of(others | {variable: SECRET})
    assert SECRET not in str(refusal.value)


def test_lost_rules_for_kerberos_matter_only_where_it_is_used():
    variable = "KAFKA_CFG_SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES"
    open_broker = {variable: "DEFAULT", "KAFKA_LISTENERS": "PLAINTEXT://:9092"}
    secured = open_broker | {"KAFKA_LISTENERS": "PLAINTEXT://:9092,SASL_PLAINTEXT://:9094"}
    common = "KAFKA_SASL_ENABLED_MECHANISMS"
    own = "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_SASL_ENABLED_MECHANISMS"
    for variables in (open_broker, secured | {common: "PLAIN"}, secured | {own: "PLAIN"}):
        assert f"ignoring {variable}" in " ".join(setup_from(variables, {}).warnings)
    for variables in (secured, secured | {common: "PLAIN", own: "PLAIN,GSSAPI"}):
        with pytest.raises(PabalError, match=variable):
            setup_from(variables, {})


def test_a_secured_broker_gets_no_open_controller():
    with pytest.raises(PabalError, match="all listeners are secured"):
        properties_of({"KAFKA_ADVERTISED_LISTENERS": "SASL_SSL://localhost:9092"})


def test_the_server_sees_and_refuses_a_foreign_security_class(start):
    container = start(KRAFT | {"KAFKA_LISTENER_NAME_MY_TLS_PRINCIPAL_BUILDER_CLASS": "my.Builder"})
    assert container.process.wait(60) == 2
    assert "pabal runs no Java classes" in container.log


def test_secrets_come_from_the_files_that_variables_name(tmp_path):
    (tmp_path / "password").write_text(f"{SECRET}\n")
    variables = KRAFT | {
        "KAFKA_SSL_KEYSTORE_FILENAME": "broker.jks",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": str(tmp_path / "password"),
    }
    assert properties_of(variables)["ssl.keystore.location"] == "/etc/kafka/secrets/broker.jks"
    assert properties_of(variables)["ssl.keystore.password"] == SECRET
    variables["KAFKA_SSL_KEYSTORE_PASSWORD"] = "direct"
    assert properties_of(variables)["ssl.keystore.password"] == "direct"
    variables["KAFKA_ADVERTISED_LISTENERS"] = "SSL://localhost:9092"
    assert properties_of(variables)["ssl.keystore.password"] == SECRET


def test_a_listener_demands_the_certificate_and_login_that_were_asked_for(start, tmp_path):
    (port,) = free_ports(1)
    authority = CertificateAuthority(tmp_path, "ca")
    store = str(authority.issue(tmp_path / "key.pem", "broker", ["127.0.0.1"]))
    (tmp_path / "jaas").write_text(
        "KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required "
        f'username="ann" password="{SECRET}" user_ann="{SECRET}"; }};'
    )
    variables = {
        "KAFKA_LISTENERS": f"MY_TLS://127.0.0.1:{port},RAFT://127.0.0.1:0",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "MY_TLS: SASL_SSL, RAFT: PLAINTEXT",
        "KAFKA_LISTENER_NAME_MY_TLS_SSL_CLIENT_AUTH": "required",
        "KAFKA_SSL_KEYSTORE_FILENAME": store,
        "KAFKA_SSL_TRUSTSTORE_CERTIFICATES": authority.certificate.read_text(),
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
        "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "KAFKA_DELEGATION_TOKEN_SECRET_KEY": SECRET,
        "KAFKA_OPTS": f"-Xmx1g\n-Djava.security.auth.login.config={tmp_path}/jaas\n",
        "KAFKA_LOG4J_ROOT_LOGLEVEL": "debug",
    }
    container = start(KRAFT | variables)
    eventually(container.is_healthy)

    def list_topics(**settings):
        login = {"sasl_mechanism": "PLAIN", "sasl_username": "ann", **settings}
        trusted = authority.certificate
        with pabal.Admin(f"127.0.0.1:{port}", ssl_ca_location=trusted, **login) as admin:
            return list(admin.list_topics())

    assert list_topics(sasl_password=SECRET, ssl_keystore_location=store) == []
    with pytest.raises(PabalError, match="certificate"):
        list_topics(sasl_password=SECRET)
    with pytest.raises(pabal.errors.SaslAuthenticationFailedError):
        list_topics(sasl_password="wrong", ssl_keystore_location=store)
    assert SECRET not in container.log + Path(f"/proc/{container.process.pid}/cmdline").read_text()


@pytest.mark.parametrize("name", ["BROKER_ID", "DEFAULT_REPLICATION_FACTOR"])
def test_brokers_of_a_zookeeper_cluster_do_not_start_apart(name):
    with pytest.raises(PabalError, match="KAFKA_CONTROLLER_QUORUM_VOTERS"):
        properties_of(ZOOKEEPER | {f"KAFKA_{name}": "2"})


def test_of_the_brokers_0_and_1_only_one_founds_a_cluster(tmp_path):
    variables = ZOOKEEPER | {"KAFKA_BROKER_ID": "0", "KAFKA_LOG_DIRS": str(tmp_path)}
    with pytest.raises(PabalError, match="only one, remove KAFKA_ZOOKEEPER_CONNECT"):
        properties_of(variables)
    assert properties_of(variables | {"KAFKA_ZOOKEEPER_CONNECT": ""})["broker.id"] == "0"
    (tmp_path / "meta.properties").touch()
    assert properties_of(variables)["broker.id"] == "0"


@pytest.mark.parametrize(
    ("variable", "meant", "stops_old_node"),
    [
        ("KAFKA_LOG_RETENTION_HOUR", "KAFKA_LOG_RETENTION_HOURS", True),
        ("KAFKA_CFG_LOG_RETENTION_HOURS", "KAFKA_LOG_RETENTION_HOURS", True),
        ("KAFKA_RETENTION_MS", "KAFKA_LOG_RETENTION_MS", True),
        ("KAFKA_CLEANUP_POLICY", "KAFKA_LOG_CLEANUP_POLICY", True),
        ("KAFKA_MIN_INSYNC_REPLICA", "KAFKA_MIN_INSYNC_REPLICAS", False),
        ("KAFKA_SUPER_USER", "KAFKA_SUPER_USERS", False),
        ("KAFKA_METADATA_LOG_DIRS", "KAFKA_METADATA_LOG_DIR", False),
    ],
)
def test_a_slip_about_records_or_access_is_refused(tmp_path, variable, meant, stops_old_node):
    variables = KRAFT | {"KAFKA_LOG_DIRS": str(tmp_path), variable: "2"}
    with pytest.raises(PabalError, match=f"{variable} is not a setting.*write {meant},"):
        properties_of(variables)
    properties_of(variables | {meant: "2"})
    (tmp_path / "meta.properties").touch()
    with pytest.raises(PabalError) if stops_old_node else ExitStack():
        properties_of(variables)


@pytest.mark.parametrize(
    "variable",
    [
        "KAFKA_REPLICATION_FACTOR",  # With the default's value.
        "KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR",
        "KAFKA_LOG_RETENTION_CHECK_INTERVALS_MS",
        "KAFKA_LOG4J_LOGGERS",
    ],
)
def test_a_variable_that_loses_nothing_is_only_reported(variable):
    assert setup_from(KRAFT | {variable: "1"}, {}).warnings[0].startswith(f"ignoring {variable}")


def test_the_manifest_opens_each_port_only_to_those_who_need_it():
    documents = yaml.safe_load_all((EXAMPLES / "container" / "kubernetes.yaml").read_text())
    specs = {document["kind"]: document["spec"] for document in documents}
    policy, own = specs["NetworkPolicy"], specs["StatefulSet"]["selector"]
    admitted = {
        port["port"]: rule.get("from") for rule in policy["ingress"] for port in rule["ports"]
    }
    assert (policy["podSelector"], policy["policyTypes"]) == (own, ["Ingress"])
    assert admitted == {9093: [{"podSelector": own}], 9092: [{"podSelector": {}}], 9644: None}


def test_a_volume_of_a_zookeeper_cluster_is_refused(start, tmp_path):
    (tmp_path / "meta.properties").write_text("version=0\nbroker.id=1\n")
    plain = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "MY_TLS:PLAINTEXT,RAFT:PLAINTEXT"}
    container = start(KRAFT | plain | {"KAFKA_LOG_DIRS": str(tmp_path)})
    assert container.process.wait(60) == 1
    assert "use an empty volume" in container.log


def test_a_tool_waits_for_a_broker_that_is_starting(start, monkeypatch):
    monkeypatch.setenv("PABAL_TOOLS_WAIT", "1")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    start({"KAFKA_LISTENERS": f"PLAINTEXT://{address}"})
    assert main(["kafka-topics", "--bootstrap-server", address, "--create", "--topic", "t"]) == 0


def test_an_only_broker_needs_no_zookeeper_and_keeps_its_records(start):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    variables = ZOOKEEPER | {
        "CLUSTER_ID": "-my cluster==",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "2@127.0.0.1:0",
        "KAFKA_LISTENERS": f"PLAINTEXT://{address}",
        "KAFKA_AUTHORIZER_CLASS_NAME": "kafka.security.authorizer.AclAuthorizer",
        "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND": "true",
    }
    for offset in range(2):
        container = start(variables)
        assert main(["kafka-ready", "-b", address, "1", "60"]) == 0
        with pabal.Producer(address) as producer:
            assert producer.send("orders", "tea").result().offset == offset
        container.stop()
        assert "a cluster of its own" in container.log
        assert "cluster.id=-my cluster==" in container.log


def test_the_brokers_of_the_compose_file_survive_the_loss_of_one(start):
    text = (EXAMPLES / "container" / "compose.yaml").read_text().replace("://:", "://127.0.0.1:")
    address = re.compile(r"broker-\d:\d+|127\.0\.0\.1:909\d")
    ports = dict(zip(set(address.findall(text)), free_ports(9), strict=True))
    text = address.sub(lambda found: f"127.0.0.1:{ports[found[0]]}", text)
    services = yaml.safe_load(text)["services"]
    servers = services.pop("console")["environment"]["PABAL_BOOTSTRAP_SERVER"]
    brokers = [
        start({variable: str(value) for variable, value in service["environment"].items()}, name)
        for name, service in services.items()
    ]
    eventually(lambda: all(broker.is_healthy() for broker in brokers))
    with pabal.Producer(servers) as producer:
        producer.send("orders", "tea").result()
        brokers[0].stop()
        producer.send("orders", "mate").result()
    orders = pabal.Cluster.connect(servers).topic("orders")
    assert (orders.replication_factor, orders.wait_for(2).values) == (3, ["tea", "mate"])
    assert "ignoring" not in brokers[0].log


def test_the_units_command_ignores_variables_and_is_not_restarted_for_bad_settings(tmp_path):
    unit = dict(re.findall(r"^(\w+)=(.*)", (EXAMPLES / "pabal.service").read_text(), re.MULTILINE))
    program = Path(sys.executable).with_name(Path(shlex.split(unit["ExecStart"])[0]).name)
    (tmp_path / "empty").touch()
    done = subprocess.run(
        [program, tmp_path / "empty"], env=KRAFT, capture_output=True, check=False, timeout=60
    )
    assert b"must be set" in done.stderr
    assert done.returncode == int(unit["RestartPreventExitStatus"])


def test_the_tools_of_health_checks_fail_without_their_brokers(capsys):
    with pabal.Cluster() as cluster:
        versions = ["kafka-broker-api-versions", "--bootstrap-server", cluster.bootstrap_servers]
        assert main(versions) == 0
        assert capsys.readouterr().out.startswith(
            f"{cluster.bootstrap_servers} (id: 0 rack: null isFenced: false) -> (\n"
            "\tProduce(0): 0 to 13 [usable: 13],\n"
        )
        assert main(["kafka-ready", "2", "1", "-b", cluster.bootstrap_servers]) == 1
        assert "not ready after 1 s" in capsys.readouterr().err
    assert main([*versions[:2], f"127.0.0.1:{free_ports(1)[0]}", "--timeout", "100"]) == 1


def test_the_images_shell_keeps_a_variable_with_a_hyphen(start):
    (shell,) = re.findall(r"#!([/\w]+)", (EXAMPLES.parents[1] / "Dockerfile").read_text())
    variable = "KAFKA_LISTENER_NAME_NO-SUCH_SSL_CLIENT_AUTH"
    container = start(KRAFT | {variable: "required"}, shell=[shell, "-c", 'exec "$0" "$@"'])
    assert container.process.wait(60) == 1
    assert variable in container.log


def test_the_servers_options_are_passed_on_and_testcontainers_finds_its_line(start):
    address, controller = (f"127.0.0.1:{port}" for port in free_ports(2))
    variables = KRAFT | {
        "KAFKA_LISTENERS": f"PLAINTEXT://{address},RAFT://{controller}",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,RAFT:PLAINTEXT",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": f"1@{controller}",
    }
    user = f"SCRAM-SHA-512=[name=ann,password={SECRET}]"
    container = start(variables, options=["--add-scram", user, "--cluster-id", "shop"])
    eventually(lambda: "Transitioning from RECOVERY to RUNNING" in container.log)
    with pabal.Admin(address) as admin:
        assert (admin.describe_cluster().cluster_id, [*admin.describe_users()]) == ("shop", ["ann"])
    container.stop()
    recovery = start(variables | {"CLUSTER_ID": "shop"}, options=["--recover-quorum", "--yes"])
    assert recovery.process.wait(60) == 0, recovery.log
