"""Conditions for deletes that were given the fields of their keys as a value, and a mark."""

from dataclasses import replace

from pabal.tables._search.terms import (
    NULL,
    VALUE,
    Term,
    all_of,
    any_of,
    call,
    constant,
    optional,
    paths_in,
)

__all__ = ["DELETE_MARK", "with_marks"]

DELETE_MARK = "pabal.console.delete"  # A header that only a filter sees.
_IS_DELETE = call("is_null", VALUE)
_IS_FILLED = optional(call("has_header", value=DELETE_MARK.encode()))


def with_marks(term: Term) -> Term:
    """Return a condition for which the fields that a filled delete lacks are unknown, as in SQL.

    Otherwise ``city != "Seoul"`` would find the deletes of the rows in Seoul.
    """
    if term == _IS_DELETE:
        return any_of([term, _IS_FILLED])
    term = replace(term, _arguments=tuple(map(with_marks, term._arguments)))
    if term._function == "is_null" and paths_in(term):
        return all_of([term, _unless_filled(constant(True))])
    if term._function == "fill_null" and paths_in(term):
        compared, fallback = term._arguments
        return call("fill_null", compared, _unless_filled(fallback))
    return term


def _unless_filled(condition: Term) -> Term:
    """Return a condition that is null for a filled delete."""
    return any_of([all_of([_IS_FILLED, NULL]), all_of([call("not", _IS_FILLED), condition])])
