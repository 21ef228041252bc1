"""The types of a result's columns, with what the engine does not know about those it passes on."""

from pabal._rows.column_types import NULL, Columns, Type, list_of, structure_of
from pabal._rows.layout import TYPES, Layout
from pabal.streams._building.lineage import right_name
from pabal.streams._building.steps import Step
from pabal.streams._building.used_columns import KEEP_VALUES
from pabal.tables._expressions.expr import Expr

_COMPUTING = ("aggregate", "call", "over", "process")  # They may put any value under an old name.


def detailed_types(step: Step) -> str:
    """Return the header TYPES for the rows of a step; empty if the names of their types suffice."""
    layout = Layout(_columns_of(step, {}), is_complete=True)
    return (dict(layout.headers()).get(TYPES) or b"").decode()


def _columns_of(step: Step, known: dict[Step, Columns]) -> Columns:
    """Return the columns of a step. A copy of a topic's column has the type that it has there."""
    if step not in known:
        inputs = [_with_values(earlier, _columns_of(earlier, known)) for earlier in step.inputs]
        if inferred := step.options.get("inferred"):
            inputs = [inferred.type.columns]
        copied, own = _copied(step, inputs), Type("structure", step.shape.schema).columns
        known[step] = {
            name: copied[name] if name in copied and copied[name].plain == kind else kind
            for name, kind in own.items()
        }
    return known[step]


def _with_values(step: Step, columns: Columns) -> Columns:
    """Leave out the columns that a step sets to null, which fit any type in a merge."""
    computed = step.options.get("columns") or ()
    nulls = {name for name, value in computed if (value._function, value._value) == ("lit", None)}
    return {name: kind for name, kind in columns.items() if name not in nulls}


def _copied(step: Step, inputs: list[Columns]) -> Columns:
    """Return the types that the columns of a step have in its inputs, if they are copies."""
    copied, options = Columns(), step.options
    for name in () if step.kind in _COMPUTING else step.names:
        kinds = {earlier[name] for earlier in inputs if name in earlier}
        if step.kind.startswith("join") and name not in step.inputs[0].names:
            kinds = {inputs[1].get(right_name(step.inputs, options["suffix"], name), NULL)}
        if len(kinds) == 1:
            kind = kinds.pop()
            is_item = step.kind == "explode" and name == options["column"]
            copied[name] = kind.item if is_item else kind
    for name, value in options.get("key" if step.kind == "aggregate" else "columns") or ():
        copied[name] = _type_of(value, inputs[0])
    for output in options.get("aggregations", ()) if step.kind == "aggregate" else ():
        if output.function in KEEP_VALUES and output.argument._function == "struct":
            kind = _type_of(output.argument, inputs[0]).fields[0].type  # The others order it.
            copied[output.name] = kind if output.function in ("min_by", "max_by") else list_of(kind)
    return copied


def _type_of(value: Expr, columns: Columns) -> Type:
    """Return the type of a copy, also in a structure, in which joins and ranks pack their rows."""
    function, arguments = value._function, value._arguments
    if function == "struct":
        members = {str(field._value): field._arguments[0] for field in arguments}
        return structure_of({name: _type_of(member, columns) for name, member in members.items()})
    if function == "struct.field":
        return _type_of(arguments[0], columns).columns.get(str(arguments[1]._value), NULL)
    return columns.get(str(value._value), NULL) if function == "col" else NULL
