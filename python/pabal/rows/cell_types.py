"""Finds the type of a CSV column from all its cells, and writes them as JSON.

A column has a type only if every cell has the same spelling of it. Otherwise it is text, which
changes nothing: so ``00501`` keeps its zeros, and ``01/02/2024`` is not guessed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import date
from json.encoder import encode_basestring

from pabal.rows.json_values import ExactNumber
from pabal.rows.type_names import INT64, is_real

__all__ = ["Column", "is_value"]

_SPACES = " '\N{NO-BREAK SPACE}\N{NARROW NO-BREAK SPACE}\N{RIGHT SINGLE QUOTATION MARK}"
_WHOLE = r"(?:0|[1-9]\d*)"
_CLOCK = r"[T ](?P<hour>[01]?\d|2[0-3])(?P<minute>:[0-5]\d)(?P<second>:[0-5]\d(?:\.\d{1,6})?)?"
_TIMES = {
    "date": "",
    "timestamp": f"(?:{_CLOCK})?",
    "timestamptz": _CLOCK + r"(?P<zone>Z|[+-](?:[01]\d|2[0-3]):[0-5]\d)",
}
_DAYS = {
    "": r"(?P<year>\d{4})[-/](?P<month>\d\d?)[-/](?P<day>\d\d?)",
    "dmy": r"(?P<day>\d\d?)[-/.](?P<month>\d\d?)[-/.](?P<year>\d{4})",
    "mdy": r"(?P<month>\d\d?)[-/](?P<day>\d\d?)[-/](?P<year>\d{4})",
}
# What a reader would take for a number or a date, perhaps with a unit or the name of a month.
_FIGURE = re.compile(r"\W{0,2}\d[\W\d]*\w{0,3}|(\d+\W+\w{3,9}|\w{3,9} \d\d?,)\W\d{2,4}")
_FAMILIES = {"int": "number", "flo": "number", "dec": "number", "dat": "time", "tim": "time"}


@dataclass(frozen=True)
class _Spelling:
    """One way to write the values of a type."""

    kind: str
    fits: Callable[[str], object]
    standard: Callable[[str], str]  # Returns a cell as change records spell it.
    convention: str = ""  # The decimal mark or the order of dates that it assumes.
    is_doubtful: bool = False  # Whether its cells could as well mean something else.


def _integer(pattern: str, standard: Callable[[str], str], mark: str = "") -> _Spelling:
    matches = re.compile(pattern, re.ASCII).fullmatch

    def fits(cell: str) -> object:
        return matches(cell) and (
            len(cell) < 19 or (len(cell) < 27 and int(standard(cell)) in INT64)
        )

    return _Spelling("int64", fits, standard, mark, is_doubtful=bool(mark))


def _fractions(pattern: str, standard: Callable[[str], str], mark: str) -> list[_Spelling]:
    matches = re.compile(pattern + r"(?:[eE][-+]\d{1,3})?", re.ASCII).fullmatch

    def is_float(cell: str) -> object:
        is_short = len(cell) < 16 and "e" not in cell.lower()
        return matches(cell) and (is_short or is_real(ExactNumber(standard(cell))))

    return [
        _Spelling("float64", is_float, standard, mark),
        _Spelling("decimal", matches, standard, mark),
    ]


def _grouped(mark: str, separator: str) -> list[_Spelling]:
    table = str.maketrans(mark + "\N{MINUS SIGN}", ".-", separator + _SPACES)
    whole = rf"[-\N{{MINUS SIGN}}]?(?:{_WHOLE}|[1-9]\d{{0,2}}(?:[{separator}{_SPACES}]\d{{3}})+)"

    def standard(cell: str) -> str:
        return cell.translate(table)

    return [
        _integer(whole, standard, mark),
        *_fractions(rf"{whole}(?:[{mark}]\d+)?", standard, mark),
    ]


def _moment(kind: str, order: str) -> _Spelling:
    matches = re.compile(_DAYS[order] + _TIMES[kind], re.ASCII).fullmatch

    def standard(cell: str) -> str:
        if not (match := matches(cell)):
            return ""
        parts = match.groupdict("")
        try:
            day = date(int(parts["year"]), int(parts["month"]), int(parts["day"])).isoformat()
        except ValueError:
            return ""
        if kind == "date":
            return day
        clock = f"{parts['hour']:0>2}{parts['minute'] or ':00'}{parts['second'] or ':00'}"
        return f"{day}T{clock}{parts.get('zone', '')}"

    return _Spelling(kind, standard, standard, order)


_INTEGER = _integer(r"0|-?[1-9]\d*", str)
_PLAIN = _fractions(rf"-?{_WHOLE}(?:\.\d+)?", str, ".")
_POINT, _COMMA = _grouped(".", ","), _grouped(",", ".")
# In the order of preference.
_SPELLINGS = [
    _INTEGER,
    *_PLAIN,
    *(spelling for pair in zip(_POINT, _COMMA, strict=True) for spelling in pair),
    _Spelling("boolean", lambda cell: cell.lower() in ("true", "false"), str.lower),
    *(_moment(kind, order) for kind in _TIMES for order in _DAYS),
]


def is_value(cell: str) -> bool:
    """Return whether a cell is a number, a truth value or a date.

    Examples
    --------
    >>> is_value("1.234,5"), is_value("price")
    (True, False)
    """
    return any(spelling.fits(cell.strip()) for spelling in _SPELLINGS)


def _family(kind: str) -> str:
    return kind if kind == "time" or kind.endswith("]") else _FAMILIES.get(kind[:3], kind) + "s"


class Column:
    """The spellings that all cells of a column have had so far.

    Parameters
    ----------
    declared : str, optional
        The type that the user has chosen.
    decimal, date_order : str, optional
        The conventions that the user has named.
    prefers_point : bool
        Whether ``1.234`` is a fraction if nothing else is known, as between commas.

    Examples
    --------
    >>> column = Column()
    >>> column.observe(["1.234,50", "7"])
    >>> column.kind, column.writer("float64")("1.234,50")
    ('float64', '1234.50')
    """

    def __init__(
        self,
        declared: str | None = None,
        *,
        decimal: str | None = None,
        date_order: str | None = None,
        prefers_point: bool = True,
    ) -> None:
        self._declared = declared
        self._named = {decimal, date_order}
        self.hints: set[str] = set()  # The conventions that other columns of the file show.
        self._example = self._misfit = ""
        allowed = {"", *(decimal or ".,"), *([date_order] if date_order else _DAYS)}
        self._spellings = [
            spelling
            for spelling in _SPELLINGS
            if spelling.convention in allowed
            and (prefers_point or decimal or spelling not in _PLAIN)
            and (not declared or _family(declared) == _family(spelling.kind))
        ]

    def observe(self, cells: Iterable[str | None]) -> None:
        """Keep the spellings that these cells have."""
        if not self._spellings:
            return
        values = set(map(str.strip, filter(None, cells))) - {""}
        if self._declared:  # The other cells are refused when they are written.
            values = {cell for cell in values if any(one.fits(cell) for one in self._spellings)}
        if not values:
            return
        before, first = self._spellings, self._spellings[0]
        if first in (_INTEGER, _POINT[0]) and all(map(_INTEGER.fits, values)):
            # All spellings of numbers have whole ones, but a float only the short ones.
            is_short = max(map(len, values)) < 16
            self._spellings = [
                one
                for one in self._spellings
                if _family(one.kind) == "numbers"
                and (is_short or one.kind != "float64" or all(map(one.fits, values)))
            ]
        else:
            self._spellings = [one for one in self._spellings if all(map(one.fits, values))]
        if not self._spellings:
            sample = sorted(values)[:: len(values) // 20 + 1]
            figures = [cell for cell in sample if _FIGURE.fullmatch(cell[:50])]
            if self._example or 2 * len(figures) >= len(sample):
                closest = max(before, key=lambda one: sum(bool(one.fits(c)) for c in sample))
                self._misfit = min(cell for cell in values if not closest.fits(cell))
        self._example = max(self._example, max(values, key=len), key=len)

    def _doubt(self) -> str | None:
        """Return the setting that the cells alone cannot be read without."""
        if not self._example or not self._spellings:
            return None
        best = self._spellings[0]
        if best.is_doubtful and best.convention not in self._named:
            return 'decimal to "." or ","'
        if {"dmy", "mdy"} <= {spelling.convention for spelling in self._spellings}:
            return 'date_order to "dmy" or "mdy"'
        return None

    def _spelling(self) -> _Spelling | None:
        if not self._doubt():
            return next(iter(self._spellings), None)
        if self._example.count(".") == 3:  # It may be an IP address.
            return None
        return next((one for one in self._spellings if one.convention in self.hints), None)

    @property
    def convention(self) -> str:
        """The decimal mark or the order of dates that the cells prove, if any."""
        is_proven = self._example and self._spellings and not self._doubt()
        return self._spellings[0].convention if is_proven else ""

    @property
    def kind(self) -> str | None:
        """The name of the type; None while all cells are empty."""
        if self._declared or not self._example:
            return self._declared
        return spelling.kind if (spelling := self._spelling()) else "text"

    @property
    def note(self) -> str | None:
        """What the user should know about how the cells are read."""
        spelling = self._spelling()
        if self._misfit:
            return f"stays text, because of {self._misfit[:50]!r}"
        if not spelling and (doubt := self._doubt()):
            return f"stays text, since {self._example!r} is ambiguous: set {doubt}"
        if not spelling or spelling.convention in ("", *self._named):
            return None
        if (standard := spelling.standard(self._example)) != self._example:
            return f"has {self._example!r}, which is read as {standard}"
        return None

    def writer(self, kind: str) -> Callable[[str], str]:
        """Return what writes a cell as JSON of a type, or raises a `ValueError`."""
        spelling = self._spelling()
        if spelling is None or kind == "text":
            return encode_basestring
        is_bare = kind.startswith(("int", "float", "boolean"))
        fits, standard, is_checked = spelling.fits, spelling.standard, bool(self._declared)

        def write(cell: str) -> str:
            if not (cell := cell.strip()):
                return "null"
            if is_checked and not fits(cell):
                raise ValueError(f"{cell[:50]!r} is not of the type {kind}")
            return standard(cell) if is_bare else f'"{standard(cell)}"'

        return write
