"""Authorities without the extensions of RFC 5280 are trusted, although Python's default is not."""

import socket
import subprocess

import pytest

from pabal._http.client import AccessError, HttpClient
from pabal._http.server import HttpServer, Route
from pabal.connect._drivers.mysql import parse_dsn


@pytest.fixture
def server(tmp_path):
    def issue(name, *options):
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        files = ["-keyout", f"{name}.key", "-out", f"{name}.pem"]
        command = ["openssl", "req", "-x509", *key, *files, "-subj", f"/CN={name}", *options]
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)

    issue("ca")
    issue("host", "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1")
    files = {"http_certificate_file": tmp_path / "host.pem", "http_key_file": tmp_path / "host.key"}
    with HttpServer([Route("GET", "/cups", lambda _: 3)], settings=files) as started:
        yield started


def test_the_http_client_follows_the_systems_trust(server, tmp_path, monkeypatch):
    with pytest.raises(AccessError, match="not trusted"):
        HttpClient({}).request("GET", f"{server.url}/cups", timeout=60)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    assert HttpClient({}).request("GET", f"{server.url}/cups", timeout=60) == (200, 3)


@pytest.mark.parametrize("mode", ["verify_ca", "verify_identity"])
def test_the_context_for_mysql_trusts_the_given_authority(server, tmp_path, mode):
    context = parse_dsn(f"mysql://ann@127.0.0.1/?ssl-mode={mode}&ssl-ca={tmp_path}/ca.pem")["ssl"]
    with (
        socket.create_connection(("127.0.0.1", server.port), 60) as plain,
        context.wrap_socket(plain, server_hostname="127.0.0.1") as secured,
    ):
        assert secured.getpeercert()["subject"] == ((("commonName", "host"),),)
