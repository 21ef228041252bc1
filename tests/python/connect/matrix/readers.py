"""The ways to read a topic. Each returns what is wrong with its columns, by their names."""

import base64
import json
from collections.abc import Callable, Collection
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from functools import reduce
from operator import and_, or_
from typing import Any

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa

import pabal
from pabal._console.page_request import address
from pabal.streams import col
from python.connect.matrix.samples import HIGH, LOW, NULL, SAMPLES, Row, is_same, rows_with
from python.connect.matrix.writers import Bench
from python.console.viewer import Viewer, rows_of, text_of

Faults = dict[str, str]


def wrong_values(rows: list[Row], names: list[str], respelled: Collection[str] = ()) -> Faults:
    """Compares values and their classes. Those in `respelled` columns are first parsed."""
    rows = sorted(rows, key=lambda row: int(row["id"]))
    faults = {}
    for name in names:
        _, low, high = SAMPLES[name]
        got = [_plain(row.get(name, "missing")) for row in rows]
        if name in respelled:
            got = [None if value in (None, "") else _parsed(value, low) for value in got]
        if not is_same(got, [low, high, None]):
            faults[name] = repr(got)
    return faults


def _plain(value: Any) -> Any:
    if isinstance(value, pa.MonthDayNano) and not value.months:  # How DuckDB returns a duration.
        return timedelta(value.days, microseconds=value.nanoseconds // 1000)
    return value


def _parsed(value: Any, like: Any) -> Any:
    """Returns the value that a text or number stands for in a target that lacks its type."""
    if isinstance(value, str) and isinstance(like, list | dict | bool):
        value = json.loads(value)
    match like:
        case list():
            return [_parsed(item, like[0]) for item in value]
        case dict():
            return {name: _parsed(item, like[name]) for name, item in value.items()}
        case bytes():
            return base64.b64decode(value)
        case timedelta():
            return timedelta(seconds=float(value))
        case time() if isinstance(value, timedelta):
            return (datetime.min + value).time()
        case datetime() if isinstance(value, datetime):
            return value.replace(tzinfo=like.tzinfo and UTC)
        case date() | time():
            return type(like).fromisoformat(value.replace("Z", "+00:00"))
    return type(like)(value)


def _wrong_columns(
    table: pa.Table, names: list[str], writer: str, convert: Any = pa.table
) -> Faults:
    """Compares types too, with those that the same library makes of the samples."""
    typed = {name: SAMPLES[name].type for name in names if SAMPLES[name].type}
    if writer in ("avro", "protobuf"):
        typed["int32"] = pa.int64()  # Or a sum would overflow.
    wanted = convert(pa.schema(typed).empty_table()).schema
    types = dict(zip(table.schema.names, table.schema.types, strict=True))
    faults = {f.name: str(types.get(f.name)) for f in wanted if types.get(f.name) != f.type}
    return faults | wrong_values(table.to_pylist(), names)


def _arrow(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    return _wrong_columns(topic.to_arrow(), names, topic.name)


def _held_rows(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    return _wrong_columns(topic.tail(3).to_arrow(), names, topic.name)


def _polars(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    frame = topic.to_polars(latest=bool(bench.key))
    return _wrong_columns(
        frame.to_arrow(), names, topic.name, lambda table: pl.DataFrame(table).to_arrow()
    )


def _pandas(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    frame = topic.to_pandas().astype(object)
    return wrong_values(frame.where(pd.notna(frame), None).to_dict("records"), names)


def _sql(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as connection:

        def query(source: object) -> pa.Table:
            return connection.sql("select * from source").to_arrow_table()

        return _wrong_columns(query(topic), names, topic.name, query)


def _program(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    app = pabal.Streams(f"reader-{topic.name}", bootstrap_servers=bench.cluster)
    app.stream(topic.name).with_columns(twice=col("id") * 2).to(f"{topic.name}-out")
    app.run(until="end")
    return _wrong_columns(bench.cluster.topic(f"{topic.name}-out").to_arrow(), names, "program")


def _by_key(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    rows = []
    for row in rows_with(()):
        key = {name: row[name] for name in bench.key} if len(bench.key) > 1 else row["id"]
        rows += (found := topic.to_arrow(key=key)).to_pylist()
        if [record.offset for record in topic.search(key=key)] != found["offset"].to_pylist():
            return {"key": f"a search for {key} finds other records"}
    return wrong_values(rows, names)


def _comparison(name: str, operator: str) -> str:
    """Returns a filter that compares a column with its low value, spelled as Python prints it."""
    value = SAMPLES[name].low
    if isinstance(value, list):
        name, value = f"{name}[0]", value[0]
    elif isinstance(value, dict):
        name, value = f"{name}.at", value["at"]
    match value:
        case bool() if operator == ">":
            return f"{name} == True"
        case date() | time():
            return f"{name} {operator} '{value}'"
        case timedelta():
            return f"{name} {operator} {value.total_seconds()}"
    return f"{name} {operator} {value if isinstance(value, Decimal) else repr(value)}"


def _wrong_matches(ids_of: Callable[[str], list[int]], names: list[str]) -> Faults:
    """Tests all columns at once, and each alone only to find out which is wrong."""
    for operator, joint, wanted in (
        ("==", " and ", LOW),
        (">", " and ", HIGH),
        (">", " or ", HIGH),
    ):
        where = joint.join(_comparison(name, operator) for name in names)
        if (ids := ids_of(where)) != [wanted]:
            parts = [_wrong_matches(ids_of, [name]) for name in names if len(names) > 1]
            found = {name: fault for part in parts for name, fault in part.items()}
            return found or {names[0]: f"{where} matches {ids}"}
    return {}


def _filter(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    return _wrong_matches(lambda where: [row["id"] for row in topic.read(where)], names)


def _filtered_frame(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    return _wrong_matches(lambda where: [r["id"] for r in topic.to_arrow(where).to_pylist()], names)


def _polars_filter(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    def is_higher(name: str) -> pl.Expr:
        column, low = pl.col(name), SAMPLES[name].low
        if isinstance(low, dict):
            return column.struct["at"] > low["at"]
        return column.list.first() > low[0] if isinstance(low, list) else column > low

    higher = list(map(is_higher, names))
    for joint in (and_, or_):
        if (ids := topic.to_polars(reduce(joint, higher))["id"].to_list()) != [HIGH]:
            return dict.fromkeys(names, f"{joint.__name__} matches {ids}")
    return {}


def _wait(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    def ids_of(where: str) -> list[int]:
        rows = topic.wait_for(where=f"shop == 'b' or {where}")  # A wrong filter need not time out.
        return [row["id"] for row in rows if row["id"] != NULL]

    return _wrong_matches(ids_of, names)


def _console(bench: Bench, topic: pabal.Topic, names: list[str]) -> Faults:
    viewer = Viewer(bench.cluster.console(registry=bench.cluster.registry().url))
    ids = {str(row.offset): row["id"] for row in topic}

    def ids_of(where: str) -> list[int]:
        page = address("topics", topic.name, "records", where=where)
        tree = viewer.page(page, until=lambda tree: "Searching" not in text_of(tree))
        return [ids[cells[2]] for cells in rows_of(tree, "records")]

    return _wrong_matches(ids_of, names)


READERS = {
    "to_arrow": _arrow,
    "to_polars": _polars,
    "to_pandas": _pandas,
    "held_rows": _held_rows,
    "by_key": _by_key,
    "filter": _filter,
    "filtered_frame": _filtered_frame,
    "polars_filter": _polars_filter,
    "wait": _wait,
    "sql": _sql,
    "console": _console,
    "program": _program,
}
