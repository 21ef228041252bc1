"""Billing: a consumer group that reads the orders."""

from itertools import islice

import pabal
from python.admin.links.shop.log import Log
from python.admin.links.shop.part import require_none
from python.admin.links.shop.readers import Worker
from python.admin.links.shop.sites import PATIENCE, Sites
from python.admin.links.shop.till import id_of


class Billing(Worker):
    name = "billing"

    def __init__(self, sites: Sites, orders: Log) -> None:
        super().__init__(orders)
        self._sites = sites
        sites.allow("billing", "consume", topic="orders", group=self.name)

    def _take(self, cluster: pabal.Cluster, count: int | None) -> list[int]:
        with cluster.consumer(
            "orders",
            user=self._sites.user("billing"),
            group_id=self.name,
            isolation_level="read_committed",
            enable_auto_commit=False,
        ) as consumer:
            taken = [id_of(one.value) for one in islice(consumer.read(timeout=PATIENCE), count)]
            consumer.commit()
        return taken

    def read(self, cluster: pabal.Cluster, count: int | None) -> None:
        for order in self._take(cluster, count):
            self.handle(order)

    def rehearse(self, cluster: pabal.Cluster) -> None:
        self._take(cluster, None)

    def audit(self) -> None:
        self.read(self._sites.home, None)
        require_none(self.waiting(), "billing has skipped the orders")
