"""What a backup or a restore tells its caller."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime

from pabal._base.display import printable, size_text
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal.admin._backups.manifest import Manifest
from pabal.errors import PabalError


class BackupError(PabalError):
    """A backup cannot be made, read or restored."""

    __module__ = "pabal.admin"


class DamageError(BackupError):
    """An object is missing, or is not what was written."""


@dataclass(frozen=True, repr=False)
class Report:
    """What a backup has, or what was restored of it.

    Attributes
    ----------
    number : int
        The backups of a path count from 1.
    time : datetime
        When the cluster was in this state.
    topics, groups : tuple of str
        Their names. Queues are groups too.
    size_bytes, new_bytes : int
        The size of all batches, and of those that no earlier backup has.
    problems : tuple of str
        Why applications may lose or repeat work after a restore.
    notes : tuple of str
        What else is left out or has changed, such as passwords.
    is_restore : bool
        Whether a restore has made the report.
    """

    number: int
    time: datetime
    topics: tuple[str, ...]
    groups: tuple[str, ...]
    size_bytes: int
    new_bytes: int
    problems: tuple[str, ...]
    notes: tuple[str, ...]
    is_restore: bool = False

    def __repr__(self) -> str:
        new = "restored" if self.is_restore else f"({size_text(self.new_bytes)} new)"
        lines = [
            f"backup {self.number} of {self.time:%Y-%m-%dT%H:%M:%SZ}: "
            f"{counted(len(self.topics), 'topic')}, {counted(len(self.groups), 'group')}, "
            f"{size_text(self.size_bytes)} {new}",
            *(f"problem: {text}" for text in self.problems),
            *(f"note: {text}" for text in self.notes),
        ]
        return "\n".join(map(printable, lines))


def report_of(manifest: Manifest) -> Report:
    """Return the summary of a manifest."""
    chunks = [chunk for _, log in manifest.logs() for chunk in log.chunks]
    stored = sum(chunk.size_bytes for chunk in chunks if chunk.backup == manifest.number)
    return Report(
        manifest.number,
        datetime.fromtimestamp(manifest.time / 1000, UTC),
        tuple(sorted(manifest.topics)),
        tuple(sorted(manifest.groups)),
        sum(chunk.size_bytes for chunk in chunks),
        max(stored - sum(log.merged_bytes for _, log in manifest.logs()), 0),
        tuple(manifest.remarks.problems),
        tuple(manifest.remarks.notes),
    )


def warn_of(report: Report) -> Report:
    """Issue a warning for each problem, since a script may not look at the report."""
    for problem in report.problems:
        warn(printable(problem))
    return report


def names_of(subjects: Iterable[str | tuple[str, int]]) -> str:
    """Return names or partitions as a sorted list in a sentence."""
    names = (name if isinstance(name, str) else "{}-{}".format(*name) for name in sorted(subjects))
    return ", ".join(names)
