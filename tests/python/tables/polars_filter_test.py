"""An expression of Polars chooses the records that it would choose in the topic's frame."""

from typing import Any

import polars as pl
import pytest
from polars.testing import assert_frame_equal

import pabal

N = pl.col("n")


@pytest.fixture(scope="module")
def numbers(cluster: pabal.Cluster) -> pabal.Topic:
    topic = cluster.create_topic("numbers", 3)
    topic.write([{"n": n, "offset": n % 7} for n in range(30)], key="offset")
    topic.write([{"n": 2.5, "late": "x"}, None], keys=["a", "3"])
    return topic


@pytest.mark.parametrize("options", [{}, {"latest": True}, {"since": 2, "partitions": [0, 2]}])
@pytest.mark.parametrize(
    "where", [N.gt(N.mean()), N.eq(N.max().over("key")), N.diff() > 2, N < 0, pl.lit(True)], ids=str
)
def test_it_equals_the_filtered_frame(numbers: pabal.Topic, where: pl.Expr, options: Any) -> None:
    expected = numbers.to_polars(**options).filter(where)
    assert_frame_equal(numbers.to_polars(where, **options), expected)
    assert numbers.count(where, **options) == len(expected)
    places = sorted((row.partition, row.offset) for row in numbers.read(where, **options))
    assert places == expected.select("partition", "_offset").rows()


def test_the_limit_applies_to_the_matches(numbers: pabal.Topic) -> None:
    assert numbers.head(2, N > 20) == numbers.head(2, "n > 20")
    assert numbers.tail(2, N > 20) == numbers.tail(2, "n > 20")
    assert numbers.count(N > 20, limit=4) == len(numbers.to_arrow(N > 20, limit=4)) == 4


def test_it_sees_the_chosen_columns_and_those_that_it_names(numbers: pabal.Topic) -> None:
    assert numbers.to_polars(pl.col("late") == "x", columns=["n"]).rows() == [(2.5,)]
    assert len(numbers.to_polars(pl.all_horizontal(pl.all().is_null()), metadata=False)) == 1
    assert len(numbers.to_polars(N == "7", schema={"n": str})) == 1
    with pytest.raises(pl.exceptions.ColumnNotFoundError):
        numbers.count(pl.col("m") > 1)


def test_an_empty_topic_and_a_record_that_does_not_fit(topic: pabal.Topic) -> None:
    assert topic.read(N > 0) == []
    topic.write([{"n": 1}, {"n": "many"}])
    with pytest.raises(pabal.serializers.SerializationError):
        topic.count(N > 0)
    with pytest.warns(RuntimeWarning, match="skipped 1 record"):
        assert len(topic.to_polars(N > 0, on_error="skip")) == 1
