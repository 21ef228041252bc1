"""The ways in which spreadsheets write numbers, truth values and dates."""

import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import date, datetime, timedelta
from decimal import Context, Decimal
from functools import lru_cache

from pabal._client.serializing.json_writing import number_of
from pabal._rows.type_names import INT64, is_real

__all__ = [
    "AMOUNTS",
    "DIGIT",
    "INTEGER",
    "LOOSE",
    "PLAIN",
    "SPELLINGS",
    "TERSE",
    "Spelling",
    "family_of",
    "looks_like",
]

# Finds what is special about Stata's .25, and about Java's 1.0E7, whose exponent has no sign.
TERSE = re.compile(r"^\D?[.,]\d|[eE]\d")

_LONGEST = 100  # Characters of a decorated number.
_EXACT = Context(_LONGEST)
_SPACES = " '\N{NO-BREAK SPACE}\N{NARROW NO-BREAK SPACE}\N{RIGHT SINGLE QUOTATION MARK}"
_MINUS = "\N{MINUS SIGN}"
_WHOLE = r"(?:0|[1-9]\d*)"
_MONEY = r"[A-Z]{0,2}[$£¥₠-₿]|[A-Z]{3}|kr\.?|zł|Kč"
_DECORATED = re.compile(
    rf"(?P<before>[-+(\s]*)(?:(?:{_MONEY})(?P<within>[-(\s]*))?"
    r"(?P<number>[.,]?\d.*?|(?<=.)-|-(?=.))\s*"
    rf"(?:{_MONEY}|(?P<percent>%))?(?P<after>[-)]?)"
)
DIGIT = re.compile("[0-9]")
_CODE_OR_RANK = re.compile(r"[A-Z]{3}-?\d|.*\d[A-Z]{3}$|\W*\d+(\.|[eE]\d+)$")
_TRUTHS = {
    **dict.fromkeys(("true", "True", "TRUE", "WAHR", "VRAI", "VERO", "WAAR", "PRAWDA"), "true"),
    **dict.fromkeys(("VERDADERO", "VERDADEIRO", "ИСТИНА"), "true"),
    **dict.fromkeys(("false", "False", "FALSE", "FALSCH", "FAUX", "FALSO", "ONWAAR"), "false"),
    **dict.fromkeys(("FAŁSZ", "ЛОЖЬ"), "false"),
}
_ANSWERS = {
    **dict.fromkeys(("1", "t", "y", "yes"), "true"),
    **dict.fromkeys(("0", "f", "n", "no"), "false"),
}
_MONTH_NAMES = (
    *("january", "february", "march", "april", "may", "june", "july", "august", "september"),
    *("october", "november", "december"),
)
_MONTHS = {name[:end]: n for n, name in enumerate(_MONTH_NAMES, 1) for end in (3, None)}
# The patterns of a day with the order of their fields, by the convention that they assume.
_DAYS = {
    "": (
        (r"(\d{4})(?:[-/]|\. ?)(\d\d?)(?:[-/]|\. ?)(\d\d?)\.?", "ymd"),
        (r"(\d{4})年(\d\d?)月(\d\d?)日", "ymd"),
        (r"(\d\d?)[- ]([A-Za-z]{3,9})[- ](\d{4}|\d\d)", "dmy"),
        (r"([A-Za-z]{3,9}) (\d\d?), (\d{4})", "mdy"),
    ),
    "dmy": ((r"(\d\d?)(?:[-/]|\. ?)(\d\d?)(?:[-/]|\. ?)(\d{4}|\d\d)", "dmy"),),
    "mdy": ((r"(\d\d?)[-/](\d\d?)[-/](\d{4}|\d\d)", "mdy"),),
}
_CLOCK = re.compile(
    r"(.{6,20}?),?[T ]([01]?\d|2[0-3])(:[0-5]\d)(:[0-5]\d(?:\.\d{1,6})?)?"
    r"(?:[ \N{NARROW NO-BREAK SPACE}]?([AaPp])[Mm])?(Z|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?",
    re.ASCII,
)


@dataclass(frozen=True, eq=False)
class Spelling:
    """One way to write the values of a type."""

    kind: str
    fits: Callable[[str], object]
    standard: Callable[[str], str]  # Returns a cell as change records spell it.
    convention: str = ""  # The decimal mark or the order of dates that it assumes.
    is_doubtful: bool = False  # Whether its cells could as well mean something else.


def _integer(pattern: str, standard: Callable[[str], str], mark: str = "") -> Spelling:
    matches = re.compile(pattern, re.ASCII).fullmatch

    def fits(cell: str) -> object:
        return matches(cell) and (
            len(cell) < 19 or (len(cell) < 27 and int(standard(cell)) in INT64)
        )

    return Spelling("int64", fits, standard, mark, is_doubtful=bool(mark))


def _fractions(sign: str, whole: str, bare: Callable[[str], str], mark: str) -> list[Spelling]:
    # Without a fraction, an exponent needs a sign: 2E10 may be a code.
    digits = rf"{whole}(?:[eE][-+]\d{{1,3}})?|{whole}?[{mark}]\d+(?:[eE][-+]?\d{{1,3}})?"
    matches = re.compile(f"{sign}(?:{digits})", re.ASCII).fullmatch

    def standard(cell: str) -> str:
        text = bare(cell)
        return text.replace(".", "0.") if text.startswith((".", "-.")) else text

    def is_float(cell: str) -> object:
        is_short = len(cell) < 16 and "e" not in cell.lower()
        return matches(cell) and (is_short or is_real(number_of(standard(cell))))

    return [
        Spelling("float64", is_float, standard, mark),
        Spelling("decimal", matches, standard, mark),
    ]


def _grouped(mark: str, separator: str) -> list[Spelling]:
    table = str.maketrans(mark + _MINUS, ".-", separator + _SPACES)
    thousands = rf"[1-9]\d{{0,2}}(?:[{separator}{_SPACES}]\d{{3}})+"
    lakhs = r"|[1-9]\d?(?:,\d\d)+,\d{3}" if mark == "." else ""
    sign, whole = f"[-{_MINUS}]?", f"(?:{_WHOLE}|{thousands}{lakhs})"

    def standard(cell: str) -> str:
        return cell.translate(table)

    return [_integer(sign + whole, standard, mark), *_fractions(sign, whole, standard, mark)]


def _decorated(number: Spelling) -> Spelling:
    """Allow a currency, a percent sign, leading zeros, an accountant's signs, 5. and 1e16."""

    def standard(cell: str) -> str:
        if number.fits(cell):
            return number.standard(cell)
        if len(cell) > _LONGEST or not (match := _DECORATED.fullmatch(cell)):
            return ""
        signs = "".join(f"{match['before']}{match['within'] or ''}{match['after']}".split())
        # An accountant's zero is a dash.
        digits = re.sub(r"^0+(?=\d)", "", "0" + match["number"].removeprefix("-"))
        if number.kind != "int64":
            digits = re.sub(r"^(\d+)\.(?=[eE]|$)", r"\1", digits)
            digits = re.sub(r"([eE])(?=\d)", r"\1+", digits)
        if signs not in ("", "+", "-", "()") or not number.fits(digits):
            return ""
        text = ("" if signs in ("", "+") else "-") + number.standard(digits)
        if match["percent"]:
            return "" if number.kind == "int64" else f"{Decimal(text).scaleb(-2, _EXACT):f}"
        return text

    return replace(number, fits=standard, standard=standard)


@lru_cache(maxsize=4096)
def _day(text: str, convention: str, guesses_century: bool) -> str:
    for pattern, order in _DAYS[convention]:
        if match := re.fullmatch(pattern, text, re.ASCII):
            year, month, day = (match[order.index(field) + 1] for field in "ymd")
            if len(year) == 2 and guesses_century:
                year = ("20" if year < "69" else "19") + year  # As POSIX does.
            try:
                found = date(int(year), _MONTHS.get(month.lower()) or int(month), int(day))
            except ValueError:
                return ""
            return found.isoformat() if len(year) == 4 else ""
    return ""


def _answer(cell: str) -> str:
    return _TRUTHS.get(cell) or _ANSWERS.get(cell.lower(), "")


def _in_utc(minute: str, zone: str) -> str:
    if zone == "Z":
        return minute
    shift = timedelta(hours=int(zone[:3]), minutes=int(zone[0] + (zone[3:][-2:] or "0")))
    try:
        return (datetime.fromisoformat(minute) - shift).isoformat(timespec="minutes")
    except OverflowError:
        return ""


def _moment(kind: str, convention: str, guesses_century: bool = False) -> Spelling:
    def standard(cell: str) -> str:
        if kind == "date" or not (match := _CLOCK.fullmatch(cell)):
            is_day = kind != "timestamptz" and len(cell) <= 20
            day = _day(cell, convention, guesses_century) if is_day else ""
            return day and (day if kind == "date" else f"{day}T00:00:00")
        day, hour, minute, second, half, zone = match.groups("")
        if half:
            if not 0 < int(hour) <= 12:
                return ""
            hour = str(int(hour) % 12 + 12 * (half in "Pp"))
        if bool(zone) != (kind == "timestamptz"):
            return ""
        if not (day := _day(day, convention, guesses_century)):
            return ""
        start, second = f"{day}T{hour.zfill(2)}{minute}", second or ":00"
        if not zone:
            return start + second
        return (start := _in_utc(start, zone)) and f"{start}{second}Z"

    return Spelling(kind, standard, standard, convention)


_TIMES = ("date", "timestamp", "timestamptz")
_GROUPED = [
    one for pair in zip(_grouped(".", ","), _grouped(",", "."), strict=True) for one in pair
]
INTEGER = _integer(r"0|-?[1-9]\d*", str)
PLAIN = _fractions("-?", _WHOLE, str, ".")
# In the order of preference.
SPELLINGS = [
    INTEGER,
    *PLAIN,
    *_GROUPED,
    Spelling("boolean", _TRUTHS.get, _TRUTHS.__getitem__),
    *(_moment(kind, convention) for kind in _TIMES for convention in _DAYS),
]
# These drop or guess something, so they are only for a column whose type the user has chosen.
LOOSE = [
    *map(_decorated, _GROUPED),
    Spelling("boolean", _answer, _answer),
    *(_moment(kind, convention, True) for kind in _TIMES for convention in _DAYS),
]
# Every number fits one of these, and every value one of the widest.
AMOUNTS = [one for one in LOOSE if one.kind == "decimal"]
_WIDEST = [*AMOUNTS, *(one for one in LOOSE if one.kind.startswith("timestamp"))]


@lru_cache(maxsize=64)
def family_of(kind: str) -> str:
    """Return "number" or "moment" for such a type, and any other type itself."""
    if re.fullmatch(r"(int|float|decimal)[\d(), ]*", kind):
        return "number"
    return "moment" if kind in _TIMES else kind


def looks_like(cell: str) -> str:
    """Return the family of types that a reader would see in a cell; nothing for text.

    Examples
    --------
    >>> [looks_like(cell) for cell in ("($1,234.50)", "00501", "1/31/26", "price")]
    ['number', 'number', 'moment', '']
    """
    if cell in _TRUTHS:
        return "boolean"
    if len(cell) > _LONGEST or not DIGIT.search(cell) or _CODE_OR_RANK.match(cell):
        return ""
    return next((family_of(one.kind) for one in _WIDEST if one.fits(cell)), "")
