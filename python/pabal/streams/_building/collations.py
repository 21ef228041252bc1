"""Refuses the steps that compare a column otherwise than the database or frame that it comes from.

A program compares texts by their bytes, and computes with 64 bits. It knows neither collations nor
the ranks of categories.
"""

import struct
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any, NamedTuple

from pabal._rows import announced_columns, topic_types
from pabal._rows.changes import POSITION
from pabal._rows.column_types import REAL, Type, structure_of
from pabal._rows.layout import layout_of
from pabal.streams._building.steps import Step
from pabal.streams._live.clients import Clients
from pabal.tables._expressions.expr import Expr, column

__all__ = ["check_comparisons", "check_frames"]

_MATCH = frozenset(
    {"equal", "not_equal", "is_in", "n_unique", "approx_n_unique", "unique"}
    | {"str.contains", "str.starts_with", "str.ends_with"}
)
_SORT = frozenset(
    {"less", "less_equal", "greater", "greater_equal", "min", "max", "top_k", "bottom_k"}
    | {"min_horizontal", "max_horizontal"}
)
_SORT_BY = frozenset({"min_by", "max_by", "top_k_by", "bottom_k_by"})
# In SQL, the results of these have the collation of their arguments.
_KEEP_COLLATION = frozenset(
    {"add", "coalesce", "fill_null", "when", "field", "struct", "first", "last", "min", "max"}
    | {"str.replace", "str.replace_all", "str.slice"}
)
_COMPARISONS = frozenset({"equal", "not_equal", "less", "less_equal", "greater", "greater_equal"})
# In Polars, the results of these have the 32 bits of their arguments.
_KEEP_WIDTH = frozenset(
    {"add", "subtract", "multiply", "divide", "modulo", "negate", "abs"}
    | {"coalesce", "fill_null", "when", "clip", "min_horizontal", "max_horizontal"}
)


class _Column(NamedTuple):
    """A column of a source, with texts or floats."""

    topic: str
    name: str
    is_stripped: bool = False
    is_widened: bool = False  # The program has floats of 64 bits, whatever the topic has.
    is_computed: bool = False


_Origins = Mapping[str, set[_Column]]  # By the names of a step's columns.


def check_comparisons(steps: Mapping[Step, list[int]], clients: Clients) -> None:
    """Raise `ValueError` if `Steps.ordered` compare a column otherwise than its writer does."""
    if clients.settings["collation"] == "binary":
        return
    check_frames(steps, partial(_written_types, clients))
    announced = cache(partial(announced_columns.read, clients))
    for step, text, call in _compared_columns(steps, "text"):
        announcement = announced(text.topic)
        collation = announcement.collations.get(text.name) if announcement else None
        if collation == "loose":
            rule = "may ignore case, accents or trailing spaces"
            remedy = "compare str.to_lowercase() of it to ignore case, or "
        elif collation == "padded" and not text.is_stripped:
            rule, remedy = "ignores the padding of char(n)", "compare str.strip_chars() of it, or "
        elif collation == "sorting" and _sorts(call):
            rule, remedy = "has another order", ""
        else:
            continue
        raise ValueError(
            f"{step.label} would compare the column {text.name!r} of {text.topic} by its bytes, "
            f"but its collation in the database {rule}; {remedy}give the program "
            'collation="binary" to compare bytes'
        )


def check_frames(
    steps: Mapping[Step, list[int]], written: Callable[[str], Mapping[str, Type]]
) -> None:
    """Like `check_comparisons`, for the frames whose columns were ``written`` to each topic."""
    types_of = cache(lambda topic: _with_nested(written(topic)))
    for step, text, call in _compared_columns(steps, "text"):
        kind = types_of(text.topic).get(text.name) if _sorts(call) else None
        if kind and kind.categories is not None:
            raise ValueError(
                f"{step.label} would compare the ordered categories in column {text.name!r} of "
                f"{text.topic} by the alphabet, and not by their rank; list them with "
                "is_in([...]), compute their ranks with when(), or compare cast(str) of the column"
            )
    for step, real, call in _compared_columns(steps, "real"):
        if call is None or call._function not in _COMPARISONS:
            continue
        kind = types_of(real.topic).get(real.name)
        if kind and kind.storage == "halffloat":
            bits, code, remedy = 16, "e", "round(3)"
        elif kind and kind.form == "float32" and real.is_widened:
            bits, code, remedy = 32, "f", 'cast("float32")'
        else:
            continue
        numbers = [one._value for one in call._arguments if type(one._value) in (int, float)]
        is_rounded = any(_rounded(number, code) != number for number in numbers)
        if is_rounded or (real.is_computed and numbers != [0]):
            raise ValueError(
                f"{step.label} would compare the {bits}-bit floats in column {real.name!r} of "
                f"{real.topic} with more bits, in which 0.7 is not 0.7; compare {remedy} of the "
                "value to choose the rows that Polars does"
            )


def _sorts(call: Expr | None) -> bool:
    return call is not None and call._function in _SORT | _SORT_BY


def _rounded(number: Any, code: str) -> object:
    with suppress(OverflowError):
        return struct.unpack(code, struct.pack(code, number))[0]
    return number


def _written_types(clients: Clients, topic: str) -> Mapping[str, Type]:
    """Return the types that a topic's newest records declare, except for those of a database."""
    types: dict[str, Type] = {}
    with suppress(ValueError):  # A malformed record fails by itself.
        for record in topic_types.describe(clients, topic).sample:
            types |= {} if POSITION in dict(record.headers) else layout_of(record.headers).columns
    return types


def _with_nested(columns: Mapping[str, Type]) -> dict[str, Type]:
    """Return the columns, and the fields of their structures; for a list, its items."""
    structures = [one for one in structure_of(columns).nested() if one.kind == "structure"]
    members = (member for one in reversed(structures) for member in one.fields)
    return {one.name: one.type.item if one.type.kind == "list" else one.type for one in members}


def _compared_columns(
    steps: Mapping[Step, list[int]], kind: str
) -> Iterator[tuple[Step, _Column, Expr | None]]:
    """Yield the columns of a kind that each step compares, and the call that does so."""
    listed = list(steps)
    origins: list[_Origins] = []
    for step, indexes in steps.items():
        inputs = [(listed[index], origins[index]) for index in indexes]
        for value, side, call in _compared_values(step, [one for one, _ in inputs]):
            for found in sorted(_columns_in(value, inputs[side][1], kind)):
                yield step, found, call
        origins.append(_origins_after(step, inputs, kind))


def _compared_values(step: Step, inputs: Sequence[Step]) -> Iterator[tuple[Expr, int, Expr | None]]:
    """Yield what a step compares, the index of its input, and the call; none for a key."""
    if step.kind in ("source", "with_key"):
        return
    for side, option in (0, "key"), (0, "left_key"), (1, "right_key"):
        yield from ((part, side, None) for _, part in step.options.get(option) or ())
    if step.kind.startswith("join") and step.kind != "join_streams":
        for side in (0, 1) if step.kind == "join_tables" else (1,):
            yield from ((column(part.name), side, None) for part in inputs[side].shape.key)
    values = [*_computed(step).values(), step.options.get("condition")]
    for call in _parts(one for one in values if one is not None):
        if call._function in _SORT_BY:  # The first field is the value that is picked.
            fields = [one for one in _parts(call._arguments) if one._function == "field"]
            yield from ((one, 0, call) for one in fields[1:])
        elif call._function in _MATCH | _SORT:
            yield from ((one, 0, call) for one in call._arguments)


def _origins_after(step: Step, inputs: Sequence[tuple[Step, _Origins]], kind: str) -> _Origins:
    """Return the origins of a step's columns.

    A name stays until it gets another value, because a function or a structure may pass it on.
    """
    if step.kind == "source":
        topic, types = step.options["topic"], {one.name: one.type for one in step.shape.schema}
        return {
            name: {_Column(topic, name, is_widened=own == REAL)}
            for name, own in _with_nested(types).items()
            if own.kind == kind
        }
    (first, given), *others = inputs
    origins, taken = dict(given), {one.name for one in first.shape.schema}
    for _, other in others:
        for name, found in other.items():
            renamed = name + step.options.get("suffix", "") if name in taken else name
            origins[renamed] = origins.get(renamed, set()) | found
    key = step.options["key"] if step.kind == "aggregate" else ()
    for name, value in (*key, *_computed(step).items()):
        origins[name] = _columns_in(value, given, kind)
    return origins


def _computed(step: Step) -> dict[str, Expr]:
    """Return the columns that a step computes, each aggregate as a call of its function."""
    aggregations = step.options.get("aggregations") or ()
    return dict(step.options.get("columns", ())) | {
        one.name: Expr(one.function, [] if one.argument is None else [one.argument], name=one.name)
        for one in aggregations
    }


def _columns_in(value: Expr, origins: _Origins, kind: str) -> set[_Column]:
    """Return the columns whose collation a value would have in SQL, or their width in Polars."""
    function = value._function
    if function == "col":
        return origins.get(str(value._value), set())
    if function == "list.get":
        return _columns_in(value._arguments[0], origins, kind)
    if function == "struct.field":
        return origins.get(str(value._arguments[1]._value), set())
    if function == "str.strip_chars":
        stripped = _columns_in(value._arguments[0], origins, kind)
        return {text._replace(is_stripped=True) for text in stripped}
    widens = kind == "real" and function in _KEEP_WIDTH
    kept = value._arguments if widens or function in _KEEP_COLLATION else ()
    found = {each for one in kept for each in _columns_in(one, origins, kind)}
    return {real._replace(is_widened=True, is_computed=True) for real in found} if widens else found


def _parts(values: Iterable[Expr]) -> Iterator[Expr]:
    for value in values:
        yield value
        yield from _parts(value._arguments)
