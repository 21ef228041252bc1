"""Chooses the types of the columns of tables, by the names that they have in change records."""

import math
import re
from array import array
from collections.abc import Iterable, Mapping
from decimal import Decimal

from pabal import _core
from pabal._rows import inference
from pabal._rows.column_types import ANY, TEXT, VARIANT, Type, type_named
from pabal._rows.inference import INT64 as INT64
from pabal._rows.inference import INTEGER_DIGITS as INTEGER_DIGITS
from pabal._rows.json_values import ExactNumber, to_text

FLOATS = {"float32", "float64"}
# The powers of two whose shortest form as a float32 is not the nearest number of that length.
_ROUNDED_UP = ("1.2621775e-29", "1.5474251e26", "1.2379401e27")
_DECIMAL = re.compile(r"-?(?=\d)0*(\d*)(?:\.(\d*?)0*)?|NaN|-?Infinity", re.ASCII)
_DATE, _TIME = r"[+-]?\d{4,}-\d\d-\d\d", r"\d+:\d\d(:\d\d(\.\d+)?)?"
# What the strings of each type look like.
_FORMS = {
    **dict.fromkeys(FLOATS, "NaN|-?Infinity"),
    "bytes": "[A-Za-z0-9+/]*={0,2}",
    "date": f"{_DATE}|-?infinity",
    "time": f"-?{_TIME}",
    "timestamp": f"{_DATE}[T ]{_TIME}|-?infinity",
    "timestamptz": f"{_DATE}[T ]{_TIME}(Z|[+-][0-9:]+)|-?infinity",
    "uuid": "[0-9a-fA-F-]{36}",
}


def is_type(kind: str) -> bool:
    """Return whether ``kind`` names a type."""
    return _core.type_named(kind) is not None


def precision_and_scale(kind: str) -> tuple[int, int] | None:
    """Return the two numbers of a type such as ``decimal(8,2)``; None for other types."""
    found = _core.type_named(kind) if kind.startswith("decimal(") else None
    return (found.precision, found.scale) if found and found.precision else None


def is_real(number: float, kind: str = "float64") -> bool:
    """Return whether a column of reals gives a number back, when asked for as many digits.

    Examples
    --------
    >>> is_real(2**53), is_real(2**53 + 1), is_real(0.1, "float32"), is_real(0.1 + 0.2, "float32")
    (True, False, True, False)
    """
    if type(number) is float and (kind == "float64" or not math.isfinite(number)):
        return True
    text = number.text if isinstance(number, ExactNumber) else to_text(number)
    if kind == "float64" and len(text) < 16 and "e" not in text.lower():
        return True
    real = array("f", [float(text)])[0] if kind == "float32" else float(text)
    digits = len(text.lower().partition("e")[0].replace(".", "").strip("-0"))
    if not real or math.isinf(real):
        return not digits
    forms = [repr(real), f"{real:.{digits - 1}e}", *(_ROUNDED_UP if kind == "float32" else ())]
    return Decimal(text.lstrip("-")) in [Decimal(form.lstrip("-")) for form in forms]


def inferred_type(values: Iterable[object]) -> str | None:
    """Return the type of a column that has no declared one; None if all its values are null.

    The first value decides, so that one wrong value is refused and does not change the column.

    Examples
    --------
    >>> inferred_type([None, 2, "many"]), inferred_type([2, 2.5]), inferred_type([{"a": 1}])
    ('int64', 'float64', 'variant')
    """
    rest = (value for value in values if value is not None)
    match next(rest, None):
        case None:
            return None
        case bool():
            return "boolean"
        case int(first) if first not in INT64:
            return "decimal"
        case int():
            return "float64" if any(isinstance(value, float) for value in rest) else "int64"
        case ExactNumber() as first if not is_real(first):
            return "decimal"
        case float():
            return "float64"
        case str():
            return "text"
    return "variant"


def type_for(declared: str, value: object) -> str:
    """Return the declared type if it holds a value, and otherwise one that does.

    Examples
    --------
    >>> type_for("int16", 10**6), type_for("decimal(4,2)", "123.5"), type_for("date", "***")
    ('int64', 'decimal', 'text')
    """
    inferred = inferred_type([value])
    if inferred in (None, declared) or declared in ("json", "variant", "any"):
        return declared
    if declared.endswith("[]") and isinstance(value, list):
        kinds = [declared if isinstance(item, list) else declared[:-2] for item in value]
        return declared if list(map(type_for, kinds, value, strict=False)) == kinds else "variant"
    text = to_text(value)
    if declared.startswith("decimal") and (match := _DECIMAL.fullmatch(text)):
        precision, scale = precision_and_scale(declared) or (len(text) * 2, len(text))
        fits = len(match[1] or "") <= precision - scale and len(match[2] or "") <= scale
        return declared if fits else "decimal"
    if declared in INTEGER_DIGITS and type(value) is int:
        limit = 1 << int(declared[3:]) - 1
        return declared if -limit <= value < limit else inferred or declared
    if declared in (*FLOATS, "duration") and inferred in ("int64", "float64"):
        return declared
    form = _FORMS.get(declared) if isinstance(value, str) else None
    return declared if form and re.fullmatch(form, text, re.ASCII) else inferred or declared


def widened(old: str, new: str) -> str:
    """Return a type that holds the values of both types, if need be in another spelling.

    Examples
    --------
    >>> widened("int64", "int32"), widened("decimal(8,2)", "decimal(6,4)"), widened("date", "uuid")
    ('int64', 'decimal(10,4)', 'text')
    """
    if old == new:
        return old
    first, second = (_core.type_named(name) or TEXT for name in (old, new))
    return inference.widened(first, second, _respelling).name


def _respelling(old: Type, new: Type) -> Type:
    kinds, names = {old.kind, new.kind}, {old.name, new.name}
    if names & {"any", "bytes"}:
        return ANY
    if kinds == {"time", "duration"}:
        return Type("duration")
    if kinds <= {"json", "list"}:
        return type_named("json") if "json" in names else VARIANT
    if kinds <= {"date", "timestamp"}:
        return type_named("timestamptz" if "timestamptz" in names else "timestamp")
    return Type("decimal") if kinds == {"real", "decimal"} else TEXT


def declared_types(declarations: Iterable[Mapping[str, str]]) -> dict[str, str]:
    """Return for each column a type that holds all those that records have declared for it."""
    types: dict[str, str] = {}
    previous = None
    for declared in declarations:
        if declared is not previous:
            for name, kind in declared.items():
                types[name] = widened(types.get(name, kind), kind)
        previous = declared
    return types
