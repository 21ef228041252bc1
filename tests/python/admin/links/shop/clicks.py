"""Clicks: a topic whose records are deleted, by retention and by hand, and so is the topic."""

import itertools

import pabal
from pabal.admin._links import FailOver, LinkError
from python.admin.links.shop.log import Log, Place
from python.admin.links.shop.part import Fault
from python.admin.links.shop.sites import PATIENCE, Sites

_CONFIG = {"segment.ms": 1, "retention.bytes": 600}
_RETAINED = 3  # So many records are smaller than retention.bytes, with all that is between them.


class Clicks(Log):
    def __init__(self, sites: Sites) -> None:
        super().__init__(sites, "clicks")
        sites.home.create_topic("clicks", config=_CONFIG)
        self._numbers = itertools.count()
        self._kept: list[Place] = []  # What neither retention nor a request may have deleted.

    def may_lack(self) -> set[Place]:
        return self.values.keys() - self._kept

    def send(self, cluster: pabal.Cluster, count: int) -> None:
        with cluster.producer() as producer:
            for number in itertools.islice(self._numbers, count):
                value = b"click %d" % number
                place = (0, producer.send("clicks", value).result(PATIENCE).offset)
                self.add(cluster, place, value)
                if cluster is self.sites.home:
                    self._kept = [*self._kept, place][-_RETAINED:]

    def delete(self, cluster: pabal.Cluster, spared: int) -> None:
        """Deletes all records but the last few."""
        ((start, end),) = cluster.topic("clicks").offsets()
        before = max(start, end - spared + 1)
        with cluster.admin() as admin:
            admin.delete_records({("clicks", 0): before}, timeout=PATIENCE)
        if cluster is self.sites.home:
            self._kept = [place for place in self._kept if place[1] >= before]

    def recreate(self, cluster: pabal.Cluster) -> None:
        cluster.delete_topic("clicks")
        cluster.create_topic("clicks", config=_CONFIG)
        self.values.clear()
        self._kept.clear()
        try:
            self.sites.link.wait_until_in_sync(timeout=PATIENCE)
        except LinkError:
            self.delete_copy(cluster)
        else:
            raise Fault("the link is in sync with a topic that was deleted")

    def delete_copy(self, _: pabal.Cluster) -> None:
        self.sites.other.delete_topic("clicks")
        self.sites.link.resume("clicks", timeout=PATIENCE)
        self.sites.sync()

    def promoted(self, report: FailOver) -> None:
        super().promoted(report)
        self._kept.clear()  # Each move adds a control record, which counts for retention.

    def failed_over(self, report: FailOver) -> None:
        super().failed_over(report)
        self._kept.clear()
