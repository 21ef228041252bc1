"""Lists what stream programs offer besides the names that `pabal.streams` exports."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

import pabal
from pabal import aio, streams
from pabal.settings import table_of
from pabal.streams import Expr, col, record, tumbling, when
from surface.exposition import metrics_in
from surface.routes import Interface

# Users get a frame from `scan`; its other methods belong to the engine.
FRAME = ("__arrow_c_stream__", "__len__", "column", "column_names", "schema", "to_pylist")
OPERATORS = (
    *("add", "sub", "mul", "truediv", "floordiv", "mod", "pow", "and", "or", "xor"),
    *("eq", "ne", "lt", "le", "gt", "ge", "neg", "pos", "abs", "invert"),
)


def program() -> pabal.Streams:
    """Returns a program with a table and an open window."""
    shop = pabal.Streams("shop")
    drinks = shop.stream("drinks", str).group_by(record.key)
    drinks.agg(cups=col("value").len()).table("cups")
    drinks.window(tumbling(days=1)).agg(cups=col("value").len()).to("daily")
    return shop


def streams_objects(cluster: pabal.Cluster) -> dict[str, Any]:
    """Returns objects whose members no export shows, by the call that returns each."""

    async def awaited() -> dict[str, Any]:
        async with aio.start(program(), cluster) as running:
            return {"aio.start": running, "aio.start -> table": running.table("cups")}

    return {
        **{f"streams.Expr.{name}": getattr(col("a"), name) for name in _namespaces()},
        "streams.record": record,
        "streams.when": when("a"),
        "streams.when -> then": when("a").then(1),
        **asyncio.run(awaited()),
    }


def streams_lines(cluster: pabal.Cluster) -> Iterator[str]:
    """Yields the settings, operators, routes, metrics and headers. It writes the topic drinks."""
    yield from _settings()
    if isinstance(streams.len(), Expr):  # It is not in __all__.
        yield "python pabal.streams.len()"
    for name in (f"__{side}{operator}__" for operator in OPERATORS for side in ("", "r")):
        if getattr(Expr, name, None) is not getattr(object, name, None):
            yield f"python pabal.streams.Expr.{name}"
    yield from _offline()
    yield from _running(cluster)


def _namespaces() -> list[str]:
    return [name for name in dir(Expr) if isinstance(getattr(Expr, name), property)]


def _settings() -> Iterator[str]:
    table = table_of(streams.StreamsSettings)
    for name in streams.StreamsSettings.__annotations__:
        # A short form such as commit_interval has no default, and that of client_id is the id.
        if name not in table or name == "client_id":
            yield f"setting Streams {name}"
            continue
        yield f"setting Streams {name} = {table[name].default!r}"
        yield from (f"setting Streams {name} accepts {one!r}" for one in table[name].choices)


def _offline() -> Iterator[str]:
    shop = pabal.Streams("shop", dead_letters="shop-dead")
    shop.table("prices", int).map(lambda price: 1 // price, returns=int).to("cups")
    test = streams.TestDriver(shop)
    test.send("prices", b"free", 0, key="tea")
    for letter in test.read_records("shop-dead"):
        yield from (f"header streams {name}" for name in letter.headers)
    frame = test.table("prices").scan()
    for name in FRAME:
        if hasattr(frame, name):
            yield f"python pabal.streams.TableView.scan -> {name}"
    for path, value in (("pabal.Streams", shop), ("pabal.streams.TestDriver", test)):
        yield from (f"python {path}.{name}" for name in vars(value) if not name.startswith("_"))


def _running(cluster: pabal.Cluster) -> Iterator[str]:
    with cluster.producer() as producer:
        producer.send("drinks", b"tea", key="ann").result(30)
        producer.send("drinks", b"\xff", key="ann").result(30)  # For the metric of dropped rows.
    rows = pabal.Streams("preview").stream("drinks", str).head(1, servers=cluster)
    if isinstance(rows, list) and hasattr(rows, "_repr_html_"):
        yield "python pabal.streams.Flow.head -> a list with _repr_html_"
    http = Interface("streams")
    with http.watching(), program().start(cluster) as running:
        running.wait_until_caught_up()
        yield from metrics_in(running.metrics())
        for path in ("/tables", "/tables/cups", "/tables/cups/ann", "/metrics"):
            http.send(f"GET {path}", is_listing=True)
        for request in ("GET /health", "GET /status", "POST /pause", "POST /resume"):
            http.send(request)
    yield from http.lines
