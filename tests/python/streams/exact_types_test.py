"""Decimals against Python's, and what Polars cannot check of dates, zones and overflows."""

import decimal
import json
import operator
import random
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any
from uuid import UUID

import pytest

from pabal.streams import Expr, Failure, Streams, TestDriver, col, lit, when

WIDE = decimal.Context(prec=200)


@dataclass
class Row:
    id: int = 0
    a: Decimal | None = None
    b: Decimal | None = None
    many: list[Decimal] | None = None
    day: date | None = None
    clock: time | None = None
    at: datetime | None = None
    note: str | None = None


a, b, day, clock, at = map(col, ["a", "b", "day", "clock", "at"])


def computed(expression: Expr, *rows: dict[str, Any]) -> list[Any]:
    """Return the result for each row, or None if it failed."""
    program = Streams("test", on_error="skip")
    program.stream("rows", Row).select("id", result=expression).to("out")
    test = TestDriver(program)
    test.send("rows", *(json.dumps({"id": i, **row}).encode() for i, row in enumerate(rows)))
    results = {row["id"]: row["result"] for row in test.read("out")}
    assert None not in results.values()
    return [results.get(i) for i in range(len(rows))]


def random_pairs(count: int) -> list[tuple[Decimal, Decimal]]:
    chance = random.Random(1)

    def one() -> Decimal:
        size = chance.choice([1, 2, 4, 9, 18, 19, 20, 37, 38])
        digits = chance.choice([chance.randrange(10**size), 10**size - 1, 2**size, 5 * size])
        scale = chance.choice([0, 0, 1, 2, 2, 6, 18, 37, 38])
        return Decimal(digits * chance.choice([1, -1])).scaleb(-scale, WIDE)

    return [(one(), one()) for _ in range(count)]


def digits_of(number: Decimal) -> str | None:
    """Return the text of a number, or None if it has more than 38 digits."""
    text = format(number if number else abs(number), "f")
    return text if len(text.lstrip("-0").replace(".", "")) <= 38 else None


def with_scale(number: Decimal, scale: int, rounding: str = decimal.ROUND_HALF_EVEN) -> Decimal:
    return number.quantize(Decimal(1).scaleb(-scale), rounding, WIDE)


def floor_quotient(x: Decimal, y: Decimal) -> Decimal:
    return Decimal(Fraction(x) // Fraction(y))


def quotient(x: Decimal, y: Decimal) -> Decimal:
    """Divide as the manual says."""
    least = max(int(y.as_tuple().exponent) - int(x.as_tuple().exponent), 0)
    exact = x / y
    if Fraction(exact) == Fraction(x) / Fraction(y):
        ended = with_scale(exact, max(-int(exact.normalize().as_tuple().exponent), least))
        if digits_of(ended):
            return ended
    wanted = max(16, 15 - exact.adjusted(), least)
    return with_scale(exact, max(min(wanted, 38, 37 - exact.adjusted()), 0))


@pytest.mark.parametrize(
    ("expression", "function"),
    [
        (a + b, operator.add),
        (a - b, operator.sub),
        (a * b, operator.mul),
        (a / b, quotient),
        (a // b, floor_quotient),
        (a % b, lambda x, y: x - floor_quotient(x, y) * y),
        (a.round(2), lambda x, _: with_scale(x, 2)),
        (a.round(1, "half_away_from_zero"), lambda x, _: with_scale(x, 1, decimal.ROUND_HALF_UP)),
        (a.round(5, "to_zero"), lambda x, _: with_scale(x, 5, decimal.ROUND_DOWN)),
        (a.floor(), lambda x, _: with_scale(x, 0, decimal.ROUND_FLOOR)),
        (a.ceil(), lambda x, _: with_scale(x, 0, decimal.ROUND_CEILING)),
        (when(a < b).then(-a).otherwise(b.abs()), lambda x, y: -x if x < y else abs(y)),
    ],
    ids=lambda value: repr(value) if isinstance(value, Expr) else "",
)
def test_decimals_agree_with_python(
    expression: Expr, function: Callable[[Decimal, Decimal], Decimal]
) -> None:
    pairs = random_pairs(2000)
    found = computed(expression.cast(str), *({"a": str(x), "b": str(y)} for x, y in pairs))
    with decimal.localcontext(WIDE):
        for (x, y), text in zip(pairs, found, strict=True):
            try:
                expected = digits_of(function(x, y))
            except ArithmeticError:
                expected = None
            assert text == expected, (x, y)


def test_nan_and_infinity_behave_as_in_postgresql() -> None:
    pairs = [("NaN", "1"), ("Infinity", "-2"), ("Infinity", "-Infinity"), ("3", "Infinity")]
    rows = [{"a": x, "b": y} for x, y in pairs]
    assert computed((a + b).cast(str), *rows) == ["NaN", "Infinity", "NaN", "Infinity"]
    assert computed((a / b).cast(str), *rows) == ["NaN", "-Infinity", "NaN", "0"]
    assert computed((-a).round().cast(str), *rows) == ["NaN", "-Infinity", "-Infinity", "-3"]
    assert computed(a > b, *rows) == [True, True, True, False]


def test_a_list_of_decimals_is_summed_exactly() -> None:
    lists = [["0.1", "0.20"], [], ["9" * 38, "1"], ["1" * 39], ["9" * 38, "9" * 38, "-" + "9" * 38]]
    found = computed(col("many").list.sum().cast(str), *({"many": items} for items in lists))
    assert found == ["0.30", "0", None, None, "9" * 38]


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        (day.cast(str).str.slice(0, 7), "2026-01"),
        (day >= "2026-01-01", True),
        (clock < "13:00", True),
        (a.is_in(["9.50", "1"]), True),
        (a < "10", True),
        (b.fill_null("0").cast(str), "0"),
        (col("many").list.contains("2"), True),
        ((date(2026, 1, 1) + lit(timedelta(hours=3))).cast(str), "2026-01-01T03:00:00Z"),
        (lit(UUID(int=10)).str.ends_with("0a"), True),
    ],
    ids=repr,
)
def test_a_constant_text_takes_the_type_of_its_column(expression: Expr, expected: object) -> None:
    row = {"a": "9.50", "many": ["1.0", "2"], "day": "2026-01-31", "clock": "12:30:00"}
    assert computed(expression, row) == [expected]


@pytest.mark.parametrize(
    "expression",
    [day == col("note"), day >= "2026-02", a + " EUR", a.str.len_chars(), b.fill_null("unknown")],
    ids=repr,
)
def test_a_decimal_or_a_date_becomes_text_only_by_a_cast(expression: Expr) -> None:
    with pytest.raises((TypeError, ValueError), match=r"cast|expected"):
        computed(expression)


def test_the_text_of_a_date_in_an_expression_does_not_change() -> None:
    text = 'col("at") > datetime.fromisoformat("2026-01-02T00:00:00Z")'
    assert repr(at > date(2026, 1, 2)) == text


def test_infinite_dates_compare_but_have_no_parts() -> None:
    rows = [{"day": text, "at": text} for text in ("infinity", "-infinity")]
    assert computed(day > date.max, *rows) == [True, False]
    assert computed(day == at, *rows) == [True, True]
    zoned = at.dt.replace_time_zone("Asia/Seoul")
    assert computed(zoned.cast(str), *rows) == ["infinity", "-infinity"]
    for expression in day.dt.year(), day - day, at + timedelta(0), at.dt.epoch(), day.cast(int):
        assert computed(expression, *rows) == [None, None]


@pytest.mark.parametrize(
    ("zone", "instants", "start"),
    [
        # This day has no midnight, and the next one has two.
        ("America/Sao_Paulo", ["2018-11-04T03:00Z"], "2018-11-04T01:00:00-02:00"),
        ("America/Havana", ["2026-11-01T04:30Z", "2026-11-01T05:30Z"], "2026-11-01T00:00:00-04:00"),
        ("Asia/Seoul", ["1900-01-01T00:00Z"], "1900-01-01T00:00:00+08:27:52"),
    ],
)
def test_a_local_day_has_one_start(zone: str, instants: list[str], start: str) -> None:
    days = at.dt.convert_time_zone(zone).dt.truncate("1d").cast(str)
    assert set(computed(days, *({"at": instant} for instant in instants))) == {start}


def test_the_calendar_is_that_of_the_zone() -> None:
    local = at.dt.convert_time_zone("Europe/Berlin")
    # Polars moves backward over a gap, and combines with the day in UTC. PostgreSQL does neither.
    later = computed(local.dt.offset_by("1d").cast(str), {"at": "2026-03-28T02:30+01:00"})
    assert later == ["2026-03-29T03:30:00+02:00"]
    noon = computed(local.dt.combine(time(12)).cast(str), {"at": "2026-03-30T00:30+02:00"})
    assert noon == ["2026-03-30T12:00:00+02:00"]


@pytest.mark.parametrize(
    ("argument", "large"), [(a, "9" * 38), (a.cast(int), str(2**63 - 1))], ids=["decimal", "int"]
)
def test_a_sum_that_overflows_says_so_and_stays_right(argument: Expr, large: str) -> None:
    failures: list[Failure] = []
    program = Streams("test", on_error=failures.append)
    program.stream("rows", Row).group_by("id").agg(total=argument.sum()).to("out")
    test = TestDriver(program)
    totals = []
    for amount in large, "5", "-7":
        test.send("rows", json.dumps({"a": amount}).encode())
        totals += [int(row["total"]) for row in test.read("out")]
    assert totals == [int(large), int(large) - 2]
    (failure,) = failures
    assert "cannot compute 'total': the " in str(failure)


def test_streams_are_merged_whose_types_differ_in_detail_or_are_text():
    shop = Streams("shop")
    days = shop.stream("days", date).with_columns(n=lit(1).cast("int32"))
    days.merge(shop.stream("texts", str).with_columns(n=lit(2))).to("all")
    merged = shop.apply(days=[date(2026, 1, 31)], texts=["never"])["all"]
    assert sorted(merged, key=str) == [{"value": "2026-01-31", "n": 1}, {"value": "never", "n": 2}]
