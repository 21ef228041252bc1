"""Frames, programs and a sink's tables of the applications' formats 7 and 8 go on.

``python tests/system/upgrade/layouts_test.py FORMAT`` writes an archive, with ``PYTHONPATH=tests``
and a build of that format.
"""

import sys
import tempfile
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from unittest import mock

import polars as pl
import pytest

import pabal
from pabal.streams import col
from support.archives import unpack
from system.upgrade.links_test import SMALL
from system.upgrade.listing import KEPT
from system.upgrade.report_sink_test import copy, sql
from system.upgrade.write import pack

FOLDER = Path(__file__).parent / "application"
DAY = date(2026, 1, 31)
SALE = {"shop": "a", "day": DAY, "at": datetime(2026, 1, 31, 9), "price": Decimal("9.50")}


@dataclass
class Buyer:
    born: date


@dataclass
class Sale:
    shop: str
    at: datetime
    price: Decimal
    buyer: Buyer


def sell(cluster, folder, version):
    """Pass one sale through two programs, of which the second has no class, and into tables."""
    frame = pl.DataFrame([SALE | {"buyer": {"born": DAY}}])
    cluster.topic("sales").write(frame, key=["shop", "day"])
    first = cluster.streams("first", application_server="off", on_error="stop")
    first.stream("sales", Sale if version == 7 else None).select(*Sale.__annotations__).to("paid")
    first.run(until="end")
    second = cluster.streams("second", application_server="off", on_error="stop")
    days = second.stream("paid").group_by(day=col("at").dt.date())
    days.agg(col("price").sum(), col("buyer").last()).select("price", "buyer").to("totals")
    second.run(until="end")
    for topic in ("sales", "totals"):
        copy(cluster, folder, topic)


@pytest.mark.parametrize("version", [7, 8])
def test_topics_programs_and_targets_go_on(tmp_path, version):
    unpack(FOLDER / f"frames_{version}.tar.xz", tmp_path)
    folder = tmp_path / f"frames_{version}"
    with pabal.Cluster(data_dir=folder / "cluster", config=KEPT) as cluster:
        sell(cluster, folder, version)
        paid = cluster.topic("paid").to_polars(metadata=False)
        assert paid.columns == list(Sale.__annotations__)
        assert paid["price"].sum() == 19
        assert cluster.topic("sales").to_polars()[list(SALE)].to_dicts() == [SALE] * 2
    assert sql(folder / "target.db", "select day, price from totals") == [(str(DAY), "19.00")]
    # Up to format 7, a key of two fields became the table's primary key.
    assert sql(folder / "target.db", "select price from sales") == [("9.50",)] * (version - 6)


def write(directory, version):
    config = {**SMALL, "transaction.state.log.num.partitions": 1}
    with (
        pabal.Cluster(data_dir=directory / "cluster", config=config) as cluster,
        mock.patch("socket.gethostname", return_value="example"),
    ):
        cluster.create_topic("sales", 1)
        sell(cluster, directory, version)
    pack(directory, FOLDER, f"frames_{version}")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        write(Path(temporary), int(sys.argv[1]))
