"""What Polars has no counterpart for: records, constants, lazy branches, texts and limits."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone
from enum import Enum
from pathlib import Path
from typing import Any

import numpy
import pytest

from pabal import streams
from pabal.streams import (
    Expr,
    FailedRecordError,
    Streams,
    TestDriver,
    coalesce,
    col,
    lit,
    record,
    struct,
    when,
)
from pabal.tables._expressions.outputs import named_expressions, split_aggregates

UTC = timezone.utc
a, b = col("a"), col("b")


@dataclass
class Pair:
    a: str | None = None
    b: Any = None


class Color(str, Enum):
    RED = "red"


def selecting(*exprs: Expr, **named: Any) -> TestDriver:
    program = Streams("test")
    program.stream("pairs", Pair).select(*exprs, **named).to("out")
    return TestDriver(program, partitions=2)


def evaluate(expression: Any, *rows: Pair) -> list[Any]:
    test = selecting(result=expression)
    test.send("pairs", *rows, partition=0)
    return [row["result"] for row in test.read("out")]


def test_record_reads_what_is_not_in_the_value() -> None:
    parts = record.key, record.timestamp, record.topic, record.partition, record.offset
    test = selecting(*parts, record.header("id"), raw=record.key_bytes)
    at = datetime(2026, 1, 1, tzinfo=UTC)
    test.send("pairs", Pair(), key="k", at=at, partition=1, headers={"x": None, "id": "7"})
    test.send("pairs", Pair(), at=at, partition=1)
    same = {"timestamp": at, "topic": "pairs", "partition": 1}
    assert test.read("out") == [
        {"key": "k", "offset": 0, "id": "7", "raw": b"k", **same},
        {"key": None, "offset": 1, "id": None, "raw": None, **same},
    ]


def test_a_key_that_is_no_text_fails_its_row() -> None:
    message = r'field record.key: cannot compute record.key: b"\xff" is not UTF-8'
    with pytest.raises(FailedRecordError, match=re.escape(message)):
        selecting(record.key).send("pairs", Pair(), key=b"\xff")


@pytest.mark.parametrize(
    ("constant", "expected"),
    [
        (None, None),
        (True, True),
        (-(2**63), -(2**63)),
        (numpy.int32(3), 3),
        (b"\x00\xff", b"\x00\xff"),
        (Color.RED, "red"),
        (date(2026, 1, 2), date(2026, 1, 2)),
        (datetime(2026, 1, 2, 3), datetime(2026, 1, 2, 3, tzinfo=UTC)),
        (datetime.fromisoformat("2026-01-02T03:00+01:00"), datetime(2026, 1, 2, 2, tzinfo=UTC)),
        (timedelta(microseconds=-1), timedelta(microseconds=-1)),
    ],
)
def test_a_constant_keeps_its_value(constant: Any, expected: Any) -> None:
    (found,) = evaluate(constant, Pair())
    assert (found, type(found)) == (expected, type(expected))


@pytest.mark.parametrize(("x", "y"), [(1.0, 0.1), (-1.0, 0.1), (5.5, -2.0), (1e300, 7.0)])
def test_floats_are_divided_as_in_python(x: float, y: float) -> None:
    assert evaluate(struct(whole=lit(x) // y, rest=lit(x) % y), Pair()) == [
        {"whole": x // y, "rest": x % y}
    ]


def test_a_branch_cannot_fail_for_rows_that_do_not_take_it() -> None:
    rows = Pair("12"), Pair("many"), Pair(None)
    number = a.cast(int)
    assert evaluate(when(a != "many").then(number).otherwise(-1), *rows) == [12, -1, -1]
    assert evaluate(when(a == "many").then(0).when(number > 9).then(1), *rows) == [1, 0, None]
    assert evaluate(coalesce(a.str.len_chars(), number), *rows) == [2, 4, None]


def test_a_column_of_any_json_can_be_cast() -> None:
    rows = [Pair(b=value) for value in (3, 'say "ä"', [1], None)]
    assert evaluate(b.cast(int, strict=False), *rows) == [3, None, None, None]
    assert evaluate(b.cast(str), *rows) == ["3", 'say "ä"', "[1]", None]
    with pytest.raises(FailedRecordError, match="field b: cannot compute"):
        evaluate(b.cast(float), *rows)


def test_times_are_cast_from_and_to_iso_8601() -> None:
    later = a.cast(datetime) + lit("PT1.5S").cast(timedelta)
    assert evaluate(later.cast(str), Pair("2026-01-01 10:00+02:00")) == ["2026-01-01T08:00:01.500Z"]


@pytest.mark.parametrize(
    "code",
    [
        r'(-col("a")) ** (col("b") // 2.0)',
        r'~((lit(1) < 2) | col("\"ä\\\x0a").is_in([1, None]))',
        r'when(col("a")).then(lit(b"\xff")).when(col("b")).then(col("a")).otherwise(lit(None))',
        r'(col("a") + 1).cast(float, strict=False).clip(None, 2)',
        r'col("a").str.replace(".", "", literal=True)',
        r"record.timestamp - timedelta(seconds=1.5)",
        r'struct(key=record.key_bytes, id=record.header_bytes("id"))',
    ],
)
def test_the_text_of_an_expression_is_its_code(code: str) -> None:
    """State is tagged with these texts, so they must stay the same."""
    assert repr(eval(code, {**vars(streams), "timedelta": timedelta})) == code


def test_the_order_of_a_set_does_not_change_the_text() -> None:
    assert repr(a.is_in(set("dcba"))) == 'col("a").is_in(["a", "b", "c", "d"])'


def test_plain_aggregates_need_no_select() -> None:
    aggregations, select = split_aggregates(named_expressions(a.sum(), streams.len()))
    assert repr([one[:3] for one in aggregations]) == (
        """[('a', 'sum', col("a")), ('len', 'len', None)]"""
    )
    assert select is None


def test_hidden_aggregates_keep_their_names_when_others_are_added() -> None:
    def names(**named: Expr) -> set[str]:
        return {one.name for one in split_aggregates(named_expressions(**named))[0]}

    ratio = a.sum() / b.count()
    hidden = {'col("a").sum()', 'col("b").count()'}
    assert names(ratio=ratio) == hidden
    assert names(total=a.sum(), more=b.max() + a.sum(), ratio=ratio) == (
        hidden | {"total", 'col("b").max()'}
    )


def repeated(step: Callable[[Expr], Expr], count: int) -> Expr:
    expression = a
    for _ in range(count):
        expression = step(expression)
    return expression


def aggregating(expression: Expr) -> object:
    return Streams("test").stream("pairs", Pair).group_by("a").agg(result=expression)


@pytest.mark.parametrize(
    ("mistake", "error", "message"),
    [
        (lambda: a > 1 and b < 2, TypeError, "write & for 'and', | for 'or'"),
        (lambda: 1 < a < 2, TypeError, "an expression has no truth value"),
        (lambda: col(1), TypeError, "col takes the name of a column, not int"),
        (lambda: a.alias(None), TypeError, "alias takes a str, not NoneType"),
        (lambda: a + [1], TypeError, "cannot use a list in an expression"),
        (lambda: named_expressions(len), TypeError, "use map to call a function"),
        (lambda: selecting(x=when(a)), TypeError, "when(...) needs a .then(...)"),
        (lambda: lit(2**63), ValueError, "does not fit into 64 bits"),
        (lambda: a.cast(list), TypeError, "cannot cast to <class 'list'>: expected bool, int"),
        (lambda: a.is_in("abc"), TypeError, "is_in takes a collection or an expression"),
        (lambda: a.is_between(1, 2, "open"), ValueError, "closed must be 'both'"),
        (lambda: a.dt.truncate("1 day"), ValueError, "invalid interval '1 day'"),
        (lambda: coalesce([]), TypeError, "coalesce needs at least one expression"),
        (struct, TypeError, "struct needs at least one expression"),
        (lambda: selecting(a, a + "x"), ValueError, "two columns are named 'a'"),
        (lambda: aggregating(a.max() + a), TypeError, 'reads col("a") without aggregating it'),
        (lambda: aggregating(a.max().min()), TypeError, "aggregates an aggregate"),
        (lambda: selecting(repeated(abs, 5000)), ValueError, "nested more than 200 levels"),
        (lambda: aggregating(repeated(abs, 5000)), ValueError, "nested more than 200 levels"),
        (lambda: selecting(repeated(lambda e: e + e, 60)), ValueError, "more than 200000 parts"),
    ],
)
def test_a_mistake_is_explained(
    mistake: Callable[[], object], error: type[Exception], message: str
) -> None:
    with pytest.raises(error, match=re.escape(message)):
        mistake()


def test_importing_everything_does_not_hide_the_builtin_len() -> None:
    assert "len" not in streams.__all__
    assert repr(streams.len()) == "len()"


PAGE = (Path(__file__).parents[3] / "docs/reference/expressions.md").read_text(encoding="utf-8")


def test_the_manual_lists_every_method() -> None:
    holders = Expr, *map(type, (a.str, a.dt, a.list, a.struct, record))
    methods = {name for holder in holders for name in dir(holder) if not name.startswith("_")}
    assert [name for name in methods if not re.search(rf"[`.]{name}[`(]", PAGE)] == []
