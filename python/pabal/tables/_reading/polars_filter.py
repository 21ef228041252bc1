"""Chooses rows with an expression of Polars, and lets the core drop records before that."""

import json
import math
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from pabal import _core
from pabal._base.libraries import library
from pabal.tables._reading.decoding import RowDecoder
from pabal.tables._reading.scan import Scan
from pabal.tables._search.terms import NULL, Term, call, compare, constant

if TYPE_CHECKING:
    import polars

_COMPARISONS = {
    "Eq": "equal",
    "NotEq": "not_equal",
    "Lt": "less",
    "LtEq": "less_equal",
    "Gt": "greater",
    "GtEq": "greater_equal",
}
_MOST_DEPTH = 32


def restrict(scan: Scan, positions: "polars.DataFrame") -> None:
    """Restrict a scan to the records with these values of ``partition`` and ``offset``."""
    scan.offsets = _core.OffsetSet(dict(positions.group_by("partition").agg("offset").iter_rows()))


def within_limit(
    scan: Scan, positions: "polars.DataFrame", matches: "polars.Series"
) -> "polars.Series":
    """Return which matches are within the limit, which counts in the order of `Scan.rows`."""
    restrict(scan, positions.filter(matches))
    sizes: list[int] = []
    for batch in scan.batches(RowDecoder({}), partial(sum, sizes)):
        sizes += [len(batch)]
    offsets = positions["offset"]
    stops = positions["partition"].replace_strict(scan.rest, default=0, return_dtype=offsets.dtype)
    return matches & (offsets < stops)


def precondition(predicate: "polars.Expr", term_of: Callable[[str], Term | None]) -> Term | None:
    """Return a condition that all matches meet, made of the comparisons with plain constants.

    Polars still judges what is left, so a part that is not understood only costs time.
    """

    def translated(node: Any, depth: int) -> Term:
        match node["BinaryExpr"] if "BinaryExpr" in node and depth < _MOST_DEPTH else None:
            case {"left": left, "op": "And" | "Or" as joint, "right": right}:
                parts = [translated(left, depth + 1), translated(right, depth + 1)]
                is_useless = parts.count(NULL) > (joint == "And")
                return NULL if is_useless else call("all" if joint == "And" else "any", *parts)
            case {"left": {"Column": name}, "op": sign, "right": {"Literal": {"Scalar": scalar}}}:
                if sign in _COMPARISONS and (column := term_of(name)):
                    return _compared(_COMPARISONS[sign], column, scalar)
        return NULL

    try:
        condition = translated(json.loads(predicate.meta.serialize(format="json")), 0)
    except library("polars", "polars").exceptions.PolarsError, RecursionError:
        return None  # It calls Python, for example.
    return None if condition is NULL else call("maybe", condition)


def _compared(function: str, column: Term, scalar: object) -> Term:
    match scalar:
        case {"Int64": int(number)} | {"Int32": int(number)}:
            return _with_number(function, column, number)
        case {"String": str(text)} if function == "equal":
            return compare(function, column, constant(text))
        case {"Float64": float(real)} if function.startswith(("less", "greater")):
            # The core compares digits, which Polars sees rounded.
            wider = math.nextafter(real, math.inf if "less" in function else -math.inf)
            return _with_number(function, column, wider)
    return NULL


def _with_number(function: str, column: Term, number: float) -> Term:
    """For Polars, NaN is greater than any number. For the core, it is neither less nor greater."""
    if opposite := {"greater": "less_equal", "greater_equal": "less"}.get(function):
        return call("not", compare(opposite, column, constant(number)))
    return compare(function, column, constant(number))
