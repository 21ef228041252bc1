"""A plan to balance a cluster, which can be looked at and then run."""

import math
import warnings
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import Any, NamedTuple

from pabal._base.arguments import BrokerId, broker_ids, mapping_of, topic_name, whole
from pabal._base.display import html_table, progress_line, size_text, text_table
from pabal._base.duration import Duration, seconds
from pabal._base.plurals import counted
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._protocol.partitions import TopicPartition
from pabal.admin._balancing.defaults import DEFAULT_THROTTLE
from pabal.admin._balancing.mover import Move, Mover, Progress, cancel_running, elect_preferred
from pabal.admin._balancing.planner import plan_replicas
from pabal.admin._balancing.scope import Factors, Scope, Topics
from pabal.admin._balancing.state import (
    CORDON,
    ClusterState,
    await_brokers,
    outlasting_restarts,
    read_state,
)
from pabal.admin._balancing.throttles import Throttles
from pabal.errors import PabalError
lazy from pabal.admin._admin import Admin, client_of

__all__ = ["Load", "Plan", "cancel_moves", "plan_balance"]

_MOVES_SHOWN = 20
_MOST_REPLICAS = 32_767
_NOTICEABLE_BYTES = 1 << 20  # Less is copied before a producer has tried again.
_SETTLING_SECONDS = 10.0
_BROKER_COLUMNS = ("broker", "rack", "replicas", "leaders", "size")
_MOVE_COLUMNS = ("partition", "from", "to", "copies")

Connect = Callable[[], AbstractContextManager["Admin"]]


class Load(NamedTuple):
    """What a broker holds. Leaders are the preferred ones."""

    replicas: int
    leaders: int
    size_bytes: int


class Plan:
    """The moves that balance a cluster. It shows itself as a table.

    Attributes
    ----------
    moves : tuple of Move
        The partitions that change; none in a balanced cluster.
    before, after : dict of int to Load
        By the id of each broker.
    warnings : tuple of str
        The goals that the plan cannot reach, and the topics whose writes it interrupts.
    notes : tuple of str
        What else stays uneven, such as a cordoned broker or the topics that were left out.

    Examples
    --------
    >>> orders = cluster.create_topic("orders", partitions=4)
    >>> _ = cluster.add_broker()
    >>> plan = cluster.balance(dry_run=True)
    >>> plan.after[1].replicas
    2
    >>> plan.run()
    >>> cluster.balance().moves
    ()
    """

    def __init__(
        self,
        connect: Connect,
        remove: Iterable[BrokerId],
        factors: Factors | None,
        only: Topics | None = None,
        exclude: Topics = (),
    ) -> None:
        self._connect = connect
        self._leaving = broker_ids(remove)
        given: Mapping[Any, int] = {} if factors is None else factors
        self._factors = {
            topic_name(topic): whole(factor, "a replication factor", 1, _MOST_REPLICAS)
            for topic, factor in mapping_of(given, "replication factors by topic").items()
        }
        self._scope = Scope.of(only, exclude, self._factors, is_removal=bool(self._leaving))
        with connect() as connected:
            admin = outlasting_restarts(_client_of(connected))
            self._state = read_state(admin)
            self._scope.check(self._state)
            left_out = self._scope.left_out(self._state)
            target = plan_replicas(self._state, self._leaving, self._factors, left_out)
            self.moves = _moves(self._state, target.replicas)
            self.warnings = (*target.warnings, *_interruptions(admin, self.moves))
        self.notes = tuple(target.notes)
        self.before = _loads(self._state, _replicas_of(self._state))
        self.after = _loads(self._state, target.replicas)

    @property
    def copied_bytes(self) -> int:
        """The bytes that the moves copy."""
        return sum(move.copied_bytes for move in self.moves)

    def run(
        self,
        *,
        throttle: int | None = DEFAULT_THROTTLE,
        progress: Callable[[Progress], object] | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Carry the moves out, and return when the preferred replicas lead.

        Running brokers that are to be removed get cordoned, and stay so. After an error or Ctrl-C,
        its moves under way are cancelled, and those that have ended stay. The earlier throttles
        come back in any case.

        Parameters
        ----------
        throttle : int or None
            The bytes per second that each broker may send for the moves, and receive.
        progress : callable, optional
            Is called with a `Progress` now and then. By default a terminal or notebook shows a bar.
        timeout : timedelta or float, optional
            How long the moves may take, in seconds.

        Raises
        ------
        pabal.errors.PabalError
            If a partition has changed since the plan was made. Nothing has moved then.
        TimeoutError
            If the moves do not end in time.
        """
        rate = None if throttle is None else whole(throttle, "throttle", 1)
        deadline = math.inf if timeout is None else monotonic() + seconds(timeout, "timeout")
        with (
            self._connect() as connected,
            _bar() if progress is None else nullcontext(progress) as show,
        ):
            impatient = _client_of(connected)
            admin = outlasting_restarts(impatient, deadline)
            needed = set(self._leaving).union(*(move.adding for move in self.moves))
            running = [broker for broker in needed if self._state.brokers[broker].is_up]
            await_brokers(admin, running, deadline)
            state = read_state(admin)
            moves = self._still_due(state)
            for warning in self.warnings:
                warnings.warn(warning, RuntimeWarning, stacklevel=2)
            with ExitStack() as undo:
                for broker in self._leaving:
                    if broker in state.brokers and state.brokers[broker].is_up:
                        _cordon(admin, str(broker), undo, impatient)
                while True:
                    Mover(admin, moves, rate).run(deadline, show, impatient)
                    state = _settled(admin, moves)
                    left_out = self._scope.left_out(state)
                    # A topic may have been created on a leaving broker before its cordon.
                    if not any(
                        one in self._leaving
                        for place in state.partitions.values()
                        for one in place.replicas
                    ):
                        break
                    moves = _moves(
                        state, plan_replicas(state, self._leaving, {}, left_out).replicas
                    )
                undo.pop_all()
            elect_preferred(admin, {one for one in state.partitions if one.topic not in left_out})

    def _still_due(self, state: ClusterState) -> Sequence[Move]:
        now = _replicas_of(state)
        due = []
        for move in self.moves:
            found = now.get(TopicPartition(move.topic, move.partition))
            if found == move.before:
                due.append(move)
            elif found != move.after:
                raise PabalError(
                    f"{move.topic}-{move.partition} has changed since the plan was made: plan again"
                )
        return due

    def _summary(self) -> str:
        copies = sum(len(move.adding) for move in self.moves)
        if not self.moves:
            return "nothing has to move"
        return (
            f"{counted(len(self.moves), 'partition')} to change: {counted(copies, 'replica')} "
            f"to copy, with {size_text(self.copied_bytes)}"
        )

    def _broker_rows(self) -> list[list[str]]:
        def cells(load: Load) -> tuple[str, ...]:
            return str(load.replicas), str(load.leaders), size_text(load.size_bytes)

        rows = []
        for broker in self._state.brokers.values():
            pairs = zip(cells(self.before[broker.id]), cells(self.after[broker.id]), strict=True)
            changes = [old if old == new else f"{old} → {new}" for old, new in pairs]
            rows.append([str(broker.id), broker.rack or "", *changes])
        return rows

    def _move_rows(self) -> list[list[str]]:
        rows = [
            [
                f"{move.topic}-{move.partition}",
                *(",".join(map(str, brokers)) for brokers in (move.before, move.after)),
                size_text(move.copied_bytes) if move.adding else "",
            ]
            for move in self.moves[:_MOVES_SHOWN]
        ]
        more = len(self.moves) - len(rows)
        return [*rows, [f"and {more} more", "", "", ""]] if more else rows

    def __repr__(self) -> str:
        parts = [self._summary(), text_table(_BROKER_COLUMNS, self._broker_rows())]
        if self.moves:
            parts.append(text_table(_MOVE_COLUMNS, self._move_rows()))
        parts += [f"warning: {warning}" for warning in self.warnings]
        return "\n\n".join([*parts, *(f"note: {note}" for note in self.notes)])

    def _repr_html_(self) -> str:
        most = max((load.replicas for load in self.after.values()), default=0) or 1
        bars = [load.replicas / most for load in self.after.values()]
        shown = html_table(self._summary(), _BROKER_COLUMNS, self._broker_rows(), bars)
        if self.moves:
            shown += html_table("", _MOVE_COLUMNS, self._move_rows())
        for title, texts in (("warning", self.warnings), ("note", self.notes)):
            if texts:
                shown += html_table("", [title], [[text] for text in texts])
        return shown


def plan_balance(
    admin: Admin,
    *,
    remove: Iterable[BrokerId] = (),
    replication_factors: Factors | None = None,
    only: Topics | None = None,
    exclude: Topics = (),
) -> Plan:
    """Plan how to balance the cluster of an admin client, which has to stay open for `Plan.run`.

    Parameters
    ----------
    remove : iterable of int
        The brokers that are to be emptied, running or not.
    replication_factors : mapping of str to int, optional
        The topics that are to get more or fewer replicas.
    only, exclude : str or iterable of str, optional
        The only topics that may change, and those that must not. By default these are all topics,
        or those of ``replication_factors`` if no broker is removed.

    Raises
    ------
    ValueError
        If a broker or topic is unknown, or too few brokers are left for a topic.

    Examples
    --------
    >>> with cluster.admin() as admin:
    ...     plan_balance(admin).moves
    ()
    """
    return Plan(lambda: nullcontext(admin), remove, replication_factors, only, exclude)


def cancel_moves(admin: Admin) -> int:
    """Cancel all moves that are under way, end the throttles of a killed run, and return how many.

    It warns of the throttles and cordons that remain.

    Examples
    --------
    >>> with cluster.admin() as admin:
    ...     cancel_moves(admin)
    0
    """
    client = _client_of(admin)
    throttles = Throttles(client)
    throttles.take_over()
    cancelled = cancel_running(client)
    throttles.restore()
    for broker, rate in throttles.rates().items():
        message = f"broker {broker} keeps a replication throttle of {rate} bytes a second"
        warnings.warn(message, RuntimeWarning, stacklevel=2)
    for one in read_state(client).brokers.values():
        if one.is_cordoned:
            message = f"broker {one.id} gets no partitions until you delete its {CORDON}"
            warnings.warn(message, RuntimeWarning, stacklevel=2)
    return cancelled


def _client_of(admin: Admin) -> Client:
    return client_of(admin)


def _replicas_of(state: ClusterState) -> dict[TopicPartition, tuple[int, ...]]:
    return {name: place.replicas for name, place in state.partitions.items()}


def _moves(
    state: ClusterState, target: Mapping[TopicPartition, tuple[int, ...]]
) -> tuple[Move, ...]:
    return tuple(
        Move(*name, place.replicas, target[name], place.size_bytes)
        for name, place in state.partitions.items()
        if target[name] != place.replicas
    )


def _interruptions(admin: Client, moves: Sequence[Move]) -> Iterator[str]:
    """Warn where a new replica counts for ``min.insync.replicas`` before it is in sync."""
    fewest: dict[str, int] = {}
    for move in moves:
        if move.adding and move.size_bytes >= _NOTICEABLE_BYTES:
            fewest[move.topic] = min(len(move.before), fewest.get(move.topic, _MOST_REPLICAS))
    for topic, replicas in fewest.items():
        settings = requests.configs.describe(admin, "topic", topic, ["min.insync.replicas"])
        least = int(settings["min.insync.replicas"].value or 1)
        if replicas < least:
            yield (
                f"a partition of {topic} takes no writes with acks=all while it is copied, unless "
                f"you lower the topic's min.insync.replicas from {least} to {replicas}"
            )


def _loads(
    state: ClusterState, replicas: Mapping[TopicPartition, tuple[int, ...]]
) -> dict[int, Load]:
    counts = Counter(broker for brokers in replicas.values() for broker in brokers)
    leaders = Counter(brokers[0] for brokers in replicas.values())
    sizes: Counter[int] = Counter()
    for name, brokers in replicas.items():
        for broker in brokers:
            sizes[broker] += state.partitions[name].size_bytes
    return {one: Load(counts[one], leaders[one], sizes[one]) for one in state.brokers}


def _settled(admin: Client, moves: Sequence[Move]) -> ClusterState:
    """The state, from a broker that knows where the moves have ended."""
    for _ in attempts(monotonic() + _SETTLING_SECONDS, 0.005, 0.25):
        state = read_state(admin)
        now = _replicas_of(state)
        if all(now.get(TopicPartition(*one[:2]), one.after) == one.after for one in moves):
            return state
    raise PabalError("somebody else has moved partitions in the meantime: plan again")


def _cordon(admin: Client, broker: str, undo: ExitStack, impatient: Client) -> None:
    """Keep new partitions off a broker, if it has the setting: Kafka does from 4.3 on."""
    if entry := requests.configs.describe(admin, "broker", broker, [CORDON]).get(CORDON):
        earlier = entry.value if entry.source == "broker" else None
        requests.configs.alter(admin, "broker", broker, {CORDON: "*"})
        undo.callback(requests.configs.alter, impatient, "broker", broker, {CORDON: earlier})


@contextmanager
def _bar() -> Iterator[Callable[[Progress], None]]:
    """Show progress in one line of a terminal or notebook, once the moves take a moment."""
    with progress_line() as draw:

        def show(progress: Progress) -> None:
            moved, moves, copied, total = progress
            draw(
                copied / total if total else moved / max(moves, 1),
                f"{moved} of {counted(moves, 'partition')}, "
                f"{size_text(copied)} of {size_text(total)}",
            )

        yield show
