"""Traces the columns and the key of a step back to the values that they are copies of.

Names do not tell whether a column holds the key, because steps rename and overwrite columns. Equal
origins prove it.
"""

from typing import Any, NamedTuple

from pabal._rows.column_types import hidden
from pabal.streams._building.node import Columns
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import Expr, column
from pabal.tables._expressions.functions import record

CHANGE_KEY = ("with_key", "aggregate", "process", "join_table", "join_streams")
_PICK_A_VALUE = ("first", "last", "min", "max")
_MAKE_NO_NULLS = ("add", "subtract", "multiply", "dt.", "str.slice", "str.to_lower", "str.to_upper")


class Origin(NamedTuple):
    """A column of the step that reads or makes it, or an expression over a step's rows."""

    step: Step
    name: str
    is_computed: bool = False
    # The casts, and the steps that have taken the value from another row.
    detours: tuple[object, ...] = ()
    reads: frozenset[str] = frozenset()  # The columns of the step that the expression reads.
    # It is null only where one of these columns of the step is; None if that is not known.
    null_with: frozenset[str] | None = None

    def through(self, *detours: object) -> Origin:
        """Return the origin of a value that need not equal this one any more."""
        return self._replace(detours=(*self.detours, *detours))


def origin_of(step: Step, value: Expr, *fields: str) -> Origin:
    """Return the origin of a value in the rows of a step, or that of a field within it."""
    function, arguments, name = value._function, value._arguments, str(value._value)
    if function == "struct.field":
        return origin_of(step, arguments[0], str(arguments[1]._value), *fields)
    for member in arguments if function == "struct" else ():
        if (member._value,) == fields[:1]:
            return origin_of(step, member._arguments[0], *fields[1:])
    if function == "cast" and not fields:
        origin = origin_of(step, arguments[0])
        return origin if _keeps_spelling(step, value) else origin.through(repr(value))
    if function == "col" and name == hidden("key") and len(key := key_origins(step)) == 1:
        return key[0]
    if function != "col" or name not in step.names:
        reads, null_with = frozenset(columns_in(value)), None if fields else _null_with(value)
        return Origin(step, ".".join([repr(value), *fields]), True, (), reads, null_with)
    if step.kind == "aggregate":
        return _in_aggregate(step, name, fields)
    if step.kind in ("source", "merge") or (step.call and step.call.result):
        return Origin(step, ".".join([name, *fields]))
    if step.kind.startswith("join") and name not in step.inputs[0].names:
        return _on_the_right(step, name, fields)
    copied = dict(step.options.get("columns", ())).get(name, value)
    origin = origin_of(step.inputs[0], copied, *fields)
    # Where a full join has no left row, it fills in only the columns with the names of the key.
    may_lack = step.options.get("how") == "full" and name not in (p.name for p in step.shape.key)
    return origin.through(step) if may_lack or step.options.get("column") == name else origin


def key_origins(step: Step) -> list[Origin]:
    """Return the origin of each part of a step's key."""
    names, key = [part.name for part in step.shape.key] or ["key"], key_option(step)
    if step.kind == "source" and (step.options["names_key"] or names != ["key"]):
        return [Origin(step, name) for name in names]
    if step.kind in ("source", "merge"):
        is_union = step.kind == "merge" and step.shape.is_table
        return [Origin(step, hidden(name), is_union) for name in names]
    if step.kind in CHANGE_KEY and not is_record_key(key):
        return [origin_of(step.inputs[0], part) for _, part in key]
    has_index = step.kind == "explode" and step.shape.is_table
    return key_origins(step.inputs[0]) + [Origin(step, names[-1], is_computed=True)] * has_index


def may_be_null(origin: Origin) -> bool:
    """Return False if the program shows that a value is never null."""
    step = origin.step
    for detour in origin.detours:
        if not (isinstance(detour, Step) and detour.options.get("how") == "inner"):
            return True
    if origin.null_with is not None:
        return any(may_be_null(origin_of(step, column(name))) for name in origin.null_with)
    if step.kind == "source" and (
        origin.name.startswith(hidden("")) or origin in key_origins(step)
    ):
        return False
    is_decoded = step.kind == "source" or step.call
    return not (
        is_decoded and any(f.is_required for f in step.shape.schema if f.name == origin.name)
    )


def _null_with(value: Expr) -> frozenset[str] | None:
    function, arguments = value._function, value._arguments
    if function == "col" and not str(value._value).startswith(hidden("")):
        return frozenset({str(value._value)})
    if function in ("col", "lit"):
        return None if value._value is None else frozenset()
    if function == "fill_null":
        return _null_with(arguments[-1])
    parts = [part for part in map(_null_with, arguments) if part is not None]
    is_known = function.startswith(_MAKE_NO_NULLS) and len(parts) == len(arguments)
    return frozenset().union(*parts) if is_known else None


def columns_in(expression: Expr) -> set[str]:
    """Return the columns that an expression reads, including those of the record."""
    if expression._function == "col":
        return {str(expression._value)}
    return {name for argument in expression._arguments for name in columns_in(argument)}


def key_option(step: Step) -> Any:
    """Return the key that a step computes from its first input, if any."""
    return step.options.get("left_key") or step.options.get("key")


def is_record_key(key: Columns) -> bool:
    """Return whether a key is the one that the record has."""
    return [repr(part) for _, part in key] in ([repr(record.key)], [repr(record.key_bytes)])


def right_name(inputs: tuple[Step, ...], suffix: str, name: str) -> str:
    """Return the name that a column of a join has in its right input."""
    left, right = (side.names for side in inputs)
    own = name.removesuffix(suffix) if name in left or name not in right else name
    return own if own in right or own == name else right_name(inputs, suffix, own)


def _keeps_spelling(step: Step, cast: Expr) -> bool:
    """Whether a key that is made of a cast has the bytes of one that is made of its argument."""
    old, new = step.type_of(cast._arguments[0]), step.type_of(cast)
    kinds = ("integer", "text", "decimal") if len(step.shape.key) < 2 else ("integer",)
    is_number = old.kind == "integer" and new.kind in kinds
    return old == new or is_number or is_record_key([("", cast._arguments[0])])


def _in_aggregate(step: Step, name: str, fields: tuple[str, ...]) -> Origin:
    if (part := dict(step.options["key"]).get(name)) is not None:
        return origin_of(step.inputs[0], part, *fields)
    for aggregation in step.options["aggregations"]:
        if aggregation.name == name and aggregation.function in _PICK_A_VALUE:
            origin = origin_of(step.inputs[0], aggregation.argument, *fields)
            return origin if origin in key_origins(step) else origin.through(step, name)
    return Origin(step, ".".join([name, *fields]), is_computed=True)


def _on_the_right(join: Step, name: str, fields: tuple[str, ...]) -> Origin:
    left, right = join.inputs
    own = right_name(join.inputs, join.options["suffix"], name)
    origin, key = origin_of(right, column(own), *fields), key_origins(right)
    if join.options["how"] == "inner" and join.kind != "join_streams" and origin in key:
        equal = [origin_of(left, part) for _, part in key_option(join) or ()] or key_origins(left)
        if len(equal) == len(key):
            return equal[key.index(origin)]
    return origin.through(join)._replace(is_computed=True)
