"""`pabal cluster check --replace` on made-up answers. A conformance test asks a real Kafka."""

import re
from copy import deepcopy

import pytest

import pabal
from pabal._cli.cli import main
from pabal._health.replacement.plan import obstacles_in, order_of
from pabal._health.replacement.survey import read_survey
from pabal._protocol.descriptions import ConfigEntry
from support.clients_world import eventually

FILE = {
    "node.id": "0",
    "process.roles": "broker,controller",
    "listeners": "CLIENTS://:9092,CONTROLLER://0.0.0.0:9093",
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT",
}
LOGINS = {"listener.security.protocol.map": "CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT"}


def entries(source, values):
    return {name: ConfigEntry(value, source, False, False, ()) for name, value in values.items()}


@pytest.fixture(scope="module")
def real_survey():
    with pabal.Cluster() as cluster, cluster.admin() as admin:
        return read_survey(admin, 30)


@pytest.fixture
def survey(real_survey):
    made = deepcopy(real_survey)
    made.nodes[0] = entries("file", FILE) | entries(
        "default", {"sasl.enabled.mechanisms": "GSSAPI"}
    )
    return made


def only_finding(survey):
    (finding,) = obstacles_in(survey)
    return f"{finding.severity}: {finding.text}"


def test_harmless_and_hidden_settings_are_no_obstacle(survey):
    survey.nodes[0] |= entries(
        "file",
        LOGINS
        | {"num.io.threads": "8", "ssl.key.password": None, "super.users": None}
        | {"listener.name.clients.sasl.enabled.mechanisms": "PLAIN"},
    )
    survey.topics["orders"] = entries(
        "topic", {"remote.storage.enable": "false", "cleanup.policy": ""}
    )
    assert obstacles_in(survey) == []


@pytest.mark.parametrize(
    ("settings", "start"),
    [
        (
            LOGINS | {"sasl.enabled.mechanisms": "GSSAPI,AWS_MSK_IAM"},
            "problem: Node 0: listener CLIENTS offers AWS_MSK_IAM",
        ),
        ({"authorizer.class.name": "com.example.Ldap"}, "problem: Node 0: authorizer.class.name"),
        ({"inter.broker.listener.name": "OTHER"}, "problem: Node 0: inter.broker.listener.name"),
        ({"ssl.keystore.type": "BCFKS"}, "problem: Node 0: ssl.keystore.type is BCFKS"),
        ({"log.cleaner.enable": "false"}, "warning: Node 0: the cleaner is off"),
        ({"metric.reporters": "com.example.Cruise"}, "warning: Node 0: metric.reporters"),
        ({"vendor.tier.enable": None}, "warning: Node 0: There is no broker setting"),
        (
            {"listener.name.clients.plain.sasl.server.callback.handler.class": None},
            "unchecked: Node 0: Kafka hides the value",
        ),
    ],
)
def test_a_setting_gets_the_verdict_of_the_server(survey, settings, start):
    survey.nodes[0] |= entries("file", settings)
    assert only_finding(survey).startswith(start)


def test_a_default_of_kafka_3_that_pabal_lowers_gets_a_warning(survey):
    survey.nodes[0] |= entries("default", {"log.message.timestamp.after.max.ms": str(2**63 - 1)})
    assert only_finding(survey).startswith("warning: Node 0: pabal refuses timestamps")


def test_config_providers_are_not_called_ignored(survey):
    survey.nodes[0] |= entries("file", {"config.providers": None})
    assert obstacles_in(survey) == []
    survey.nodes[0] |= entries("file", {"config.providers.file.class": None})
    (finding,) = obstacles_in(survey)
    assert finding.severity == "unchecked"
    assert "--dry-run" in finding.advice


def test_kafka_3_may_have_clients_that_pabal_does_not_serve(survey):
    survey.features[0].supported["metadata.version"] = (1, 21)
    assert only_finding(survey).startswith("warning: Kafka 3.9 still serves")


def test_the_advice_for_a_retired_broker_ends_the_loop(capsys):
    with pabal.Cluster(brokers=1) as cluster:
        cluster.create_topic("orders")
        retired = cluster.add_broker()
        retired.stop()
        at = ["-b", cluster.broker(0).address]
        assert main(["cluster", "check", "--replace", *at]) == 1
        advised = re.search(r"run pabal (.*?)\.", " ".join(capsys.readouterr().out.split()))
        assert main([*advised[1].split(), *at]) == 0
        eventually(lambda: main(["cluster", "check", "--replace", *at]) == 0)


def test_every_tiered_topic_is_named(survey):
    survey.topics = dict.fromkeys("abcde", entries("topic", {"remote.storage.enable": "true"}))
    assert only_finding(survey).startswith("problem: Topics a, b, c, d, e: remote.storage.enable")


@pytest.mark.parametrize("level", [20, 34])
def test_a_release_that_was_not_tested_is_refused(survey, level):
    survey.features[0].supported["metadata.version"] = (1, level)
    assert only_finding(survey).startswith("problem: Node 0 runs a release of Kafka")


def test_an_unknown_feature_is_refused(survey):
    survey.features[0].finalized["vendor.version"] = 1
    assert only_finding(survey).startswith("problem: The cluster has vendor.version 1")


def test_the_check_only_reads_and_waits_for_every_node(capsys):
    with pabal.Cluster(brokers=3) as cluster, cluster.admin() as admin:
        cluster.create_topic("orders")
        command = ["cluster", "check", "--replace", "-b", cluster.bootstrap_servers]
        earlier = len(cluster.requests())
        eventually(lambda: main(command) == 0)
        assert "All nodes run pabal." in capsys.readouterr().out
        apis = set(cluster.requests().names[earlier:]) - {"ApiVersions", "Metadata"}
        assert "DescribeConfigs" in apis
        assert all(api.startswith(("Describe", "List")) for api in apis)

        layout = read_survey(admin, 30).layout
        first, _, last = order_of(layout)
        assert last == layout.controller
        cluster.broker(first).stop()
        assert main(command) == 1
        assert "Do not replace a node now." in capsys.readouterr().out


def test_a_level_at_which_only_pabal_has_the_consumer_protocol_gets_a_warning(survey):
    survey.features[0].finalized["metadata.version"] = 22
    assert obstacles_in(survey) == []
    survey.features[0].finalized["metadata.version"] = 21
    assert only_finding(survey).startswith("warning: With metadata.version below 4.0")
