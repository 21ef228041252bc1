"""A registry that demands a login and uses TLS, with pabal's clients and with Confluent's."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError

import pabal
from pabal._cli.cli import main
from pabal.cluster._certificates import LOOPBACK, CertificateAuthority
from pabal.registry_client import RegistryClient, RegistryUnavailableError
from pabal.schemas import AvroDeserializer, AvroSerializer


def test_a_registry_with_confluents_properties(
    cluster: pabal.Cluster, topic: str, tmp_path: Path
) -> None:
    ca = CertificateAuthority(tmp_path, "ca")
    (tmp_path / "passwords").write_text("ann@shop: p@ss:word\n")
    (tmp_path / "tokens").write_text("s3cr3t\n")
    (tmp_path / "registry.properties").write_text(
        "listeners=https://127.0.0.1:0\n"
        f"kafkastore.bootstrap.servers=PLAINTEXT://{cluster.bootstrap_servers}\n"
        f"kafkastore.topic={topic}\n"
        "schema.compatibility.level=full\n"
        f"ssl.keystore.location={ca.issue(tmp_path / 'host.pem', 'host', LOOPBACK)}\n"
        "authentication.method=BASIC\n"
        "http.password.file=passwords\n"
    )
    words = ["registry", "-f", "registry.properties", "--http-token-file", "tokens", "--json"]
    command = [sys.executable, "-m", "pabal", *words]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        try:
            check_clients(json.loads(process.stdout.readline())["url"], ca.certificate)
        finally:
            process.terminate()
    assert topic in cluster.topics()


def check_clients(url: str, ca_file: Path) -> None:
    client = RegistryClient(url, http_token="s3cr3t", http_ca_file=ca_file)
    assert client.request("GET", "/config") == {"compatibilityLevel": "FULL"}
    data = AvroSerializer("int", registry=client, subject="cups")(7)
    with_login = url.replace("//", "//ann%40shop:p%40ss%3Aword@")
    reader = RegistryClient(with_login, http_ca_file=ca_file)
    assert data is not None and AvroDeserializer(registry=reader)(data) == 7
    with pytest.raises(RegistryUnavailableError, match="401: it demands a token"):
        RegistryClient(url, http_ca_file=ca_file).schema(1)

    config = {"url": url, "ssl.ca.location": str(ca_file), "max.retries": 0}
    with SchemaRegistryClient({**config, "basic.auth.user.info": "ann@shop:p@ss:word"}) as theirs:
        assert theirs.register_schema("cups", Schema('"int"', "AVRO")) == 1
    with SchemaRegistryClient(config) as anonymous, pytest.raises(SchemaRegistryError) as caught:
        anonymous.delete_subject("cups")
    assert caught.value.http_status_code == 401


@pytest.mark.parametrize(
    ("option", "text", "message"),
    [
        ("--file", "authentication.method=BASIC", "authentication.method asks for a password"),
        ("--command-config", "authentication.method=BASIC", "asks for a password"),
        ("--command-config", "http.token=", "http_token is empty"),
        ("--file", "authentication.metod=BASIC", "unsupported settings of the registry"),
        ("--file", "listeners=https://127.0.0.1:0", "there is no certificate"),
        ("--file", "listeners=http://127.0.0.1:0\nssl.client.auth=true", "have no effect"),
        ("--file", "listeners=http://127.0.0.1:0,https://127.0.0.1:0", "must be one address"),
    ],
)
def test_a_protection_is_never_passed_over(
    cluster: pabal.Cluster,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    option: str,
    text: str,
    message: str,
) -> None:
    (file := tmp_path / "registry.properties").write_text(text)
    assert main(["registry", "--port=0", "-b", cluster.bootstrap_servers, option, str(file)]) == 1
    assert message in capsys.readouterr().err


def test_a_client_sends_only_what_it_was_given(
    cluster: pabal.Cluster, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PABAL_HTTP_TOKEN", "s3cr3t")
    with cluster.registry(topic=topic) as registry:
        with pytest.raises(RegistryUnavailableError, match="demands a token"):
            RegistryClient(registry.url).schema(1)
        with pytest.raises(ValueError, match="either in its URL or as a setting"):
            RegistryClient(registry.url.replace("//", "//a:b@"), http_token="s3cr3t")
        with pytest.raises(ValueError, match="https://"):
            RegistryClient(registry.url, http_min_tls_version="TLSv1.3")
