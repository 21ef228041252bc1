"""Every function of `explore` takes the same data and the same partitioners."""

import itertools
from collections import Counter

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from pabal import explore

KEYS = ["big"] * 900 + [f"shop-{number % 20}" for number in range(100)]
ROWS = {"tenant": KEYS, "cents": [number % 7 for number in range(len(KEYS))]}
PANDAS, POLARS = pd.DataFrame(ROWS), pl.DataFrame(ROWS)
BY_TENANT = {"key": "tenant"}
FORMS = {
    "list": (KEYS, {}),
    "dict of counts": (dict(Counter(KEYS)), {}),
    "value_counts": (PANDAS.tenant.value_counts(), {}),
    "pandas": (PANDAS, BY_TENANT),
    "polars": (POLARS, BY_TENANT),
    "dicts": (POLARS.to_dicts(), BY_TENANT),
    "frame of counts": (POLARS.group_by("tenant").len(), BY_TENANT),
}


def salting():
    turns = itertools.count()
    return lambda topic, key, value, count: next(turns) % 4 if key == b"big" else 4 + len(key) % 2


def check_all(data, options, make):
    expected = explore.spread(KEYS, 6, partitioner=make()).counts
    assert explore.spread(data, 6, partitioner=make(), **options).counts == expected
    assert explore.sketch(data, 6, partitioner=make(), **options).counts == expected
    assert explore.add_partitions(data, 6, 12, partitioner=make(), **options).before.records == 1000
    pair = {"mine": make(), "other": "java"}
    assert explore.compare(data, 6, partitioners=pair, **options).spreads["mine"].counts == expected
    advice = explore.advise(data, rate=50, partitions=6, partitioner=make(), **options)
    assert advice.option(partitions=6).counts == expected
    return expected


@pytest.mark.parametrize("make", [lambda: "sarama", salting], ids=["name", "function"])
@pytest.mark.parametrize("form", FORMS)
def test_each_form_gives_the_same_counts(form, make):
    data, options = FORMS[form]
    expected = check_all(data, options, make)
    assert explore.examine(data, 6, partitioner=make(), **options).counts == expected


@pytest.mark.parametrize("make", [lambda: "sarama", salting], ids=["name", "function"])
def test_a_file_and_a_topic_give_the_same_counts(make, tmp_path, pabal_topic):
    PANDAS.to_csv(path := tmp_path / "orders.csv", index=False)
    pabal_topic.write(PANDAS, key="tenant")
    check_all(path, BY_TENANT, make)
    check_all(pabal_topic, {}, make)


def test_a_salted_key_is_one_key_in_several_partitions():
    found = explore.spread(KEYS, 6, partitioner=salting())
    assert (found.counts[:4], found.key_count) == ((225,) * 4, 21)
    assert list(explore.examine(KEYS, 6, partitioner=salting()).split_keys) == [b"big"]
    huge = explore.spread({"big": 10**12}, 6, partitioner=salting())
    assert huge.counts[:4] == (10**12 // 4,) * 4


def test_advice_uses_the_partitions_that_a_function_fills():
    def salted(topic, key, value, count):
        return next(turns) % (count - 1) if key == b"big" else count - 1

    turns, needs = itertools.count(), {"rate": 200, "work": "10ms"}
    assert not explore.advise(KEYS, **needs).option().is_enough
    advice = explore.advise(KEYS, partitioner=salted, **needs)
    assert advice.option().is_enough
    assert "<svg" in advice._report_html()
    assert (
        explore.advise(PANDAS[["tenant"]], order="tenant", partitioner=salted, **needs).key is None
    )


@pytest.mark.parametrize(
    "counts",
    [
        POLARS.group_by("tenant").len(),
        PANDAS.tenant.value_counts(normalize=True),
        PANDAS.tenant.value_counts().reset_index(),
        PANDAS.tenant.value_counts().reset_index()[["count", "tenant"]],
        PANDAS.tenant.value_counts().to_frame(),
        pd.Series(Counter(KEYS)),
        POLARS["tenant"].value_counts(normalize=True),
        pa.array(KEYS).value_counts(),
        np.unique(KEYS, return_counts=True),
    ],
)
def test_counts_and_shares_are_not_keys(counts):
    assert explore.spread(counts, 6).skew == pytest.approx(explore.spread(KEYS, 6).skew)


@pytest.mark.parametrize(
    "counts",
    [
        PANDAS.groupby("tenant").cents.count(),
        PANDAS.groupby("tenant").agg(orders=("cents", "count")),
        POLARS.group_by("tenant").agg(orders=pl.len()),
        PANDAS.rename(columns={"cents": "order_id"}).groupby("tenant").order_id.count(),
        Counter(KEYS).most_common(),
        PANDAS.groupby("tenant", as_index=False).size(),
        PANDAS.tenant.value_counts(True).mul(100).round(1).reset_index(name="percent"),
    ],
)
def test_numbers_that_may_be_counts_or_keys_are_refused(counts):
    with pytest.raises(ValueError, match="for counts, "):
        explore.spread(counts, 6)


@pytest.mark.parametrize(("index", "first"), [("id", 1), ("order_id", 10**7), ("order_id", -3)])
def test_a_column_of_ids_under_an_index_has_keys(index, first):
    frame = pd.DataFrame({index: range(1000), "customer_id": PANDAS.cents + first}).set_index(index)
    expected = explore.spread(frame.customer_id.tolist(), 6).counts
    assert explore.spread(frame.customer_id, 6).counts == expected
    assert explore.spread(frame, 6).counts == expected


@pytest.mark.parametrize("counts", [{"a": 5, "b": 1}, pd.Series(["a", "a", "b"]).value_counts()])
def test_weights_do_not_turn_counts_into_keys(counts):
    with pytest.raises(TypeError, match="counted keys take no weight"):
        explore.spread(counts, 6, weight=[1, 2])


def test_weights_decide_the_load():
    homes = explore.partitions_for(KEYS, 6)
    expected = tuple(PANDAS.cents[np.equal(homes, index)].sum() for index in range(6))
    found = explore.spread(PANDAS, 6, key="tenant", weight="cents")
    assert found.loads == explore.spread(KEYS, 6, weight=PANDAS.cents).loads == expected
    assert found.counts == explore.spread(KEYS, 6).counts
    assert "of the load" in found.svg
    with pytest.raises(ValueError, match="0 or more"):
        explore.spread(["a"], 6, weight=[-1])


def test_an_examination_says_which_shares_are_of_the_load():
    report = repr(explore.examine(["AA", "DL", "DL", "DL"], 6, weight=[27, 1, 1, 1]))
    assert "The busiest partition has 90% of the load" in report
    assert "SHARE OF RECORDS" in report


def test_a_topic_cannot_shrink():
    with pytest.raises(ValueError, match="cannot shrink from 6 to 3"):
        explore.add_partitions(KEYS, before=6, after=3)


def test_the_table_of_an_examination_shows_where_long_keys_differ():
    keys = [f"{'a' * 50}-{name}-{'z' * 50}" for name in ("seoul", "busan")] * 50
    report = str(explore.examine(keys, 8))
    assert "seoul" in report
    assert "busan" in report


def test_a_report_is_one_file_in_which_text_stays_text(tmp_path):
    cluster = {"brokers": 3, "racks": ["<a>", "b"], "rate": 10, "record_size": 90}
    plan = explore.spread(["<b>", "c"], 4, consumers=5, retention="1d", **cluster)
    assert len(plan.idle_members) == 5 - len(set(explore.partitions_for(["<b>", "c"], 4)))
    assert sum(one.disk for one in plan.brokers) == pytest.approx(3 * 1000 * 86_400)
    path = plan.save(
        tmp_path / "plan.html", "<i>", explore.compare(plan, plan), plan.without(rack="b")
    )
    page = path.read_text("utf-8")
    assert page.count("<svg") == 2
    assert "<a>" not in page
    assert "<i>" not in page
    with pytest.raises(ValueError, match="there is no rack 'c'"):
        plan.without(rack="c")
