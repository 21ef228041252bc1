"""`RegistryClient` behind the proxy that the environment names."""

from __future__ import annotations

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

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
