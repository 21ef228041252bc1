"""Finds the columns of each source on which the results of a program depend."""

from collections import defaultdict
from collections.abc import Mapping

from pabal._rows.column_types import hidden
from pabal.streams._building.lineage import columns_in, right_name
from pabal.streams._building.steps import Step
from pabal.tables._expressions.expr import Expr, column

__all__ = ["KEEP_VALUES", "KEY", "ROW", "columns_in", "used_columns", "whole"]

KEY = hidden("key")  # Among the used columns, it stands for the record's key.
ROW = hidden("row")  # It stands for any column that the rows may gain.
_PASS_COLUMNS_ON = ("filter", "explode", "with_key", "to_stream", "unique", "merge", "table")
KEEP_VALUES = ("implode", "top_k_by", "bottom_k_by", "min_by", "max_by")

_Path = tuple[str, ...]  # A column, and fields within it or within its items.


def used_columns(steps: Mapping[Step, list[int]]) -> list[frozenset[str]]:
    """Return for each of `Steps.ordered` the columns that matter. In doubt, a column does."""
    listed = list(steps)
    used: defaultdict[Step, set[_Path]] = defaultdict(set)
    for step in reversed(listed):
        inputs = [listed[index] for index in steps[step]]
        is_named_result = step.kind == "table" and inputs[0].kind != "source"
        if step not in used or is_named_result:
            used[step] = {(name,) for name in (*step.names, ROW)}
        for side, earlier in enumerate(inputs):
            used[earlier] |= _read(step, side, used[step])
    return [
        frozenset(path[0] for path in used[step] | _in_options(step, "time"))
        | {whole(name) for name, *fields in used[step] if not fields}
        for step in listed
    ]


def whole(name: str) -> str:
    """Return what stands among the used columns for one of which every digit and field matters."""
    return hidden(f"whole {name}")


def _paths_in(value: Expr, *fields: str) -> set[_Path]:
    """Return what an expression reads, or only a field within its result."""
    function, arguments = value._function, value._arguments
    if function == "col":
        return {(str(value._value), *fields)}
    if function == "struct.field":
        return _paths_in(arguments[0], str(arguments[1]._value), *fields)
    if function == "struct" and fields:
        members = (field._arguments[0] for field in arguments if field._value == fields[0])
        return {path for member in members for path in _paths_in(member, *fields[1:])}
    return {path for argument in arguments for path in _paths_in(argument)}


def _read(step: Step, side: int, wanted: set[_Path]) -> set[_Path]:
    """Return what a step needs of an input in order to yield what is wanted."""
    if step.kind == "select":
        computed = dict(step.options["columns"])
        if step.label.startswith("select"):  # Not `drop` or `rename`, which also list the columns.
            wanted = wanted - {(ROW,)}
        of_record = {(name,) for name in computed.keys() - step.names}
        values = ((computed.get(name, column(name)), rest) for name, *rest in wanted | of_record)
        return {path for value, rest in values for path in _paths_in(value, *rest)}
    own = _in_options(step, *(["right_key"] if side else ["condition", "key", "left_key"]))
    if step.kind == "aggregate" and step.call is None:
        for output in step.options["aggregations"]:
            if output.function in KEEP_VALUES and output.argument._function == "struct":
                value, *order = (member._arguments[0] for member in output.argument._arguments)
                inner = (rest for name, *rest in wanted if name == output.name)
                own.update(*(_paths_in(value, *rest) for rest in inner))
                own.update(*map(_paths_in, order))
            elif output.argument is not None:
                own |= _paths_in(output.argument)
        return own
    if step.kind.startswith("join"):
        checks = (check for check in step.options.get("checks", ()) if check.side == side)
        own.update(*(_paths_in(part) for check in checks for _, part in check.columns))
        if (ROW,) in wanted and not (side and step.names == step.inputs[0].names):
            own.add((ROW,))
        wanted = wanted - {(ROW,)}
        left = {path for path in wanted if path[0] in step.inputs[0].names}
        suffix = step.options["suffix"]
        right = {(right_name(step.inputs, suffix, name), *rest) for name, *rest in wanted - left}
        return own | (right if side else left)
    if step.kind == "explode":  # It needs the list, but no field of its items.
        own.add((step.options["column"], ""))
    if step.kind in _PASS_COLUMNS_ON:
        return wanted | own
    return {(name,) for name in (*step.inputs[side].names, ROW)} | ({(KEY,)} & (wanted | own))


def _in_options(step: Step, *names: str) -> set[_Path]:
    expressions: list[Expr] = []
    for option in map(step.options.get, names):
        if isinstance(option, Expr):
            expressions.append(option)
        elif option is not None:
            expressions += (expression for _, expression in option)
    return {path for expression in expressions for path in _paths_in(expression)}
