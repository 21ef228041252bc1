"""A place in a program at which further steps can be added."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Protocol

from pabal._base.arguments import text, topic_name
from pabal._rows.column_types import hidden
from pabal._rows.row_types import RowType, untyped
from pabal.errors import InvalidTopicError
from pabal.streams._building.steps import Step, Steps
from pabal.tables._expressions.expr import Expr, IntoExpr, column
from pabal.tables._expressions.functions import record
from pabal.tables._expressions.outputs import named_expressions
lazy from pabal import _core
lazy from pabal._rows.column_types import Format
lazy from pabal.streams._failures import OnError
lazy from pabal.streams._functions.keyed import KeyedCall
lazy from pabal.streams._functions.stateless import Call
lazy from pabal.streams._live.clients import Servers

Columns = Sequence[tuple[str, Expr]]
Exprs = IntoExpr | Iterable[IntoExpr]
Row = dict[str, Any]

# The steps that yield rows of the type that they get.
_KEEP_TYPE = frozenset(("filter", "merge", "with_key", "call", "to_stream", "unique", "table"))


class Program(Protocol):
    """What the modules below `Streams` need of it."""

    id: str
    dead_letters: str | None
    on_error: OnError | None
    on_drop: OnError | None
    servers: Servers | None
    _letters_on_cluster: str | None
    _steps: Steps
    _source_types: dict[str, RowType]
    _started_with: dict[str, Any]

    def _plan(
        self,
        steps: Mapping[Step, list[int]],
        on_failure: Callable[[_core.Failure], bool],
        catalog: Any = None,
    ) -> _core.Plan: ...
    def _stream(self, node: Node) -> Any: ...
    def _table(self, node: Node) -> Any: ...


@dataclass(frozen=True)
class Node:
    """A step, with what only Python knows about its rows: their class and their format."""

    program: Program
    step: Step
    rows: RowType
    format: Format
    # The right side's copies of the columns that a join of tables has compared, such as
    # "shop_right". Results lack them, but programs of format 8 write them, and may name them.
    copies: frozenset[str] = frozenset()

    @property
    def names(self) -> list[str]:
        """The names of the columns."""
        return list(self.step.names)

    def then(
        self,
        kind: str,
        label: str,
        *others: Node,
        name: str | None = None,
        call: Call | KeyedCall | None = None,
        rows: RowType | None = None,
        **options: object,
    ) -> Node:
        """Check and add a step that reads this one and ``others``, and yields ``rows``."""
        if any(other.program is not self.program for other in others):
            raise ValueError(
                f"{label} combines two programs; take both inputs from the same pabal.Streams"
            )
        first = self.with_joined_key() if _reads_key([*options.values()]) else self
        inputs = tuple(node.step for node in (first, *others))
        state = "" if name is None else checked_name(name, "name")
        step = self.program._steps.add(Step(kind, label, inputs, options, state, call))
        if rows is not None:
            return Node(self.program, step, rows, rows.format)
        schema = step.shape.schema
        copies = self.copies.union(*(node.copies for node in others)).intersection(step.names)
        if kind in _KEEP_TYPE and schema == self.step.shape.schema:
            return Node(self.program, step, self.rows, self.format, copies)
        is_one_value = [field.name for field in schema] == ["value"]
        rows = untyped(schema, self.rows.applied.union(*(node.rows.applied for node in others)))
        copies = frozenset() if kind == "aggregate" else copies
        return Node(self.program, step, rows, self.format if is_one_value else "json", copies)

    def select(self, verb: str, columns: Columns, *, keeps_others: bool = False) -> Node:
        """Add a step that computes columns."""
        label = labelled(verb, (name for name, _ in columns))
        return self.then("select", label, columns=columns, keeps_others=keeps_others)

    def without(self, names: Collection[str]) -> Node:
        """Add a step that drops columns. Unlike `select`, it would pass a new field on."""
        kept = [(name, column(name)) for name in self.names if name not in names]
        return self.then("select", labelled("drop", names), columns=kept, keeps_others=False)

    def call(self, call: Call, *, serializes: bool = False, yields_many: bool = False) -> Node:
        """Add a step that calls a function, perhaps the one that makes the values of a sink."""
        options: dict[str, Any] = {"serializes": serializes, "yields_many": yields_many}
        return self.then("call", call.label, call=call, rows=call.result, **options)

    def with_joined_key(self) -> Node:
        """Return these rows for a step that goes by their key; see full_joins.py."""
        return replace(self, step=self.program._steps.with_joined_key(self.step))

    def without_copies(self) -> Node:
        """Return these rows as a result has them."""
        return self.without(sorted(self.copies)) if self.copies else self

    def ending(self, make: Callable[[Node], Node]) -> Node:
        """Keep the sink or the table that ``make`` adds to these rows."""
        end = make(self).keep()
        if self.copies:
            self.program._steps.without_copies[end.step] = make(self.without_copies()).step
        return end

    def keep(self) -> Node:
        """Keep the step in the program, even if no other step reads it."""
        self.program._steps.add_end(self.step)
        return self


def _reads_key(option: object) -> bool:
    if isinstance(option, Expr):
        is_key = (option._function, option._value) == ("col", hidden("key"))
        return is_key or _reads_key(option._arguments)
    return isinstance(option, list | tuple) and any(map(_reads_key, option))


def labelled(verb: str, arguments: Iterable[str], most: int = 60) -> str:
    """Return the name of a step in errors and plans, such as ``select(id, amount)``."""
    listed = ", ".join(arguments)
    return f"{verb}({listed if len(listed) <= most else listed[: most - 3] + '...'})"


def key_of(*exprs: Exprs, **named: IntoExpr) -> Columns:
    """Return the columns of a key; by default the key that the record has."""
    for given in (*exprs, *named.values()):
        if callable(given):
            raise TypeError(
                "a key is made of columns or expressions, not of a function; "
                "compute a column with map first"
            )
    return named_expressions(*exprs, **named) or [("key", record.key_bytes)]


def checked_name(name: object, what: str) -> str:
    """Return ``name`` if it can be a part of the names of topics."""
    try:
        return topic_name(text(name, what))
    except InvalidTopicError:
        raise ValueError(
            f"invalid {what} {name!r}: it names topics, so use letters, digits, '.', '_' and '-'"
        ) from None


def legal_name(name: str) -> str:
    """Return a name that the engine has derived as it stands in the names of topics."""
    return re.sub(r"[^A-Za-z0-9._-]", "_", name)


def late_topic(late: str | None) -> str:
    """Return the argument ``late`` as the engine takes it."""
    return "" if late is None else topic_name(late)
