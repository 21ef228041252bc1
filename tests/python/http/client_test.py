"""What the HTTP client sends, and what it makes of odd responses."""

import gzip
import socket
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import urllib3  # noqa: F401 - if pytester loaded it first, it would unload it and split its classes

from pabal._http.client import HttpClient


@contextmanager
def answering(response):
    """Yield the address of a server that gives this response, and the requests that it got."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append((self.path, self.headers["Authorization"]))
            self.wfile.write(response)

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"127.0.0.1:{server.server_port}", requests
        finally:
            server.shutdown()


def get(url):
    return HttpClient({}).request("GET", url, timeout=60)


def test_a_redirect_is_not_followed():
    with answering(b"HTTP/1.0 307 Moved\r\nLocation: /there\r\n\r\n3") as (address, requests):
        assert get(f"http://ann:tea@{address}/here") == (307, 3)
    assert requests == [("/here", "Basic YW5uOnRlYQ==")]


def test_the_path_is_sent_as_it_is():
    path = "/keys/.././a%2Fb%25?at=%26"
    with answering(b"HTTP/1.0 200 OK\r\n\r\n3") as (address, requests):
        get(f"http://{address}{path}")
    assert requests == [(path, None)]


@pytest.mark.parametrize(
    "response",
    [
        b"",
        b"tea\r\n",
        b"HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\n12",
        b"HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\n" + gzip.compress(b"3"),
    ],
    ids=["none", "no HTTP", "cut short", "compressed"],
)
def test_a_bad_response_is_an_error_and_is_not_asked_for_again(response):
    with answering(response) as (address, requests), pytest.raises(ConnectionError):
        get(f"http://{address}/")
    assert len(requests) == 1


def test_an_error_names_its_cause_and_no_password():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(ConnectionError, match=r"^\[Errno \d+\] Connection refused$"):
            get(f"http://ann:sesame@127.0.0.1:{unused.getsockname()[1]}/")
    with pytest.raises(ConnectionError) as error:
        get("http://ann:sesame@127.0.0.1:port/")
    assert "sesame" not in str(error.value)


def test_a_silent_server_times_out():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}/"
        with pytest.raises(ConnectionError, match="timed out"):
            HttpClient({}).request("GET", url, timeout=0.05)
