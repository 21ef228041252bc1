"""The timeline of a cluster: what happened to its brokers and groups, and what users would feel.

>>> with cluster.timeline() as timeline:
...     cluster.broker(0).kill()
>>> [event.change for event in timeline.events if isinstance(event, BrokerEvent)]
['killed']

``print(timeline)`` shows it as text, and ``timeline.plot()`` as a picture. `compare` puts
several timelines side by side.
"""

from __future__ import annotations

import html
import math
import os
from collections import deque
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Protocol, Self

from pabal import _core
from pabal._base.arguments import Connected, text
from pabal._base.display import html_table
from pabal._base.libraries import library
from pabal._base.plurals import counted
from pabal._base.real_time import since_1970
from pabal.cluster._broker import Broker
from pabal.cluster._clock import Clock
from pabal.cluster._events import (
    Acknowledgement,
    BrokerEvent,
    Event,
    GroupEvent,
    Mark,
    PartitionEvent,
    PartitionSpan,
)
from pabal.cluster._timeline_comparison import Comparison
from pabal.cluster._timeline_report import Report, label_of
from pabal.cluster._timeline_text import described, lanes
from pabal.cluster._traffic.figures import Figures, Measurement, Sample
from pabal.cluster._traffic.recorder import Recorder, Site
lazy from pabal._client.producing import producer
lazy from pabal._partitioning.reports import saved_as
lazy from pabal.cluster._history import group_history, metadata_history
lazy from pabal.cluster._timeline_plot import picture_of, plot_timeline

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = [
    "Acknowledgement",
    "BrokerEvent",
    "Comparison",
    "Figures",
    "GroupEvent",
    "Mark",
    "PartitionEvent",
    "PartitionSpan",
    "Sample",
    "Timeline",
    "compare",
]

_EVENTS_SHOWN = 60
_DOWN = {"stopped", "killed", "paused"}
_FENCINGS = {"fenced", "unfenced"}
_MOST_ACKNOWLEDGEMENTS = 1_000_000
_TIMINGS = {
    "pabal": "The timing is pabal's. Kafka fails over and rebalances more slowly, and may rank "
    "options differently: for its timing, start the cluster with like_kafka=True.",
    "Kafka": "The timing of failovers and rebalances is Kafka's. The speed is that of pabal on "
    "this machine, so Kafka's delays may be longer.",
}


class _Cluster(Site, Protocol):
    """What a timeline needs of its cluster's backend."""

    clock: Clock
    like_kafka: bool | str
    marks: deque[tuple[float, str]]

    @property
    def brokers(self) -> Sequence[Broker]: ...


class Timeline(Connected):
    """A record of what happened in a cluster during a ``with`` block; see `Cluster.timeline`.

    Within the block it shows what has happened so far. `figures`, `samples`, `events`, `marks`,
    `spans` and `acknowledgements` are tuples of named tuples, which pandas turns into tables.

    Attributes
    ----------
    name : str
        Its heading. `compare` takes timelines with the same name for repeated runs.
    """

    def __init__(
        self,
        cluster: _Cluster,
        name: str,
        topics: Collection[str],
        groups: Collection[str] | None,
    ) -> None:
        self.name = name
        self._cluster = cluster
        self._clock = clock = cluster.clock
        self._recorder: Recorder | None = None
        self._measurement = Measurement()
        self._marks: list[Mark] = []
        self._topics = frozenset(topics)
        self._groups = None if groups is None else frozenset(groups)
        self._deliveries: _core.DeliveryLog | None = None
        self._acknowledgements: list[Acknowledgement] = []
        self._begin = since_1970()
        self._begin_steady = _core.steady_now()  # The core's clock differs from Python's on macOS.
        self._events: tuple[Event, ...] | None = None  # Once the block has ended.
        self._end = 0.0
        # Events from before the clock was set back. Their timestamps may lie in the future.
        self._earlier = set(self._logged()) if clock._was_set_back else set()

    @property
    def begin(self) -> datetime:
        """When the timeline began, in local time."""
        return datetime.fromtimestamp(self._begin).astimezone()

    @property
    def duration(self) -> float:
        """The seconds from the beginning to the end of the block, or until now."""
        return (self._end or since_1970()) - self._begin

    @property
    def timing(self) -> Literal["pabal", "Kafka"]:
        """Whose failovers and rebalances it shows: Kafka's if the cluster is ``like_kafka``."""
        return "Kafka" if self._cluster.like_kafka else "pabal"

    @property
    def figures(self) -> tuple[Figures, ...]:
        """Backlog, delays, time without a reader, repeats and losses, for each topic and group.

        Examples
        --------
        >>> orders = cluster.create_topic("orders")
        >>> with cluster.timeline() as timeline:
        ...     _ = orders.write(["tea", "coffee"])
        >>> [(row.topic, row.written, row.lost) for row in timeline.figures]
        [('orders', 2, 0)]
        """
        return self._measured().figures

    @property
    def samples(self) -> tuple[Sample, ...]:
        """The course of the `figures` over time."""
        return self._measured().samples

    @property
    def notes(self) -> tuple[str, ...]:
        """Sentences that qualify the figures. The last one names the `timing`."""
        return (*self._measured().notes, _TIMINGS[self.timing])

    @property
    def marks(self) -> tuple[Mark, ...]:
        """Those of `mark`, the injected faults, and the changes of applications and players."""
        logged = [*self._cluster.marks.copy(), *self._cluster.fault_table.history.copy()]
        found = [Mark(at - self._begin, label) for at, label in logged if at >= self._begin]
        return tuple(sorted([*self._marks, *(found if self._events is None else ())]))

    def mark(self, label: str) -> None:
        """Label this moment, in the text and in the picture.

        Examples
        --------
        >>> with cluster.timeline() as timeline:
        ...     timeline.mark("the sale begins")
        >>> timeline.marks[0].text
        'the sale begins'
        """
        if self._events is not None:
            raise RuntimeError("the timeline has ended: call mark() within its with block")
        self._marks.append(Mark(self.duration, text(label, "label")))

    @property
    def events(self) -> tuple[Event, ...]:
        """The changes of brokers, partitions and groups, oldest first.

        The first events, at 0 seconds, are the state at the beginning: all partitions and groups,
        and the brokers that were down.

        Examples
        --------
        >>> with cluster.timeline() as timeline:
        ...     _ = cluster.create_topic("orders")
        >>> [event.topic for event in timeline.events if isinstance(event, PartitionEvent)]
        ['orders']
        """
        return self._read() if self._events is None else self._events

    @property
    def acknowledgements(self) -> tuple[Acknowledgement, ...]:
        """The outcome of each batch that producers of this process sent, oldest first.

        Every `pabal.Producer` that is connected to the cluster is included, up to a million
        batches. For confluent-kafka use `on_delivery`.
        """
        self._take_deliveries()
        return tuple(sorted(self._acknowledgements))

    @property
    def spans(self) -> tuple[PartitionSpan, ...]:
        """The stretches of time in which a partition had the same leader and replicas in sync.

        Examples
        --------
        >>> from pabal import Cluster
        >>> with Cluster(brokers=3) as cluster:
        ...     orders = cluster.create_topic("orders")
        ...     with cluster.timeline() as timeline:
        ...         orders.leader(0).kill()
        ...         _ = cluster.wait_until(lambda: len(orders.partition(0).isr) == 2)
        ...     len({span.leader for span in timeline.spans if span.leader >= 0})
        2
        """
        return tuple(spans_of(self.events, self.duration))

    def on_delivery(self, error: object, message: Any) -> None:
        """Add the outcome of a record that a producer of confluent-kafka sent.

        Pass this as ``producer.produce(..., on_delivery=timeline.on_delivery)``.
        """
        topic = message.topic()
        if self._events is not None or (self._topics and topic not in self._topics):
            return
        self._acknowledge(
            Acknowledgement(
                _core.steady_now() - self._begin_steady,
                topic,
                message.partition(),
                1,
                message.latency() or 0.0,
                error is not None,
            )
        )

    def plot(self, ax: Axes | None = None) -> Axes:
        """Draw a lane for each partition and group, and below them the `samples`, on one time axis.

        A lane has the colour of the leader, is thinner while replicas are out of sync, and black
        while there is no leader. The ticks below it are acknowledgements.

        Returns the axes of the lanes. With ``ax``, all parts share its place. Needs matplotlib.
        """
        return plot_timeline(ax, self)

    def to_pandas(self) -> Any:
        """The `figures` as a frame of pandas, with a row for each topic and group."""
        return library("pandas", "pandas").DataFrame(self.figures, columns=Figures._fields)

    def to_polars(self) -> Any:
        """The same as a frame of Polars."""
        polars = library("polars", "polars")
        return polars.DataFrame(list(self.figures), schema=Figures._fields, orient="row")

    def save(self, path: str | os.PathLike[str], *more: object) -> Path:
        """Write the figures, the picture and the events to one HTML file, and return its path.

        ``more`` are further results, charts and paragraphs. Needs matplotlib.
        """
        return saved_as(path, self, picture_of(self), *more)

    def __enter__(self) -> Self:
        self._recorder = recorder = Recorder(
            self._cluster,
            self._topics,
            self._groups,
            lambda: [event for event in self._logged() if isinstance(event, GroupEvent)],
        )
        self._begin, self._begin_steady = recorder.begin_since_1970, recorder.begin
        self._deliveries = _core.DeliveryLog()
        producer.add_watch(self._watch_producer)
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._close()

    def _watch_producer(self, bootstrap: str, producer: _core.Producer) -> None:
        if any(broker._is_among(bootstrap) for broker in self._brokers()):
            assert self._deliveries is not None
            producer.report_to(self._deliveries)

    def _close(self) -> None:
        """Read everything that happened. From now on the timeline stays as it is."""
        if self._events is None:
            if self._recorder is not None:
                self._recorder.stop()
            self._end = since_1970()
            if self._deliveries is not None:
                producer.remove_watch(self._watch_producer)
                self._take_deliveries()
                self._deliveries = None
            self._marks, self._events = list(self.marks), self._read()
            self._measurement, self._recorder = self._measured(), None

    def _take_deliveries(self) -> None:
        if self._deliveries is None:
            return
        for topic, partition, records, began, ended, failed in self._deliveries.take():
            if not self._topics or topic in self._topics:
                at = ended - self._begin_steady
                self._acknowledge(
                    Acknowledgement(at, topic, partition, records, ended - began, failed)
                )

    def _acknowledge(self, outcome: Acknowledgement) -> None:
        if len(self._acknowledgements) < _MOST_ACKNOWLEDGEMENTS:
            self._acknowledgements.append(outcome)

    def _brokers(self) -> Sequence[Broker]:
        return self._cluster.brokers

    def _measured(self) -> Measurement:
        if (recorder := self._recorder) is None:
            return self._measurement
        born: dict[tuple[str, int], float] = {}
        for event in self.events:
            if isinstance(event, PartitionEvent) and event.replicas:
                born.setdefault((event.topic, event.partition), event.seconds)
            elif isinstance(event, PartitionEvent):
                born.pop((event.topic, event.partition), None)
        return recorder.measure(born)

    def _logged(self) -> list[Event]:
        """The events in the brokers' logs, with their timestamps."""
        directories = [path for broker in self._brokers() for path in broker._log_directories()]
        metadata = metadata_history(directories)
        partitions = [
            event
            for event in metadata.partitions
            if (event.topic in self._topics if self._topics else not event.topic.startswith("__"))
        ]
        groups = [
            event
            for event in group_history(directories, metadata.topics)
            if self._groups is None or event.group in self._groups
        ]
        return [*metadata.brokers, *partitions, *groups]

    def _read(self) -> tuple[Event, ...]:
        events: list[Event] = [
            BrokerEvent(at - self._begin, broker.id, change)
            for broker in self._brokers()
            for at, change in broker._changes
        ]
        for event in self._logged():
            since = -math.inf if event in self._earlier else self._since_begin(event.seconds)
            events.append(event._replace(seconds=since))
        events.sort(key=lambda event: event.seconds)
        return tuple(_from_zero(events))

    def _since_begin(self, timestamp: float) -> float:
        """The seconds between the beginning and the timestamp of a record.

        Timestamps are whole milliseconds. Counting to the end of that millisecond puts a record
        after what caused it, such as the death of a broker.
        """
        since = self._clock._real_time(timestamp) - self._begin
        return since if since < 0 else min(since + 0.001, self.duration)

    def __repr__(self) -> str:
        state = "open" if self._events is None else "closed"
        return f"<pabal.Timeline {self.duration:.3f} s {state}>"

    def __str__(self) -> str:
        events = [f"{seconds:8.3f}  {what}" for seconds, what in self._described()]
        lines = [self._headline(), *lanes(self.spans, self.duration), *events[:_EVENTS_SHOWN]]
        if len(events) > _EVENTS_SHOWN:
            lines.append(f"          and {counted(len(events) - _EVENTS_SHOWN, 'more event')}")
        return "\n".join([*lines, self._report().text()])

    def _repr_html_(self) -> str:
        drawn = "\n".join(lanes(self.spans, self.duration))
        rows = [(f"{seconds:.3f} s", what) for seconds, what in self._described()]
        return (
            f"<b>{html.escape(self._headline())}</b>{self._report().html()}"
            f"<details><summary>leaders and events</summary><pre>{html.escape(drawn)}</pre>"
            f"{html_table('', ('time', 'event'), rows)}</details>"
        )

    def _described(self) -> list[tuple[float, str]]:
        return sorted([*described(self.events), *self.marks], key=lambda line: line[0])

    def _report(self) -> Report:
        measured = self._measured()
        columns = {label_of(row, measured.figures): [row] for row in measured.figures}
        return Report(columns, [*measured.notes, _TIMINGS[self.timing]])

    def _headline(self) -> str:
        counts = {False: 0, True: 0}
        for one in self.acknowledgements:
            counts[one.failed] += one.records
        line = f"{self.name}: " if self.name else ""
        line += f"{self.duration:.3f} s from {self.begin:%H:%M:%S}"
        if self._acknowledgements:
            line += f"; records: {counts[False]:,} acknowledged, {counts[True]:,} failed"
        return line


def compare(
    timelines: Iterable[Timeline] | Mapping[object, Timeline | Iterable[Timeline]],
) -> Comparison:
    """Put timelines side by side, with the spread of repeated runs.

    Parameters
    ----------
    timelines : list or dict
        In a list, timelines with the same name are repeated runs. A dict has a timeline, or a list
        of runs, for each option.

    Examples
    --------
    >>> orders, runs = cluster.create_topic("orders"), []
    >>> for name, count in [("few", 1), ("many", 10), ("many", 30)]:
    ...     with cluster.timeline(name=name) as timeline:
    ...         _ = orders.write(range(count))
    ...     runs.append(timeline)
    >>> print(compare(runs))
                            few  many (2 runs)
    records written         1    20 (10 to 30)
    ...
    """
    options: dict[str, list[Timeline]] = {}
    if isinstance(timelines, Mapping):
        for name, runs in timelines.items():
            options[str(name)] = list(runs) if isinstance(runs, Iterable) else [runs]
    else:
        for run in timelines if isinstance(timelines, Iterable) else [timelines]:
            options.setdefault(getattr(run, "name", "") or "timeline", []).append(run)
    if wrong := [run for runs in options.values() for run in runs if not isinstance(run, Timeline)]:
        raise TypeError(f"compare() takes the results of cluster.timeline(), not {wrong[0]!r}")
    if not any(options.values()):
        raise ValueError("compare() needs a timeline")
    return Comparison(options)


def _from_zero(events: list[Event]) -> Iterator[Event]:
    """The events since the beginning, after the last ones before it as the state at 0 seconds."""
    before = [event for event in events if event.seconds < 0]
    partitions = {
        (one.topic, one.partition): one for one in before if isinstance(one, PartitionEvent)
    }
    groups = {one.group: one for one in before if isinstance(one, GroupEvent)}
    brokers = {
        one.broker: one
        for one in before
        if isinstance(one, BrokerEvent) and one.change not in _FENCINGS
    }
    state: list[Event] = [brokers[key] for key in sorted(brokers) if brokers[key].change in _DOWN]
    state += [partitions[key] for key in sorted(partitions) if partitions[key].replicas]
    state += [groups[key] for key in sorted(groups)]
    yield from (event._replace(seconds=0.0) for event in state)
    yield from events[len(before) :]


def spans_of(events: Sequence[Event], duration: float) -> Iterator[PartitionSpan]:
    """The spans of all partitions, each from its first event to the end or its deletion."""
    partitions: dict[tuple[str, int], PartitionEvent] = {}
    spans: dict[tuple[str, int], list[PartitionSpan]] = {}
    down: set[int] = set()

    def update(state: PartitionEvent, at: float) -> None:
        """End the partition's last span if its state changed, and begin the next."""
        leader = -1 if state.leader in down else state.leader
        known = spans.setdefault((state.topic, state.partition), [])
        following = PartitionSpan(
            state.topic, state.partition, at, duration, leader, state.isr, state.replicas
        )
        if known and known[-1].end == duration:
            if known[-1][4:] == following[4:]:
                return
            known[-1] = known[-1]._replace(end=at)
        if state.replicas:
            known.append(following)

    for event in events:
        if isinstance(event, PartitionEvent):
            partitions[event.topic, event.partition] = event
            update(event, event.seconds)
        elif isinstance(event, BrokerEvent):
            if event.change in _DOWN:
                down.add(event.broker)
            elif event.change != "fenced":
                down.discard(event.broker)
            for state in partitions.values():
                update(state, event.seconds)
    # A change in the last instant leaves a last span without length: the state at the end.
    for known in (spans[key] for key in sorted(spans)):
        yield from (span for span in known if span.end > span.begin or span is known[-1])
