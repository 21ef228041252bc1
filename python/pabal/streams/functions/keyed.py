"""Functions with state for each key: ``process`` and ``fold``."""

from __future__ import annotations

import contextlib
import copy
import types
import typing
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from pabal import _core
from pabal.rows.annotated_types import value_type
from pabal.rows.class_fields import class_fields
from pabal.rows.column_types import Schema
from pabal.rows.row_types import RowType
from pabal.rows.type_hints import shown
from pabal.rows.unions import classes_of
from pabal.rows.value_types import FieldError, Member, ValueType, raise_first
from pabal.streams.functions.context import RECORD_COLUMNS, Context
from pabal.streams.functions.keyed_runner import KeyedRunner, Slot
from pabal.streams.functions.signatures import UNKNOWN, Signature, item_of
from pabal.streams.functions.state_checks import StateCheck
from pabal.streams.functions.state_remedies import Declared

__all__ = ["KeyedCall", "fold_call", "process_call"]


@dataclass(frozen=True)
class KeyedCall:
    """The function of a step with keys. The extension's ``keyed_function_from`` takes this."""

    label: str
    result: RowType  # For a fold, its schema and format are also those of the state.
    state_fields: Schema
    columns: Schema  # Of the input.
    record_columns: Sequence[str]  # Those that the function reads, e.g. "@offset".
    key: Schema  # Empty if the function does not read the key.
    open: Callable[..., KeyedRunner]  # Called for each plan, without arguments.

    def for_test(self) -> KeyedCall:
        """Return the call whose function sees its state as if each row were a batch.

        Other runs keep the user's object as long as they can: a copy could spoil a right result.
        """
        return replace(self, open=partial(self.open, is_test=True))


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
    codec, declared = slots.codec, Declared(processor.__name__, processor)
    row_type = methods["on_record"].rows(rows, 1)

    def encode(slot: Slot) -> bytes | None:
        frame, errors = codec.frame((slot,))
        if errors:
            raise_first(errors, "fields")
        return frame.encode("json")[0]

    def decode_value(data: bytes) -> object:
        (slot,), errors = codec.objects(_core.Frame.decode("json", slots.schema, [data]))
        raise_first(errors, "fields")
        return slot.value

    def open_runner(*, is_test: bool = False) -> KeyedRunner:
        check = StateCheck(label, declared, decode_value, is_test=is_test)
        return KeyedRunner(
            label,
            row_type,
            result,
            new_value=processor,
            encode=encode,
            decode=lambda states: check.restored(slots.decode(states)),
            needs_copy=check.needs_copy,
            end_batch=check.end_batch,
            on_record=on_record,
            on_time=on_time if "on_time" in methods else None,
        )

    fields = state.type.fields
    return KeyedCall(label, result, fields, rows.schema, RECORD_COLUMNS, key, open_runner)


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
        is_union = typing.get_origin(returned) in (typing.Union, types.UnionType)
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

    def encode(slot: Slot) -> bytes | None:
        if slot.value is None:
            raise FieldError("", f"expected {result.name}, got None")
        frame, errors = codec.frame((slot.value,))
        if errors:
            raise_first(errors)
        return frame.encode(result.format)[0]

    def on_record(slot: Slot, row: object, _: Context) -> Sequence[object]:
        slot.value = function(slot.value, row)
        return ()

    try:
        first = encode(Slot(initial, []))
    except FieldError as error:
        raise TypeError(f"{label}: the initial value is invalid: {error}") from None
    start = _core.Frame.decode(result.format, result.schema, [first])
    row_type = signature.rows(rows, 1)
    with contextlib.suppress(Exception):
        initial = copy.deepcopy(initial)  # The caller may change it before the program runs.
    declared = Declared("total", result.annotation, initial)

    def open_runner(*, is_test: bool = False) -> KeyedRunner:
        check = StateCheck(label, declared, lambda data: result.decode([data])[0], is_test=is_test)
        return KeyedRunner(
            label,
            row_type,
            None,
            new_value=lambda: check.first_total(result.objects(start)[0]),
            encode=encode,
            decode=lambda states: check.restored([Slot(x, []) for x in result.decode(states)]),
            needs_copy=check.needs_copy,
            end_batch=check.end_batch,
            on_record=on_record,
        )

    return KeyedCall(label, result, result.schema, rows.schema, (), (), open_runner)
