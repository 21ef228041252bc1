"""The HTTP server behind the schema registry and the connectors' REST interface."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

import pytest

from pabal._http.server import HttpServer, Response, Route

ROUTES = [
    Route("GET", "/names/{name}", lambda request, name: [name, request.flag("loud")]),
    Route("DELETE", "/names/{name}", lambda request, name: Response(status=204)),
    Route("POST", "/echo", lambda request: request.json()),
    Route("GET", "/bug", lambda request: {}["a secret"]),
]


@pytest.fixture
def server() -> Iterator[HttpServer]:
    with HttpServer(ROUTES, allowed_hosts=["Registry.test"]) as running:
        yield running


@pytest.fixture
def client(server: HttpServer) -> Iterator[HTTPConnection]:
    with closing(HTTPConnection("127.0.0.1", server.port)) as connection:
        yield connection


def ask(client: HTTPConnection, *request: Any) -> tuple[int, Any]:
    client.request(*request)
    response = client.getresponse()
    return response.status, json.loads(response.read() or "null")


def test_one_connection_serves_many_requests(client: HTTPConnection) -> None:
    assert ask(client, "GET", "/names/a%2Fb+%C3%A9/?loud=True") == (200, ["a/b+é", True])
    first = client.sock
    assert ask(client, "HEAD", "/names/a") == (200, None)
    assert ask(client, "DELETE", "/names/a") == (204, None)
    assert ask(client, "POST", "/echo", iter([b'{"in":', b'"chunks"}'])) == (200, {"in": "chunks"})
    assert ask(client, "POST", "/echo", b'{"a": 1}') == (200, {"a": 1})
    assert client.sock is first


@pytest.mark.parametrize(
    ("sent", "status", "message"),
    [
        (("GET", "/other"), 404, "nothing at /other"),
        (("PUT", "/names/a"), 405, "takes GET, DELETE"),
        (("GET", "/names/%ff"), 400, "UTF-8"),
        (("GET", "/names/a?loud=very"), 400, "true or false"),
        (("POST", "/echo", b"{"), 400, "not valid JSON"),
        (("POST", "/echo", b"[" * 100_000), 400, "not valid JSON"),
        (("POST", "/echo", b"[]"), 400, "JSON object"),
        (("POST", "/echo", b"", {"Content-Length": "-1"}), 400, "Content-Length"),
        (("POST", "/echo", b"x\r\n", {"Transfer-Encoding": "chunked"}), 400, "malformed chunk"),
        (("POST", "/echo", b"", {"Content-Length": str(2**50)}), 413, "larger than"),
        (("POST", "/echo", [bytes(2**20)] * 10), 413, "larger than"),
        (("POST", "/echo", b"{}", {"Origin": "http://page.test"}), 403, "another origin"),
        (("POST", "/echo", b"{}", {"Origin": "http://127.0.0.1:1"}), 403, "another origin"),
        (("POST", "/echo", b"{}", {"Origin": "null"}), 403, "another origin"),
        (("GET", "/names/a", None, {"Sec-Fetch-Site": "cross-site"}), 403, "another origin"),
        (("GET", "/names/a", None, {"Host": "rebound.test:80"}), 403, "'rebound.test'"),
        (("GET", "/bug"), 500, "internal error"),
    ],
)
def test_a_bad_request_is_refused_and_the_next_one_served(
    client: HTTPConnection, sent: tuple[Any, ...], status: int, message: str
) -> None:
    got, body = ask(client, *sent)
    assert got == body["error_code"] == status
    assert message in body["message"]
    assert "secret" not in body["message"]
    assert ask(client, "GET", "/names/a") == (200, ["a", False])


@pytest.mark.parametrize("host", ["localhost:1", "[::1]:1", "[::1]", "registry.TEST"])
def test_known_host_names_are_served(client: HTTPConnection, host: str) -> None:
    assert ask(client, "GET", "/names/a", None, {"Host": host})[0] == 200


def test_closing_ends_idle_connections(server: HttpServer, client: HTTPConnection) -> None:
    ask(client, "GET", "/names/a")
    server.close()
    assert client.sock.recv(1) == b""


def test_a_port_in_use_is_named(server: HttpServer) -> None:
    with pytest.raises(OSError, match=f"cannot listen on 127.0.0.1:{server.port}: Address"):
        HttpServer([], port=server.port)
