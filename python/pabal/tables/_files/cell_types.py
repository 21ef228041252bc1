"""Finds the type of a CSV column from all its cells, and writes them as JSON.

A column has a type only if every cell has the same spelling of it. Otherwise it is text, which
changes nothing: so ``00501`` keeps its zeros, and ``01/02/2024`` is not guessed.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from itertools import repeat
from json.encoder import encode_basestring

from pabal._rows.json_values import from_json
from pabal._rows.type_names import type_for
from pabal.tables._files.cell_formats import (
    INTEGER,
    LOOSE,
    PLAIN,
    SPELLINGS,
    TERSE,
    Spelling,
    family_of,
    looks_like,
)
from pabal.tables._files.text_lines import UnreadableText

__all__ = ["Column"]

# What a reader would take for a number or a date, perhaps with a unit or the name of a month.
_FIGURE = re.compile(r"\W{0,2}\d[\W\d]*\w{0,3}|(\d+\W+\w{3,9}|\w{3,9} \d\d?,)\W\d{2,4}")
_CLOCK = re.compile(r"\d\d?:\d\d(:\d\d([.,]\d+)?)?")  # No column of these is inferred as a time.
_SHORTENED = re.compile(r"\d(?:[.,]\d{1,5})?E\+1\d")  # How Excel shows a long whole number.
# Unlike 1,234 or the phone number 612 345 678, these can only be whole numbers.
_CLEARLY_GROUPED = re.compile(r"['\N{RIGHT SINGLE QUOTATION MARK}\xa0\u202f]|,\d+,")
_AS_NULL = "; add it to null_values if it marks a missing value"
# How R, pandas, databases and spreadsheets write a missing value.
_MISSING = frozenset(
    ("NA", "N/A", "n/a", "#N/A", "<NA>", "NaN", "nan", "NaT", "NULL", "null", "None", r"\N")
)


def _is_readable_as(spelling: Spelling, kind: str) -> bool:
    if family_of(kind) != "number":
        return spelling.kind == kind
    return spelling.kind == "int64" or (spelling.kind == "decimal" and not kind.startswith("int"))


def _length(cell: str) -> tuple[int, str]:
    return len(cell), cell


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
    allows_comma : bool
        Whether a comma may be the decimal mark without ``decimal``. Between commas it may not,
        because ``"3,4"`` is as likely a list there. A declared number is no list.
    may_be_key : bool
        Whether record keys may be made of the cells. Then ``.25`` and ``1.0E7`` stay text, because
        as numbers they would have other bytes.
    is_key : bool
        Whether they are keys, which have to stay apart. Then ``NA`` is a value, and ``1.10`` makes
        the column text, because as a number it would equal ``1.1``.
    was_number : bool
        Whether such keys have been sent as numbers. They keep that spelling while all their
        fractions have the same length.
    null_values : list of str, optional
        The cells that are null. By default, ``NA`` and the like are, unless the column is text.

    Examples
    --------
    >>> column = Column()
    >>> column.observe(["1.234,50", "7"])
    >>> column.kind, list(column.writer("float64")(["1.234,50", None]))
    ('float64', ['1234.50', 'null'])
    """

    def __init__(
        self,
        declared: str | None = None,
        *,
        decimal: str | None = None,
        date_order: str | None = None,
        prefers_point: bool = True,
        allows_comma: bool = True,
        may_be_key: bool = False,
        is_key: bool = False,
        was_number: bool = False,
        null_values: Sequence[str] | None = None,
    ) -> None:
        self._null_texts = {None, *(null_values or ())}
        guesses_nulls = null_values is None and not is_key
        self.missing = _MISSING if guesses_nulls else set(null_values or ())
        self._markers: set[str] = set()  # The cells that may be null without the user saying so.
        self._may_be_key = may_be_key and not declared
        self._is_key = is_key and not declared
        self._was_number = was_number
        self._is_terse = False
        self._scales: set[int] = set()  # How many digits the fractions of a key have had.
        self._padded = ""  # A cell of a key whose fraction ends in a zero.
        self._declared = declared
        self._named = {decimal, date_order}
        self.hints: set[str] = set()  # The conventions that other columns of the file show.
        self._allows_comma = allows_comma or decimal is not None
        self._example = self._misfit = self._with_comma = ""
        self._is_clearly_grouped = False
        allowed = {"", *(decimal or ".,"), *([date_order] if date_order else ("dmy", "mdy"))}
        self._spellings = [
            spelling
            for spelling in (*SPELLINGS, *(LOOSE if declared else ()))
            if spelling.convention in allowed
            and (prefers_point or decimal or spelling not in PLAIN)
            and (not declared or _is_readable_as(spelling, declared))
        ]
        self._needs_spelling = bool(declared and self._spellings)

    def observe(self, cells: Iterable[str | None]) -> None:
        """Keep the spellings that these cells have."""
        if not self._spellings:
            return
        values = set(map(str.strip, filter(None, cells))) - {""}
        self._markers |= (values & self.missing) - self._null_texts
        values -= self.missing
        if self._declared:  # The other cells are refused when they are written.
            values = {cell for cell in values if any(one.fits(cell) for one in self._spellings)}
        if not values:
            return
        before, longest = self._spellings, max(values, key=_length)
        if before[0].kind == "int64" and all(map(INTEGER.fits, values)):
            # Integers fit every spelling of numbers, but only short integers fit a float.
            self._spellings = [
                one
                for one in before
                if family_of(one.kind) == "number"
                and (len(longest) < 16 or one.kind != "float64" or all(map(one.fits, values)))
            ]
        else:
            self._spellings = [one for one in before if all(map(one.fits, values))]
            is_number = self._spellings and family_of(self._spellings[0].kind) == "number"
            if is_number and not (self._declared or self._is_terse):
                terse = min(filter(TERSE.search, values), default="")
                self._is_terse = bool(terse)
                if terse and self._may_be_key:
                    self._spellings, self._misfit, self._example = [], terse, terse
                    return
            if self._spellings and self._spellings[0].is_doubtful:
                self._is_clearly_grouped |= any(map(_CLEARLY_GROUPED.search, values))
        if not self._spellings:
            sample = sorted(values)[:: len(values) // 20 + 1]
            figures = [cell for cell in sample if _FIGURE.fullmatch(cell[:50]) or looks_like(cell)]
            figures = [cell for cell in figures if not _CLOCK.fullmatch(cell)]
            if self._example or 3 * len(figures) >= len(sample):
                closest = max(before, key=lambda one: sum(bool(one.fits(c)) for c in sample))
                self._misfit = min(cell for cell in values if not closest.fits(cell))
        self._example = max(self._example, longest, key=_length)
        is_number = self._spellings and family_of(self._spellings[0].kind) == "number"
        if is_number and not (self._allows_comma or self._with_comma):
            self._with_comma = min((cell for cell in values if "," in cell), default="")
        if self._is_key and is_number:
            self._observe_fractions(values)

    def _observe_fractions(self, values: Iterable[str]) -> None:
        """Make a key text if two of its cells could be the same number."""
        standard = self._spellings[0].standard
        fractions = {cell: standard(cell).partition(".")[2] for cell in values}
        self._scales.update(map(len, fractions.values()))
        padded = (cell for cell, fraction in fractions.items() if fraction.endswith("0"))
        self._padded = self._padded or min(padded, default="")
        if self._padded and len(self._scales) > 1:
            self._spellings, self._misfit = [], self._padded
        elif self._padded and not self._was_number:
            self._spellings = []

    def _doubt(self) -> str | None:
        """Return the setting that the cells alone cannot be read without."""
        if not self._example or not self._spellings:
            return None
        best = self._spellings[0]
        if family_of(best.kind) != "number":
            orders = {spelling.convention for spelling in self._spellings}
            return 'date_order to "dmy" or "mdy"' if {"dmy", "mdy"} <= orders else None
        is_clear = not best.is_doubtful or best.convention in self._named
        # A currency makes no number doubtful, but a mark that can have both meanings does.
        is_clear |= bool(self._declared) and not re.search("[.,]", self._example)
        return None if is_clear or self._is_clearly_grouped else 'decimal to "." or ","'

    def _spelling(self) -> Spelling | None:
        if not self._doubt():
            best = next(iter(self._spellings), None)
            is_list = best and best.convention == "," and self._with_comma and not self._declared
            return None if is_list else best
        if self._example.count(".") == 3:  # It may be an IP address.
            return None
        hints = self.hints if self._allows_comma else self.hints - {","}
        return next((one for one in self._spellings if one.convention in hints), None)

    @property
    def is_open(self) -> bool:
        """Whether further cells can change how the column is read."""
        return bool(self._spellings)

    @property
    def needs_every_cell(self) -> bool:
        """Whether the cells are keys with fractions, any of which may end in a zero."""
        return self._is_key and self.is_open and any(self._scales)

    @property
    def is_padded_key(self) -> bool:
        """Whether the cells are keys that stay text because of one such as ``250.0``."""
        return bool(self._padded) and not self.is_open

    @property
    def standard_kind(self) -> str | None:
        """The type of the cells that mean what they say in JSON or ISO 8601, if any do."""
        spelling = self._spelling()
        if spelling is None or spelling.convention not in ("", "."):
            return None
        return spelling.kind

    @property
    def convention(self) -> str:
        """The decimal mark or the order of dates that the cells prove, if any."""
        # If .25 decided that a key such as 1,234 is a number, that key would change its partition.
        if not self._example or not self._spellings or self._doubt() or self._is_terse:
            return ""
        best = self._spellings[0]
        return "" if best.is_doubtful else best.convention

    @property
    def kind(self) -> str | None:
        """The name of the type; None while all cells are empty."""
        if self._declared or not self._example:
            return self._declared or ("text" if self._markers else None)
        return spelling.kind if (spelling := self._spelling()) else "text"

    @property
    def note(self) -> str | None:
        """What the user should know about how the cells are read."""
        spelling = self._spelling()
        if self._misfit:
            is_value = looks_like(self._misfit) or any(one.fits(self._misfit) for one in LOOSE)
            way_out = "; set its type to convert it" if is_value else _AS_NULL
            return f"stays text, because of {self._misfit[:50]!r}{way_out}"
        if not spelling and (doubt := self._doubt()):
            return f"stays text, since {self._example!r} is ambiguous: set {doubt}"
        if not spelling and self._spellings and self._with_comma:
            cell = self._with_comma[:50]
            return f'stays text, because of {cell!r}: set decimal="," if that is one number'
        if spelling and _SHORTENED.fullmatch(self._example):
            return f"has {self._example!r}: a spreadsheet may have dropped digits of a long number"
        return None

    def writer(self, kind: str) -> Callable[[Sequence[str | None]], Iterable[str]]:
        """Return what writes cells as JSON of a type, or raises a `ValueError`."""
        spelling = self._spelling()
        if spelling is None and self._needs_spelling:
            way_out = f"set {doubt}" if (doubt := self._doubt()) else "spell all cells alike"
            raise UnreadableText(f"cannot read {self._example!r} as {kind}: {way_out}")
        if spelling is None or kind == "text":
            return self._as_texts
        # A column of dates in one file may have times in another.
        midnight = "T00:00:00" if spelling.kind == "date" != kind else ""
        form = "%s" if kind.startswith(("int", "float", "boolean")) else f'"%s{midnight}"'
        fits, standard = spelling.fits, spelling.standard

        def write(cells: Sequence[str | None]) -> Iterable[str]:
            filled = {cell: bare for cell in set(cells) if cell and (bare := cell.strip())}
            filled = {cell: bare for cell, bare in filled.items() if bare not in self.missing}
            if self._declared:
                for cell in filled.values():
                    if not (fits(cell) and _holds(kind, form % standard(cell))):
                        raise ValueError(f"{cell[:50]!r} is not of the type {kind}")
            texts = map(form.__mod__, map(standard, filled.values()))
            written: dict[str | None, str] = dict(zip(filled, texts, strict=True))
            return map(written.get, cells, repeat("null"))

        return write

    def _as_texts(self, cells: Sequence[str | None]) -> Iterable[str]:
        nulls = self._null_texts
        return ["null" if cell in nulls else encode_basestring(cell or "") for cell in cells]


def _holds(kind: str, json: str) -> bool:
    return kind == "decimal" or kind.startswith("float") or type_for(kind, from_json(json)) == kind
