"""The values that `advise` and its replay return."""

import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from pabal._base.display import duration_text, html_table, text_table
from pabal._partitioning.reports import saved_as
from pabal._partitioning.svg import escaped, in_page

__all__ = ["Chart", "HotKey", "Measures", "Option", "Replay"]

Columns = tuple[str, ...]
TOLERANCE = 0.15


@dataclass(frozen=True)
class Option:
    """What a key and a number of partitions do, by default with a consumer for each partition.

    Attributes
    ----------
    key : str or list of str
        The column or columns, as `pabal.Topic.write` takes them.
    partitions : int
        The number of partitions.
    busy, busy_at_peak, busy_on_backlog : float
        How many consumers work side by side: on the records that arrive together, on those of the
        busiest time, and if all records are there from the start.
    longest_wait, grown_wait : float
        The most seconds from a record's arrival to the end of its work, now and after the growth.
    is_enough : bool
        Whether `load` and `on_time` meet the goal, with these keys and this partitioner.
    largest_bytes : int
        The keys and values of the largest partition, without compression.
    null_keys : int
        The records without a key.
    order : str
        Which records stay in order.
    counts : tuple of int
        The records that each partition gets because of their keys.
    load, on_time : float
        After the growth: the share of its time that the busiest consumer works on average, or else
        that of a partition's bandwidth, and the share of records done within ``max_wait``.
    """

    key: str | list[str]
    partitions: int
    busy: float
    busy_at_peak: float
    busy_on_backlog: float
    longest_wait: float
    grown_wait: float
    is_enough: bool
    largest_bytes: int
    null_keys: int
    order: str
    counts: tuple[int, ...] = field(repr=False)
    load: float = 0
    on_time: float = 1


class HotKey(NamedTuple):
    """A key that alone has more than a partition's even share of the records.

    Attributes
    ----------
    key : bytes or None
        The key as it is written; None for the records without a key.
    share : float
        Its share of all records, or of their weight.
    wait : float
        The longest wait after the growth, even in a partition of its own.
    parts : int
        Into how many keys to split it.
    split : Option
        The result of that.
    """

    key: bytes | None
    share: float
    wait: float
    parts: int
    split: Option


@dataclass(frozen=True, repr=False)
class Chart:
    """The drawing of `Advice.plot`, which a notebook displays.

    Attributes
    ----------
    title, svg : str
        The choice that it shows, and the drawing as SVG.
    """

    title: str
    svg: str

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Write the drawing to an SVG or HTML file, and return its path."""
        return saved_as(path, self, svg=self.svg)

    def __repr__(self) -> str:
        return f"<pabal.explore.Chart of {self.title}>"

    def _repr_svg_(self) -> str:
        return self.svg

    def _repr_html_(self) -> str:
        return in_page(self.svg)


class Measures(NamedTuple):
    """One side of a `Replay`. Times are seconds at the speed of the data.

    Attributes
    ----------
    work_off : float
        From the arrival of the peak's first record until all its records are done.
    longest_wait : float
        The most from a record's arrival to the end of its work.
    counts : tuple of int
        The records that each partition gets because of their keys, also outside the peak.
    """

    work_off: float
    longest_wait: float
    counts: tuple[int, ...]


@dataclass(frozen=True, repr=False)
class Replay:
    """A prediction beside what real brokers and a real group did.

    Attributes
    ----------
    title : str
        The choice that was replayed.
    predicted, measured : Measures
        The two sides.
    delay : float
        The most seconds that a consumer lost to brokers, clients and other programs, at the speed
        of the data. They are a part of the measured times.
    notes : tuple of str
        Which records were replayed, and how fast.
    """

    title: str
    predicted: Measures
    measured: Measures
    delay: float
    notes: tuple[str, ...] = ()

    @property
    def agrees(self) -> bool | None:
        """Whether counts are equal and times within 15%; None if `delay` explains a difference."""
        if self.predicted.counts != self.measured.counts or self._differing(self.delay):
            return False
        return None if self._differing(0) else True

    def __repr__(self) -> str:
        return "\n".join([self.title, text_table(*self._table()), self._verdict(), *self.notes])

    def _repr_html_(self) -> str:
        notes = "".join(f"<li>{escaped(note)}</li>" for note in self.notes)
        table = html_table(self.title, *self._table())
        return in_page(f"{table}<p><b>{self._verdict()}</b></p><ul>{notes}</ul>")

    def _times(self) -> list[tuple[str, float, float]]:
        return [
            ("time to work off the peak", self.predicted.work_off, self.measured.work_off),
            ("longest wait", self.predicted.longest_wait, self.measured.longest_wait),
        ]

    def _differing(self, excused: float) -> list[str]:
        return [
            name
            for name, predicted, measured in self._times()
            if not -TOLERANCE * measured <= measured - predicted <= TOLERANCE * measured + excused
        ]

    def _table(self) -> tuple[Columns, list[Columns]]:
        rows: list[Columns] = [
            (name, wait_text(predicted), wait_text(measured), f"{measured / predicted - 1:+.0%}")
            for name, predicted, measured in self._times()
        ]
        ours, real = self.predicted.counts, self.measured.counts
        others = "all counts match" if ours == real else "the counts differ"
        rows.append(
            ("records in the largest partition", f"{max(ours):,}", f"{max(real):,}", others)
        )
        return ("", "predicted", "measured", "difference"), rows

    def _verdict(self) -> str:
        if self.agrees is not None:
            return f"The replay {'confirms' if self.agrees else 'contradicts'} the prediction."
        return (
            f"The replay cannot judge the {' and the '.join(self._differing(0))}: this machine "
            f"delayed a consumer by {wait_text(self.delay)} of the data's time. "
            "Pass a longer duration, or use an idle machine."
        )


def key_name(key: str | list[str] | Columns) -> str:
    """Return the label of a key's columns."""
    return key if isinstance(key, str) else " + ".join(key) or "(no key)"


def wait_text(seconds: float) -> str:
    """Return a duration with three digits, so that a table can tell similar ones apart.

    Examples
    --------
    >>> [wait_text(seconds) for seconds in (0.0002, 1.26, 150)]
    ['0.2 ms', '1.26 s', '2.5 min']
    """
    if seconds >= 100 * 3600:
        return duration_text(seconds)
    units = (("h", 3600), ("min", 60), ("s", 1))
    unit, length = next((pair for pair in units if seconds >= 0.9995 * pair[1]), ("ms", 0.001))
    return f"{seconds / length:.3g} {unit}"
