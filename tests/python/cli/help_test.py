"""The examples in `--help` work, and common mistakes get a way out."""

import os
import socket
import sysconfig

import pytest

import pabal
from pabal._cli import cli, connection
from pabal._cli.examples import EXAMPLES
from pabal.errors import PabalError
from support.manual import run_commands


@pytest.mark.parametrize("command", EXAMPLES)
def test_the_help_ends_with_the_examples(command, capsys):
    with pytest.raises(SystemExit):
        cli.main([*command.split()[1:], "--help"])
    _, examples = capsys.readouterr().out.split("\nexamples:\n")
    assert examples.splitlines() == [f"  {line}" for line in EXAMPLES[command]]
    assert all(command in line and len(line) <= 78 for line in EXAMPLES[command])


def test_the_examples_run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{sysconfig.get_path('scripts')}:{os.environ['PATH']}")
    (tmp_path / "orders.csv").write_text("guest,cups\nann,3\n", encoding="utf-8")
    (tmp_path / "app.py").touch()
    session = "".join(f"$ {line}\n" for lines in EXAMPLES.values() for line in lines)
    with pabal.Cluster() as cluster:
        # A test may neither use a fixed port nor run forever.
        session = session.replace("cluster up  #", "cluster up --port 0  #")
        session = session.replace("localhost:9092", cluster.bootstrap_servers)
        session = session.replace("--follow", "--follow --limit 1")
        try:
            run_commands(session, cluster)
        finally:
            for name in ("default", "shop"):
                cli.main(["cluster", "down", name])
        assert list(cluster.groups()) == ["billing"]


@pytest.mark.parametrize("line", ["topic list", "consume orders", "cluster check"])
def test_a_refused_default_address_says_how_to_name_another(line, monkeypatch, capsys):
    monkeypatch.delenv("PABAL_BOOTSTRAP_SERVER", raising=False)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{unused.getsockname()[1]}"
        words = [*line.split(), "--timeout", "20s"]
        assert cli.main([*words, "-b", address]) == 1
        assert "-b HOST:PORT" not in capsys.readouterr().err

        for module in (cli, connection):
            monkeypatch.setattr(module, "DEFAULT_ADDRESS", address)
        assert cli.main(words) == 1
        assert "-b HOST:PORT" in capsys.readouterr().err


def test_a_client_without_a_broker_at_the_default_address_says_how_to_start_one():
    with socket.socket() as unused:
        try:
            unused.bind(("127.0.0.1", 9092))
        except OSError:
            pytest.skip("another program uses port 9092")
        with (
            pytest.raises((PabalError, TimeoutError), match="run `pabal cluster up`"),
            pabal.Admin() as admin,
        ):
            admin.list_topics(timeout=2)


def test_an_existing_topic_names_the_option_that_accepts_it(pabal_cluster, pabal_topic, capsys):
    words = ["topic", "create", pabal_topic.name, "-b", pabal_cluster.bootstrap_servers]
    assert cli.main(words) == 1
    assert "use --if-not-exists" in capsys.readouterr().err
    assert cli.main([*words, "--if-not-exists"]) == 0


def test_a_value_in_place_of_a_file_says_how_to_send_it(pabal_cluster, pabal_topic, capsys):
    words = ["produce", pabal_topic.name, "tea", "-b", pabal_cluster.bootstrap_servers]
    assert cli.main(words) == 1
    assert f"| pabal produce {pabal_topic.name}" in capsys.readouterr().err


def test_a_value_of_another_format_says_how_to_print_it(pabal_cluster, pabal_topic, capsys):
    pabal_topic.write(["tea"])
    words = ["consume", pabal_topic.name, "-b", pabal_cluster.bootstrap_servers]
    assert cli.main([*words, "--value-deserializer", "json"]) == 1
    assert "leave out --value-deserializer" in capsys.readouterr().err
    assert cli.main(words) == 0
