"""Functions with state for each key: ``process`` and ``fold``."""

from __future__ import annotations

import json
import types
import typing
from collections.abc import Callable, Iterable, MutableSequence, MutableSet, Sequence
from dataclasses import dataclass
from typing import Any

from pabal.streams._functions.code_digest import Code, code_of
from pabal.streams._functions.context import RECORD_COLUMNS, Context
from pabal.streams._functions.keyed_runner import KeyedRunner, Slot
from pabal.streams._functions.signatures import UNKNOWN, Signature, item_of
from pabal._rows.annotated_types import value_type
from pabal._rows.class_fields import class_fields
from pabal._rows.column_types import Schema
from pabal._rows.json_values import to_json
from pabal._rows.places import Place
from pabal._rows.row_types import RowType
from pabal._rows.tagged_json import tagged, untagged
from pabal._rows.type_hints import shown
from pabal._rows.unions import classes_of
from pabal._rows.value_types import FieldError, Member, ValueType, raise_first

__all__ = ["KeyedCall", "fold_call", "process_call"]

_TAGGED = b'{"state":'  # Earlier releases stored the columns of the class, as "fields".


@dataclass(frozen=True)
class KeyedCall:
    """The function of a step with keys. The extension's ``keyed_function_from`` takes this."""

    label: str
    result: RowType  # For a fold, the state starts with a record of this type.
    state_fields: Schema
    columns: Schema  # Of the input.
    record_columns: Sequence[str]  # Those that the function reads, e.g. "@offset".
    key: Schema  # Empty if the function does not read the key.
    open: Callable[[], KeyedRunner]  # Called for each plan.
    code: Code  # Of the user's functions, by which a start notices an edit.


def process_call(
    processor: type, rows: RowType, key: Schema, *, returns: object = None
) -> KeyedCall:
    """One object of a class for each key, with the methods ``on_record`` and ``on_time``.

    Raises
    ------
    TypeError
        If the class does not fit.
    """
    state = _state_type(processor)
    methods = {
        name: Signature("process", getattr(processor, name), f"{processor.__name__}.{name}")
        for name in ("on_record", "on_time")
        if hasattr(processor, name)
    }
    label = f"process({processor.__name__})"
    if "on_record" not in methods:
        raise TypeError(f"{label}: the class needs a method on_record(self, row, context)")
    record_takes_context = _takes_context(methods["on_record"], "self", "row")
    time_takes_context = "on_time" in methods and _takes_context(methods["on_time"], "self")
    result = methods["on_record"].result(returns or _result_of(label, methods.values()))
    is_list = result.format == "plain" and result.schema[0].type.kind == "list"

    def results(returned: Any) -> Sequence[object]:
        if returned is None:
            return ()
        if hasattr(returned, "__next__") or (type(returned) in (list, tuple) and not is_list):
            return list(returned)
        return (returned,)

    def on_record(slot: Slot, row: object, context: Context) -> Sequence[object]:
        method = methods["on_record"].function
        if record_takes_context:
            return results(method(slot.value, row, context))
        return results(method(slot.value, row))

    def on_time(slot: Slot, context: Context) -> Sequence[object]:
        method = methods["on_time"].function
        return results(method(slot.value, context) if time_takes_context else method(slot.value))

    members = (Member("fields", "value", state), Member("timers", "timers", value_type(list[int])))
    stored = ValueType("state", "structure", members=members, build=Slot)
    slots = RowType(Slot, "state", stored.type.fields, "json", stored)
    place = Place("", [processor])

    def encode(slot: Slot) -> bytes:
        return _text({"state": tagged(slot.value, place, slot.written), "timers": slot.timers})

    def decode(data: bytes) -> Slot:
        if data.startswith(_TAGGED):
            found = json.loads(data)
            return Slot(untagged(found["state"], place), found["timers"])
        (slot,) = slots.decode([data])
        return Slot(place.completed(slot.value), slot.timers)

    runner = KeyedRunner(
        label,
        methods["on_record"].rows(rows, 1),
        result,
        new_value=processor,
        encode=encode,
        decode=decode,
        on_record=on_record,
        on_time=on_time if "on_time" in methods else None,
    )
    fields = state.type.fields
    code = code_of(processor, *methods)
    return KeyedCall(label, result, fields, rows.schema, RECORD_COLUMNS, key, lambda: runner, code)


def _text(data: object) -> bytes:
    """The core writes floats much faster than `json`, but those that JSON lacks as texts."""
    text = to_json(data)
    if 'NaN"' in text or 'Infinity"' in text:
        text = json.dumps(data, separators=(",", ":"))
    return text.encode(errors="surrogatepass")


def _require_same_text(total: object, decoded: object) -> None:
    if total != decoded or isinstance(total, bytearray):
        raise FieldError("", f"the total {total!r} would come back as {decoded!r}")


def _state_type(processor: type) -> ValueType:
    found = class_fields(processor)
    if found is None or issubclass(processor, dict | tuple):
        raise TypeError(
            f"process() needs a dataclass, whose fields are the state, not {shown(processor)}"
        )
    for field in found.fields:
        if field.make_default is None:
            raise TypeError(
                f"process({processor.__name__}): the field {field.attribute} needs a default, "
                "with which a new key starts"
            )
    for name in dir(processor):
        value = getattr(processor, name, None) if name[0] != "_" else None
        is_field = name in getattr(processor, "__dataclass_fields__", [name])
        if isinstance(value, MutableSequence | MutableSet | dict) and not (value or is_field):
            raise TypeError(
                f"process({processor.__name__}): {name} has no annotation, so all keys would share "
                "it and it would not be stored; make it a field, or annotate it as a ClassVar"
            )
    return value_type(processor)


def _takes_context(signature: Signature, *arguments: str) -> bool:
    """Check that a method takes ``arguments``, and return whether a context may follow them."""
    signature.check_not_async()
    if signature.accepts(*arguments, "context"):
        return True
    if not signature.accepts(*arguments):
        signature.check_arguments(*arguments, "context")
    return False


def _result_of(label: str, methods: Iterable[Signature]) -> object:
    """The one type of rows, or the union of classes, that the annotations of the methods name."""
    found: list[object] = []
    for returned in (method.returned() for method in methods):
        is_union = typing.get_origin(returned) is typing.Union
        for choice in typing.get_args(returned) if is_union else (returned,):
            row = item_of(choice) or choice
            if row not in (UNKNOWN, types.NoneType, *found):
                found.append(row)
    if len(found) > 1 and all(map(classes_of, found)):
        return typing.Union[tuple(found)]  # noqa: UP007 - not an annotation
    if len(found) > 1:
        raise TypeError(
            f"{label}: the results must be of one type, not {' and '.join(map(shown, found))}"
        )
    return found[0] if found else UNKNOWN


def fold_call(
    initial: object, function: Callable[..., Any], rows: RowType, *, returns: object = None
) -> KeyedCall:
    """A total for each key, whose next value is ``function(total, row)``.

    Each key starts with a copy of ``initial``. Its type is that of the totals, unless the function
    or ``returns`` names one.

    Raises
    ------
    TypeError
        If the function or ``initial`` does not fit.
    """
    signature = Signature("fold", function)
    signature.check_not_async()
    signature.check_arguments("total", "row")
    annotation = signature.returned() if returns is None else returns
    result = signature.result(type(initial) if annotation is UNKNOWN else annotation)
    label, codec = signature.label, result.codec
    place = Place("", [result.annotation], initial)
    is_text = result.format == "plain" and result.schema[0].type.kind in ("text", "bytes")

    def record_of(total: object) -> bytes:
        if total is None:
            raise FieldError("", f"expected {result.name}, got None")
        frame, errors = codec.frame((total,))
        if errors:
            raise_first(errors)
        return frame.encode(result.format)[0] or b""

    def encode(slot: Slot) -> bytes:
        """The engine reads the record up to a zero byte; see ``stages/groups.cc``."""
        record = record_of(slot.value)
        if is_text:  # The record has no room for tags.
            if type(slot.value) is not result.annotation:
                _require_same_text(slot.value, result.decode([record])[0])
            return record
        own = _text(tagged(slot.value, place, slot.written))
        return b"%b\0%b" % (record, b"" if own == record else own)

    def decode(data: bytes) -> Slot:
        record, is_tagged, own = data.partition(b"\0")
        if is_tagged and not is_text:
            return Slot(untagged(json.loads(own or record), place), [])
        return Slot(place.completed(result.decode([data])[0]), [])

    def on_record(slot: Slot, row: object, _: Context) -> Sequence[object]:
        slot.value = function(slot.value, row)
        return ()

    try:
        # It is usual to write 0 for a float and [] for a set; the annotation then decides.
        total = decode(record_of(initial))
        is_kept = type(initial) is type(total.value) or result.annotation in (Any, object)
        first = encode(Slot(initial, []) if is_kept else total)
    except FieldError as error:
        raise TypeError(f"{label}: the initial value is invalid: {error}") from None
    runner = KeyedRunner(
        label,
        signature.rows(rows, 1),
        None,
        new_value=lambda: decode(first).value,
        encode=encode,
        decode=decode,
        on_record=on_record,
    )
    code = code_of(function)
    return KeyedCall(label, result, result.schema, rows.schema, (), (), lambda: runner, code)
