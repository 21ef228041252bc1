"""Says how to mend a state that comes back changed, also if the program has stored it already."""

from __future__ import annotations

import re
import typing
from collections import Counter, OrderedDict, abc, defaultdict, deque
from typing import Any, NamedTuple

from pabal import _core
from pabal.rows.annotated_types import is_fixed_tuple, unwrapped, value_type
from pabal.rows.class_fields import class_fields
from pabal.rows.round_trips import Cause, Comparison, Difference, Path, plain_type, python_scalar
from pabal.rows.type_hints import resolve, shown, without_none
from pabal.streams.functions.state_forms import Scope, form_of, ignore_excess

__all__ = ["Declared", "remedy"]

_AS_IT_COMES_BACK = "store it in the form in which it comes back, and convert it where it is used"
# None of these changes the type of a stored field, which would stop a deployed program.
_REMEDIES: dict[Cause, str] = {
    "type": f"{_AS_IT_COMES_BACK}; or keep it in a new field that is annotated with its type",
    "container": (
        "store the container that the field's default_factory, or the initial value of a fold, "
        "declares, or declare the one that you store; for containers in a dict, declare a "
        "defaultdict that makes them"
    ),
    "shared": "store a copy, or an index or key by which to find the object",
    "attribute": (
        "declare it as a field with an annotation and a default; pickle an object such as a model "
        "into a field of bytes, and keep what all keys share outside the class"
    ),
    "zone": "store the time in UTC, and convert it where it is used",
    "digits": "store it with a fixed number of decimal places, and without a negative zero",
    "value": "store what the class declares, and let its constructor take the values unchanged",
}
_NEW_FIELD = (
    "add a field with a new name and the advised annotation. Keep the old field, and let the "
    "function move its value to the new one, converted to that type"
)
_JSON_SCALARS = (bool, int, float, str)
_SEQUENCES = (list, tuple, set, frozenset, deque, Counter, abc.Sequence, abc.MutableSequence)
_MAPPINGS = (dict, defaultdict, OrderedDict, abc.Mapping, abc.MutableMapping)


class Declared(NamedTuple):
    """What the program says about a state, or about one of its fields."""

    name: str
    annotation: object
    default: object = None


def remedy(difference: Difference, state: Declared) -> str:
    """Return the end of the sentence "To mend this, …"."""
    path, cause = difference.path, difference.cause
    try:
        advice = _better_annotation(path, cause, state) if cause in ("type", "container") else None
    except Exception:  # Then it is bad advice.
        advice = None
    return advice or _REMEDIES[cause]


def _better_annotation(path: Path, cause: Cause, state: Declared) -> str | None:
    """Advise an annotation with which the value comes back unchanged, if there is one."""
    field, value = _field_of(path) or state, path.last_value
    annotation = _completed(field.annotation, [value, field.default])
    stored = value_type(annotation)
    form = form_of(annotation, field.default if cause == "type" else None, Scope(""))
    copy = form.restore(stored.from_json_data(stored.to_json_data(value)), ignore_excess)
    if any(each.cause != "number" for each in Comparison().differences(value, copy, Path(""))):
        return None
    text = re.sub(r"[\w<>]+\.(?=[\w<])", "", shown(annotation))  # Without modules.
    advice = f"annotate {path.last_field or 'the result of the function'} as {text}"
    if cause == "container":
        advice += ", with a default of that type" + " that has no maxlen" * isinstance(value, deque)
    if _core.stored_text(stored.type) == _core.stored_text(value_type(field.annotation).type):
        return advice
    way = _NEW_FIELD if path.last_field else _AS_IT_COMES_BACK
    if isinstance(value, abc.Set):  # Its items may come back as lists, which no set can hold.
        way = f"make it a list instead, and {way}"
    return f"{advice}; stored state does not fit that, so if the program is deployed, {way}"


def _field_of(path: Path) -> Declared | None:
    found = class_fields(path.last_owner)
    for each in found.fields if found else ():
        if each.attribute == path.last_field.rpartition(".")[2]:
            default = each.make_default() if each.make_default else path.last_value
            return Declared(path.last_field, resolve(each.annotation, each.owner), default)
    return None


def _completed(annotation: Any, values: list[Any]) -> Any:
    """Return an annotation whose untyped parts describe these values. Its other parts stay.

    Examples
    --------
    >>> _completed(dict[str, list], [{"a": [(1, 2)]}]), _completed(float, ["a"])
    (dict[str, list[tuple[int, ...]]], <class 'float'>)
    """
    present = [python_scalar(value) for value in values if value is not None]
    inner, is_optional = without_none(unwrapped(annotation, []))
    origin, arguments = typing.get_origin(inner) or inner, typing.get_args(inner)
    if origin in (Any, object):
        if len(classes := set(map(plain_type, present))) != 1:
            return Any
        inner = origin = classes.pop()
        is_optional = len(present) < len(values)
    if is_fixed_tuple(inner):
        inner = origin[tuple(map(_completed, arguments, map(list, zip(*present, strict=True))))]
    elif origin in _MAPPINGS:
        key, item = arguments or (Any, Any)
        key = _completed(key, [key for value in present for key in value])
        inner = origin[key, _completed(item, [x for value in present for x in value.values()])]
    elif origin in _SEQUENCES:
        item = _completed(arguments[0] if arguments else Any, [x for each in present for x in each])
        if item is not Any:
            inner = origin[item, ...] if origin is tuple else origin[item]
        elif origin is tuple and any(type(x) not in _JSON_SCALARS for x in present[0]):
            inner = _completed(origin[(Any,) * len(present[0])], present)
    return inner | None if is_optional else inner
