"""What `Topic.write` makes of everyday frames, series and keys."""

import io
import uuid
from datetime import date
from decimal import Decimal

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from pabal import Cluster, Topic
from pabal._rows.layout import layout_of

SALES = pd.DataFrame({"city": ["Oslo", "Oslo", "Lima"], "till": [1, 1, 2], "cups": [1, 2, 5]})


def test_records_name_the_fields_of_their_key(topic: Topic) -> None:
    topic.write(SALES.head(1), key=["till", "city"])
    topic.write(first := topic.read())
    topic.write(first, key="cups")
    topic.write(first, keys=["a"])
    named = [list(layout_of(row.headers).key) for row in topic]
    assert named == [["till", "city"], ["till", "city"], ["cups"], []]


def test_a_field_that_is_added_to_a_row_keeps_the_other_types(topic: Topic, wide: Topic) -> None:
    topic.write({"day": date(2026, 1, 1)})
    (rows := topic.read())[0].value["tip"] = Decimal("1.5")
    wide.write(rows)
    assert list(layout_of(wide.read()[0].headers).columns) == ["day", "tip"]


def test_a_series_has_its_labels_as_keys(topic: Topic) -> None:
    topic.write(SALES.groupby("city")["cups"].sum())
    topic.write(SALES.groupby(["city", "till"])["cups"].sum().head(1))
    topic.write(SALES["cups"].head(1))
    topic.write(SALES["cups"].tail(1))
    assert topic.read().keys == ["Lima", "Oslo", '{"city":"Lima","till":2}', None, None]
    assert topic.read().values == [5, 3, 5, 1, 5]


def test_many_unused_categories_are_not_published(topic: Topic) -> None:
    users = [f"user-{number}" for number in range(500)]
    topic.write(pd.DataFrame({"user": pd.Categorical(users)}).head(2))
    assert "user-" not in repr(topic.head()[0].headers)
    assert list(topic.to_pandas()["user"].cat.categories) == users[:2]
    with pytest.warns(RuntimeWarning, match="all 500 ordered categories of column user"):
        topic.write(pl.DataFrame({"user": users[:1]}, {"user": pl.Enum(users)}))


@pytest.mark.parametrize("later", ["late", 7, True, date(2026, 1, 1)])
@pytest.mark.parametrize("library", [pd, pl], ids=["pandas", "polars"])
def test_a_column_without_values_yields(topic: Topic, library: object, later: object) -> None:
    topic.write(first := library.read_csv(io.StringIO("id,note\n1,\n")))
    read = topic.to_pandas if library is pd else topic.to_polars
    assert list(read(metadata=False).dtypes) == list(first.dtypes)
    topic.write(library.DataFrame({"id": [2], "note": [later]}))
    assert repr(topic.to_polars()["note"].to_list()) == repr([None, later])


def test_uuids_are_text(topic: Topic) -> None:
    given = uuid.UUID(int=7)
    topic.write(pd.DataFrame({"id": [None, given]}), key="id")
    topic.write(pa.table({"id": pa.array([None, given.bytes], pa.uuid())}), key="id")
    assert topic.to_polars()["id"].to_list() == topic.read().keys == [None, str(given)] * 2


def test_a_sum_of_duckdb_is_a_number(topic: Topic) -> None:
    topic.write(duckdb.sql(f"select sum(range) as small, sum({2**62}) as large from range(4)"))
    assert topic.read().values == [{"small": 6, "large": str(2**64)}]


def test_a_write_only_writes(
    cluster: Cluster, wide: Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    frame = pl.select(n=pl.int_range(300))
    Cluster.connect(cluster).topic(wide.name).write(frame)  # The first looks for a schema's id.
    with monkeypatch.context() as patch:
        patch.delattr("pabal.tables._search.reader.Consumer")
        for _ in range(2):
            Cluster.connect(cluster).topic(wide.name).write(frame)
    assert len({tuple(row.headers) for row in wide}) == 1


def test_a_decimal_key_of_pandas_does_not_depend_on_the_other_rows(topic: Topic) -> None:
    topic.write(pd.DataFrame({"code": [Decimal("1.10"), Decimal("12345.678"), None]}), key="code")
    assert topic.read().keys == ["1.10", "12345.678", None]
