"""`RegistryClient` behind the proxy that the environment names."""

import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from pabal.cluster._certificates import CertificateAuthority
from pabal.registry_client import RegistryClient, RegistryUnavailableError


def test_https_to_another_machine_asks_the_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []

    class Proxy(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            asked.append((self.path, self.headers["Proxy-Authorization"]))
            self.send_error(403)

    with HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        monkeypatch.setenv("https_proxy", f"http://ann:tea@127.0.0.1:{proxy.server_port}")
        monkeypatch.setenv("no_proxy", "")
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        with pytest.raises(RegistryUnavailableError, match="403"):
            RegistryClient("https://registry.invalid:8081").request("GET", "/subjects")
    assert asked == [("registry.invalid:8081", "Basic YW5uOnRlYQ==")]


def test_each_login_reaches_only_its_own_server(monkeypatch, tmp_path) -> None:
    ca = CertificateAuthority(tmp_path, "ca")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(ca.issue(tmp_path / "host.pem", "registry", ["registry.invalid"]))
    logins = []

    class ProxyAndRegistry(BaseHTTPRequestHandler):
        def do_CONNECT(self) -> None:
            self.answer(b"")
            with context.wrap_socket(self.connection.dup(), server_side=True) as tunnel:
                ProxyAndRegistry(tunnel, self.client_address, self.server)

        def do_GET(self) -> None:
            self.answer(b"[]")

        def answer(self, body: bytes) -> None:
            logins.append((self.headers["Proxy-Authorization"], self.headers["Authorization"]))
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body)

    with HTTPServer(("127.0.0.1", 0), ProxyAndRegistry) as proxy:
        monkeypatch.setenv("https_proxy", f"http://ann:tea@127.0.0.1:{proxy.server_port}")
        monkeypatch.setenv("no_proxy", "")
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        settings = {"http_ca_file": ca.certificate, "http_token": "sesame"}
        client = RegistryClient("https://registry.invalid", **settings)
        assert client.request("GET", "/subjects") == []
    assert logins == [("Basic YW5uOnRlYQ==", None), (None, "Bearer sesame")]
