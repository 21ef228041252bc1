"""Lets a search take the filters that need rows or frames: functions, and Polars expressions."""

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from pabal._base.arguments import items
from pabal._client.requests import Client
from pabal._client.settings import AdminSettings
from pabal._protocol.records import Record
from pabal.tables._options import ReadOptions
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._reading.scan import Scan
from pabal.tables._row import Row
from pabal.tables._search.filtering import RecordTest
from pabal.tables._search.report import Found
from pabal.tables._search.topic_search import search

if TYPE_CHECKING:
    import polars

# What a search and a scan both take. The limit of a search counts in its own order.
_SHARED_OPTIONS = {
    *("since", "until", "partition", "partitions", "key", "unwrap"),
    *("isolation_level", "registry", "timeout"),
}


def search_by_function(
    topic: str, where: Callable[[Row], object], arguments: dict[str, Any]
) -> Found:
    """Search for the records for whose rows a function is true."""
    decoder = RowDecoder(ReadOptions(registry=arguments["registry"], on_error="skip"), topic)

    def matches(record: Record) -> bool:
        return (row := decoder.row(record)) is not None and bool(where(row))

    found = search(topic=topic, where=RecordTest(matches), **arguments)
    decoder.misfits.report()
    found.report = replace(found.report, filter_error=decoder.misfits.first or None)
    return found


def search_by_polars(
    topic: str, where: "polars.Expr", arguments: dict[str, Any], admin: Callable[[], Client]
) -> Found:
    """Judge all records within the bounds first, since the expression may compare them."""
    from pabal.tables._reading.frame_reading import FrameReader  # It needs pyarrow.

    if arguments.get("order") == "live":
        raise ValueError(
            "a Polars expression needs all records, but a live search has no end: "
            "pass a text filter or a function"
        )
    if (partitions := arguments.get("partitions")) is not None:  # It may be an iterator.
        arguments = arguments | {"partitions": items(partitions, "partitions")}
    options: Any = {"on_error": "skip"}
    options |= {name: arguments[name] for name in arguments.keys() & _SHARED_OPTIONS}
    settings = arguments.keys() & {"bootstrap_servers", *AdminSettings.__annotations__}
    scan = Scan(topic, {name: arguments[name] for name in settings}, None, options, admin)
    reader = FrameReader(scan, where=where)
    positions = set(reader.matching_positions().iter_rows())
    test = RecordTest(lambda record: (record.partition, record.offset) in positions)
    found = search(topic=topic, where=test, **arguments)
    found.report = replace(found.report, filter_error=reader.first_skipped or None)
    return found
