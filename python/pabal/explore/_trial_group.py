"""A consumer group to experiment with, which records when each partition had which reader."""

import threading
from collections.abc import Callable, Iterable
from itertools import cycle, pairwise
from types import TracebackType
from typing import TYPE_CHECKING, NamedTuple, Protocol, Self, Unpack

from pabal._base.arguments import Connected, GroupName, TopicName, text, topic_names, whole
from pabal._base.display import COLORS, legend_below, plot_axes
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import monotonic, time_until
from pabal._host import ending
from pabal._partitioning.fonts import make_readable
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal.cluster._cluster import Cluster, parts_of
lazy from pabal._client.consuming.consumer import Consumer
lazy from pabal._client.settings import ConsumerSettings
lazy from pabal.admin._group import Group

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Ownership", "Pause", "TrialGroup"]

Work = Duration | Callable[[Record], Duration]
_Cost = Callable[[Record], float]

_POLL_SECONDS = 0.02
_MOST_MADE_UP = 0.1  # Seconds. A longer pause, such as that of a rebalance, is lost time.


class _Topic(Protocol):
    @property
    def partitions(self) -> int: ...


class _Cluster(Protocol):
    """What a trial needs of a `pabal.Cluster`."""

    @property
    def consumer(self) -> Callable[..., Consumer]: ...
    def group(self, group_id: str) -> Group: ...
    def topic(self, name: str) -> _Topic: ...
    def wait_until(
        self, condition: Callable[[], bool], *, what: str, timeout: Duration
    ) -> bool: ...


class Ownership(NamedTuple):
    """A stretch of time in which a member had a partition.

    Attributes
    ----------
    topic, partition : str, int
        Which partition.
    member : str
        The member's name.
    begin, end : float
        When the member was notified of the assignment and of its revocation, in seconds since the
        group was created.
    """

    topic: str
    partition: int
    member: str
    begin: float
    end: float


class Pause(NamedTuple):
    """A stretch of time in which a rebalance left a partition without a reader.

    Attributes
    ----------
    topic, partition : str, int
        Which partition.
    begin, seconds : float
        When it began, in seconds since the group was created, and how long it lasted.
    moved : bool
        Whether another member got the partition, or else the same one again.
    """

    topic: str
    partition: int
    begin: float
    seconds: float
    moved: bool


class TrialGroup(Connected):
    """A stand-in for an application: consumers in threads, which discard what they read.

    Parameters
    ----------
    cluster : pabal.Cluster
        The cluster with the topics.
    name : str
        The id of a group without other members.
    *topics : str
        The topics that all members subscribe to.
    members : int
        So many members join at once, with the names ``"consumer 1"``, ``"consumer 2"`` and so on.
        The group is returned when it is stable.
    work : str, timedelta, float or callable
        How long a member takes for each record, in seconds; or a function that returns this for
        a `pabal.Record`. The member waits for that time, and so needs no processor.
    **config
        The members' settings, as for `pabal.Consumer`. By default they begin at the earliest
        offset, and poll one record at a time.

    Examples
    --------
    >>> _ = cluster.create_topic("orders", partitions=2)
    >>> eager = {"partition_assignment_strategy": "range", "heartbeat_interval_ms": 50}
    >>> with TrialGroup(cluster, "kitchen", "orders", **eager) as group:
    ...     group.join("ann")
    ...     group.join("bob")
    ...     group.assignment
    {'orders-0': 'ann', 'orders-1': 'bob'}
    >>> [pause.moved for pause in group.pauses]
    [False, True]
    """

    def __init__(
        self,
        cluster: _Cluster,
        name: GroupName,
        *topics: TopicName,
        members: int = 0,
        work: Work = 0.0,
        **config: Unpack[ConsumerSettings],
    ) -> None:
        self._topics = topic_names(topics)
        if not self._topics:
            raise TypeError("TrialGroup() needs a topic")
        if chosen := sorted(config.keys() & {"group", "group_id", "client_id"}):
            raise TypeError(f"TrialGroup() sets {chosen[0]} itself, from the names that it gets")
        self._cluster = cluster
        self._group = cluster.group(text(name, "group_id"))
        self._partitions = self._current_partitions()
        self._config: ConsumerSettings = {"max_poll_records": 1, **config}
        self._members: dict[str, _Member] = {}
        self._former: list[_Member] = []
        self._changes: list[tuple[float, str]] = []
        self._begin = monotonic()
        self._end: float | None = None
        self._work = _cost_of(work)
        try:
            for number in range(1, whole(members, "members") + 1):
                self.join(f"consumer {number}", wait=False)
            self.wait_until_stable()
        except BaseException as error:
            with ending.noted_in(error, "closing the trial group"):
                self.close()
            raise

    def join(
        self, name: str, *, work: Work | None = None, wait: bool = True, timeout: Duration = 30.0
    ) -> None:
        """Start a member, and wait until the group has rebalanced.

        Parameters
        ----------
        name : str
            The member's name and client id. If a member of another trial group has that id, the
            group's name is added to it, so that a timeline can tell their fetches apart.
        work : str, timedelta, float or callable, optional
            How long this member takes for each record; by default as long as the group's others.
            Like any consumer, it notices a rebalance only when it polls again.
        wait : bool
            False returns at once; `wait_until_stable` then waits for several changes together.
        """
        if self._end is not None:
            raise RuntimeError("the trial group is closed")
        if text(name, "name") in self._members:
            raise ValueError(f"{name!r} is already a member")
        taken = {one.client_id for one in _running.copy() if one.cluster is self._cluster}
        config: ConsumerSettings = {
            **self._config,
            "group_id": self._group.id,
            "client_id": f"{name} of {self._group.id}" if name in taken else name,
        }
        cost = self._work if work is None else _cost_of(work)
        now = self._now()
        self._members[name] = _Member(name, cost, self._cluster, self._topics, config)
        self._note(now, f"{name} joins")
        if wait:
            self.wait_until_stable(timeout=timeout)

    def leave(self, name: str, *, wait: bool = True, timeout: Duration = 30.0) -> None:
        """Close a member, and wait until the group has rebalanced."""
        if name not in self._members:
            raise ValueError(f"{name!r} is not a member; the members are {list(self._members)}")
        self._note(self._now(), f"{name} leaves")
        member = self._members.pop(name)
        self._former.append(member)
        member.stop()
        member.check()
        if wait:
            self.wait_until_stable(timeout=timeout)

    def wait_until_stable(self, *, timeout: Duration = 30.0) -> None:
        """Wait until every partition has a reader, and no rebalance is under way.

        Raises
        ------
        TimeoutError
            If that takes longer. If a member has failed, its error is raised instead.
        """
        what = f"the stability of group {self._group.id}"
        self._cluster.wait_until(self._has_ended_rebalance, what=what, timeout=timeout)
        for member in self._members.values():
            member.check()

    @property
    def members(self) -> list[str]:
        """The names of the members, in the order in which they joined."""
        return list(self._members)

    @property
    def assignment(self) -> dict[str, str]:
        """The member that reads each partition now, by names such as ``"orders-0"``."""
        owners = {one: name for name, member in self._members.items() for one in member.owned()}
        return {_label(one): owners[one] for one in sorted(owners)}

    @property
    def ownerships(self) -> tuple[Ownership, ...]:
        """Which member had which partition when, by partition and time."""
        now = self._now()
        found = [
            Ownership(*partition, member.name, begin - self._begin, min(end - self._begin, now))
            for member in (*self._former, *self._members.values())
            for partition, begin, end in member.history()
            if begin - self._begin < now
        ]
        return tuple(sorted(found, key=lambda one: (one.topic, one.partition, one.begin)))

    @property
    def pauses(self) -> tuple[Pause, ...]:
        """The gaps between the `ownerships` of each partition."""
        return tuple(
            Pause(old.topic, old.partition, old.end, new.begin - old.end, old.member != new.member)
            for old, new in pairwise(self.ownerships)
            if old[:2] == new[:2]
        )

    def plot(self, ax: "Axes | None" = None) -> "Axes":
        """Draw a lane for each partition, in the color of its reader. Needs matplotlib."""
        ownerships = self.ownerships
        partitions = sorted({*self._partitions, *(one[:2] for one in ownerships)})
        rows = {partition: row for row, partition in enumerate(partitions)}
        axes = plot_axes(ax, size=(10, 1.4 + 0.2 * len(rows)))
        members = sorted([*self._former, *self._members.values()], key=lambda one: one.began)
        for name, color in zip(dict.fromkeys(one.name for one in members), cycle(COLORS)):
            if own := [one for one in ownerships if one.member == name]:
                axes.barh(
                    [rows[one[:2]] for one in own],
                    [one.end - one.begin for one in own],
                    left=[one.begin for one in own],
                    color=color,
                    label=name,
                )
        labels: list[tuple[float, str]] = []
        for at, change in self._changes:
            axes.axvline(at, color="black", linewidth=0.8)
            if labels and at - labels[-1][0] < self._now() / 12:  # The labels would overlap.
                labels[-1] = (labels[-1][0], f"{labels[-1][1]}, {change}")
            else:
                labels.append((at, change))
        for at, label in labels:
            axes.text(at, -0.6, f" {label}", fontsize="small", va="bottom", parse_math=False)
        axes.set_yticks(range(len(rows)), [_label(one) for one in rows], fontsize="small")
        axes.set_ylim(len(rows) - 0.4, -1.8)
        axes.set_xlabel("seconds")
        axes.set_title(self._group.id, loc="left")
        legend_below(axes)
        make_readable(axes)
        return axes

    def close(self) -> None:
        """Close all members. What was recorded until now stays available."""
        if self._end is None:
            self._end = self._now()
        members = list(self._members.values())
        self._former += members
        self._members.clear()
        for member in members:
            member.stop()
        for member in members:
            member.check()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        state = counted(len(self._members), "member") if self._end is None else "closed"
        return f"<pabal.explore.TrialGroup {self._group.id!r}: {state}>"

    def _note(self, now: float, change: str) -> None:
        self._changes.append((now, change))
        if isinstance(self._cluster, Cluster):
            parts_of(self._cluster).mark(change)

    def _now(self) -> float:
        return monotonic() - self._begin if self._end is None else self._end

    def _current_partitions(self) -> list[tuple[str, int]]:
        counts = {name: self._cluster.topic(name).partitions for name in self._topics}
        return [(name, index) for name in sorted(counts) for index in range(counts[name])]

    def _has_ended_rebalance(self) -> bool:
        if not self._members or any(member.error for member in self._members.values()):
            return True
        owned = {member.client_id: sorted(member.owned()) for member in self._members.values()}
        members = self._group.members
        return (
            owned == {member.client_id: sorted(member.assignment) for member in members}
            and self._group.state == "Stable"
            and self._group.members == members  # No rebalance has ended between the requests.
            and sorted(one for own in owned.values() for one in own) == self._current_partitions()
        )


class _Member:
    """A consumer in a thread of its own, with the times at which it got and lost partitions."""

    def __init__(
        self, name: str, work: _Cost, cluster: _Cluster, topics: list[str], config: ConsumerSettings
    ) -> None:
        self.name, self.client_id, self.cluster = name, config["client_id"], cluster
        self.began = monotonic()
        self.error: Exception | None = None
        self._work = work
        self._lock = threading.Lock()  # For the next two fields.
        self._owned_since: dict[tuple[str, int], float] = {}
        self._past: list[tuple[tuple[str, int], float, float]] = []
        self._stopping = threading.Event()
        self._consumer = cluster.consumer(
            *topics, on_assigned=self._assigned, on_revoked=self._revoked, **config
        )
        self._thread = threading.Thread(target=self._run, name=f"pabal-{name}", daemon=True)
        _running.add(self)
        self._thread.start()

    def owned(self) -> list[tuple[str, int]]:
        with self._lock:
            return list(self._owned_since)

    def history(self) -> list[tuple[tuple[str, int], float, float]]:
        with self._lock:
            now = monotonic()
            return [*self._past, *((one, since, now) for one, since in self._owned_since.items())]

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()

    def check(self) -> None:
        """Raise the error that ended the member, once."""
        error, self.error = self.error, None
        if error is not None:
            raise error

    def _run(self) -> None:
        try:
            with self._consumer:
                self._work_until_stopped()
        except Exception as error:  # Raised by `check`.
            self.error = error
        self._revoked(self.owned())
        _running.discard(self)

    def _work_until_stopped(self) -> None:
        # The time of polls and of late wake-ups is taken off the next wait, so that a member with
        # a backlog handles exactly one record for each `work` that passes.
        done = monotonic()
        while not self._stopping.is_set():
            if records := self._consumer.poll(0):
                done = max(done, monotonic() - _MOST_MADE_UP)
            else:
                records = self._consumer.poll(_POLL_SECONDS)
                done = monotonic()
            done += sum(map(self._work, records))
            if left := time_until(done):
                self._stopping.wait(left)

    def _assigned(self, partitions: Iterable[TopicPartition]) -> None:
        with self._lock:
            for partition in partitions:
                self._owned_since.setdefault(partition, monotonic())

    def _revoked(self, partitions: Iterable[tuple[str, int]]) -> None:
        with self._lock:
            for partition in partitions:
                if (since := self._owned_since.pop(partition, None)) is not None:
                    self._past.append((partition, since, monotonic()))


_running: set[_Member] = set()  # The members of all trial groups.


def _cost_of(work: Work) -> _Cost:
    if callable(work):
        return lambda record: seconds(work(record), "the result of work")
    fixed = seconds(work, "work")
    return lambda _: fixed


def _label(partition: tuple[str, int]) -> str:
    return f"{partition[0]}-{partition[1]}"
