"""The stock: a compacted topic whose keys are updated and deleted."""

import itertools
from random import Random

import pabal
from pabal.admin._backups import Report
from pabal.admin._links import FailOver
from python.admin.links.shop.part import Losses, Part, require, require_none
from python.admin.links.shop.sites import PATIENCE, Sites, records

Table = dict[str, str | None]  # None for a key that has no value.

_ITEMS = [f"item {number}" for number in range(12)]
_FILLER = "rice"  # Compaction needs newer records behind those that it cleans.


class Stock(Part):
    """After a fail-over, the lost records turn the table at home into that of the old source."""

    def __init__(self, sites: Sites) -> None:
        self._sites = sites
        config = {"cleanup.policy": "compact", "segment.ms": 1, "min.cleanable.dirty.ratio": 0}
        if sites.setup.drops_tombstones:
            config["delete.retention.ms"] = 1000
        sites.home.create_topic("stock", config=config)
        self._random = Random(0)
        self._numbers = itertools.count()
        self._tables = {one: dict.fromkeys(_ITEMS) for one in (sites.home, sites.other)}
        self._recent: set[str] = set()
        self._survived: Table | None = None  # At the new home, right after a fail-over.

    def update(self, cluster: pabal.Cluster, count: int) -> None:
        with cluster.producer() as producer:
            for item in self._random.sample(_ITEMS, count):
                value = None if self._random.random() < 0.3 else str(next(self._numbers))
                producer.send("stock", value, key=item).result(PATIENCE)
                self._tables[cluster][item] = value
                self._recent.add(item)

    def compact(self, cluster: pabal.Cluster) -> None:
        """Waits until compaction has passed the present end."""
        with cluster.producer() as producer:

            def fill() -> int:
                return producer.send("stock", "1", key=_FILLER).result(PATIENCE).offset

            def is_cleaned() -> bool:
                fill()
                return all(one.offset != first for one in records(cluster, "stock"))

            first = fill()
            cluster.wait_until(is_cleaned, what="compaction", timeout=PATIENCE)

    def _read(self) -> Table:
        found = {one.key.decode(): one.value for one in records(self._sites.home, "stock")}
        return {item: found.get(item) and found[item].decode() for item in _ITEMS}

    def synced(self) -> None:
        self._recent.clear()
        self._tables[self._sites.other] = dict(self._tables[self._sites.home])

    def audit(self) -> None:
        found, wanted = self._read(), self._tables[self._sites.home]
        require(found == wanted, f"the stock is {found}, not {wanted}")

    def promoted(self, report: FailOver) -> None:
        self.audit()

    def failed_over(self, report: FailOver) -> None:
        self._survived, old = self._read(), self._tables[self._sites.other]
        changed = {item for item in _ITEMS if self._survived[item] != old[item]}
        require_none(changed - self._recent, "the stock was in sync, but differs in")
        self._tables[self._sites.home] = dict(self._survived)

    def reversed(self, losses: Losses) -> None:
        if self._survived is None:
            require(not losses.of("stock"), "a promotion has lost records of the stock")
            return
        mended = self._survived | {one["key"]: one["value"] for one in losses.of("stock")}
        old, self._survived = self._tables[self._sites.other], None
        # The old source cannot list a tombstone that it has removed.
        known = [one for one in _ITEMS if old[one] or not self._sites.setup.drops_tombstones]
        require_none(
            [(item, old[item]) for item in known if mended[item] != old[item]],
            "the lost records of the stock do not include",
        )

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        self.audit()

    def rehearse(self, cluster: pabal.Cluster) -> None:
        with cluster.producer() as producer:
            for item in _ITEMS[:6]:
                producer.send("stock", "drill", key=item)
        self.compact(cluster)
