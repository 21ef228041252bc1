"""The archive: a sink that appends the orders to one SQLite file, from whichever cluster."""

import sqlite3
from collections import Counter
from contextlib import closing

import pabal
from pabal.admin._links import FailOver
from pabal.connect import SqliteSink
from python.admin.links.shop.part import Part, require_none
from python.admin.links.shop.sites import PATIENCE, Sites
from python.admin.links.shop.till import Till, ids_in


class Archive(Part):
    """It has each order once, and says so if a fail-over leaves it with further rows."""

    def __init__(self, sites: Sites, till: Till) -> None:
        self._sites = sites
        self._till = till
        self._orders = till.orders
        self._path = sites.folder / "archive.db"
        self._surplus: Counter[int] = Counter()  # The rows that it has warned of.
        self._has_split_transaction = False  # The source may have committed what was aborted here.

    def catch_up(self, cluster: pabal.Cluster) -> None:
        self._till.commit(cluster)  # Catching up waits for open transactions.
        with cluster.worker() as worker:
            worker.create("archive", SqliteSink(self._path, key_from="none"), topics=["orders"])
            worker.wait_until_caught_up(timeout=PATIENCE)
            warnings = str(worker.status("archive").tasks[0].details)
        found, wanted = self._rows(), ids_in(self._orders)
        require_none(wanted - found.keys(), "the archive has skipped the orders")
        surplus = found - Counter(wanted)
        new = (surplus - self._surplus).keys()
        if "it repeats records" not in warnings:
            require_none(new & wanted, "the archive does not say that it repeats the orders")
        if "keeps the lost records" not in warnings and not self._has_split_transaction:
            require_none(new - wanted, "the archive does not say that it keeps the lost orders")
        self._surplus = surplus
        self._has_split_transaction = False

    def failed_over(self, report: FailOver) -> None:
        self._has_split_transaction |= any(one.topic == "orders" for one in report.aborted)

    def _rows(self) -> Counter[int]:
        with closing(sqlite3.connect(self._path)) as database:
            if not database.execute("select 1 from sqlite_master where name = 'orders'").fetchall():
                return Counter()
            return Counter(order for (order,) in database.execute("select id from orders"))

    def audit(self) -> None:
        self.catch_up(self._sites.home)
