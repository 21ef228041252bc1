"""The ports of an instance: protected, turned off, or only for metrics."""

import socket
from pathlib import Path
from typing import Any

import pytest

from pabal._cli.cli import main
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority
from pabal.streams import Running, StreamsError
from python.streams.live import Topics, eventually, http
from python.streams.live_programs import balances, entries, new_ledger


def start(topics: Topics, folder: Path, **settings: Any) -> Running:
    return new_ledger().start(topics.servers, state_dir=folder, **settings)


def wait_until_shared(*instances: Running) -> None:
    def is_shared(running: Running) -> bool:
        report = running._report()
        roles = [task["role"] for task in report["tasks"]]
        return roles == ["active"] * 3 and len(report["owners"]) == 6

    eventually(lambda: all(map(is_shared, instances)))


def test_instances_and_commands_log_in_with_tls(
    topics: Topics,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ca = CertificateAuthority(tmp_path, "ca")
    settings = {
        "http_token": "s3cr3t",
        "http_certificate_file": ca.issue(tmp_path / "host.pem", "host", LOOPBACK),
        "http_ca_file": ca.certificate,
    }
    topics.send("entries", sent := entries(0, 30))
    with (
        start(topics, tmp_path / "a", **settings) as first,
        start(topics, tmp_path / "b", **settings) as second,
    ):
        wait_until_shared(first, second)
        first.wait_until_caught_up()
        rows = first.table("balances").scan().to_pylist()
        assert first.url.startswith("https://")
        assert {row["account"]: row for row in rows} == balances(sent)

        pause = ["streams", "pause", "ledger", "-b", topics.servers]
        assert main(pause) == 1 and "certificate is not trusted" in capsys.readouterr().err
        pause += ["--http-ca-file", str(ca.certificate)]
        assert main(pause) == 1 and "demands a token" in capsys.readouterr().err
        monkeypatch.setenv("PABAL_HTTP_TOKEN", "s3cr3t")
        assert first.paused == [] and main(pause) == 0
        assert first.paused == second.paused == ["entries"]
        shown = [repr(first), first._repr_html_(), first._report(), first.metrics()]
        stored = [record.value() for record in topics.records("ledger-program")]
        assert "s3cr3t" not in str([shown, stored])


def test_what_needs_a_port_that_is_off_says_so(
    topics: Topics,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delattr(socket, "create_server")
    topics.send("entries", sent := entries(0, 30))
    with start(topics, tmp_path / "a", application_server="off") as first:
        first.wait_until_caught_up()
        assert len(first.table("balances").scan()) == len(balances(sent))
        assert "no port" in repr(first) and first.time() is not None
        assert main(["streams", "describe", "ledger", "-b", topics.servers]) == 1
        assert "application_server=off" in capsys.readouterr().err
        with start(topics, tmp_path / "b", application_server="off") as second:
            wait_until_shared(first, second)
            for needs_a_port in (lambda: first.url, first.time, first.table("balances").scan):
                with pytest.raises(StreamsError, match="application_server=off"):
                    needs_a_port()
            topics.send("entries", entries(30, 30))
            eventually(lambda: len(topics.values("copies")) == 60)
            eventually(lambda: not any(first.lag().values()))


def test_metrics_are_served_without_the_controls(topics: Topics, tmp_path: Path) -> None:
    with start(topics, tmp_path, metrics_listener="127.0.0.1:0", http_token="s3cr3t") as running:
        assert "kafka_streams_state" in http(f"{running.metrics_url}/metrics")[1]
        assert http(f"{running.metrics_url}/health")[1]["status"] == "healthy"
        for method, path in (("GET", "status"), ("GET", "tables/balances"), ("POST", "pause")):
            assert http(f"{running.metrics_url}/{path}", method)[0] == 404
            assert http(f"{running.url}/{path}", method)[0] == 401


def test_a_misspelt_protection_stops_the_start(
    topics: Topics, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (file := tmp_path / "client.properties").write_text("http.bearer=s3cr3t")
    describe = ["streams", "describe", "ledger", "-b", topics.servers]
    assert main([*describe, "--command-config", str(file)]) == 1
    assert "no setting 'http_bearer'" in capsys.readouterr().err
    with pytest.raises(ValueError, match="needs http_certificate_file"):
        start(topics, tmp_path, http_ca_file=CertificateAuthority(tmp_path, "ca").certificate)
