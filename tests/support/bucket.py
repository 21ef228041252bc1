"""A bucket in memory on loopback, whose requests can be delayed, refused and left unanswered."""

import re
import threading
from collections.abc import Callable
from contextlib import suppress
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple
from urllib.parse import parse_qs, unquote, urlsplit

import pabal

PATH = "s3://bucket/shop"


class Request(NamedTuple):
    method: str
    key: str
    size_bytes: int


class Bucket(ThreadingHTTPServer):
    """`fault` returns None, a status, "hang", or "lose" to close the connection after the work."""

    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.objects: dict[str, bytes] = {}
        self.requests: list[Request] = []
        self.fault: Callable[[Request], int | str | None] = lambda _: None
        # Complete, so that no client looks for a region or credentials elsewhere.
        self.login = {
            "endpoint": f"http://127.0.0.1:{self.server_port}",
            "region": "us-east-1",
            "access_key_id": "dummy-id",
            "secret_access_key": "dummy-secret",
        }
        self.backups = pabal.Backups(PATH, **self.login)
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def chunks(self) -> list[str]:
        return sorted(key for key in self.objects if "/data/" in key)

    def rot(self, key: str) -> None:
        content = self.objects[key]
        self.objects[key] = content[:-1] + bytes([(content[-1] + 1) % 256])

    def answer(self, method: str, key: str, query: str, body: bytes) -> tuple[int, bytes]:
        if method == "PUT":
            return (200 if self.objects.setdefault(key, body) is body else 412), b""
        if method != "GET":
            key = key or re.findall("<Key>([^<]+)", body.decode())[0]
            self.objects.pop(key, None)
            return 200, _xml(DeleteResult=_xml(Deleted=_xml(Key=key))).encode()
        if key:
            return (200, self.objects[key]) if key in self.objects else (404, b"")
        (prefix,) = parse_qs(query)["prefix"]
        entries = (
            _xml(Contents=_xml(Key=name, Size=len(content), LastModified="2020-02-02T00:00:00Z"))
            for name, content in self.objects.copy().items()
            if name.startswith(prefix)
        )
        return 200, _xml(ListBucketResult="".join(entries)).encode()


def _xml(**elements: object) -> str:
    return "".join(f"<{tag}>{content}</{tag}>" for tag, content in elements.items())


class _Handler(BaseHTTPRequestHandler):
    server: Bucket
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def _serve(self) -> None:
        url, size = urlsplit(self.path), int(self.headers.get("Content-Length", 0))
        request = Request(self.command, unquote(url.path).removeprefix("/bucket")[1:], size)
        body = self.rfile.read(size)
        self.server.requests.append(request)
        fault = self.server.fault(request)
        self.close_connection = isinstance(fault, str)
        if fault == "hang" or len(body) < size:
            self.rfile.read()  # Until the client gives up.
            return
        if isinstance(fault, int):
            status, content = fault, b""
        else:
            status, content = self.server.answer(request.method, request.key, url.query, body)
        if fault != "lose":
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(content)))
            self.send_header("Last-Modified", formatdate(usegmt=True))
            self.send_header("ETag", "none")
            self.end_headers()
            self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = _serve
