"""Turns the user's functions into the calls that steps make for each batch.

Each function here takes the row type of the step's input. It raises `TypeError` if the user's
function does not fit, so that a mistake shows on the line that made it.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from pabal import _core
from pabal._base.arguments import whole
from pabal._base.duration import Duration, seconds
from pabal._client.serializing.serializers import (
    Deserializer,
    Serializer,
    json_serializer,
    serialized,
)
from pabal._rows.column_types import Schema
from pabal._rows.row_types import RowType, entering, row_type, untyped
from pabal._rows.type_hints import shown, without_none
from pabal._rows.union_rows import Errors, Kinds, with_types
from pabal.registry._schemas.serializers import has_record_schema
from pabal.streams._functions.batch_runner import BatchRunner, table_maker
from pabal.streams._functions.calls import Call, Outcome, Runner, failure
from pabal.streams._functions.code_digest import code_of
from pabal.streams._functions.context import RECORD_COLUMNS
from pabal.streams._functions.row_runners import (
    Collect,
    RowRunner,
    Rows,
    each_result,
    kept_rows,
    one_result,
)
from pabal.streams._functions.signatures import UNKNOWN, Signature, item_of
lazy from pabal.registry._schemas.schema_ids import SchemaSerializer
lazy from pabal.streams._functions.async_runner import AsyncRunner
lazy from pabal.streams._functions.workers import WorkerPool

__all__ = [
    "Call",
    "conversion_call",
    "filter_call",
    "flat_map_call",
    "key_serializer_call",
    "map_async_call",
    "map_batches_call",
    "map_call",
    "peek_call",
    "serializer_call",
    "source_call",
    "typed_call",
]

_MAX_PROCESSES = 1024


def map_call(
    function: Callable[..., Any], rows: RowType, *, returns: object = None, processes: int = 0
) -> Call:
    """One result for each row. If the result's type allows None, that stands for no result."""
    signature = Signature("map", function)
    result, collect = _single_result(signature, returns)
    return _row_call(signature, rows, result, collect, processes=processes)


def flat_map_call(function: Callable[..., Any], rows: RowType, *, returns: object = None) -> Call:
    """Any number of results for each row. ``returns`` is the type of one of them."""
    signature = Signature("flat_map", function)
    if returns is None:
        returned, _ = without_none(signature.returned())
        returns = UNKNOWN if returned is UNKNOWN else item_of(returned)
        if returns is None:
            raise TypeError(
                f"{signature.label}: the function must return a list or an iterator, "
                f"not {shown(returned)}; for one result of a row, use map()"
            )
    result = signature.result(returns)
    return _row_call(signature, rows, result, partial(each_result, result), _as_list)


def filter_call(function: Callable[..., Any], rows: RowType) -> Call:
    """The rows for which the function returns something true."""
    return _row_call(Signature("filter", function), rows, None, kept_rows, bool)


def peek_call(function: Callable[..., Any], rows: RowType) -> Call:
    """All rows, after the function has seen them."""
    return _row_call(Signature("peek", function), rows, None, kept_rows, lambda _: True)


def map_batches_call(
    function: Callable[..., Any], rows: RowType, *, returns: object = None, processes: int = 0
) -> Call:
    """A table of results for a table of rows, with the same columns unless there is ``returns``."""
    signature = Signature("map_batches", function)
    signature.check_not_async()
    signature.check_arguments("batch")
    if (make_table := table_maker(signature.parameter(0))) is None:
        raise TypeError(
            f"{signature.label}: annotate the function's parameter with polars.DataFrame, "
            "pandas.DataFrame, pyarrow.Table or pyarrow.RecordBatch, and import that library"
        )
    result = rows if returns is None else signature.result(returns)
    entered = entering(result, rows.applied, signature.label)
    checked = entered if entered.is_unchecked else None
    runner = BatchRunner(signature.label, function, make_table, result, checked)
    opener = _opener(signature.label, runner, result, processes)
    return Call(signature.label, result, rows.schema, (), opener, code_of(function), processes)


def map_async_call(
    function: Callable[..., Any],
    rows: RowType,
    *,
    returns: object = None,
    at_once: int = 100,
    timeout: Duration | None = None,
) -> Call:
    """Like `map_call`, for a function whose result is awaited."""
    signature = Signature("map_async", function)
    if not signature.is_async and returns is None:
        raise TypeError(
            f"{signature.label}: the function is not async; use map(), "
            "or pass returns= if it returns an awaitable"
        )
    limit = None if timeout is None else seconds(timeout, "timeout")
    if limit == 0:
        raise ValueError("timeout must be more than 0, or None for no limit")
    given = _rows(signature, rows)
    result, collect = _single_result(signature, returns)
    at_once = whole(at_once, "at_once", 1)
    opener = partial(AsyncRunner, signature.label, function, given, collect, at_once, limit)
    read = _record_columns(given)
    return Call(signature.label, result, rows.schema, read, opener, code_of(function))


def source_call(deserializer: Deserializer | None, result: RowType) -> Call | None:
    """The function that reads a source's records, or None if the engine can do that.

    A deserializer may return a dict for an object.
    """
    rows = row_type(bytes)
    if deserializer is not None:
        label, read = Signature("deserializer", deserializer).label, deserializer
    elif result.kinds is not None:
        read_batch = partial(_read_kinds, result.kinds)
        return Call(result.name, result, rows.schema, (), lambda: read_batch)
    elif (reader := result.reader) is not None:
        label, read = result.name, reader
    else:
        return None
    runner = RowRunner(label, read, Rows(rows, False), partial(one_result, result, False))
    code = None if deserializer is None else code_of(deserializer)
    return Call(label, result, rows.schema, (), lambda: runner, code)


def _read_kinds(kinds: Kinds, records: _core.Frame) -> Outcome:
    return _outcome(*kinds.read(records.column("value")))


def conversion_call(label: str, columns: Schema, result: RowType) -> Call:
    """Gives columns the types and defaults that they have in a class."""

    def convert(frame: _core.Frame) -> Outcome:
        errors: Errors = []
        return _outcome(*with_types(result.schema, range(len(frame)), frame, errors), errors)

    return Call(label, result, columns, (), lambda: convert)


def _outcome(rows: Sequence[int], values: _core.Frame, errors: Errors) -> Outcome:
    return Outcome(values, rows, [failure(row, error, field) for row, field, error in errors])


def typed_call(rows: RowType) -> Call:
    """Applies the rules of a class to rows, which keep their other columns."""
    label = f"typed({rows.name})"
    if all(rule.kind != "change" for rule in rows.value.rules):
        runner = RowRunner(label, lambda _: True, Rows(rows, False), kept_rows)
        return Call(label, None, rows.schema, (), lambda: runner)
    own = row_type(rows.annotation)
    fields = {field.name: field for field in own.schema}
    result = untyped(tuple(fields.get(field.name, field) for field in rows.schema))
    validate = RowRunner(label, lambda row: row, Rows(rows, False), partial(one_result, own, False))

    def run(frame: _core.Frame) -> Outcome:
        valid = validate(frame)
        merged = frame.take(valid.sources).with_columns(valid.values)
        return valid._replace(values=merged)

    return Call(label, result, rows.schema, (), lambda: run)


def serializer_call(serializer: Serializer, rows: RowType, topic: str) -> Call:
    """The step before a sink in the plain format.

    The serializers of this package get dicts or messages; others get what ``map`` would.
    """
    signature = Signature("serializer", serializer)
    takes_dicts = serializer is json_serializer or isinstance(serializer, SchemaSerializer)
    given = untyped(rows.schema) if takes_dicts and rows.format == "json" else signature.rows(rows)
    message_type = getattr(serializer, "message_type", None) if takes_dicts else None

    def serialize(row: Any) -> bytes | None:
        return serialized(serializer, message_type(**row) if message_type else row, topic, "value")

    result = row_type(bytes | None)
    collect = partial(one_result, result, False)
    runner = RowRunner(signature.label, serialize, Rows(given, False), collect)
    return Call(signature.label, result, rows.schema, (), lambda: runner, code_of(serializer))


def key_serializer_call(
    serializer: Serializer, key: Schema, topic: str, *, takes_dict: bool = False
) -> Call:
    """The function with which a sink writes keys that have these columns."""
    label = Signature("key_serializer", serializer).label
    message_type = getattr(serializer, "message_type", None)
    first, *others = key
    takes_dict = bool(takes_dict or others or message_type or has_record_schema(serializer))

    def serialize(row: dict[str, Any]) -> bytes | None:
        value = row if takes_dict else row[first.name]
        if value is None:
            return None
        return serialized(serializer, message_type(**row) if message_type else value, topic, "key")

    result = row_type(bytes | None)
    collect = partial(one_result, result, False)
    runner = RowRunner(label, serialize, Rows(untyped(key), False), collect)
    return Call(label, result, key, (), lambda: runner, code_of(serializer))


def _single_result(signature: Signature, returns: object) -> tuple[RowType, Collect]:
    annotation, drops_none = without_none(signature.returned() if returns is None else returns)
    result = signature.result(annotation)
    return result, partial(one_result, result, drops_none)


def _as_list(results: Any) -> list[object]:
    if isinstance(results, str | bytes | dict):
        raise TypeError(f"expected a list or an iterator of results, got {type(results).__name__}")
    return [] if results is None else list(results)


def _rows(signature: Signature, stream: RowType) -> Rows:
    with_context = signature.takes_context
    if not with_context and not signature.accepts("row") and signature.accepts("row", "context"):
        raise TypeError(f"{signature.label}: a second parameter must be annotated with Context")
    signature.check_arguments(*(["row", "context"] if with_context else ["row"]))
    return Rows(signature.rows(stream), with_context)


def _record_columns(rows: Rows) -> tuple[str, ...]:
    return RECORD_COLUMNS if rows.with_context else ()


def _row_call(
    signature: Signature,
    stream: RowType,
    result: RowType | None,
    collect: Collect,
    finish: Callable[[Any], object] | None = None,
    processes: int = 0,
) -> Call:
    signature.check_not_async()
    rows = _rows(signature, stream)
    runner = RowRunner(signature.label, signature.function, rows, collect, finish)
    opener = _opener(signature.label, runner, result or stream, processes)
    read, code = _record_columns(rows), code_of(signature.function)
    return Call(signature.label, result, stream.schema, read, opener, code, processes)


def _opener(label: str, runner: Runner, result: RowType, processes: int) -> Callable[[], Runner]:
    if whole(processes, "processes", 0, _MAX_PROCESSES) == 0:
        return lambda: runner
    return partial(WorkerPool, label, runner, result, processes)
