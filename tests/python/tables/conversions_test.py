"""Rows, arrays and frames turn into each other without a silent loss."""

import asyncio
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from pabal import Topic

TYPED = pl.DataFrame(
    {
        "day": [date(2024, 1, 2), None],
        "price": [Decimal("12345678901234567890.10"), None],
        "share": [float("nan"), 0.1],
        "small": pl.Series([1, None], dtype=pl.Int8),
        "size": pl.Series(["s", "l"], dtype=pl.Enum(["s", "l"])),
        "key": [b"\xff", b""],
        "waits": [[timedelta(seconds=1.5)], []],
    }
)


@pytest.mark.parametrize(
    ("data", "keys", "options"),
    [
        (TYPED, ["a", None], {}),
        ([{"n": 1}, None, {"n": 2.5, "more": {"a": [1]}}], None, {}),
        (["tea", 7], ["a", b"\xff"], {}),
        (["7", "8"], [1, 2], {}),
        ([1, 2.5], [1, 2], {"key_deserializer": int}),
        ([{"n": 1}], None, {"value_deserializer": "bytes"}),
        ([], None, {}),
    ],
)
def test_rows_give_the_topics_frame(topic: Topic, data: Any, keys: Any, options: Any) -> None:
    topic.write(data, keys=keys)
    rows = topic.tail(**options)
    assert_frame_equal(rows.to_polars(), topic.to_polars(**options))
    pd.testing.assert_frame_equal(rows.to_pandas(), topic.to_pandas(**options))


def test_rows_keep_their_order_and_need_no_topic(wide: Topic) -> None:
    wide.write([{"n": n} for n in range(20)], key="n")
    rows = wide.read()
    wide.delete()
    rows.sort(key=lambda row: row["n"])
    assert rows[5:].to_arrow(metadata=False).to_pydict() == {"n": list(range(5, 20))}


def test_a_limit_does_not_count_skipped_records(topic: Topic) -> None:
    topic.write([{"n": 1}, "junk", "junk", {"n": 2}, "junk", {"n": 3}])
    with pytest.warns(RuntimeWarning, match="skipped 2 records"):
        assert topic.to_polars(limit=2, on_error="skip")["n"].to_list() == [1, 2]


@pytest.mark.filterwarnings("error")
def test_an_index_without_a_name_is_no_data(topic: Topic) -> None:
    topic.write(pd.DataFrame({"n": [1, 2]}, index=[101, 205]))
    assert topic.read().values == [{"n": 1}, {"n": 2}]


def test_a_record_array_keeps_its_names(topic: Topic) -> None:
    row = {"guest": "ann", "at": datetime(2024, 1, 2), "cups": 2}
    array = np.array([tuple(row.values())], [("guest", "U3"), ("at", "M8[us]"), ("cups", "i4")])
    for data in (array, array.view(np.recarray), array[0]):
        topic.write(data, key="guest")
    assert topic.to_polars(metadata=False).to_dicts() == [row] * 3


def test_asyncio_writes_and_reads(topic: Topic) -> None:
    assert asyncio.run(topic.aio.write(TYPED)) == len(asyncio.run(topic.aio.read()))
    assert_frame_equal(asyncio.run(topic.aio.to_polars(metadata=False)), TYPED)
