"""The fields and headers that a filter names, but that no record has."""

from collections.abc import Callable
from typing import Literal, NamedTuple

from pabal._base.guesses import nearest
from pabal.tables._search.field_paths import Path, paths_into
from pabal.tables._search.terms import VALUE, Term, Word, constant, walk
lazy from pabal._rows.decoding import is_envelope

_POSITIONS = ("partition", "offset", "timestamp")
_MOST_LISTED = 12


class Unseen(NamedTuple):
    """A name that the core has looked for in vain, and some that the records have instead."""

    kind: Literal["field", "header"]
    name: str
    others: list[str]


class AbsentNames:
    """Judges the unseen names of a condition. ``is_declared`` asks the schemas for a field."""

    def __init__(self, condition: Term, is_declared: Callable[[Path], bool]) -> None:
        terms = list(walk(condition))
        self._is_declared = is_declared
        self._paths = paths_into(VALUE, terms)
        self._optional = _names([term for term in terms if term._is_optional])
        self._words = _names([term for term in terms if isinstance(term, Word)])
        self._negated = _names(_matching_if_absent(condition))

    def is_mistake(self, unseen: Unseen) -> bool:
        """Return False if the filter says that the name may be absent, or a schema knows it."""
        if (unseen.kind, unseen.name) in self._optional:
            return False
        paths = (path for path in self._paths if path[-1] == unseen.name)
        return unseen.kind == "header" or not any(map(self._is_declared, paths))

    def causes_matches(self, unseen: Unseen) -> bool:
        """Return whether a record may match because it lacks the name, as for ``state != "a"``."""
        return (unseen.kind, unseen.name) in self._negated

    def describe(self, unseen: Unseen) -> str:
        """Return what is missing, what was probably meant, and how to allow the absence."""
        kind, name, others = unseen
        known = {one.lower(): one for one in (*(_POSITIONS if kind == "field" else ()), *others)}
        text = f"no record that was read has the {kind} {name!r}"
        if near := nearest(name.lower(), known):
            text += f"; did you mean {known[near]!r}?"
        elif kind == "field" and is_envelope(known):
            text += "; unwrap=True filters the rows within these envelopes."
        elif others:
            more = ", ..." * (len(others) > _MOST_LISTED)
            text += f"; they have {', '.join(map(repr, others[:_MOST_LISTED]))}{more}."
        else:
            text += "."
        if (kind, name) in self._words:
            text += f' Put a text in quotes, as in "{name}".'
        return f"{text} If it may be absent, {self._remedy(unseen)}"

    def _remedy(self, unseen: Unseen) -> str:
        for path in self._paths if unseen.kind == "field" else ():
            if path[-1] == unseen.name and str(path[0]).isidentifier():
                return f"write value{''.join(map(_step, path))}, or also compare it with None"
        return "also compare it with None"


def _step(step: str | int) -> str:
    return f".{step}" if str(step).isidentifier() else f"[{step!r}]"


def _names(terms: list[Term]) -> set[tuple[str, str]]:
    return {
        (
            "field" if term._function == "member" else "header",
            term._value if isinstance(term._value, str) else term._value.decode(errors="replace"),
        )
        for term in terms
        if term._function in ("member", "header", "has_header")
    }


def _matching_if_absent(term: Term, *, is_negated: bool = False) -> list[Term]:
    """Return the terms within the comparisons that favour a match if an operand is null."""
    if term._function == "fill_null":
        return [] if term._arguments[1] == constant(is_negated) else list(walk(term))
    is_negated ^= term._function == "not"
    operands = term._arguments if term._function in ("all", "any", "not", "if_field") else ()
    return [one for part in operands for one in _matching_if_absent(part, is_negated=is_negated)]
