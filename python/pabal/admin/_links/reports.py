"""What the operations of a link return, and how it is shown."""

import html
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from pabal._base.display import html_table, printable, size_text, text_table
from pabal._base.guesses import guiding
from pabal._base.plurals import counted
from pabal._protocol.partitions import TopicPartition

__all__ = [
    "AbortedTransaction",
    "FailOver",
    "Lag",
    "LinkStatus",
    "LostRecords",
    "PartitionLag",
    "Verification",
]

_COLUMNS = ("topic", "state", "partitions", "records behind", "bytes", "seconds")


class Lag(NamedTuple):
    """How far a copy is behind its source.

    Attributes
    ----------
    records : int
        In offsets, which also count transaction markers and records that compaction has removed.
    bytes : int
        An estimate from the size of the records so far.
    seconds : float
        Since the copy was last known to have everything.
    is_exact : bool
        False if the source does not answer: then it may have any number of records more.
    as_of : datetime or None
        When the source last said where it ends; None if the leader here has never heard that.

    Examples
    --------
    >>> print(Lag(12, 1300, 0.25, True, None))
    12 records, about 1.3 KiB, 0.2 s
    >>> print(Lag(0, 0, 40.0, False, datetime(2026, 3, 1, 9, 30)))
    unknown: at least 0 records, as of 2026-03-01 09:30:00
    """

    records: int
    bytes: int
    seconds: float
    is_exact: bool
    as_of: datetime | None

    @classmethod
    def total(cls, lags: Iterable[Lag]) -> Lag:
        """The lag of several partitions together."""
        lags = list(lags)
        times = [one.as_of for one in lags if one.as_of is not None]
        return cls(
            sum(one.records for one in lags),
            sum(one.bytes for one in lags),
            max((one.seconds for one in lags), default=0.0),
            all(one.is_exact for one in lags),
            min(times) if times and len(times) == len(lags) else None,
        )

    def __str__(self) -> str:
        records = counted(self.records, "record", commas=True)
        if not self.is_exact:
            when = f", as of {self.as_of:%Y-%m-%d %H:%M:%S}" if self.as_of else ""
            return f"unknown: at least {records}{when}"
        if not self.records:
            return "none"
        return f"{records}, about {size_text(self.bytes)}, {self.seconds:.1f} s"


class PartitionLag(NamedTuple):
    """One partition of a link.

    Attributes
    ----------
    state : str
        ``copying``, ``paused``, ``stopped``, ``failed-over`` or ``sealed``; ``offline`` without a
        leader.
    end, source_end : int or None
        The high watermarks here and at the source, if they are known.
    problem : str
        Why it has stopped, or why the last fetch failed; empty if all is well.
    """

    topic: str
    partition: int
    state: str
    end: int | None
    source_end: int | None
    lag: Lag
    problem: str


def _rows(partitions: Sequence[PartitionLag]) -> list[tuple[str, ...]]:
    rows: list[tuple[str, ...]] = []
    for topic, group in groupby(partitions, lambda one: one.topic):
        own = list(group)
        lag = Lag.total(one.lag for one in own)
        records = f"{lag.records:,}" if lag.is_exact else f"at least {lag.records:,}"
        states = ", ".join(sorted({one.state for one in own}))
        rows.append(
            (topic, states, str(len(own)), records, size_text(lag.bytes), f"{lag.seconds:.1f}")
        )
    return rows


class _Shown:
    """A headline, a table of topics, and remarks."""

    partitions: tuple[PartitionLag, ...]

    def _headline(self) -> str:
        raise NotImplementedError

    def _remarks(self) -> list[str]:
        raise NotImplementedError

    def __str__(self) -> str:
        table = text_table(_COLUMNS, _rows(self.partitions)) if self.partitions else ""
        remarks = "\n".join(map(printable, self._remarks()))
        return "\n\n".join(filter(None, (printable(self._headline()), table, remarks)))

    def __repr__(self) -> str:
        return f"<{self._headline()}>"

    def _repr_html_(self) -> str:
        remarks = "".join(f"<p>{html.escape(remark)}</p>" for remark in self._remarks())
        return html_table(self._headline(), _COLUMNS, _rows(self.partitions)) + remarks


@dataclass(frozen=True, repr=False)
class LinkStatus(_Shown):
    """A link at one moment.

    Attributes
    ----------
    source : str
        The addresses of the source.
    state : str
        ``copying``, ``paused`` or ``failed-over``; ``stopped`` if a partition has stopped;
        ``disconnected`` while the source does not answer; ``incomplete`` if the link copies, but
        has problems or leaves something behind.
    topics, groups : str
        The patterns.
    lag : Lag
        Of all partitions together.
    problems : tuple of str
        What is not copied, and why.
    notes : tuple of str
        What the link leaves as it is on purpose, such as a group with members here.
    left_behind : tuple of str
        What a fail-over would lack although the copies have no lag: topics, groups, users, ACLs
        and quotas. Each line says how to get it here.
    """

    name: str
    source: str
    state: str
    topics: str
    groups: str
    lag: Lag
    partitions: tuple[PartitionLag, ...]
    problems: tuple[str, ...]
    notes: tuple[str, ...]
    left_behind: tuple[str, ...] = ()

    @property
    def further_notes(self) -> tuple[str, ...]:
        """The notes that `left_behind` does not repeat."""
        return tuple(
            note for note in self.notes if not any(one.startswith(note) for one in self.left_behind)
        )

    def _headline(self) -> str:
        lag = "" if self.state == "failed-over" else f"; lag: {self.lag}"
        return f"link {self.name} from {self.source}: {self.state}{lag}"

    def _remarks(self) -> list[str]:
        return [
            *(f"problem: {one}" for one in self.problems),
            *(f"left behind: {one}" for one in self.left_behind),
            *(f"note: {one}" for one in self.further_notes),
        ]


class AbortedTransaction(NamedTuple):
    """A transaction that was open in a partition of the copy. Elsewhere it may be committed."""

    topic: str
    partition: int
    producer_id: int
    first_offset: int


@guiding(unwrapped=["__init__"])
@dataclass(frozen=True, repr=False)
class FailOver(_Shown):
    """What a fail-over or a promotion has left behind, or would.

    Attributes
    ----------
    missing : Lag
        What the source has and this cluster has not. Only a promotion knows that exactly.
    partitions : tuple of PartitionLag
        The copies right before.
    aborted : tuple of AbortedTransaction
        The transactions that were open here.
    programs : tuple of str
        The Streams programs that a fail-over concerns. Problems and notes say what differs.
    problems : tuple of str
        What was not copied at all, including users, ACLs and quotas, and the groups whose offsets
        here are not the source's.
    notes : tuple of str
        What else you should know before the clients move.
    is_complete : bool
        Whether there are no problems, except for groups that have moved here ahead of the topics.
    """

    topics: tuple[str, ...]
    is_dry_run: bool
    missing: Lag
    partitions: tuple[PartitionLag, ...]
    aborted: tuple[AbortedTransaction, ...] = ()
    programs: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    is_complete: bool = True

    def _headline(self) -> str:
        verb = "would take writes" if self.is_dry_run else "now taking writes"
        return f"{counted(len(self.topics), 'topic')} {verb} here; missing: {self.missing}"

    def _remarks(self) -> list[str]:
        verb = "would be aborted" if self.is_dry_run else "was aborted"
        return [
            *(
                f"the transaction of producer {one.producer_id} in {one.topic}-{one.partition} "
                f"from offset {one.first_offset} {verb}"
                for one in self.aborted
            ),
            *(f"problem: {one}" for one in self.problems),
            *(f"note: {one}" for one in self.notes),
        ]


@guiding(unwrapped=["__init__"])
@dataclass(frozen=True, repr=False)
class Verification:
    """The result of comparing the two clusters of a link. It is true only if they agree.

    Attributes
    ----------
    topics, groups : tuple of str
        Those that were compared.
    records : int
        How many were compared.
    differences : tuple of str
        Empty if the clusters agree.
    notes : tuple of str
        What differs on purpose, and what could not be compared.

    Examples
    --------
    >>> print(Verification("seoul", ("orders",), 1200, (), (), ()))
    link seoul: no differences in 1 topic, 1,200 records and 0 groups
    """

    name: str
    topics: tuple[str, ...]
    records: int
    groups: tuple[str, ...]
    differences: tuple[str, ...]
    notes: tuple[str, ...]

    def __bool__(self) -> bool:
        return not self.differences

    def _headline(self) -> str:
        found = counted(len(self.differences), "difference") if self.differences else ""
        topics, groups = counted(len(self.topics), "topic"), counted(len(self.groups), "group")
        records = counted(self.records, "record", commas=True)
        return f"link {self.name}: {found or 'no differences'} in {topics}, {records} and {groups}"

    def __str__(self) -> str:
        lines = [self._headline(), *(f"difference: {one}" for one in self.differences)]
        return "\n".join(map(printable, [*lines, *(f"note: {one}" for one in self.notes)]))

    def __repr__(self) -> str:
        return f"<{self._headline()}>"


@dataclass(frozen=True)
class LostRecords:
    """The committed records of a log that a link has cut off.

    Attributes
    ----------
    counts : dict
        Their number by partition.
    files : tuple of Path
        Where they are saved, as ``pabal produce --format json`` reads them.
    rewound : tuple of str
        The groups whose offsets pointed into what was cut off, and were set back.
    notes : tuple of str
        Where the counts are not exact, which lost topics stay where they are, and which topics are
        copied anew.
    """

    counts: dict[TopicPartition, int] = field(default_factory=dict)
    files: tuple[Path, ...] = ()
    rewound: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def __add__(self, other: LostRecords) -> LostRecords:
        return LostRecords(
            dict(Counter(self.counts) + Counter(other.counts)),
            self.files + other.files,
            tuple(dict.fromkeys(self.rewound + other.rewound)),
            self.notes + other.notes,
        )

    def __len__(self) -> int:
        return sum(self.counts.values())

    def __str__(self) -> str:
        records = counted(len(self), "record", commas=True)
        lines = [f"{records} lost" + (f", saved in {self.files[0].parent}" if self.files else "")]
        lines += [f"  {one.topic}-{one.partition}: {count:,}" for one, count in self.counts.items()]
        lines += [f"note: {note}" for note in self.notes]
        lines += [f"group {group} is set back to where the logs agree" for group in self.rewound]
        return "\n".join(map(printable, lines))
