"""Converts rows to and from the records of `_core.Driver`, which runs a plan without a broker."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta, timezone
from typing import Any, NamedTuple

from pabal import _core
from pabal._base.arguments import timestamp
from pabal.streams._building.destinations import topics_of
from pabal.streams._building.key_samples import Sample
from pabal.streams._building.lineage import columns_in
from pabal.streams._building.sources import following_its_table
from pabal.streams._building.steps import Step
from pabal.streams._building.time_checks import is_outside_utc, with_zone_check
from pabal.streams._queries import Page, TableLayout, TableView, find_table, tables_of
from pabal._rows.column_types import Field, Format, Schema, Type
from pabal._rows.row_types import RowType, column_type, untyped

Moment = datetime | str | int
# A key, value, headers, timestamp and partition, as `_core.Driver.append` takes them.
NewRecord = tuple[bytes | None, bytes | None, Sequence[tuple[str, str | bytes | None]], int, int]

BY_KEY = -1  # In the place of a partition.
_SAMPLED_RECORDS = 64
EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
MILLISECOND = timedelta(milliseconds=1)


class Output(NamedTuple):
    """How a sink writes its topic."""

    schema: Schema
    format: Format
    is_table: bool

    def frame(self, values: Sequence[bytes | None]) -> _core.Frame:
        """Return the rows that these values of records hold."""
        return _core.Frame.decode(self.format, _nullable(self.schema), values)


RAW = Output((Field("value", Type("bytes")),), "plain", is_table=False)


def outputs_of(steps: Mapping[Step, object]) -> dict[str, Output | None]:
    """Return the topics that the steps write; None for one with rows of several kinds."""
    outputs: dict[str, Output | None] = {}
    for step in steps:
        if step.kind == "sink":
            output = Output(step.shape.schema, step.options["format"], step.shape.is_table)
            for topic in topics_of(step):
                outputs[topic] = output if outputs.get(topic, output) == output else None
        elif step.options.get("late_topic"):
            outputs[step.options["late_topic"]] = None
    return outputs


def sources_of(steps: Mapping[Step, object]) -> dict[str, Step]:
    """Return the steps that read topics, by topic."""
    return {step.options["topic"]: step for step in steps if step.kind == "source"}


class InputCatalog(NamedTuple):
    """The `Catalog` of some records, by topic."""

    records: Mapping[str, Sequence[NewRecord]]

    def topics(self) -> list[str]:
        return []

    def sample(self, source: Step) -> Sample:
        first = self.records.get(source.options["topic"], ())[:_SAMPLED_RECORDS]
        return Sample([(key, value, ()) for key, value, *_ in first])

    def guarded(self, step: Step, used: frozenset[str]) -> Step:
        return following_its_table(step, used, None)


def values_of(output: Output | None, values: Sequence[bytes | None]) -> list[Any]:
    """Return the values of records as dicts or bare values, and None for a deletion."""
    if output is None:
        return [None if value is None else _guessed(value) for value in values]
    rows = iter(rows_of(output.frame([v for v in values if v is not None]), output.format))
    return [None if value is None else next(rows) for value in values]


def final_values(driver: _core.Driver, topic: str, output: Output | None) -> list[bytes | None]:
    """Return all values in a topic; of a table's updates, the last for each key that is left."""
    records = [record[:2] for record in driver.read(topic, 0)]
    if output is None or not output.is_table:
        return [value for _, value in records]
    return [value for value in dict(records).values() if value is not None]


def rows_of(frame: _core.Frame, format: Format) -> list[Any]:
    """Return the rows of a frame as dicts, or in the plain format as bare values."""
    return frame.column(frame.column_names[0]) if format == "plain" else frame.to_pylist()


def table_of(driver: _core.Driver, name: str, before: Callable[[], None]) -> TableView:
    """Return a table of the plan that the driver runs, which calls ``before`` for each query."""

    def find() -> TableLayout:
        return find_table(tables_of(driver.layout()), name)

    def read(_: TableLayout, partition: int, key: bytes, limit: int | None) -> Page:
        before()
        return driver.page(find().store, partition, key, limit)  # The plan may have been replaced.

    return TableView(find(), read)


def with_zones(data: Any, source: Step, at: str | None = None) -> Any:
    """Return a frame or a list of the rows, unless their times are ambiguous."""
    data = data if library_of(data) else _listed(data)
    is_checked = with_zone_check(source) is not source
    names = [*columns_in(source.options["time"])] if is_checked else []
    for name in [*names, at] if at and is_outside_utc() else names:
        times = []
        with suppress(ValueError):  # Rows may be bytes or None.
            times = _column(data, name)
        if any(isinstance(time, datetime) and not time.tzinfo for time in times):
            raise ValueError(
                f"the column {name} has a time without a time zone; give it one, or read the "
                f"source with time=col({name!r}).dt.replace_time_zone('UTC')"
            )
    return data


def records_of(
    data: Any, rows: RowType, key: str | Sequence[str] | None, at: str | None, now: int
) -> list[NewRecord]:
    """Return a record for each row of a frame or list. ``key`` and ``at`` name columns."""
    if library_of(data) is None:
        data = _listed(data)
        values = encoded(data, rows)
    else:
        values = rows.frame(data).encode(rows.format)
    keys: Sequence[object] = [None] * len(values)
    if isinstance(key, str):
        keys = _column(data, key)
    elif key is not None:
        keys = list(zip(*(_column(data, name) for name in key), strict=True))
    times = [now] * len(values) if at is None else [milliseconds(t, at) for t in _column(data, at)]
    return [
        (key_bytes(key), value, (), time, BY_KEY)
        for key, value, time in zip(keys, values, times, strict=True)
    ]


def encoded(values: Sequence[object], rows: RowType) -> list[bytes | None]:
    """Return the values of records. Bytes stay as they are, so a test can send malformed ones."""
    others = iter(rows.encode([value for value in values if not isinstance(value, bytes)]))
    return [value if isinstance(value, bytes) else next(others) for value in values]


def key_bytes(key: object) -> bytes | None:
    """Return a key as `Stream.with_key` writes it. A tuple stands for several columns."""
    if key is None or isinstance(key, bytes):
        return key
    if isinstance(key, str):
        return key.encode()
    parts = {str(n): part for n, part in enumerate(key if isinstance(key, tuple) else (key,))}
    schema = tuple(
        Field(name, Type("text") if part is None else column_type(type(part)))
        for name, part in parts.items()
    )
    return _core.encode_keys(untyped(schema).frame([parts]))[0]


def milliseconds(moment: object, name: str) -> int:
    """Return a time as a record's timestamp. One without a time zone is in UTC."""
    if isinstance(moment, str):
        try:
            moment = datetime.fromisoformat(moment.replace("Z", "+00:00"))
        except ValueError:
            raise ValueError(
                f"{name} must be a time such as '2026-01-01T10:00', not {moment!r}"
            ) from None
    if isinstance(moment, datetime) and moment.utcoffset() is None:
        moment = moment.replace(tzinfo=timezone.utc)
    return timestamp(moment, name)


def library_of(data: object) -> str | None:
    """Return the library of a frame, or None for anything else."""
    modules = [kind.__module__.partition(".")[0] for kind in type(data).__mro__]
    library = next((name for name in modules if name in ("polars", "pandas", "pyarrow")), None)
    return library or ("pabal" if isinstance(data, _core.Frame) else None)


def unknown(what: str, name: object, known: Mapping[str, object]) -> str:
    """Return the message for a source, table or output that the program does not have."""
    return f"the program has no {what} {name!r}; it has {', '.join(sorted(known)) or 'none'}"


def _listed(data: Any) -> list[Any]:
    if isinstance(data, str | bytes | Mapping) or not hasattr(data, "__iter__"):
        raise TypeError(
            "expected a list of rows or a frame of polars, pandas or pyarrow, "
            f"not {type(data).__name__}"
        )
    return list(data)


def _column(data: Any, name: str) -> list[Any]:
    def of_row(row: Any) -> Any:
        if isinstance(row, Mapping):
            return row[name]
        return row if name == "value" and not hasattr(row, name) else getattr(row, name)

    read: dict[str | None, Callable[[], list[Any]]] = {
        None: lambda: [of_row(row) for row in data],
        "polars": lambda: data.to_dict()[name].to_list(),
        "pandas": lambda: data[name].astype(object).where(data[name].notna(), None).to_list(),
        "pyarrow": lambda: data[name].to_pylist(),
        "pabal": lambda: data.column(name),
    }
    try:
        return read[library_of(data)]()
    except (KeyError, AttributeError):
        raise ValueError(f"the rows have no column {name!r} for their key or time") from None


def _nullable(schema: Schema) -> Schema:
    return tuple(
        Field(field.name, replace(field.type, fields=_nullable(field.type.fields)))
        for field in schema
    )


def _guessed(value: bytes) -> Any:
    try:
        return json.loads(value)
    except ValueError:
        return text_or_bytes(value)


def text_or_bytes(data: bytes | None) -> str | bytes | None:
    """Return bytes as text if they are UTF-8."""
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return data
