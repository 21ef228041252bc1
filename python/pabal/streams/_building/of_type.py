"""Takes the rows of one class from a stream or table of several."""

from pabal._rows.row_types import row_type
from pabal._rows.type_hints import shown
from pabal._rows.unions import classes_of
from pabal.streams._building.node import Node
from pabal.streams._functions import stateless
from pabal.tables._expressions.expr import column


def of_type(node: Node, kind: object) -> Node:
    """Add the steps that keep the rows of a class, or of a smaller union, with its columns."""
    kinds, classes = node.rows.kinds, classes_of(kind)
    if kinds is None:
        raise TypeError(
            f"of_type() needs rows of a union of classes, but those of {node.step.shape.name} are "
            f"of the type {node.rows.name}; call it before the steps that change the columns, or "
            "declare the union again with typed()"
        )
    if not classes or not set(classes) <= set(kinds.classes):
        raise TypeError(f"of_type() takes classes of {kinds.name}, not {shown(kind)}")
    rows = row_type(kind)
    label = f"of_type({rows.name})"
    tags = [tag for each in classes for tag in kinds.tags(kinds.classes.index(each))]
    node = node.then("filter", label, condition=column(kinds.tag).is_in(tags))
    columns = [(field.name, column(field.name)) for field in rows.schema]
    node = node.then("select", label, rows=rows, columns=columns, keeps_others=False)
    # Rows that were stored before their class got a field take the default of its column.
    found = [(field.type, field.default_json) for field in node.step.shape.schema]
    if found != [(field.type, field.default_json) for field in rows.schema]:
        return node.call(stateless.conversion_call(label, node.step.shape.schema, rows))
    return node
