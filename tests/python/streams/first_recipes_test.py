"""A frame goes through a program without a class, and comes back as Polars would compute it."""

from collections.abc import Iterator
from datetime import date, datetime, timedelta
from decimal import Decimal
from typing import Any

import polars as pl
import pytest
from polars.testing import assert_frame_equal

import pabal
from pabal import streams

SALES = pl.DataFrame(
    {
        "id": [1, 2, 3, 4],
        "shop": ["a", "b", "a", "c"],
        "item": pl.Series(["tea", "jam", "tea", "tea"], dtype=pl.Categorical),
        "cups": [2, 10, None, 9],
        "price": [Decimal("9.50"), Decimal("10.25"), Decimal("0.10"), None],
        "at": [datetime(2026, 1, 31, 9) + timedelta(hours=7 * n) for n in range(4)],
        "tags": [["hot", "new"], ["old"], ["hot"], ["new"]],
    }
).with_columns(paid=pl.col("at").dt.replace_time_zone("Asia/Seoul"))
SHOPS = pl.DataFrame({"shop": ["a", "b"], "opened": [date(2020, 1, 1), date(2021, 6, 1)]})

# Each gets the sales, the shops, and the function `col` of its library.
OF_STREAMS: dict[str, Any] = {
    "filter": lambda sales, _, col: sales.filter(col("at") > datetime(2026, 1, 31, 12)),
    "dear": lambda sales, _, col: sales.filter(col("price") > Decimal("9.75")),
    "select": lambda sales, _, col: sales.select("id", col("paid").alias("at")),
    "total": lambda sales, _, col: sales.with_columns(price=col("price") * col("cups")),
    "day": lambda sales, _, col: sales.with_columns(paid=col("paid").dt.date()),
    "due": lambda sales, _, col: sales.select("id", due=col("at") + timedelta(days=30)),
    "tags": lambda sales, _, col: sales.select("id", "price", "tags").explode("tags"),
    "look_up": lambda sales, shops, col: sales.join(shops, on="shop", how="left"),
}
OF_TABLES: dict[str, Any] = {
    "sums": lambda sales, _, col: sales.group_by("shop").agg(col("price").sum(), col("at").max()),
    "daily": lambda sales, _, col: sales.group_by("shop", col("at").dt.date()).agg(
        col("cups").mean()
    ),
    "joined": lambda sales, shops, col: shops.join(sales.select("id", "shop", "price"), on="shop"),
    "enriched": lambda sales, shops, col: sales.join(shops, on="shop"),
    "report": lambda sales, shops, col: (
        sales.join(shops, on="shop").group_by("opened").agg(col("price").max())
    ),
}


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    with pabal.Cluster() as started:
        started.create_topic("shops", 2).write(SHOPS, key="shop")
        started.create_topic("sales", 2).write(SALES, key="id")
        yield started


@pytest.mark.parametrize("name", [*OF_STREAMS, *OF_TABLES])
def test_a_recipe_equals_polars(cluster: pabal.Cluster, name: str) -> None:
    recipe, app = (OF_STREAMS | OF_TABLES)[name], pabal.Streams(name, bootstrap_servers=cluster)
    sales = app.table("sales") if name in OF_TABLES else app.stream("sales")
    recipe(sales, app.table("shops"), streams.col).to(name)
    app.run(until="end")
    result = cluster.topic(name).to_polars(metadata=False, latest=name in OF_TABLES)
    assert_frame_equal(result, recipe(SALES, SHOPS, pl.col), check_row_order=False)
