"""The protection of a worker's ports, and connectors that use a protected registry."""

import json
import logging
import subprocess
import sys
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest

from pabal import Cluster
from pabal._cli.cli import main
from pabal._http.client import AccessError, HttpClient
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority
from pabal.connect import ConfigError, ConnectorFailed, Worker
from pabal.connect._config.files import read_files
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal.connect._config.options import take_options
from pabal.connect._config.worker_properties import rest_settings
from python.connect.samples import Collect, Values

BASIC = "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension"


@pytest.fixture
def ca(tmp_path: Path) -> CertificateAuthority:
    return CertificateAuthority(tmp_path, "ca")


def test_metrics_are_served_without_the_controls(worker: Worker) -> None:
    worker.create("in", Values([1]))
    rest, metrics = worker.serve(http_token="s3cr3t"), worker.serve_metrics()
    anyone = HttpClient({})
    with build_opener(ProxyHandler({})).open(f"{metrics}/metrics", timeout=60) as response:
        assert b'connector="in"' in response.read()
    assert anyone.request("GET", f"{metrics}/health", timeout=60) == (200, {"status": "healthy"})
    assert anyone.request("DELETE", f"{metrics}/connectors/in", timeout=60)[0] == 404
    with pytest.raises(AccessError, match="401"):
        anyone.request("DELETE", f"{rest}/connectors/in", timeout=60)
    admin = HttpClient({"http_token": "s3cr3t"})
    assert admin.request("GET", f"{rest}/connectors", timeout=60) == (200, ["in"])


def test_the_protections_of_a_worker_file_hold(
    cluster: Cluster, ca: CertificateAuthority, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (file := tmp_path / "worker.properties").write_text(
        f"bootstrap.servers={cluster.bootstrap_servers}\n"
        "listeners=https://127.0.0.1:8443\n"
        f"listeners.https.ssl.keystore.location={ca.issue(tmp_path / 'host.pem', 'h', LOOPBACK)}\n"
        f"rest.extension.classes={BASIC}\n"
        "http.username=ann\n"
        "http.password=${env:WORKER_PASSWORD}\n"
        "config.providers.env.param.allowlist.pattern=WORKER_.*\n"
    )
    monkeypatch.setenv("WORKER_PASSWORD", "s3cr3t")
    trust = {"http_ca_file": str(ca.certificate)}
    ann = HttpClient({"http_username": "ann", "http_password": "s3cr3t", **trust})
    body = json.dumps({"class": "lines-sink", "topics": "a", "path": "${env:PATH}"}).encode()
    words = ["connect", "run", file, "--rest", "0", "--metrics", "0", "--verbose"]
    with subprocess.Popen(
        [sys.executable, "-m", "pabal", *words], stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stderr is not None
        try:
            rest, metrics = (process.stderr.readline().split()[-1] for _ in range(2))
            assert metrics.startswith("http://") and metrics.endswith("/metrics")
            url = f"{rest}/connectors/out/config"
            with pytest.raises(AccessError, match="401"):
                HttpClient(trust).request("PUT", url, timeout=60, body=body)
            status, answer = ann.request("PUT", url, timeout=60, body=body)
            assert status == 400 and "the variable is not allowed" in answer["message"]
        finally:
            process.terminate()
        assert "s3cr3t" not in process.stderr.read()


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("a.properties", f"rest.extension.classes={BASIC}", "rest.extension.classes asks for"),
        ("a.properties", "listeners=https://:8443", "listeners asks for https"),
        ("a.properties", "listeners.https.ssl.cipher.suites=X", "cipher.suites is not supported"),
        ("a.properties", "listeners.https.keystore=a", "https.keystore is not supported"),
        ("a.properties", "rest.extension.class=X", "rest.extension.class is not supported"),
        ("a.properties", "http.tokens=s3cr3t", "did you mean http_token?"),
        ("a.toml", 'http = "s3cr3t"', "http must be a table"),
        ("a.toml", '[http]\npassword = "s3cr3t"', "http_password needs http_username"),
    ],
)
def test_rest_does_not_start_with_less_protection_than_was_asked_for(
    cluster: Cluster,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    name: str,
    text: str,
    message: str,
) -> None:
    (file := tmp_path / name).write_text(text)
    assert main(["connect", "run", str(file), "--rest", "0", "-b", cluster.bootstrap_servers]) == 1
    error = capsys.readouterr().err
    assert message in error and "s3cr3t" not in error


def test_rest_shares_the_key_of_the_clients_only_for_an_https_listener(tmp_path: Path) -> None:
    file = tmp_path / "worker.properties"
    for scheme, settings in (("http", {}), ("https", {"http_certificate_file": "host.pem"})):
        file.write_text(f"listeners={scheme}://:8083\nssl.keystore.location=host.pem")
        assert rest_settings(read_files([file]).rest, {}) == settings


def test_connectors_log_in_to_a_registry(
    cluster: Cluster,
    worker: Worker,
    ca: CertificateAuthority,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.DEBUG, "pabal")
    registry = cluster.registry(
        http_token="s3cr3t",
        http_username="ann",
        http_password="s3cr3t:2",
        http_certificate_file=ca.issue(tmp_path / "host.pem", "host", LOOPBACK),
    )
    avro = {"value_converter": "avro", "registry": registry.url}
    avro["registry_ca_file"] = str(ca.certificate)
    worker.create("in", Values([{"id": 1}]), registry_token="s3cr3t", **avro)
    login = {"registry_username": "ann", "registry_password": "s3cr3t:2"}
    worker.create("out", sink := Collect(), topics=["orders"], **login, **avro)
    worker.wait_until_caught_up(retries=0)
    assert list(map(json.loads, sink.values)) == [{"id": 1}]
    assert "s3cr3t" not in str([worker.config("in"), worker.config("out"), caplog.text])
    with pytest.raises(ConfigError, match="registry_password needs registry_username"):
        worker.create("in", Values([]), registry_password="s3cr3t", **avro)


def test_confluents_settings_for_a_registry_are_translated() -> None:
    given = {
        "value.converter.schema.registry.url": "https://registry.test",
        "value.converter.basic.auth.credentials.source": "USER_INFO",
        "value.converter.basic.auth.user.info": "ann:a:b",
        "value.converter.schema.registry.ssl.truststore.location": "ca.pem",
        "value.converter.schema.registry.ssl.truststore.type": "PEM",
    }
    options = take_options(config := KafkaConnectConfig(given), is_sink=True)
    config.refuse_the_rest()
    assert {name: value for name, value in options.items() if "registry_" in name} == {
        "registry_username": "ann",
        "registry_password": "a:b",
        "registry_ca_file": "ca.pem",
    }
    given["key.converter.schema.registry.url"] = "https://other.test"
    with pytest.raises(ConfigError, match="share one client"):
        take_options(KafkaConnectConfig(given), is_sink=True)


def test_metrics_without_a_login_show_no_error_texts(worker: Worker) -> None:
    worker.create("in", Values([1]), transforms=[lambda record: int("a record")])
    with pytest.raises(ConnectorFailed):
        worker.wait_until_caught_up(retries=0)
    assert "a record" in worker.metrics()
    for url in (worker.serve(http_token="s3cr3t"), worker.serve_metrics()):
        text = HttpClient({}).request("GET", f"{url}/metrics", timeout=60, parse=bytes.decode)[1]
        assert "pabal_connect_last_error" in text and "a record" not in text
