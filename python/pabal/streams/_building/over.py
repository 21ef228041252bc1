"""Turns the parts of expressions that see other rows, such as ``cum_sum``, into steps with state.

Each becomes aggregates over a frame of rows. A step of the kind "over" appends those to its rows,
and the rest of the expression reads them as columns.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from pabal.streams._building.node import Columns, Node, labelled
from pabal.streams._building.steps import Step
from pabal.streams._building.table_steps import with_aggregates
from pabal.tables._expressions.expr import Expr, call, column, literal
from pabal.tables._expressions.functions import record
from pabal.tables._expressions.outputs import (
    Aggregation,
    aggregation,
    is_aggregate,
    options_of,
    output_name,
    without_filters,
)
from pabal.tables._expressions.windows import tumbling

Frame = Mapping[str, Any]  # The options of a step that say which rows its aggregates see.

_SO_FAR: Frame = {"window": None}
_WHOLE_TABLE: Frame = {"window": "table"}
# The results of one window have the same time, so the shortest window holds them all.
_SAME_TIME: Frame = tumbling(0.001).options()
_KEEP_ROWS = ("filter", "with_key", "unique", "over", "join_table", "explode")


@dataclass(frozen=True)
class _Scope:
    """What `Expr.over` and `Expr.rolling` say about the expression within them."""

    key: Columns = (("all", literal(0)),)
    frame: Frame | None = None
    grace: int | None = None
    name: str | None = None
    is_over: bool = False

    @property
    def waits(self) -> bool:
        return (self.frame or {}).get("window") in ("tumbling", "sliding")


@dataclass
class _Part:
    """A step. It comes after the steps of lower depths, whose results its arguments may read."""

    scope: _Scope
    depth: int
    aggregations: dict[str, Aggregation] = field(default_factory=dict)

    def rank(self) -> tuple[int, bool, str]:
        """Steps that wait come last, because they change the order of the rows."""
        return self.depth, self.scope.waits, repr((self.scope.key, self.scope.frame))


def with_other_rows(node: Node, columns: Columns) -> tuple[Node, Columns]:
    """Add the steps that ``columns`` need, and return the last with the rest of each column."""
    parts = _Parts(node.step)
    for _, expression in columns:
        repr(expression)  # Refuses a tree that is too deep for the recursion below.
    lowered = [(name, parts.lowered(one, _Scope())) for name, one in columns]
    ordered = sorted(parts.found.values(), key=_Part.rank)
    for part in ordered:
        scope = part.scope
        if scope.frame is _WHOLE_TABLE:
            name = scope.name and f"{scope.name}-{part.depth}"
            node = with_aggregates(node, scope.key, [*part.aggregations.values()], name)
            continue
        options = {"grace": scope.grace or 0, "late_topic": "", **(scope.frame or {})}
        node = node.then(
            "over",
            labelled("over", (name for name, _ in scope.key)),
            name=scope.name,
            key=scope.key,
            aggregations=list(part.aggregations.values()),
            emits_updates=False,
            ttl=None,
            lacks_grace=scope.waits and scope.grace is None,
            **options,
        )
    return node, lowered if ordered else columns


class _Parts:
    """Collects the aggregates of some expressions, by the steps that compute them."""

    def __init__(self, step: Step) -> None:
        self._step = step
        self.found: dict[str, _Part] = {}

    def lowered(self, expression: Expr, scope: _Scope) -> Expr:
        """Return an expression that reads the results of the steps instead of other rows."""
        function, arguments = expression._function, expression._arguments
        if function == "over":
            return self.lowered(arguments[0], self._over(expression, scope))
        if function == "rolling":
            self._require_event_time(arguments[1])
            if scope.frame is not None:
                raise TypeError(f"{expression!r} has its own period, so it takes no window=")
            return self.lowered(arguments[0], replace(scope, frame=options_of(expression)))
        if is_aggregate(expression) and scope.frame is not None:
            return self._aggregated(without_filters(expression), scope)
        if is_aggregate(expression) and self._step.shape.is_table and not scope.is_over:
            return self.lowered(expression.over(), scope)
        if is_aggregate(expression) and scope.is_over:
            raise TypeError(
                f"{expression!r} needs all rows of its key, but a stream has no end; give over() a "
                "window=, or use cum_sum, cum_max or the like for the rows so far"
            )
        rest = self._of_arguments(expression, scope)
        if (framed := _as_aggregates(rest)) is None:
            return rest
        if scope.frame is _WHOLE_TABLE:
            raise ValueError(
                f"{expression!r} needs a stream, because a table's rows have no order; call "
                "to_stream() first"
            )
        if scope.frame is not None:
            raise TypeError(
                f"{expression!r} goes by the rows so far, and cannot be computed for a window; "
                "only aggregates such as sum can"
            )
        if _has_filter(rest):
            raise TypeError(f"{expression!r} needs a value for each row; filter the stream instead")
        if scope.grace:
            raise ValueError(f"grace= is for windows of time, but {expression!r} waits for no row")
        return self.lowered(framed[0], replace(scope, frame=framed[1]))

    def _of_arguments(self, expression: Expr, scope: _Scope) -> Expr:
        return expression._with_arguments(self.lowered(one, scope) for one in expression._arguments)

    def _aggregated(self, expression: Expr, scope: _Scope) -> Expr:
        if not is_aggregate(expression):  # A filter has made several of it.
            return self._of_arguments(expression, scope)
        aggregate = self._of_arguments(expression, replace(scope, frame=None, grace=None))
        depth, name = self._depth_of(aggregate), f"{aggregate!r} over {_place(scope)}"
        part = self.found.setdefault(repr((scope, depth)), _Part(scope, depth))
        while any(name in other.aggregations for other in self.found.values() if other is not part):
            name += "'"  # Only their grace or name differs.
        part.aggregations[name] = aggregation(name, aggregate)
        return column(name)

    def _depth_of(self, expression: Expr) -> int:
        """Return how many steps in a row come before one that computes this."""
        read = (part for part in self.found.values() if expression._value in part.aggregations)
        depths = [part.depth + 1 for part in read] if expression._function == "col" else []
        return max([*depths, *map(self._depth_of, expression._arguments)], default=0)

    def _over(self, over: Expr, outer: _Scope) -> _Scope:
        if outer.is_over:
            raise TypeError(f"{over!r} is within another over(); compute it in an earlier step")
        options = options_of(over)
        keys = [one for one in over._arguments[1:] if one._function != "option"]
        grace, name = options.pop("grace", None), options.pop("name", None)
        frame = options or (_SAME_TIME if any(map(self._is_window_bound, keys)) else None)
        if self._step.shape.is_table and not options and not grace:
            frame = _WHOLE_TABLE
        key = tuple((output_name(one), one) for one in keys) or outer.key
        return _Scope(key, frame, grace, name, is_over=True)

    def _is_window_bound(self, key: Expr) -> bool:
        step, name = _origin(self._step, key)
        is_fixed = step.options.get("window") in ("tumbling", "hopping")
        is_final = step.kind == "aggregate" and is_fixed and not step.options["emits_updates"]
        return is_final and name in ("window_start", "window_end")

    def _require_event_time(self, index: Expr) -> None:
        step, name = _origin(self._step, index)
        time = step.options.get("time") if step.kind == "source" else None
        if name is not None and time is not None and repr(time) == repr(column(name)):
            return
        if name != record.timestamp._value:
            raise ValueError(
                f"a rolling window goes by the event time, which {index!r} is not; use "
                "record.timestamp, or name the column as time= of the source"
            )


def _as_aggregates(expression: Expr) -> tuple[Expr, Frame] | None:
    """Return a function of earlier rows as aggregates, with the rows that those see."""
    function, arguments = expression._function, expression._arguments
    if function == "forward_fill":
        return call("last_non_null", arguments[0]), _SO_FAR
    if function == "cum_count":
        return arguments[0].count(), _SO_FAR
    if function.startswith("cum_"):
        total = call(function.removeprefix("cum_"), arguments[0])
        return call("when", arguments[0].is_not_null(), total), _SO_FAR
    if function == "shift":
        value, distance, fill = arguments
        is_full = Expr("len", name="len") > distance
        return call("when", is_full, value.first(), fill), _last_rows(distance, 1)
    if function.startswith("rolling_"):
        value, size, least = arguments
        result = call(function.removeprefix("rolling_"), value)
        return call("when", value.count() >= least, result), _last_rows(size, 0)
    return None


def _has_filter(expression: Expr) -> bool:
    return expression._function == "filter" or any(map(_has_filter, expression._arguments))


def _last_rows(count: Expr, more: int) -> Frame:
    assert isinstance(count._value, int)
    return {"window": "rows", "row_count": count._value + more}


def _place(scope: _Scope) -> str:
    """Return what tells the results of two steps apart. State is tagged with it."""
    frame = (f"{option}={value}" for option, value in (scope.frame or {}).items() if value)
    return ", ".join([*(repr(one) for _, one in scope.key), *frame])


def _origin(step: Step, expression: Expr) -> tuple[Step, str | None]:
    """Follow a column back to the step that has made it, and return its name there."""
    while expression._function == "col":
        name = str(expression._value)
        if step.kind == "select":
            expression = dict(step.options["columns"]).get(name, expression)
        elif step.kind not in _KEEP_ROWS:
            return step, name
        step = step.inputs[0]
    return step, None
