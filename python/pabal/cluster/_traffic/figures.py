"""What a timeline has measured, as plain values."""

from typing import NamedTuple

__all__ = ["Figures", "Measurement", "Place", "Sample"]

type Place = tuple[str, int]  # A topic and one of its partitions.


class Figures(NamedTuple):
    """What a group's users would have felt in one topic. A figure that is unknown is None.

    A delay is in seconds, and begins when the producer got the record. A record that still waits at
    the end counts with its delay until then.

    Attributes
    ----------
    topic : str
        The topic.
    group : str or None
        None for a topic that no group has read.
    written : int
        The records that were written to the topic.
    lost : int
        Those of them that were acknowledged, but that a later leader lacks.
    backlog_max, backlog_end : int
        The records that the group had not committed: at most, and at the end.
    unfetched_max : int
        The most records that it had not even fetched.
    fetch_delay_p50, fetch_delay_p99, fetch_delay_max : float
        The delay until a record was first fetched: the median, the 99th percentile and the longest.
    commit_delay_p50, commit_delay_p99, commit_delay_max : float
        The same until it was committed.
    no_reader_total, no_reader_max : float
        The seconds in which a partition had no reader: the sum over all partitions, and the longest
        stretch. They count from the group's first assignment.
    refetched : int
        The records that the group fetched again. At most so many were processed twice.
    skipped : int
        The records that the group jumped over, such as by starting at the latest offset.
    """

    topic: str
    group: str | None
    written: int
    lost: int
    backlog_max: int | None = None
    backlog_end: int | None = None
    unfetched_max: int | None = None
    fetch_delay_p50: float | None = None
    fetch_delay_p99: float | None = None
    fetch_delay_max: float | None = None
    commit_delay_p50: float | None = None
    commit_delay_p99: float | None = None
    commit_delay_max: float | None = None
    no_reader_total: float | None = None
    no_reader_max: float | None = None
    refetched: int | None = None
    skipped: int | None = None


class Sample(NamedTuple):
    """A group and a topic in one step of time: 0.1 seconds, or longer in a run of many minutes.

    Attributes
    ----------
    seconds : float
        The end of the step, since the beginning of the timeline.
    topic, group : str
        As in `Figures`.
    written, lost : int
        The records that were written in this step, and those acknowledged in it that were lost.
    backlog, unfetched : int
        The records that were not committed, and not fetched, at the end of the step.
    fetch_delay, commit_delay : float or None
        The longest delays of the records that were sent in this step; None if there were none.
    no_reader : int
        The partitions that had no reader at some time in this step.
    refetched : int
        The records that were fetched again in this step.
    """

    seconds: float
    topic: str
    group: str | None
    written: int
    lost: int
    backlog: int | None = None
    unfetched: int | None = None
    fetch_delay: float | None = None
    commit_delay: float | None = None
    no_reader: int | None = None
    refetched: int | None = None


class Measurement(NamedTuple):
    """All results of a timeline. Each of the ``notes`` is a sentence that qualifies them."""

    figures: tuple[Figures, ...] = ()
    samples: tuple[Sample, ...] = ()
    notes: tuple[str, ...] = ()
