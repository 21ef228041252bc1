"""`pabal run` gives a command a cluster, stands in for it, and leaves nothing behind."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from pabal._base.real_time import is_true_by, monotonic
from pabal._cli.cli import main
from pabal._host.watchdog import start_time

RUN = [sys.executable, "-m", "pabal", "run", "--"]
CLIENT = """
import os, sys, urllib.request
from confluent_kafka import Producer

settings = {
    name[6:].lower().replace("_", "."): value
    for name, value in os.environ.items()
    if name.startswith(("KAFKA_BOOTSTRAP", "KAFKA_SECURITY", "KAFKA_SASL", "KAFKA_SSL"))
}
assert settings["security.protocol"] == sys.argv[1]
assert os.environ["URL"] == "kafka://" + os.environ["BROKERS"]
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
assert opener.open(os.environ["SCHEMA_REGISTRY_URL"] + "/subjects").read() == b"[]"
sys.exit(len(Producer(settings).list_topics(timeout=60).topics["orders"].partitions))
"""


@pytest.mark.parametrize(
    ("security", "protocol"),
    [
        ("", "PLAINTEXT"),
        ("--tls", "SSL"),
        ("--user ann", "SASL_PLAINTEXT"),
        ("--tls --user ann:secret", "SASL_SSL"),
    ],
)
def test_the_environment_is_enough_to_connect(security: str, protocol: str) -> None:
    options = "--topic orders:6 --registry -e BROKERS -e URL=kafka://{host}:{port} " + security
    assert main(["run", *options.split(), "--", sys.executable, "-c", CLIENT, protocol]) == 6


def test_the_command_keeps_its_own_file_for_kerberos() -> None:
    files = {"KRB5_CONFIG": "own.conf", "KAFKA_OPTS": "-Djava.security.krb5.conf=java.conf"}
    printed = subprocess.check_output([*RUN, "printenv", "KRB5_CONFIG"], env=os.environ | files)
    assert printed == b"own.conf\n"


def test_like_kafka(capfd: pytest.CaptureFixture[str]) -> None:
    delay = "-m pabal config get broker 0 group.initial.rebalance.delay.ms"
    assert main(["run", "--like-kafka", "--registry", sys.executable, *delay.split()]) == 0
    assert capfd.readouterr().out == "3000\n"


def test_arguments_and_output_are_the_commands_own(capfd: pytest.CaptureFixture[str]) -> None:
    assert main(["run", "--", "echo", "--tls", "--", "$HOME", "--version"]) == 0
    assert main(["run", "echo", "--tls"]) == 0
    assert main(["run", "sh", "-c", "yes | head -1"]) == 0
    assert capfd.readouterr() == ("--tls -- $HOME --version\n--tls\ny\n", "")


@pytest.mark.parametrize(
    ("line", "status", "message"),
    [
        ("--", 1, "the command is missing"),
        ("-- no-such-program", 127, "cannot start no-such-program: No such file"),
        ("-- /", 126, "cannot start /: Permission denied"),
        ("-e URL={registry_url} true", 1, "URL uses {registry_url}, but this cluster has only"),
        ("-e =1 true", 1, "expected NAME or NAME=TEMPLATE"),
        ("--user ann --user ann true", 1, "given twice"),
        ("--topic a:1 --topic a:2 true", 1, "exists with 1 partition, not 2"),
        ("-c num.partitions=many true", 1, "num.partitions"),
    ],
)
def test_bad_input(
    line: str, status: int, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["run", *line.split()]) == status
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    ("sent", "status"), [(signal.SIGTERM, 7), (signal.SIGUSR1, 138), (signal.SIGKILL, -9)]
)
def test_nothing_is_left_after_a_signal(sent: int, status: int, tmp_path: Path) -> None:
    # The reply to SIGUSR2 shows that `pabal run` has finished starting the command.
    script = "trap 'exit 7' TERM; trap echo USR2; sleep 300 & echo $!; wait; wait"
    environment = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(
        [*RUN, "sh", "-c", script], stdout=subprocess.PIPE, env=environment
    ) as process:
        assert process.stdout
        grandchild = int(process.stdout.readline())
        process.send_signal(signal.SIGUSR2)
        process.stdout.readline()
        assert any(tmp_path.iterdir())
        process.send_signal(sent)
        assert process.wait(60) == status
    assert is_true_by(monotonic() + 60, lambda: not start_time(grandchild))
    assert is_true_by(monotonic() + 60, lambda: not any(tmp_path.iterdir()))


def test_the_command_reads_the_terminal_and_gives_it_back() -> None:
    keyboard, terminal = os.openpty()
    shell = ["setsid", "--ctty", "sh", "-c", '"$@"; head -1', "sh"]
    try:
        os.write(keyboard, b"tea\ncoffee\n")
        printed = subprocess.check_output([*shell, *RUN, "head", "-1"], stdin=terminal, timeout=60)
    finally:
        os.close(keyboard)
        os.close(terminal)
    assert printed == b"tea\ncoffee\n"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets a process adopt orphans")
def test_a_daemon_and_its_child_end_too(capfd: pytest.CaptureFixture[str]) -> None:
    script = "(setsid sh -c 'sleep 60 & echo $$ $!; wait' &) | head -1"
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as bystander:
        assert main(["run", "sh", "-c", script]) == 0
        assert bystander.poll() is None
    assert [start_time(int(pid)) for pid in capfd.readouterr().out.split()] == ["", ""]


def test_the_login_of_another_cluster_does_no_harm(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PABAL_SECURITY_PROTOCOL", "SASL_PLAINTEXT")
    monkeypatch.setenv("PABAL_SASL_MECHANISM", "SCRAM-SHA-512")
    monkeypatch.setenv("PABAL_SASL_USERNAME", "ann")
    monkeypatch.setenv("PABAL_SASL_PASSWORD", "secret")
    assert main(["run", "--registry", sys.executable, "-m", "pabal", "topic", "list"]) == 0
