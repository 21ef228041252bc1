"""What the parts of the shop have in common. Each does its work, and has a model of the result."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import pabal
from pabal.admin._backups import Report
from pabal.admin._links import FailOver


class Fault(Exception):
    """A broken promise."""


def require(condition: object, complaint: str) -> None:
    if not condition:
        raise Fault(complaint)


def require_none(found: Iterable[Any], complaint: str) -> None:
    if found := sorted(found):
        raise Fault(f"{complaint}: {found}")


def names(report: FailOver | Report, name: str) -> bool:
    """Returns whether a report has a remark about a group or a user, or about all of them."""
    remarks = [*report.problems, *report.notes]
    # The link forgets what the source has when a broker of the copy restarts.
    if any(re.match("the source's .*groups.*users.* are unknown", one) for one in remarks):
        return True
    return re.search(rf"(?<![\w.]){name}(?![\w-])", " ".join(remarks)) is not None


@dataclass(frozen=True)
class Losses:
    """What the way back has reported: the records in its files, and its notes."""

    records: list[dict[str, Any]]
    notes: tuple[str, ...]

    def of(self, topic: str) -> list[dict[str, Any]]:
        return [record for record in self.records if record["topic"] == topic]

    def is_inexact(self, topic: str, partition: int) -> bool:
        return any(f"{topic}-{partition}" in note for note in self.notes)


class Part:
    """The operator calls these methods. An action of a script takes a cluster, and numbers."""

    def synced(self) -> None:
        """The copy has everything, so no fail-over may undo what has happened so far."""

    def before_promotion(self) -> None:
        """The part is to finish what a promotion would wait for."""

    def promoted(self, report: FailOver) -> None:
        """The shop has moved as planned."""

    def failed_over(self, report: FailOver) -> None:
        """The shop has moved without a plan."""

    def reversed(self, losses: Losses) -> None:
        """The old source has become the copy."""

    def restored(self, lost: pabal.Cluster, report: Report) -> None:
        """The shop has moved to a new cluster, which has a backup of the lost one."""

    def rehearse(self, cluster: pabal.Cluster) -> None:
        """The part is to work on the copy during a drill, which must leave no trace."""

    def audit(self) -> None:
        """The part is to finish its work, and to compare all results with its model."""
