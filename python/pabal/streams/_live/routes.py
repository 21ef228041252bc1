"""The HTTP interface of an instance: its tables, its metrics and its state."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Protocol

from pabal._http import prometheus
from pabal._http.server import HttpError, Request, Response, Route
from pabal.streams._live.routing import Router, packed
from pabal.streams._queries import PAGE_ROWS, TableLayout, TableView, find_table
from pabal.streams._reports import Report, StreamsError
from pabal._rows.json_values import from_json, to_json

DEFAULT_ROWS = 1000
MOST_ROWS = 1_000_000


class Instance(Protocol):
    """What the handlers need of a `Running`."""

    id: str
    _address: str
    _router: Router
    _tables: dict[str, TableLayout]

    @property
    def paused(self) -> list[str]: ...
    def pause(self, step: str | None = None) -> None: ...
    def resume(self, step: str | None = None) -> None: ...
    def table(self, name: str) -> TableView: ...
    def metrics(self) -> str: ...
    def _report(self) -> Report: ...
    def _stall(self, report: Report) -> str | None: ...


class Routes:
    """The handlers. The server listens before the instance exists, which needs its address."""

    def __init__(self) -> None:
        self.running: Instance | None = None

    def all(self) -> list[Route]:
        """Return the routes for an `HttpServer`."""
        handlers: list[tuple[str, str, Callable[..., object]]] = [
            ("GET", "/health", _health),
            ("GET", "/status", lambda running, _: running._report()),
            ("GET", "/metrics", _metrics),
            ("GET", "/tables", lambda running, _: list(running._tables)),
            ("GET", "/tables/{name}", _scan),
            ("GET", "/tables/{name}/{key}", _get),
            ("GET", "/partitions/{program}/{name}/{partition}", _page),
            ("POST", "/pause", partial(_set_paused, is_paused=True)),
            ("POST", "/resume", partial(_set_paused, is_paused=False)),
        ]
        return [Route(method, path, partial(self._serve, how)) for method, path, how in handlers]

    def _serve(self, handler: Callable[..., object], request: Request, **arguments: str) -> object:
        if self.running is None:
            raise HttpError(503, "the instance is starting")
        try:
            return handler(self.running, request, **arguments)
        except (StreamsError, TimeoutError) as error:
            raise HttpError(503, str(error)) from None


def _health(running: Instance, _: Request) -> Response:
    report = running._report()
    if problem := report["error"] or running._stall(report):
        return Response({"status": "unhealthy", "state": report["state"], "message": problem}, 503)
    return Response({"status": "healthy", "state": report["state"]})


def _metrics(running: Instance, _: Request) -> Response:
    return Response(running.metrics().encode(), headers={"Content-Type": prometheus.CONTENT_TYPE})


def _get(running: Instance, _: Request, name: str, key: str) -> bytes:
    table = _table(running, name)
    found = running.table(name)._find(key.encode())
    if found is None:
        raise HttpError(404, f"the table {name} has no key {key!r}")
    row = from_json(found.encode("json")[0] or b"{}")
    return to_json({column: row.get(column) for column in table.values}).encode()


def _scan(running: Instance, request: Request, name: str) -> bytes:
    _table(running, name)
    limit = _number("limit", request.parameter("limit", str(DEFAULT_ROWS)), 1, MOST_ROWS)
    return b"[" + b",".join(filter(None, running.table(name).scan(limit).encode("json"))) + b"]"


def _page(running: Instance, request: Request, program: str, name: str, partition: str) -> object:
    """Answer another instance. The address that it knows may have passed to another program."""
    if program != running.id:
        raise HttpError(404, f"the instance at {running._address} runs {running.id}, not {program}")
    table = _table(running, name)
    index = _number("partition", partition, 0, table.partitions - 1)
    given = request.parameter("limit")
    limit = _number("limit", given, 1, PAGE_ROWS) if given else None
    with _refused(400):
        key = bytes.fromhex(request.parameter("key"))
    return packed(running._router.read_here(table, index, key, limit))


def _set_paused(running: Instance, request: Request, *, is_paused: bool) -> object:
    with _refused(404):
        (running.pause if is_paused else running.resume)(request.parameter("step") or None)
    return {"paused": running.paused}


def _table(running: Instance, name: str) -> TableLayout:
    with _refused(404):
        return find_table(running._tables, name)


def _number(name: str, given: str, least: int, most: int) -> int:
    if not re.fullmatch("[0-9]{1,10}", given) or not least <= int(given) <= most:
        raise HttpError(400, f"{name} must be a number from {least} to {most}, not {given!r}")
    return int(given)


@contextlib.contextmanager
def _refused(status: int) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise HttpError(status, str(error)) from None
