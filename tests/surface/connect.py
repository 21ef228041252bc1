"""Lists the connectors' classes and settings, and the routes and metrics of a worker."""

from __future__ import annotations

import dataclasses
import logging
import sqlite3
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pabal
from pabal import _core, connect
from pabal.connect.config import catalog, fields
from pabal.connect.config.files import Setup
from pabal.connect.config.options import Options
from pabal.connect.status import State
from pabal.rows import changes
from surface.arguments import choices
from surface.exposition import metrics_in
from surface.routes import Interface


class Picky(connect.Sink):
    """A sink that fails once and then rejects each record, so that it has all metrics."""

    has_failed = False

    def write(self, records: Sequence[pabal.Record]) -> None:
        if not Picky.has_failed:
            Picky.has_failed = True
            raise OSError("not yet")
        for one in records:
            self.context.reject(one, "not this one")


def connect_lines(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields all promises of connectors, except for exported names and Kafka Connect's files."""
    yield f"connector entry points {catalog.ENTRY_POINT_GROUP}"
    yield from _classes()
    yield from (f"connector state {state}" for state in choices(State))
    yield from (f"connector column type {name}" for name in _core.type_names())
    yield from (f"header connect {name}" for name in (changes.BEFORE, changes.UNCHANGED))
    yield from _settings("connector", Options)
    yield from _settings("worker file", Setup)
    for base in (connect.Source, connect.Sink):
        for name in ("poll_interval", "batch_records", "batch_bytes", "batch_seconds"):
            if hasattr(base, name):
                yield f"setting {base.__name__} {name} = {getattr(base, name)!r}"
    yield from (
        f"python pabal.connect.Rejected.{name}" for name in vars(connect.Rejected(None, ""))
    )
    with tempfile.TemporaryDirectory() as folder, cluster.worker() as worker:
        public = (name for name in vars(worker) if not name.startswith("_"))
        yield from (f"python pabal.connect.Worker.{name}" for name in public)
        yield from _reports(cluster, worker, Path(folder))
        yield from _routes(worker, Path(folder))


def _classes() -> Iterator[str]:
    for name, location in catalog.BUILT_IN.items():
        short, _, role = name.rpartition("-")
        kind = catalog.find(name)
        for spelling in (name, short, location):
            found = catalog.find(spelling, is_sink=role == "sink")
            yield f"connector {role} {spelling} is {found.__name__}"
        yield from _settings(kind.__name__, kind)
    for name in catalog.JAVA:
        role = "sink" if issubclass(catalog.find(name), connect.Sink) else "source"
        yield f"connector {role} {name}"


def _settings(owner: str, kind: type) -> Iterator[str]:
    for name, field in fields.settings_of(kind).items():
        default = field.default
        if field.default_factory is not dataclasses.MISSING:
            default = field.default_factory()
        shown = "" if default is dataclasses.MISSING else f" = {default!r}"
        yield f"setting {owner} {name}{shown}"
        for choice in choices(fields.type_of(kind, name)):
            yield f"setting {owner} {name} accepts {choice}"
    yield from (f"setting {owner} {name} is secret" for name in fields.secret_names(kind))


def _reports(cluster: pabal.Cluster, worker: connect.Worker, folder: Path) -> Iterator[str]:
    """Yields the metrics, and the headers of change records and dead letters."""
    with closing(sqlite3.connect(folder / "shop.db")) as shop:
        shop.executescript("create table orders (item text); insert into orders values ('tea')")
    (folder / "visits.log").write_text("ann\n")
    Picky.has_failed = False
    worker.create("shop", connect.SqliteSource(folder / "shop.db"))
    worker.create("visits", connect.LinesSource(folder / "visits.log", "visits"))
    worker.create("picky", Picky(), topics=["visits"])
    worker.create("copy", connect.LinesSink(folder / "copy.log"), topics=["visits"])
    worker.wait_until_caught_up()
    for topic in ("shop.orders", "connect-picky-dead-letters"):
        with cluster.consumer(topic, auto_offset_reset="earliest") as consumer:
            yield from (f"header connect {name}" for name, _ in consumer.poll(30)[0].headers)

    worker.stop("copy")
    with cluster.producer() as producer, cluster.admin() as admin:
        lost = producer.send("visits", b"bob").result(30).offset
        admin.delete_records({("visits", 0): lost + 1})
    worker.resume("copy")
    details = {"shop": "pending_changes", "visits": "position", "copy": "lost_offsets"}
    cluster.wait_until(
        lambda: all(fact in worker.status(name).tasks[0].details for name, fact in details.items())
    )
    yield from metrics_in(worker.metrics())


def _routes(worker: connect.Worker, folder: Path) -> Iterator[str]:
    rest = Interface("connect")
    with rest.watching():
        worker.serve()
    config = {"connector.class": "lines", "path": str(folder / "rest.log"), "topics": "shop.orders"}
    one = "/connectors/rest"
    rest.send("POST /connectors", {"name": "rest", "config": config})
    worker.wait_until_caught_up("rest")
    for path in ("/", "/health", "/metrics", "/connectors", "/connector-plugins", one):
        rest.send(f"GET {path}")
    for path in ("config", "status", "tasks", "tasks/0/status", "topics"):
        rest.send(f"GET {one}/{path}", is_listing=path in ("config", "topics"))
    offsets = rest.send(f"GET {one}/offsets")
    rest.send(f"POST {one}/restart")
    rest.send(f"POST {one}/restart?includeTasks=true&onlyFailed=true")
    rest.send(f"POST {one}/tasks/0/restart")
    for action in ("topics/reset", "pause", "resume", "stop"):
        rest.send(f"PUT {one}/{action}")
    rest.send(f"PATCH {one}/offsets", offsets)
    rest.send(f"DELETE {one}/offsets")
    rest.send(f"PUT {one}/config", config)
    rest.send(f"PATCH {one}/config", {})
    rest.send(f"DELETE {one}")
    rest.send("GET /connector-plugins/lines-sink/config")
    rest.send("PUT /connector-plugins/lines-sink/config/validate", config)
    rest.send("GET /admin/loggers", is_listing=True)
    logger = logging.getLogger("pabal.surface")  # No other test depends on its level.
    rest.send(f"GET /admin/loggers/{logger.name}")
    rest.send(f"PUT /admin/loggers/{logger.name}", {"level": "INFO"})
    yield from rest.lines
