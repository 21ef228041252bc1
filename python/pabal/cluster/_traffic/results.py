"""Turns what was booked for each topic into figures, samples and notes."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pabal._base.plurals import counted
from pabal.cluster._traffic.figures import Figures, Measurement, Sample
from pabal.cluster._traffic.members import Gaps
from pabal.cluster._traffic.progress import Reading
from pabal.cluster._traffic.series import Delays, Series, Steps
from pabal.cluster._traffic.writes import Writes

__all__ = ["Reader", "Results", "TopicTraffic"]


@dataclass
class TopicTraffic:
    """The records of a topic, and what each group has done with them."""

    partitions: dict[int, Writes] = field(default_factory=lambda: defaultdict(Writes))
    written: Series = field(default_factory=Series)
    truncated: Series = field(default_factory=Series)
    readings: dict[str, Reading] = field(default_factory=lambda: defaultdict(Reading))


class Reader(NamedTuple):
    """A group that reads a topic."""

    group: str
    gaps: Gaps | None
    has_known_fetches: bool


@dataclass
class _Row:
    """Fields of `Figures`, and columns of `Sample`. Those that are missing are unknown."""

    figures: dict[str, Any]
    columns: dict[str, Sequence[Any]]

    def add_delays(self, name: str, delays: Delays, steps: Steps) -> None:
        names = f"{name}_p50", f"{name}_p99", f"{name}_max"
        self.figures |= zip(names, delays.summary(), strict=True)
        self.columns[name] = [one or None for one in delays.longest.values(steps)]


class Results:
    """The results of a timeline that has lasted until ``now``."""

    def __init__(self, now: float) -> None:
        self._now, self._steps = now, Steps.of(now)
        self._figures: list[Figures] = []
        self._samples: list[Sample] = []
        self._notes: list[str] = []

    def measurement(self) -> Measurement:
        """Return all that was added."""
        return Measurement(tuple(self._figures), tuple(self._samples), tuple(self._notes))

    def add(
        self, name: str, topic: TopicTraffic, born: Mapping[int, float], readers: Sequence[Reader]
    ) -> None:
        """Add a topic. ``born`` has the time from which each of its partitions existed."""
        steps, lost = self._steps, Series()
        for writes in topic.partitions.values():
            for run in writes.lost():
                lost.add(run.last, run.records)
        pairs = zip(topic.written.sums(steps), topic.truncated.sums(steps), strict=True)
        stored = [written - truncated for written, truncated in pairs]
        lost_count = sum(lost.values(steps))
        figures = {"written": stored[-1] + lost_count, "lost": lost_count}
        columns = {"written": topic.written.values(steps), "lost": lost.values(steps)}
        if figures["written"] and not readers:
            self._add_row(name, None, _Row(figures, {**columns}))
        for group, gaps, has_known_fetches in readers:
            row = _Row({**figures}, {**columns})
            self._add_commits(row, topic, topic.readings[group], stored)
            if has_known_fetches:
                self._add_fetches(row, topic, topic.readings[group], stored)
            else:
                self._notes.append(
                    f"The fetches of group {group} in {name} are unknown, because another group "
                    "in the same process has the same client id: give each group its own."
                )
            if gaps:
                row.figures |= {"no_reader_total": gaps.total, "no_reader_max": gaps.longest}
                row.columns["no_reader"] = [min(one, len(born)) for one in gaps.counts(steps)]
            self._add_row(name, group, row)
        self._note_unused_partitions(name, topic, born)

    def _add_commits(
        self, row: _Row, topic: TopicTraffic, reading: Reading, stored: list[float]
    ) -> None:
        backlog = reading.commits.behind(topic.partitions, stored, self._steps)
        row.figures |= {"backlog_max": max(backlog), "backlog_end": backlog[-1]}
        row.columns["backlog"] = backlog
        delays = reading.commits.delays(topic.partitions, self._now, {})
        row.add_delays("commit_delay", delays, self._steps)

    def _add_fetches(
        self, row: _Row, topic: TopicTraffic, reading: Reading, stored: list[float]
    ) -> None:
        # What is committed waits no longer, also if the group has never fetched it.
        behind = reading.fetches.behind(topic.partitions, stored, self._steps)
        unfetched = list(map(min, behind, row.columns["backlog"], strict=True))
        delays = reading.fetches.delays(topic.partitions, self._now, reading.commits.offsets)
        row.add_delays("fetch_delay", delays, self._steps)
        refetched = reading.refetched.values(self._steps)
        row.figures |= {"unfetched_max": max(unfetched), "refetched": sum(refetched)}
        row.figures["skipped"] = reading.skipped
        row.columns |= {"unfetched": unfetched, "refetched": refetched}

    def _add_row(self, name: str, group: str | None, row: _Row) -> None:
        self._figures.append(Figures(name, group, **row.figures))
        for step, values in enumerate(zip(*row.columns.values(), strict=True), 1):
            end = min(step * self._steps.width, self._now)
            fields = dict(zip(row.columns, values, strict=True))
            self._samples.append(Sample(end, name, group, **fields))

    def _note_unused_partitions(
        self, name: str, topic: TopicTraffic, born: Mapping[int, float]
    ) -> None:
        created = min(born.values(), default=0.0)
        added = {index for index, time in born.items() if time > created}
        used = {index for index, writes in topic.partitions.items() if not writes.is_unused}
        if added and used and not used & added:
            self._notes.append(
                f"No record was written to the {counted(len(added), 'added partition')} of {name}. "
                "A producer notices them only when it refreshes its metadata, in most clients "
                "every five minutes."
            )
