"""``pabal user``, ``acl`` and ``quota``, and how all commands log in."""

from __future__ import annotations

import io
import json
import os
import random
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pabal
from pabal import errors
from pabal._cli.access import explain
from pabal._cli.cli import main
from pabal._protocol.acls import Acl, AclFilter

ODD = "Zoë, Ng\n\x1b[2Jroot"
ODD_PRINTED = r"Zoë, Ng\n\x1b[2Jroot"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
Run = Callable[..., str]


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    security = pabal.Security(users={"ann": "1234", "root": "5678"}, super_users=["root"])
    with pabal.Cluster(security=security, config={"offsets.topic.num.partitions": 1}) as started:
        started.create_topic("orders")
        yield started


@pytest.fixture
def run(
    cluster: pabal.Cluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Iterator[Run]:
    """Runs a command, and returns its standard error and output."""
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", cluster.bootstrap_servers)

    def run(
        line: str, status: int = 0, *, user: str = "root", stdin: str = "", terminal: bool = False
    ) -> str:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin.encode()), "utf-8"))
        monkeypatch.setattr("sys.stdin.isatty", lambda: terminal)
        login = ["--command-config", str(cluster.client_properties(user))] if user else []
        assert main(shlex.split(line) + login) == status, capsys.readouterr()
        printed = capsys.readouterr()
        return printed.err + printed.out

    yield run
    with cluster.admin() as admin:
        admin.delete_acls(AclFilter())
        for quota in admin.describe_quotas():
            admin.alter_quotas(quota.entity, dict.fromkeys(quota.limits))


def logs_in(cluster: pabal.Cluster, name: str, password: str) -> bool:
    login = {"username": name, "password": password, "security_file": cluster.client_properties()}
    with pabal.Admin(cluster.bootstrap_servers, **login) as admin:
        try:
            return bool(admin.describe_cluster().brokers)
        except errors.SaslAuthenticationFailedError:
            return False


def test_the_session_in_the_manual(run: Run) -> None:
    page = (Path(__file__).parents[3] / "docs/guides/cli.md").read_text(encoding="utf-8")
    (session,) = re.findall(r"```shell-session\n(.*?)```", page, re.DOTALL)
    for step in session.split("$ pabal ")[1:]:
        line, _, expected = step.partition("\n")
        assert run(line.partition(" < ")[0], stdin="secret") == expected


def test_passwords_are_read_or_generated(run: Run, cluster: pabal.Cluster) -> None:
    run("user create bob --mechanism scram-sha-512 --iterations 5000", stdin=" pä ss \r\n")
    assert "already exists" in run("user create bob", 1, stdin="other")
    assert logs_in(cluster, "bob", " pä ss ")
    changed = json.loads(run("user password bob --generate --json"))
    assert logs_in(cluster, "bob", changed["password"])
    assert not logs_in(cluster, "bob", " pä ss ")
    listed = json.loads(run("user list --json"))
    assert {"name": "bob", "mechanisms": {"SCRAM-SHA-512": 5000}} in listed
    assert "did you mean bob?" in run("user delete bob bobb", 1)
    assert json.loads(run("user delete bob --json")) == {"deleted": ["bob"]}


def test_a_terminal_asks_for_the_password_twice(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    typed = iter(["one", "two", "same", "same"])
    monkeypatch.setattr("pabal._cli.users.getpass", lambda _prompt: next(typed))
    assert "passwords differ" in run("user create cy", 1, terminal=True)
    assert run("user create cy", terminal=True) == "created cy\n"


def test_kafka_configs_sets_both_mechanisms_at_once(run: Run, cluster: pabal.Cluster) -> None:
    both = "SCRAM-SHA-256=[password=x],SCRAM-SHA-512=[password=a,b=c]"
    run(f"kafka-configs --alter --user di --add-config {both}")
    assert logs_in(cluster, "di", "a,b=c")


def test_odd_names_are_kept_and_printed_with_escapes(run: Run) -> None:
    for line in (
        "user create {0}",
        "user list",
        "acl allow {0} read group {0}",
        "acl list",
        "acl explain {0} describe group {0}",
        "kafka-acls --list",
        "kafka-configs --alter --user {0} --add-config producer_byte_rate=1",
        "kafka-configs --describe --entity-type users",
        "quota list",
        "kafka-delegation-tokens --create --max-life-time-period 1 --owner-principal User:{0}",
        "user delete {0}",
    ):
        printed = run(line.format(shlex.quote(ODD)), stdin="secret")
        assert ODD_PRINTED in printed and "\x1b" not in printed, line
    assert ODD_PRINTED in run(f"user delete '{ODD}'", 1)
    assert json.loads(run("quota list --json"))[0]["entity"] == {"user": ODD}
    assert json.loads(run(f"acl clear '{ODD}' --json"))[0]["name"] == ODD


def test_explanations_agree_with_the_broker(cluster: pabal.Cluster) -> None:
    dice = random.Random(1)
    patterns = [("orders", "literal"), ("*", "literal"), ("ord", "prefixed"), ("ord", "literal")]
    seen = set()
    with cluster.admin() as admin, cluster.admin(user="ann") as ann:
        calls = {
            "describe": lambda: ann.describe_topic("orders"),
            "describe_configs": lambda: ann.describe_configs("topic", "orders"),
        }
        for _ in range(40):
            rules = [
                Acl(
                    dice.choice(["ann", "*", "bob"]),
                    dice.choice([*calls, "all", "read", "create", "alter_configs"]),
                    "topic",
                    name,
                    pattern=pattern,
                    permission=dice.choice(["allow", "allow", "deny"]),
                    host=dice.choice(["*", "127.0.0.1", "127.0.0.2", "127.0.0.0/8"]),
                )
                for name, pattern in dice.choices(patterns, k=6)
            ]
            admin.create_acls(rules)
            for operation, call in calls.items():
                decision = explain(
                    admin, Acl("ann", operation, "topic", "orders", host="127.0.0.1")
                )
                seen.add(decision.reason)
                try:
                    allowed = bool(call())
                except errors.TopicAuthorizationFailedError:
                    allowed = False
                assert decision.allowed == allowed, (operation, rules)
            admin.delete_acls(rules)
    assert len(seen) == 3


@pytest.mark.parametrize(
    "host", ["127.000.000.000/8", "127.0.0.9/24", "127.0.0.01", "::/0", "localhost"]
)
def test_explanations_read_a_host_as_the_broker_does(cluster: pabal.Cluster, host: str) -> None:
    rule = Acl("ann", "describe", "topic", "orders", host=host)
    with cluster.admin() as admin, cluster.admin(user="ann") as ann:
        admin.create_acls(rule)
        decision = explain(admin, Acl("ann", "describe", "topic", "orders", host="127.0.0.1"))
        is_visible = "orders" in ann.list_topics()
        admin.delete_acls(rule)
    assert (decision.allowed, decision.rules) == (is_visible, (rule,) * is_visible)


def test_explanations_name_every_deciding_rule_and_subnet(run: Run) -> None:
    run("acl allow ann read,write topic orders")
    run("acl deny ann describe topic orders --host 10.0.0.0/8")
    assert run("acl explain ann describe topic orders").splitlines() == [
        "allowed: a rule allows it",
        "  allow User:ann read on topic orders",
        "  allow User:ann write on topic orders",
        "  it depends on the address: deny User:ann describe on topic orders from 10.0.0.0/8",
    ]
    within = run("acl explain ann describe topic orders --host 10.1.0.0/16")
    assert within.startswith("refused") and "for the address 10.1.0.0" in within


def test_explanations_name_what_else_decides(run: Run) -> None:
    assert "super.users" in run("acl explain root alter cluster")
    run("acl allow ann create,describe cluster")
    assert "allow User:ann create on the cluster" in run("acl explain ann create topic new")
    run("acl allow ann read topic orders --host ::1")
    refused = json.loads(run("acl explain ann read topic orders --json", user="ann"))
    assert not refused["allowed"]
    assert "from 0:0:0:0:0:0:0:1" in refused["notes"][0]
    assert "does not show super.users" in refused["notes"][1]
    assert run("acl explain ann read topic orders --host 0::1").startswith("allowed")
    assert "removed" in run("acl remove ann read topic orders --host ::1")


@pytest.mark.parametrize(
    "line",
    [
        "acl remove ann alter cluster",
        "acl clear ann",
        "acl deny * all cluster",
        "kafka-acls --remove --force --cluster",
        "kafka-acls --add --deny-principal User:ann --cluster",
    ],
)
def test_removing_the_last_administrator_warns(run: Run, line: str) -> None:
    run("acl allow ann alter cluster")
    run("acl allow bob all cluster")
    assert "warning" not in run("acl clear bob", user="ann")
    assert "warning: this removes the last administrator (User:ann)" in run(line, user="ann")
    assert "ALTER on the cluster" in run("acl allow ann read topic orders", 1, user="ann")


def test_a_terminal_asks_before_it_removes(run: Run) -> None:
    run("acl allow ann alter cluster")
    for line in ("acl clear ann", "user delete ann"):
        assert "nothing was changed" in run(line, 1, stdin="n\n", terminal=True)
    assert "Are you sure" in run("kafka-acls --remove --cluster", stdin="n\n", terminal=True)
    assert "User:ann" in run("acl list cluster", user="ann")
    run("kafka-acls --remove --cluster", stdin="y\n", terminal=True)
    assert run("acl list") == ""


def test_rules_are_changed_at_the_controllers(run: Run) -> None:
    config = {**AUTHORIZER, "allow.everyone.if.no.acl.found": True, "super.users": "User:ANONYMOUS"}
    with pabal.Cluster(brokers=3, config=config) as plain:
        for broker in range(3):
            address = plain.broker(broker).controller_address
            rule = f"--allow-principal User:ann --topic t{broker}"
            run(f"kafka-acls --bootstrap-controller {address} --add {rule}", user="")
        assert run(f"kafka-acls --bootstrap-controller {address} --list", user="").count("ann") == 3
        elsewhere = f"acl explain bob read topic other -b {plain.bootstrap_servers}"
        assert "allow.everyone.if.no.acl.found is true" in run(elsewhere, user="")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("user create eve", "expected a password"),
        ("user password eve --generate", "there is no user eve"),
        ("acl allow ann fly topic orders", "operation must be one of"),
        ("acl allow ann read topic", "name of the topic is missing"),
        ("acl allow ann alter cluster main", "takes no name"),
        ("acl explain ann read,write topic orders", "operation must be one of"),
        ("acl remove ann read topic orders", "has no such rule"),
        ("acl clear ''", "must not be empty"),
        ("quota set producer_byte_rate=1", "needs --user"),
        ("quota set --user ann producer_rate=1", "did you mean producer_byte_rate?"),
        ("quota set --user ann producer_byte_rate=inf", "at most"),
        ("quota unset --default-user request_percentage", "default user has no limit"),
        ("kafka-configs --alter --user x --add-config SCRAM-SHA-256=[hunter2]", "[password=...]"),
        ("kafka-configs --alter --user x --add-config SCRAM-SHA-256=password=a,hunter2", "NAME="),
    ],
)
def test_bad_input_gets_one_line(run: Run, line: str, message: str) -> None:
    printed = run(line, 1)
    assert message in printed and printed.count("\n") == 1
    assert "hunter2" not in printed


@pytest.mark.parametrize("source", ["pipe", "environment"])
def test_every_command_logs_in(
    run: Run, cluster: pabal.Cluster, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    if source == "environment":
        monkeypatch.setenv("PABAL_SECURITY_FILE", str(cluster.client_properties("ann")))
        monkeypatch.setenv("PABAL_SASL_USERNAME", "root")
        monkeypatch.setenv("PABAL_SASL_PASSWORD", "5678")
    for line, expected in (
        (f"produce {source}", ""),
        (f"consume {source}", "tea"),
        (f"config get topic {source} cleanup.policy", "delete"),
        ("topic list", "orders"),
        ("group list", ""),
        ("connect list", ""),
        ("user list", "ann"),
        ("kafka-topics --list", "orders"),
        (f"kafka-console-producer --topic {source}", ""),
        (f"kafka-console-consumer --topic {source} --from-beginning --max-messages 2", "tea\ntea"),
    ):
        reading, writing = os.pipe()
        with open(writing, "wb") as pipe:
            pipe.write(Path(cluster.client_properties("root")).read_bytes())
        with open(reading, "rb"):
            option = f" --command-config /dev/fd/{reading}" if source == "pipe" else ""
            assert expected in run(line + option, user="", stdin="tea\n")


def test_options_take_precedence_over_the_file(run: Run) -> None:
    refusal = run("consume orders -X sasl.username=ann -X sasl.password=1234", 1)
    assert "not authorized for DESCRIBE on topic orders" in refusal


def test_the_registry_logs_in(cluster: pabal.Cluster) -> None:
    command = [sys.executable, "-m", "pabal", "registry", "--port", "0", "--http-open"]
    command += ["-b", cluster.bootstrap_servers, f"--command-config={cluster.client_properties()}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as registry:
        try:
            assert registry.stdout and registry.stdout.readline().startswith("schema registry at")
        finally:
            registry.terminate()
