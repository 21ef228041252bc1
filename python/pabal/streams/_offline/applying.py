"""Runs a program on frames in memory."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Mapping, Sequence
from importlib.util import find_spec
from typing import Any

from pabal import _core
from pabal._base.libraries import library
from pabal._base.real_time import since_1970
from pabal.streams._building.collations import check_frames
from pabal.streams._building.node import Program
from pabal.streams._failures import Failures
from pabal.streams._functions.batch_runner import pandas_frame
from pabal.streams._offline import in_memory
from pabal._rows.column_types import Columns, Field, Format, Type
from pabal._rows.frames import arrow_table
from pabal._rows.row_types import untyped

_log = logging.getLogger("pabal.streams")
_FAILURE = tuple(
    Field(name, Type("integer" if name == "offset" else "text"))
    for name in ("step", "topic", "offset", "field", "message")
)


def apply(
    program: Program,
    inputs: Mapping[str, Any],
    key: Mapping[str, str | Sequence[str]],
    at: Mapping[str, str],
) -> dict[str, Any]:
    """Carry out `Streams.apply`."""
    steps, now = program._steps.ordered(), int(since_1970() * 1000)
    failures = Failures(program, keeps_late=True)
    program._plan(steps, failures)  # Its errors come before those of the inputs.
    sources = in_memory.sources_of(steps)
    for argument, columns in (("key", key), ("time", at)):
        if not isinstance(columns, Mapping):
            raise TypeError(
                f'{argument} names a column for a source: {argument}={{"TOPIC": "COLUMN"}}'
            )
    for topic in (*inputs, *key, *at):
        if topic not in sources:
            raise ValueError(in_memory.unknown("source", topic, sources))

    records = {}
    for topic, data in inputs.items():
        is_table = sources[topic].shape.is_table
        if is_table and topic not in key:
            raise TypeError(f'the table {topic} needs keys: add key={{"{topic}": "COLUMN"}}')
        rows, time = program._source_types[topic], 0 if is_table else now
        data = in_memory.with_zones(data, sources[topic], at.get(topic))
        records[topic] = in_memory.records_of(data, rows, key.get(topic), at.get(topic), time)
    plan = program._plan(steps, failures, in_memory.InputCatalog(records))
    if program._started_with.get("collation") != "binary":
        check_frames(steps, lambda topic: _types_of(inputs.get(topic)))
    has_times = bool(at) or any(node.has_own_times for node in plan.nodes)
    driver = _core.Driver(plan, 1, {}, now, None, False, sorts_by_time=has_times)
    for topic, listed in records.items():
        driver.append(topic, listed)
    driver.finish()
    failures.raise_overlooked()

    kind = in_memory.library_of(next(iter(inputs.values()), None))
    results = {}
    for name in (step.name for step in steps if step.kind == "table"):
        results[name] = _converted(
            in_memory.table_of(driver, name, driver.settle).scan(), "json", kind
        )
    for topic, output in in_memory.outputs_of(steps).items():
        values = in_memory.final_values(driver, topic, output)
        if output is None:
            results[topic] = in_memory.values_of(None, values)
        else:
            results[topic] = _converted(output.frame(values), output.format, kind)
    if program.dead_letters is not None:
        failed = [{f.name: getattr(one, f.name) for f in _FAILURE} for one in failures.kept]
        results[program.dead_letters] = _converted(untyped(_FAILURE).frame(failed), "json", kind)
    return results


def _types_of(data: Any) -> Columns:
    """Return the types of a frame's columns, as far as pyarrow can tell them."""
    kind = in_memory.library_of(data)
    if kind not in ("polars", "pandas", "pyarrow") or not find_spec("pyarrow"):
        return {}
    from pabal._rows.arrow_types import column_type, pa  # noqa: PLC0415 - it needs pyarrow

    fields = list(getattr(data, "schema", ())) if kind == "pyarrow" else []
    for name in () if kind == "pyarrow" else getattr(data, "columns", ()):
        with contextlib.suppress(TypeError, ValueError, NotImplementedError):
            fields += pa.table(arrow_table(data[[name]][:0])).schema
    types: Columns = {}
    for field in fields:
        with contextlib.suppress(TypeError):
            types[field.name] = column_type(pa.nulls(0, field.type))
    return types


def _converted(frame: _core.Frame, format: Format, kind: str | None) -> Any:
    if kind is None:
        return in_memory.rows_of(frame, format)
    if kind == "pabal":
        return frame
    if kind == "polars":
        return library("polars", "polars").DataFrame(frame)
    return pandas_frame(frame) if kind == "pandas" else library("pyarrow", "pyarrow").table(frame)
