"""Evaluates each expression with pabal and with Polars on the same rows."""

from __future__ import annotations

import json
import math
import re
from dataclasses import asdict, dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from itertools import cycle, islice, product
from typing import Any

import polars
import pytest

from pabal import streams
from pabal.streams import FailedRecordError, Streams, TestDriver

UTC = timezone.utc


@dataclass
class Address:
    city: str | None
    zip: int | None


@dataclass
class Row:
    i: int | None
    j: int | None
    big: int | None
    x: float | None
    y: float | None
    p: bool | None
    q: bool | None
    s: str | None
    digits: str | None
    stamp: str | None
    t: datetime | None
    d: timedelta | None
    ints: list[int | None] | None
    words: list[str | None] | None
    address: Address | None
    m: Decimal | None
    n: Decimal | None
    day: date | None
    clock: time | None
    u: datetime | None


def both_ways(values: list[Any]) -> tuple[list[Any], list[Any]]:
    """Two columns with all pairs of the values."""
    pairs = list(product(values, repeat=2))
    return [a for a, _ in pairs], [b for _, b in pairs]


COLUMNS: list[list[Any]] = [
    *both_ways([None, 0, 1, -1, 2, 7, -7, 12]),
    [None, 2**63 - 1, -(2**63), 2**53 + 1, 0],
    *both_ways([None, 0.0, -0.5, 2.5, -7.25, 1234.5678, math.inf, math.nan]),
    *both_ways([None, True, False]),
    [
        *(None, "", " ", "a", "Größe und MASSE", "  two\twords\n", "a,b,,c,", "x12 ٣٤ y_5"),
        *("ΟΔΥΣΣΕΥΣ Σ", "İstanbul ﬁn ǆ", "\u00a0日本語 🎉\u3000", "a.b$c", "aaa"),
    ],
    [None, "0", "-12", "+7", "9223372036854775807", "9223372036854775808", "1.5", "1e3", "ff", ""],
    [None, "29.02.2024 23:59:01", "30.02.2024 00:00:00", "1.1.1969 01:02:03", "soon"],
    [
        None,
        datetime(1970, 1, 1, tzinfo=UTC),
        datetime(1969, 12, 31, 23, 59, 59, 999_999, tzinfo=UTC),
        datetime(2024, 2, 29, 13, 14, 15, 678_901, tzinfo=UTC),
        datetime(2026, 1, 4, 23, 59, tzinfo=UTC),
        datetime(1900, 3, 1, 6, tzinfo=UTC),
        datetime(2100, 12, 31, 0, 0, 1, tzinfo=UTC),
    ],
    [
        None,
        timedelta(0),
        timedelta(seconds=-1.5),
        timedelta(days=3, microseconds=1),
        timedelta(0, 90),
    ],
    [None, [], [None], [1], [7, None, -1, 2], [0, 0]],
    [None, [], [None], ["a"], ["ß", None, "", "a"]],
    [None, Address("Köln", 50667), Address(None, None)],
    *both_ways([None, *map(Decimal, ["0.00", "9.50", "100.00", "-2.75", "0.05", "-0.50", "7.00"])]),
    [None, date(2024, 1, 31), date(1969, 12, 31), date(2021, 1, 3), date(2024, 2, 29), date.min],
    [None, time(0), time(12, 0, 1), time(23, 59, 59, 999_999), time(4, 5, 6, 7000)],
    [  # Around the changes of the clocks in Berlin.
        None,
        *(datetime(2026, 3, 29, hour, 30, tzinfo=UTC) for hour in (0, 1, 22)),
        *(datetime(2026, 10, 25, hour, 30, tzinfo=UTC) for hour in (0, 1, 2, 22)),
        datetime(2026, 3, 28, 1, 30, tzinfo=UTC),
        datetime(2026, 10, 24, 0, 30, tzinfo=UTC),
        datetime(2055, 7, 31, 22, 0, 0, 5, tzinfo=UTC),
    ],
]
ROWS = [Row(*values) for values in islice(zip(*map(cycle, COLUMNS), strict=False), 64)]
FRAME = polars.DataFrame([asdict(row) for row in ROWS])
# Python's own JSON keeps NaN and infinity.
RECORDS = [
    json.dumps(
        asdict(row),
        default=lambda v: v.total_seconds() if isinstance(v, timedelta) else str(v),
    ).encode()
    for row in ROWS
]

# Python code that both libraries understand. Each field of `Row` stands for its column.
EXPRESSIONS = r"""
i + j; i - j; i * j; i / j; i // j; i % j; -i; 3 - i; 100 // i; -100 % i; i + None; i + p
x + y; x - y; x * y; x / y; -x; i + x; i * 0.5; 1 / x; x // 2; x % 2; x % -2; i // 0.5
i ** 2; i ** j.abs(); 2 ** i.abs(); x ** 2; x ** y; i.pow(0.5); big // 7; big % 7; big % -1
i.abs(); abs(x); x.round(); x.round(2); i.round(1); x.floor(); x.ceil(); i.floor(); i.ceil()
x.sqrt(); i.sqrt(); x.log(); x.log(10); i.exp(); x.is_nan(); i.is_nan()
i.clip(0, 5); i.clip(upper_bound=1); i.clip("j"); x.clip(-1, 2)
i == j; i != j; i < j; i <= j; i > j; i >= j; x == y; x != y; x < y; x >= y; i < x; big > i
p == q; p < q; s == "a"; s < "b"; s >= digits; t > noon; d <= minute
p & q; p | q; ~p; p & True; False | p; p & None; (i > 0) & (x < 1) | q
i.is_null(); s.is_not_null(); ints.is_null(); address.is_null()
i.fill_null(0); i.fill_null(j); i.fill_null(0.5); s.fill_null("none"); p.fill_null(False)
i.is_in([1, 7]); i.is_in([]); i.is_in([None, 2]); s.is_in({"a", ""}); x.is_in([2.5, nan])
i.is_in(ints); i.is_between(0, 7); i.is_between("j", 7, closed="left")
x.is_between(-0.5, 2.5, closed="none"); i.is_between(-1, 2, closed="right")
when(p).then(i); when(p).then("i").otherwise("x"); when(p, q).then(1).otherwise(0)
when(i > 1).then(lit("many")).when(i == 1).then(lit("one")).otherwise(s)
when(p).then(ints).otherwise(None); when(q).then(address); when(lit(True)).then(i)
coalesce(i, j); coalesce("i", "x", 9); coalesce([s, digits])
min_horizontal(i, j); max_horizontal(i, j, 0); min_horizontal(x, y); max_horizontal(i, 0.5)
max_horizontal(s, digits); min_horizontal(t, noon)
concat_str(s, digits); concat_str("s", i, p, x, separator="-"); s + "!"
concat_str([s, digits], separator=", ", ignore_nulls=True)
struct(i, name=s); struct("i", one=1).struct.field("one"); address.struct.field("city")
i.cast(float); i.cast(str); i.cast(bool); big.cast(str); p.cast(int); p.cast(float); p.cast(str)
x.cast(int, strict=False); x.cast(str); x.cast(bool); t.cast(int); d.cast(int); i.cast(timedelta)
digits.cast(int, strict=False); digits.cast(float, strict=False); s.cast(bytes).cast(str)
s.str.to_lowercase(); s.str.to_uppercase(); s.str.len_chars(); s.str.len_bytes()
s.str.contains("a"); s.str.contains(r"^\w+$"); s.str.contains(".", literal=True)
s.str.contains("(?i)grÖ"); s.str.contains(digits, literal=True)
s.str.starts_with("a"); s.str.ends_with(","); s.str.starts_with(digits)
s.str.strip_chars(); s.str.strip_chars("a, 🎉\u3000"); s.str.strip_chars("")
s.str.slice(2); s.str.slice(1, 3); s.str.slice(-3); s.str.slice(-5, 3); s.str.slice(i, j.abs())
s.str.split(","); s.str.split(""); s.str.split("aa"); s.str.split(digits)
s.str.replace("a", "ä"); s.str.replace_all("a", ""); s.str.replace_all(r"\s+", "_")
s.str.replace(r"(\w+) (\w+)", "$2 ${1}s $$"); s.str.replace_all(r"(?<n>\d)", "<$n>")
s.str.replace_all(".", "$1", literal=True); s.str.replace_all("a*", "-")
s.str.replace_all("^a", "")
s.str.extract(r"(\d+)"); s.str.extract(r"(a)|(ß)", 2); s.str.extract(r"\w\W", 0)
s.str.extract_all(r"\w+"); s.str.extract_all(r"\d"); s.str.extract_all(r"\S+")
s.str.extract_all(r"[^\W\d]+"); s.str.extract_all(r"[\w,]+"); s.str.extract_all(r"[^\S\n]")
s.str.extract_all("[^a, ]+")
s.str.extract_all("a*"); s.str.extract_all(r"[[:alpha:]\d]+"); s.str.extract_all(r"\\w|\D\D")
digits.str.to_integer(strict=False); digits.str.to_integer(base=16, strict=False)
stamp.str.to_datetime("%d.%m.%Y %T", strict=False)
lit("2024-02-29T13:14:15.678").str.to_datetime(); lit("2024-02-29").str.to_datetime()
lit("07/Mar/69:16:05:49.25 -0830").str.to_datetime("%d/%b/%y:%H:%M:%S%.f %z")
lit("1 May 2026, 5%").str.to_datetime("%d %B %Y, 5%%")
t + d; d + t; t - d; t - noon; noon - t; d + d; d - minute; -d; d.abs()
d * i; 2 * d; d * 1.5; d / 7; d / 2.5; d / minute
t.dt.year(); t.dt.month(); t.dt.day(); t.dt.hour(); t.dt.minute(); t.dt.second(); t.dt.weekday()
t.dt.truncate("15m"); t.dt.truncate("1h30m"); t.dt.truncate(minute); t.dt.truncate("1d")
t.dt.truncate("1w"); t.dt.truncate("2w"); t.dt.truncate("1mo"); t.dt.truncate("1q")
t.dt.truncate("1y"); t.dt.truncate("5mo"); t.dt.truncate("10y")
t.dt.epoch(); t.dt.epoch("ns"); t.dt.epoch("ms"); t.dt.epoch("s"); t.dt.epoch("d")
d.dt.total_seconds(); d.dt.total_seconds(fractional=True)
ints.list.len(); ints.list.first(); words.list.last(); ints.list.get(i, null_on_oob=True)
ints.list.contains(i); ints.list.contains(None); words.list.contains("a"); ints.list.sum()
words.list.join("-"); words.list.join(s); s.str.split(",").list.get(0)
lit(1) + 2; lit("a,b").str.split(",").list.get(i, null_on_oob=True); lit(noon); lit(minute)
m + n; m - n; m * i; i - m; -m; m.abs(); m + x; m * 0.5; m + Decimal("0.25"); m // 2; m % -2
m.round(1); m.round(1, "half_away_from_zero"); x.round(0, "half_away_from_zero"); m.floor()
m.ceil(); m.clip(0, 10); m.sqrt(); m == n; m < n; m >= i; m < x; m > Decimal("9.5")
m.is_in([Decimal("9.50"), Decimal("7.00")]); m.is_between(0, 10); m.fill_null(0); coalesce(m, i)
when(p).then(m).otherwise(n); min_horizontal(m, n); max_horizontal(m, i); concat_str(m, day)
m.cast(float); m.cast(str); m.cast(bool); m.round().cast(int); m.cast(pl.Decimal(9, 4))
i.cast(pl.Decimal(8, 2)); m.cast(pl.Decimal(4, 2), strict=False); i.cast(pl.Int16)
big.cast(pl.Int32, strict=False); m.cast(str).str.to_decimal(scale=3); x.cast(pl.Float32) > 2
day < leap; day == leap; day < t; day.is_in([leap]); day.fill_null(leap); clock > time(12)
max_horizontal(day, leap); day - leap; t - day; day + timedelta(days=40)
day - duration(weeks=-i.abs())
clock - time(1); day.cast(int); day.cast(str); day.cast(pl.Datetime); i.cast(date); t.cast(date)
t.cast(time); clock.cast(int); clock.cast(timedelta); z.cast(date); z.cast(pl.Datetime("us"))
day.dt.year(); day.dt.month(); day.dt.day(); day.dt.weekday(); day.dt.quarter(); day.dt.week()
day.dt.iso_year(); day.dt.ordinal_day(); day.dt.epoch("s"); day.dt.month_start()
day.dt.month_end(); day.dt.truncate("1mo"); day.dt.truncate("1w"); day.dt.offset_by("1y1mo3d")
day.dt.combine(clock); clock.dt.hour(); clock.dt.minute(); clock.dt.second()
clock.dt.millisecond(); t.dt.microsecond(); t.dt.date(); t.dt.time(); t.dt.week()
t.dt.offset_by("-1q2w3h4m5s6ms7us"); t.dt.offset_by(concat_str(i, lit("mo"))); t.dt.month_end()
d.dt.total_days(); d.dt.total_hours(fractional=True); d.dt.total_minutes()
d.dt.total_milliseconds(); d.dt.total_microseconds(); d.dt.total_nanoseconds()
from_epoch(i); from_epoch("i", "ms"); from_epoch(i, "d"); from_epoch(i * 0.25, "s")
duration(days=i, hours=1, milliseconds="j"); duration(seconds=i / 4)
z; z.dt.hour(); z.dt.day(); z.dt.weekday(); z.dt.date(); z.dt.time(); z.dt.epoch("s"); z + d
z.dt.truncate("1d"); z.dt.truncate("1h"); z.dt.truncate("15m"); z.dt.truncate("1w")
z.dt.truncate("1mo"); z.dt.offset_by("-1d"); z.dt.offset_by("24h"); z.dt.offset_by("-1mo")
z.dt.month_start(); z.dt.month_end(); t.dt.combine(clock); z.dt.replace_time_zone(None)
z.dt.replace_time_zone("Asia/Kathmandu"); z >= date(2026, 10, 26); z >= date(2026, 3, 30)
(u + 60 * minute).dt.replace_time_zone(berlin, ambiguous="earliest", non_existent="null")
u.dt.replace_time_zone(berlin, ambiguous="latest", non_existent="null")
u.dt.replace_time_zone(berlin, ambiguous="null", non_existent="null")
z.dt.to_string(); day.dt.to_string(); clock.dt.to_string(); z.dt.to_string("iso:strict")
z.dt.strftime("%c|%+|%s|%z|%Z|%r|%R|%x|%X|%v|%%"); day.dt.strftime("%A %B %-d %_m %e %j %y %C")
day.dt.strftime("%G %g %V %U %W %u %w %q"); clock.dt.strftime("%I %l %k %P %f %.f %3f %.6f %.9f")
stamp.str.to_date("%d.%m.%Y %T", strict=False); day.cast(str).str.to_date()
clock.dt.strftime("%T%.f").str.to_time(); lit("7:05 pm").str.to_time("%I:%M %p")
lit("Thu 2024 060").str.strptime(pl.Date, "%a %Y %j")
stamp.str.to_datetime("%d.%m.%Y %T", time_zone="Asia/Seoul", strict=False)
lit("2026-10-25 02:30").str.to_datetime(time_zone=berlin, ambiguous="latest")
lit("2026-01-01 10:00 +0300").str.strptime(pl.Datetime("us", berlin), "%F %R %z")
"""

AGGREGATES = r"""
len(); i.len(); i.count(); i.sum(); i.mean(); i.min(); s.max(); i.std(); i.var(); i.n_unique()
i.first(); s.last(); q.any(); q.all(); (i * j).sum(); i.sum() / j.count(); i.max() - i.min() + 1
when(len() > 21).then(i.sum()).otherwise(0); struct(low=i.min(), high=i.max())
i.filter(j > 0).sum(); i.filter(q).len(); i.filter(q).count(); i.filter(i > 100).max()
i.filter(q & (j > 0)).mean(); i.filter(j == 7).first(); big.filter(q).last()
i.filter(q).n_unique(); i.filter(i > 0).n_unique(); i.filter(q).sum() / i.sum()
m.sum(); m.min(); m.max(); m.first(); m.n_unique(); m.mean().cast(float); m.std(); n.var()
day.min(); day.max(); day.last(); day.n_unique(); clock.max(); clock.min(); z.max()
day.filter(day > date.min).mean().dt.date(); clock.mean().dt.minute(); (m * i).sum()
"""


def listed(table: str) -> list[str]:
    return [code for line in table.strip().splitlines() for code in line.split("; ")]


def build(library: Any, code: str) -> Any:
    functions = [
        "lit",
        "when",
        "coalesce",
        "concat_str",
        "struct",
        "len",
        "min_horizontal",
        "max_horizontal",
        "duration",
        "from_epoch",
    ]
    names = {name: getattr(library, name) for name in functions}
    names |= {name: library.col(name) for name in FRAME.columns}
    names |= {"noon": datetime(2024, 2, 29, 12, tzinfo=UTC), "minute": timedelta(minutes=1)}
    names |= {"leap": date(2024, 2, 29), "berlin": "Europe/Berlin", "pl": polars}
    names |= {cls.__name__: cls for cls in (Decimal, date, datetime, time, timedelta)}
    names["z"] = library.col("u").dt.convert_time_zone(names["berlin"])
    return eval(code, {"nan": math.nan, **names})


def comparable(value: Any) -> Any:
    """The value with its type, where NaN equals NaN and the last digits of a float do not count."""
    if isinstance(value, float):
        return float, f"{value + 0.0:.12g}"
    if isinstance(value, datetime):
        return value.replace(tzinfo=value.tzinfo or UTC).isoformat()
    return type(value), value


def results(program: Streams) -> list[Any]:
    test = TestDriver(program)
    test.send("rows", *RECORDS)
    return test.read("out")


def evaluate(expression: streams.Expr) -> list[Any]:
    program = Streams("test")
    program.stream("rows", Row).select(result=expression).to("out")
    return [row["result"] for row in results(program)]


@pytest.mark.parametrize("code", listed(EXPRESSIONS))
def test_an_expression_agrees_with_polars(code: str) -> None:
    expected = FRAME.with_columns(result=build(polars, code))["result"]
    expression = build(streams, code)
    found = evaluate(expression)
    if expected.dtype.is_float():  # A topic of JSON has null in place of NaN and infinity.
        texts = evaluate(expression.cast(str))
        found = [
            float(text) if text and one is None else one
            for one, text in zip(found, texts, strict=True)
        ]
    assert list(map(comparable, found)) == list(map(comparable, expected.to_list()))


@pytest.mark.parametrize("code", listed(AGGREGATES))
def test_an_aggregate_agrees_with_polars(code: str) -> None:
    expected = FRAME.group_by("p").agg(result=build(polars, code)).drop_nulls("p")
    program = Streams("test")
    rows = program.stream("rows", Row).filter(streams.col("p").is_not_null())
    rows.group_by("p").agg(result=build(streams, code)).to("out")
    found = {row["p"]: comparable(row["result"]) for row in results(program)}
    assert found == {key: comparable(value) for key, value in expected.rows()}


@pytest.mark.parametrize(
    "code",
    listed("""
i; 1 + i; lit(1); x.alias("other") + i; s.str.len_chars(); address.struct.field("zip")
when(p).then(j).otherwise(i); coalesce(x, i); concat_str(s, i); struct(j, i); i.is_in(ints)
"""),
)
def test_a_column_is_named_as_in_polars(code: str) -> None:
    program = Streams("test")
    program.stream("rows", Row).select(build(streams, code)).to("out")
    assert list(results(program)[0]) == FRAME.select(build(polars, code)).columns


@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("big + 1", 'field big: cannot compute col("big") + 1: the result does not fit into 64'),
        ("big - 1", "does not fit into 64 bits"),
        ("big * 2", "does not fit into 64 bits"),
        ("big // -1", "does not fit into 64 bits"),
        ("big.abs()", "does not fit into 64 bits"),
        ("i ** 63", "does not fit into 64 bits"),
        ("d * 1e300", "does not fit into 64 bits"),
        ("t + big.cast(timedelta)", "field t: "),
        ("2 ** i", "the exponent is negative; cast the base to float"),
        ("x.cast(int)", "inf is not an integer of 64 bits"),
        ("digits.cast(int)", '"9223372036854775808" is not an integer of 64 bits'),
        ("digits.cast(float)", '"ff" is not a number'),
        ("digits.cast(bool)", '"0" is not "true" or "false"'),
        ("digits.cast(timedelta)", '"0" is not a duration in ISO 8601'),
        ("stamp.str.to_datetime()", '"29.02.2024 23:59:01" is not a time in ISO 8601'),
        ('stamp.str.to_datetime("%d.%m.%Y %T")', '"30.02.2024 00:00:00" is not a time in this'),
        ("s.str.slice(0, i)", "the length is negative"),
        ("d * nan", "the result is not a number"),
        ("d / 0.0", "cannot compute"),
        ("m / n", "division by zero"),
        ("m % 0", "division by zero"),
        ('m * Decimal("1e36")', "the result has more than 38 digits"),
        ("m.cast(int)", "9.50 is not an integer; round it first"),
        ('m.cast("decimal(8,1)")', "-2.75 does not fit into decimal(8,1); round it first"),
        ('m.cast("decimal(4,2)")', "100.00 does not fit into decimal(4,2)"),
        ("digits.cast(Decimal)", '"ff" is not a decimal'),
        ('big.cast("int32")', "9223372036854775807 does not fit into int32"),
        ("big.cast(date)", "the date is out of range"),
        ("from_epoch(big)", "does not fit into 64 bits"),
        ("from_epoch(x)", "Infinity is not in the range of timestamps"),
        ("day + d", "a date can only move by whole days; cast it to datetime first"),
        ('day.dt.offset_by("99999999y")', "the date is out of range"),
        ("day.dt.offset_by(s)", "expected an interval such as 1mo"),
        ("u.dt.replace_time_zone(berlin)", "2026-10-25T02:30:00 occurs twice in Europe/Berlin"),
        ("z.dt.combine(time(2, 30))", "2026-03-29T02:30:00 does not exist in Europe/Berlin"),
        ("ints.list.get(1)", "index 1 is out of bounds for a list of length 0"),
    ],
)
def test_a_row_fails(code: str, message: str) -> None:
    with pytest.raises(FailedRecordError, match=re.escape(message)):
        evaluate(build(streams, code))


@pytest.mark.parametrize(
    ("code", "message"),
    [
        (
            "i - s",
            'cannot compute col("i") - col("s") from int and str in rows: expected (int, int)',
        ),
        ("i & j", "expected (bool, bool)"),
        ("i.str.len_chars()", "from int in rows: expected str"),
        ("s.list.len()", "expected a list"),
        ('t > "2024"', "datetime and str have no common type; cast one of them"),
        ("ints == ints", "values of type list[int] cannot be compared"),
        ("when(i).then(1)", "a condition must be bool, not int"),
        ("i.is_in([j])", "the values must be constants"),
        ("ints.cast(str)", "list[int] cannot be converted to str"),
        ("x.round(-1)", "decimals must be an int of 0 or more"),
        ('s.str.contains("(")', "invalid pattern: missing )"),
        (r's.str.contains(r"\C")', "could match a part of a character"),
        ("s.str.contains(digits)", "the pattern must be a constant str"),
        ('s.str.extract("a")', "the pattern has no group 1"),
        ('s.str.extract("a", i)', "the group must be a constant int"),
        ('s.str.replace("(a)", "$1st")', "the pattern has no group 1st"),
        ('s.str.replace("a", s)', "the replacement must be a constant str"),
        ("s.str.to_integer(base=1)", "base must be between 2 and 36"),
        ('s.str.to_datetime("%Q")', "the format may only contain %Y"),
        ("s.str.to_datetime(s)", "the format must be a constant str"),
        ('t.dt.truncate("0s")', "the interval must be a positive constant"),
        ('t.dt.truncate("0mo")', "the interval must be between 1 and 10000"),
        ('t.dt.epoch("h")', "the unit must be ns, us, ms, s or d"),
        ('ints.list.join("")', "expected list[str]"),
        ("words.list.sum()", "expected a list of bool, int, Decimal, float or timedelta"),
        ('address.struct.field("cty")', "did you mean 'city'?"),
        ("i.sum() + 1", 'col("i").sum() is an aggregate; use it in group_by(...).agg(...)'),
        ('m > "many"', '"many" is not a decimal'),
        ('m + Decimal("sNaN")', "is not a decimal that a column can hold"),
        ('m.round(1, "up")', "mode must be half_to_even, half_away_from_zero or to_zero"),
        ("m.round(39)", "decimals must be an int between 0 and 38"),
        ("day + clock", "from date and time in rows: expected"),
        ('day.dt.strftime("%H")', "the format may only contain %Y"),
        ('s.str.to_time("%I:%M")', "%I and %p must be used together"),
        ('t.dt.offset_by("1 day")', "expected an interval such as 1mo"),
        ('t.dt.convert_time_zone("Europe/Bonn")', "unknown time zone 'Europe/Bonn'"),
        ('t.dt.replace_time_zone("localtime")', "unknown time zone 'localtime'"),
        ('s.str.to_datetime(time_zone="Europe")', "unknown time zone 'Europe'"),
        ("z > t.dt.replace_time_zone(None)", "the other has no time zone"),
        ("i.filter(p)", "must be followed directly by an aggregate"),
    ],
)
def test_a_step_refuses_an_expression(code: str, message: str) -> None:
    rows, expression = Streams("test").stream("rows", Row), build(streams, code)
    with pytest.raises((TypeError, ValueError), match=re.escape(message)):
        rows.select(result=expression)
