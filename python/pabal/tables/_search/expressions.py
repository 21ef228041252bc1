"""Turns a Streams expression into a condition for single records."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal

from pabal import _core
from pabal._rows.column_types import Type, hidden
from pabal.tables._expressions.expr import Expr, NaiveTime, Tree, tree_of
from pabal.tables._search import terms
from pabal.tables._search.terms import VALUE, FilterError, Term, call, constant

_PARTS = {hidden(name): Term(name) for name in ("key", "topic", "partition", "offset", "timestamp")}
_COMPARED = {
    **{name: name for name in ("equal", "not_equal", "less", "less_equal")},
    **{name: name for name in ("greater", "greater_equal")},
    "str.starts_with": "starts_with",
    "str.ends_with": "ends_with",
}
_OPERATORS = {"add": "+", "subtract": "-", "multiply": "*", "divide": "/", "modulo": "%"}
_RENAMED = {
    "and": "all",
    "or": "any",
    "not": "not",
    "is_null": "is_null",
    "fill_null": "fill_null",
    "str.to_lowercase": "lower",
    "str.to_uppercase": "upper",
    "str.len_chars": "length",
    "str.len_bytes": "size",
    "list.len": "length",
}
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_TIME_TEXTS: dict[str, Callable[[int], str]] = {
    "date": lambda days: (_EPOCH + timedelta(days)).date().isoformat(),
    "time": lambda count: (_EPOCH + timedelta(microseconds=count)).time().isoformat(),
    "timestamp": lambda count: (_EPOCH + timedelta(microseconds=count)).isoformat(),
    "duration": lambda count: f"{'-' * (count < 0)}PT{Decimal(abs(count)).scaleb(-6):f}S",
}


def translate(expression: object) -> Term:
    """Return the condition, or raise a `FilterError` that names a part that needs types."""
    if not isinstance(expression, Expr):
        kind = type(expression).__name__
        line = 'topic.read("amount > 100")'
        if type(expression).__module__.startswith("polars."):
            kind, line = "one of Polars", 'where="amount > 100" or topic.read(expression)'
        raise TypeError(
            f"where must be a str or an expression of pabal.streams, not {kind}; write {line}"
        )
    _core.expression_text(expression)  # Checks the depth and the size.
    return _term(tree_of(expression))


def _term(node: Tree) -> Term:
    function = node.function
    given = [one for one in node.arguments if one.function != "option"]
    options = {one.value for one in node.arguments if one.function == "option"}
    if function == "col" and isinstance(node.value, str):
        if node.value in _PARTS or not node.value.startswith(hidden("")):
            return _PARTS.get(node.value) or terms.member(VALUE, node.value)
    elif function == "lit":
        return _constant(node)
    elif function == "header" and isinstance(given[1].value, str):
        return call("header", value=given[1].value)
    elif function == "cast" and node.type is not None and node.type.kind == "text":
        if terms.is_raw(term := _term(given[0])):
            return term
    elif function in _COMPARED:
        return _compared(_COMPARED[function], *given)
    elif function == "is_in":
        sought, *items = map(_term, given)
        return terms.any_of(terms.compare("equal", sought, terms.listed(item)) for item in items)
    elif function == "list.contains":
        return terms.compare("contains", _term(given[0]), terms.listed(_term(given[1])))
    elif function == "is_not_null":
        return call("not", call("is_null", terms.optional(_term(given[0]))))
    elif function in _RENAMED:
        operands = map(_term, given)
        if function.startswith("str.to_"):
            operands = map(terms.plain, operands)
        elif function in ("is_null", "fill_null"):
            operands = map(terms.optional, operands)
        return call(_RENAMED[function], *operands)
    elif function in _OPERATORS:
        return terms.calculate(_OPERATORS[function], *map(_term, given))
    elif function == "negate":
        return terms.calculate("-", constant(0), _term(given[0]))
    elif function == "str.contains" and "literal" in options:
        return _compared("contains", *given)
    elif len(given) == 2 and given[1].function == "lit":
        match function, given[1].value:
            case "str.contains", str(pattern):
                return terms.matches(_term(given[0]), pattern)
            case "struct.field", str(name):
                return terms.member(_term(given[0]), name)
            case "list.get", int(index):
                return terms.item(_term(given[0]), index)
    raise _unsupported(node)


def _compared(function: str, left: Tree, right: Tree) -> Term:
    return terms.compare(function, _term(left), _term(right))


def _constant(node: Tree) -> Term:
    kind = "text" if node.type is None else node.type.kind
    if kind == "decimal":
        return constant(Decimal(str(node.value)))
    if kind in _TIME_TEXTS and isinstance(node.value, int):
        is_naive = isinstance(node.expression, NaiveTime)
        declared = Type("timestamp", form="local") if is_naive else node.type
        return Term("text", (), _TIME_TEXTS[kind](node.value), declared)
    if kind not in ("boolean", "integer", "real", "text", "bytes"):
        raise _unsupported(node)
    return constant(node.value)


def _unsupported(node: Tree) -> FilterError:
    return FilterError(
        f"a search cannot compute {node.expression!r}, because its records have no declared "
        "types: docs/guides/search.md lists the functions that it has"
    )
