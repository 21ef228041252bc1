"""Finds the steps that compare texts by their bytes where the database uses a collation."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from pabal import errors
from pabal.rows.announced_columns import Announcement
from pabal.streams.expressions.expr import Expr, column
from pabal.streams.steps import Step

__all__ = ["collation_warnings"]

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


class _Text(NamedTuple):
    """A column of a source."""

    topic: str
    name: str
    is_stripped: bool = False


_Origins = Mapping[str, set[_Text]]  # By the names of a step's columns.


def collation_warnings(
    steps: Mapping[Step, list[int]], announced: Callable[[str], Announcement | None]
) -> list[str]:
    """Return a warning for each column that `Steps.ordered` compare otherwise than its database."""
    announcement_of = cache(announced)
    warnings: dict[_Text, str] = {}
    for step, text, is_sorted in _compared_texts(steps):
        try:
            announcement = announcement_of(text.topic)
        except (errors.PabalError, TimeoutError) as error:
            return [*warnings.values(), f"cannot check the collations of {text.topic}: {error}"]
        collation = announcement.collations.get(text.name) if announcement else None
        if collation == "loose":
            rule = "may ignore case, accents or trailing spaces"
            remedy = "to ignore case, compare str.to_lowercase() of it"
        elif collation == "padded" and not text.is_stripped:
            rule, remedy = "ignores the padding of char(n)", "compare str.strip_chars() of it"
        elif collation == "sorting" and is_sorted:
            rule, remedy = "has another order", "the order is that of the collation C"
        else:
            continue
        warnings.setdefault(
            text._replace(is_stripped=False),
            f"{step.label} compares the column {text.name!r} of {text.topic} by its bytes, but its "
            f"collation in the database {rule}, so results may differ from SQL; {remedy}",
        )
    return list(warnings.values())


def _compared_texts(steps: Mapping[Step, list[int]]) -> Iterator[tuple[Step, _Text, bool]]:
    """Yield the texts that each step compares, and whether their order matters."""
    listed = list(steps)
    origins: list[_Origins] = []
    for step, indexes in steps.items():
        inputs = [(listed[index], origins[index]) for index in indexes]
        for value, side, is_sorted in _compared_values(step, [one for one, _ in inputs]):
            for text in sorted(_texts_in(value, inputs[side][1])):
                yield step, text, is_sorted
        origins.append(_origins_after(step, inputs))


def _compared_values(step: Step, inputs: Sequence[Step]) -> Iterator[tuple[Expr, int, bool]]:
    """Yield what a step compares, the index of its input, and whether the order matters."""
    if step.kind in ("source", "with_key"):
        return
    for side, option in (0, "key"), (0, "left_key"), (1, "right_key"):
        yield from ((part, side, False) for _, part in step.options.get(option) or ())
    if step.kind.startswith("join") and step.kind != "join_streams":
        for side in (0, 1) if step.kind == "join_tables" else (1,):
            yield from ((column(part.name), side, False) for part in inputs[side].shape.key)
    values = [*_computed(step).values(), step.options.get("condition")]
    for call in _parts(one for one in values if one is not None):
        if call._function in _SORT_BY:  # The first field is the value that is picked.
            fields = [one for one in _parts(call._arguments) if one._function == "field"]
            yield from ((one, 0, True) for one in fields[1:])
        elif call._function in _MATCH | _SORT:
            yield from ((one, 0, call._function in _SORT) for one in call._arguments)


def _origins_after(step: Step, inputs: Sequence[tuple[Step, _Origins]]) -> _Origins:
    """Return the origins of a step's columns.

    A name stays until it gets another value, because a function or a structure may pass it on.
    """
    if step.kind == "source":
        texts = (one.name for one in step.shape.schema if one.type.kind == "text")
        return {name: {_Text(step.options["topic"], name)} for name in texts}
    (first, given), *others = inputs
    origins, taken = dict(given), {one.name for one in first.shape.schema}
    for _, other in others:
        for name, found in other.items():
            renamed = name + step.options.get("suffix", "") if name in taken else name
            origins[renamed] = origins.get(renamed, set()) | found
    key = step.options["key"] if step.kind == "aggregate" else ()
    for name, value in (*key, *_computed(step).items()):
        origins[name] = _texts_in(value, given)
    return origins


def _computed(step: Step) -> dict[str, Expr]:
    """Return the columns that a step computes, each aggregate as a call of its function."""
    aggregations = step.options.get("aggregations") or ()
    return dict(step.options.get("columns", ())) | {
        one.name: Expr(one.function, [] if one.argument is None else [one.argument], name=one.name)
        for one in aggregations
    }


def _texts_in(value: Expr, origins: _Origins) -> set[_Text]:
    """Return the columns whose collation a value would have in SQL."""
    if value._function == "col":
        return origins.get(str(value._value), set())
    if value._function == "struct.field":
        return origins.get(str(value._arguments[1]._value), set())
    if value._function == "str.strip_chars":
        return {text._replace(is_stripped=True) for text in _texts_in(value._arguments[0], origins)}
    kept = value._arguments if value._function in _KEEP_COLLATION else ()
    return {text for one in kept for text in _texts_in(one, origins)}


def _parts(values: Iterable[Expr]) -> Iterator[Expr]:
    for value in values:
        yield value
        yield from _parts(value._arguments)
