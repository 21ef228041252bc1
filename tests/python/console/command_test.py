"""``pabal console``, and its demonstration."""

import json
import os
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from pabal._cli import demo
from pabal._cli.cli import main
from pabal._cli.console_demo import airport
from pabal._console.browser import open_in_browser
from pabal.errors import PabalError
from python.console.viewer import Viewer, rows_of


@contextmanager
def console(*words):
    command = [sys.executable, "-m", "pabal", "console", "--no-browser", "--json", *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process, json.loads(process.stdout.readline())["url"]
        finally:
            process.kill()


def html_at(url, address, until):
    origin, _, token = url.partition("/#token=")
    body = json.dumps({"address": address, "version": ""}).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    for _ in range(200):  # Each request waits briefly for the first reading.
        with build_opener(ProxyHandler({})).open(Request(f"{origin}/page", body, headers)) as page:
            if until in (html := json.load(page)["html"]):
                break
    return html


def test_it_serves_a_cluster_and_a_registry_with_a_login_until_sigterm(cluster, tmp_path):
    (tmp_path / "token").write_text("sesame\n")
    registry = cluster.registry(http_token="sesame")
    words = "-b", cluster.bootstrap_servers, "--read-only", "--registry", registry.url
    with console(*words, "--http-token-file", str(tmp_path / "token")) as (process, url):
        html = html_at(url, "#/schemas", until="has no subjects")
        assert "has no subjects" in html
        assert "read-only" in html
        process.send_signal(signal.SIGTERM)
        assert (process.communicate(timeout=30), process.returncode) == ((b"", b""), 0)


def test_mistakes_end_it_with_one_line(cluster, capsys):
    handler = signal.getsignal(signal.SIGTERM)
    with socket.create_server(("127.0.0.1", 0)) as taken, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        servers = "-b", cluster.bootstrap_servers
        for words, message in {
            (*servers, "--port", str(taken.getsockname()[1])): "cannot listen on 127.0.0.1",
            ("-b", f"127.0.0.1:{closed.getsockname()[1]}", "--timeout", "0.2"): "refused",
            (*servers, "--registry", "registry:8081"): "invalid URL of a schema registry",
            (*servers, "--http-token-file", "token"): "needs --registry",
            (*servers, "--demo"): "omit --bootstrap-server",
        }.items():
            assert main(["console", "--no-browser", *words]) == 1
            out, error = capsys.readouterr()
            assert (out, error.count("\n")) == ("", 1)
            assert message in error
    assert signal.getsignal(signal.SIGTERM) == handler


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere, the system's browser would open")
def test_no_browser_gets_the_terminal(tmp_path, monkeypatch):
    lynx, seen = tmp_path / "lynx", tmp_path / "seen"
    note = f"open({str(seen)!r}, 'w').write(f'{{sys.argv[1]}} {{os.getsid(0)}}')"
    lynx.write_text(f"#!{sys.executable}\nimport os, sys\n{note}\n")
    lynx.chmod(0o755)
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("pabal._console.browser._PATIENCE", 30)
    assert not open_in_browser("about:blank")
    assert not seen.exists()

    monkeypatch.setenv("BROWSER", str(lynx))
    assert open_in_browser("about:blank")
    address, session = seen.read_text().split()
    assert address == "about:blank"
    assert int(session) != os.getsid(0)


def test_the_demonstration_needs_no_package_and_outlasts_its_brokers(monkeypatch, caplog):
    def missing():
        raise PabalError("the demonstration's data is missing")

    def has_copied(connectors):
        return any(row[1] == "running" and row[4] != "0" for row in connectors)

    monkeypatch.setattr(demo, "flights", missing)
    with airport() as world:
        cluster, viewer = world.cluster, Viewer(world.console())
        assert "made up" in world.origin
        with cluster.consumer("flights", auto_offset_reset="earliest") as consumer:
            assert json.loads(consumer.poll(timeout=30)[0].value)["made_up"]
        viewer.page("#/schemas", until="flights-value JSON Schema 2")
        viewer.page("#/streams", until="delays running")
        viewer.page("#/connectors", until=lambda tree: has_copied(rows_of(tree, "connectors")))

        for broker in cluster.brokers:
            broker.kill()
        cluster.start()
        with cluster.admin() as admin:
            ends = admin.list_offsets("flights")

            def has_read_on():
                committed = admin.list_group_offsets("departure-board")
                return any(committed.get(at, 0) > end for at, end in ends.items())

            cluster.wait_until(has_read_on)
    assert caplog.records == []
    assert not cluster.data_dir.exists()
