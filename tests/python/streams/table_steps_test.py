"""The keys, the state and the limits of steps over tables. `as_in_sql_test` compares their rows."""

from dataclasses import dataclass
from decimal import Decimal

import pytest

from pabal.streams import FailedRecordError, Streams, TestDriver, col, concat
from pabal.streams._building.used_columns import used_columns


@dataclass
class Sale:
    id: int
    shop: str | None
    net: Decimal
    note: str = ""


SALES = [Sale(1, "a", Decimal(1)), Sale(2, "a", Decimal(3)), Sale(3, None, Decimal(0))]
NET = col("net")


@pytest.fixture
def program():
    return Streams("shop")


@pytest.fixture
def sales(program):
    return program.table("sales", Sale, key="id")


def written(program, table):
    table.to("out")
    test = TestDriver(program)
    records = test.read_records("out")  # A total of no rows comes first.
    test.send_many("sales", SALES, key="id")
    newest = {one.key: one.value for one in records + test.read_records("out")}
    return {key: row for key, row in newest.items() if row is not None}


@pytest.mark.parametrize(
    ("step", "keys"),
    [
        (lambda s: s.join(s, on="shop", how="anti"), ['{"id":3}']),
        (lambda s: s.filter(NET.max().over() == NET), ['{"id":2}']),
        (lambda s: s.filter(NET > 1).join(s.select(NET.sum()), how="cross"), ['{"id":2}']),
        (lambda s: concat([s, s]).filter(NET > 1), ['["2",0]', '["2",1]']),
        (lambda s: s.unique("shop"), ["a", "␀"]),
        (lambda s: s.top_k(2, by="net"), ["[0,0]", "[0,1]"]),
    ],
)
def test_the_keys_of_results(program, sales, step, keys):
    assert sorted(written(program, step(sales))) == keys


def test_functions_get_the_class_of_rows_that_are_only_chosen(program, sales):
    chosen = sales.join(sales, on="shop", how="semi").top_k(1, by="net").unique("shop")
    assert written(program, chosen.map(lambda sale: sale.id, returns=int)) == {"a": 2}


@pytest.mark.parametrize(
    ("ratio", "expected"),
    [
        (lambda s: s.select(NET.max().fill_null(1) / NET.sum()), {"0.75"}),
        (lambda s: s.select(NET.sum(), all=NET.sum()).select(NET / col("all")), {"1"}),
        (lambda s: s.group_by("shop").agg(NET.max() / NET.sum()), {"0.75", None}),
        (lambda s: s.select(NET / NET.sum().over("shop")), {"0.25", "0.75", None}),
        (
            lambda s: s.join(s.select(all=NET.sum()), how="cross").select(NET / col("all")),
            {"0.25", "0.75", "0"},
        ),
        (
            lambda s: s.select(all=NET.sum() * 2).join(s, how="cross").select(NET / col("all")),
            {"0.125", "0.375", "0"},
        ),
    ],
)
def test_a_division_by_an_aggregate_of_zero_is_null(program, sales, ratio, expected):
    rows = written(program, ratio(sales)).values()
    assert {row["net"] for row in rows} == {one and Decimal(one) for one in expected}


def test_a_division_by_a_column_of_zero_fails(program, sales):
    with pytest.raises(FailedRecordError, match="division by zero"):
        written(program, sales.select(NET.sum().over("shop") / NET))


@pytest.mark.parametrize(
    "step",
    [
        lambda s: s.join(s, left_on="id", right_on=col("shop").str.len_chars()),
        lambda s: s.join(s, on="shop", how="left").select(net="net_right"),
        lambda s: s.join(s, on="shop", how="semi"),
        lambda s: s.top_k(1, by="shop"),
        lambda s: s.unique("shop"),
        lambda s: s.merge(s).select(NET.sum().over("shop")),
    ],
)
def test_a_column_that_is_only_carried_along_is_not_used(program, sales, step):
    step(sales).select("net").to("out")
    assert used_columns(program._steps.ordered())[0] & {*sales.columns} - {"id"} == {"shop", "net"}


def test_namesakes_keep_their_state_in_any_order():
    def version(limits):
        program = Streams("shop")
        sales = program.table("sales", Sale, key="id")
        for limit in limits:
            sales.filter(limit <= NET).group_by("shop").agg(NET.sum()).to(f"from{limit}")
        return program

    test = TestDriver(version([1, 2]))
    test.send_many("sales", SALES, key="id")
    assert {one.kind for one in test.upgrade(version([2, 1]))} == {"kept"}
    test.send("sales", Sale(4, "a", Decimal(10)), key=4)
    assert [test.read(topic)[-1]["net"] for topic in ("from1", "from2")] == [14, 13]


def test_long_names_of_state_are_shortened(program, sales):
    rows = sales
    for _ in range(12):
        rows = rows.join(sales, on="shop", how="semi")
    assert len(written(program, rows)) == 2


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (lambda s: s.join(s, how="outer"), "how must be one of 'inner', .* 'cross', not 'outer'"),
        (lambda s: s.join(s, on="id", how="cross"), "takes no columns"),
        (lambda s: s.join(s, left_on="id", right_on="di", how="semi"), "no column 'di'"),
        (lambda s: s.merge(s.drop("note")), "merged tables need the same columns"),
        (lambda s: s.merge(s.to_stream()), "call to_stream"),
        (concat, "takes a list of streams or of tables"),
        (lambda s: s.unique(keep="first"), "have no order"),
        (lambda s: s.unique([]), "needs a column"),
        (lambda s: s.top_k(0, by="net"), "k must be"),
        (lambda s: s.select(NET.cum_sum().over("shop")), "have no order"),
    ],
)
def test_mistakes_are_explained(sales, step, message):
    with pytest.raises((TypeError, ValueError), match=message):
        step(sales)


def test_a_union_does_not_turn_money_into_text(sales):
    with pytest.raises(ValueError, match="net"):
        sales.merge(sales.with_columns(net=NET.cast(str)))
