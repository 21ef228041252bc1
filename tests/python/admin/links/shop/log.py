"""The model of a topic that is not compacted."""

import pabal
from pabal.admin._backups import Report
from pabal.admin._links import FailOver
from python.admin.links.shop.part import Losses, Part, require, require_none
from python.admin.links.shop.sites import Sites, records

Place = tuple[int, int]  # A partition and an offset.


class Log(Part):
    """Each committed record is at home at its offset, or the way back reports it as lost."""

    def __init__(self, sites: Sites, topic: str) -> None:
        self.sites = sites
        self.topic = topic
        self.values: dict[Place, bytes] = {}
        self._recent: set[Place] = set()
        self._lost: set[Place] = set()  # What only the old source has.

    def add(self, cluster: pabal.Cluster, place: Place, value: bytes) -> None:
        if cluster is self.sites.home:
            require(place not in self.values, f"{self.topic} gives out {place} twice")
            self.values[place] = value
            self._recent.add(place)
        else:
            self._lost.add(place)

    def may_lack(self) -> set[Place]:
        """Returns the records that may have been deleted."""
        return set()

    def _missing(self) -> set[Place]:
        found = {
            (one.partition, one.offset): one.value for one in records(self.sites.home, self.topic)
        }
        require_none(found.items() - self.values.items(), f"nobody has committed to {self.topic}")
        return self.values.keys() - found.keys()

    def synced(self) -> None:
        self._recent.clear()

    def audit(self) -> None:
        require_none(self._missing() - self.may_lack(), f"{self.topic} lacks")

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        self.audit()

    def promoted(self, report: FailOver) -> None:
        self.audit()

    def failed_over(self, report: FailOver) -> None:
        missing = self._missing()
        ends = {one.partition: one.end for one in report.partitions if one.topic == self.topic}
        aborted = [one for one in report.aborted if one.topic == self.topic]
        self._lost = {
            (index, offset)
            for index, offset in missing
            if offset >= ends[index]
            or any(one.partition == index and one.first_offset <= offset for one in aborted)
        }
        require_none(missing - self._lost - self.may_lack(), f"{self.topic} lacks, unreported")
        require_none(self._lost - self._recent, f"{self.topic} was in sync, but lacks")
        require(
            not self._lost or not report.missing.is_exact, "a fail-over claims to know its loss"
        )
        for place in self._lost:
            del self.values[place]

    def reversed(self, losses: Losses) -> None:
        listed = {(one["partition"], one["offset"]) for one in losses.of(self.topic)}
        wrong = {one for one in listed ^ self._lost if not losses.is_inexact(self.topic, one[0])}
        require_none(wrong - listed, f"the lost records of {self.topic} do not include")
        require_none(wrong, f"{self.topic} has not lost")
        self._lost = set()
