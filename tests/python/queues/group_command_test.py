"""``pabal group`` with share groups, on pabal and on Apache Kafka."""

import json
import re

import pytest

import pabal
from pabal._cli.cli import main
from support.clients_world import fresh
from support.kafka import free_ports
from support.share_workers import busy_group


@pytest.fixture
def run(servers, capsys, monkeypatch):
    """Runs ``pabal group``, and returns its output, or its error message if it is to fail."""
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", servers)

    def run(line, status=0):
        ended = main(["group", *line.split()])
        output, message = capsys.readouterr()
        assert ended == status, output + message
        return message if status else output

    return run


def rows(output):
    return [re.split(" {2,}", row) for row in output.splitlines()]


def test_describe_shows_lag_records_in_flight_and_tries(servers, run, request):
    with busy_group(servers) as (name, _):
        assert [name, "share", "Stable"] in rows(run("list"))
        title, head, busy, *rest = rows(run(f"describe {name}"))
        (described,) = json.loads(run(f"describe {name} --json"))
    assert title[1].startswith("Stable, simple, coordinator")
    assert head[2:] == ["START", "LOG END", "LAG", "IN FLIGHT", "RETRYING", "TRIES", "MEMBERS"]
    figures = described["partitions"][0]
    assert (figures["committed"], figures["lag"], figures["members"]) == (1, 8, ["first"])
    if "kafka" in request.node.callspec.id:
        assert busy == [name, "0", "1", "10", "8", "\N{EN DASH}", "2", "1", "1"]
        assert rest[-1] == [f"note: {figures['note']}"]
        assert figures["in_flight"] is None
    else:
        assert busy == [name, "0", "1", "10", "8", "3", "1", "2", "1"]
        assert (figures["in_flight"], figures["note"]) == (3, None)


def test_reset_and_delete_need_a_group_without_members(servers, run):
    with busy_group(servers) as (name, worker):
        assert "still has members" in run(f"reset {name} --to earliest", status=1)
        assert "still has members" in run(f"delete {name}", status=1)
        worker.leave()
    assert rows(run(f"reset {name} --to +3"))[1:] == [[name, "0", "4"]]
    assert rows(run(f"describe {name}"))[2][:5] == [name, "0", "4", "10", "6"]
    assert run(f"delete {name}") == f"deleted {name}\n"
    assert f"there is no group {name}" in run(f"describe {name}", status=1)


def test_reset_creates_a_share_group_on_request(servers, run):
    name = fresh()
    with pabal.Admin(servers) as admin:
        admin.create_topic(name)
    run(f"reset {name} {name} --to earliest --share")
    assert [name, "share", "Empty"] in rows(run("list"))


def test_the_console_share_consumer_fails_without_a_cluster(capsys):
    (port,) = free_ports(1)
    words = f"--bootstrap-server 127.0.0.1:{port} --topic mails --timeout-ms 1 --timeout 200"
    assert main(["kafka-console-share-consumer", *words.split()]) == 1
    assert "connection refused" in capsys.readouterr().err
