"""What the search lets happen to an application: mishaps that a correct one survives."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import dropwhile
from typing import Literal, NamedTuple

from pabal.errors import TransactionAbortableError
from pabal.faults.requests import Request
from pabal.faults.steps import Step, step
from pabal.faults.traffic import Traffic

__all__ = ["Mishap", "has_given_up", "is_gentle", "is_refusal", "mishaps_of"]

_GENTLE_SECONDS = 0.05  # As on a busy machine.
_SLOW_LINE_SECONDS = 0.3  # Long enough for further requests to follow the one that fails.
_ELECTION_SECONDS = 2.5
# More than the default interval of heartbeats, by which a classic member learns of a rebalance.
_LATE_SECONDS = 3.5
# More than the default interval of automatic commits, and than the popular time-out of five.
_OUTAGE_SECONDS = 5.5
_FIRST_VERSION_WITH_MEMBER = 3  # Of TxnOffsetCommit.
_ABORTING = "InvalidProducerIdMapping"  # Most clients can go on after they have aborted.
_ABORTABLE = "TransactionAbortable"  # For a write. kafka-python and aiokafka can go on, too.


class Mishap(NamedTuple):
    """Steps that can begin at one of several requests.

    Attributes
    ----------
    rank : str
        The ``"gentle"`` one comes first. ``"telling"`` ones reveal most bugs and follow it. So do
        ``"slow"`` ones, but only once.
    places : int
        The number of those requests.
    best_place : int or None
        The place to try first; by default any but the last.
    aim : Traffic or None
        The requests that it is meant for.
    """

    rank: Literal["gentle", "telling", "slow", "other"]
    places: int
    steps: list[Step]
    best_place: int | None = None
    aim: Traffic | None = None

    def at(self, place: int) -> list[Step]:
        """The steps, after this many requests have passed."""
        return [one.changed(skip=one.option("skip", 0) + place) for one in self.steps]


def mishaps_of(
    traffic: Sequence[Traffic], *, brokers: float, can_crash: bool, fatal: bool
) -> list[Mishap]:
    """The mishaps of a test, the most telling of each aim first; none without an application.

    With ``fatal``, there are also those after which the application has to start again.
    """
    has_known_names = all(one.is_selectable for one in traffic if one.role == "application")
    traffic = [one for one in traffic if one.is_selectable and one.role != "spared"]
    application = _Application(
        [one for one in traffic if one.role == "application"], has_known_names
    )
    if not application.traffic:
        return []
    # The many requests by which a reader joins would add up to a pause that the test may notice.
    slowed = [one for one in traffic if one.role != "test" or one.request in ("Produce", "Fetch")]
    delays = [one.step("delay_response", _GENTLE_SECONDS, times=1) for one in slowed]
    mishaps = [Mishap("gentle", 1, delays)]
    for one in traffic:
        mishaps += [mishap._replace(aim=one) for mishap in application.mishaps_at(one)]
    # A transactional producer of librdkafka 2.16 that has lost all connections to brokers never
    # commits offsets again. Its consumer may look for the coordinator without end if the connection
    # closes during a commit, so the response to a commit is never lost either.
    keeps_connections = bool(application.sending("TxnOffsetCommit"))
    is_possible = {
        "crash": can_crash,
        "crash_leader": brokers > 2,
        "move_leader": brokers > 1,
        "move_coordinator": brokers > 1,
        "fence": fatal,
        "disconnect": not application.sending("OffsetCommit", "TxnOffsetCommit"),
    }

    def is_allowed(one: Step) -> bool:
        if one.method == "lose_response" and one.arguments[0] == "Produce":
            return not keeps_connections
        if one.option("error") == "TopicAuthorizationFailed":
            return fatal
        return is_possible.get(_action(one), True)

    return [one for one in mishaps if all(map(is_allowed, one.steps))]


def is_gentle(fault: Step) -> bool:
    """Whether a fault does no more than a busy machine."""
    return fault.method == "delay_response" and fault.arguments[1] == _GENTLE_SECONDS


def is_refusal(fault: Step) -> bool:
    """Whether a fault refuses writes for so long that a client may run out of retries."""
    return fault.method == "fail" and bool(fault.option("end_after"))


def has_given_up(steps: Sequence[Step], requests: Sequence[Request]) -> bool:
    """Whether the application has committed nothing after a fault has ended its transaction."""
    ends = [
        one for one in requests if one.name == "EndTxn" or one.error is TransactionAbortableError
    ]
    since_failure = list(dropwhile(lambda one: one.error is None, ends))
    has_committed = any(one.error is None and not one.aborts for one in since_failure)
    is_ended = any(
        _action(one) == "time_out_transaction" or one.option("error") in (_ABORTING, _ABORTABLE)
        for one in steps
    )
    return is_ended and bool(since_failure) and not has_committed


def _action(fault: Step) -> str:
    """The method that a fault calls in the end."""
    return _action(fault.option("do")) if fault.option("do") else fault.method


@dataclass
class _Application:
    """The traffic of the application, from which its mishaps follow."""

    traffic: Sequence[Traffic]
    has_known_names: bool  # Otherwise some of its traffic is missing.

    def sending(self, *requests: str) -> list[Traffic]:
        return [one for one in self.traffic if one.request in requests]

    @property
    def _groups(self) -> list[str]:
        joins = self.sending("JoinGroup", "ConsumerGroupHeartbeat")
        return list(dict.fromkeys(one.activity.name for one in joins))

    @property
    def _crash(self) -> Step:
        return step("crash", groups=tuple(self._groups) if self.has_known_names else None)

    def mishaps_at(self, aim: Traffic) -> Iterator[Mishap]:
        if aim.role == "unclear" and aim.request == "Fetch":
            yield Mishap("slow", 1, _pause(aim, _LATE_SECONDS))
        elif aim.role != "application":
            return
        elif aim.request == "Produce":
            yield from self._at_writes(aim)
        elif aim.request == "Fetch":
            yield from self._at_fetches(aim)
        elif aim.request in ("OffsetCommit", "TxnOffsetCommit"):
            yield from self._at_commits(aim)
        elif aim.request == "EndTxn":
            yield from self._at_ends(aim)

    def _crashes_after_commits(self) -> Iterator[Step]:
        """For a group that may commit by the clock, while its work is held up."""
        transactional = [one.activity.name for one in self.sending("TxnOffsetCommit")]
        for group in self._groups:
            if group not in transactional:
                yield step("after", "OffsetCommit", group=group, do=self._crash)

    def _is_classic(self, group: str) -> bool:
        return any(one.activity.name == group for one in self.sending("JoinGroup"))

    def _refusal(self, group: str) -> Iterator[Step]:
        """Refuses the parting commit of an expelled member, which only an empty group accepts."""
        for commits in self.sending("OffsetCommit"):
            if (commits.activity.name, len(commits.requests)) == (group, 1) and self._is_classic(
                group
            ):
                yield commits.step("fail", error="RebalanceInProgress", times=1)

    def _at_writes(self, aim: Traffic) -> Iterator[Mishap]:
        count, topic = len(aim.requests), aim.activity.name
        fail, before = partial(aim.step, "fail"), partial(aim.step, "before")
        late = partial(aim.step, "delay_response", times=1)
        written = Counter(index for one in aim.requests for _, index in one.offsets)
        partition = max(sorted(written), key=written.__getitem__, default=0)
        overtaken = [fail(error="NotEnoughReplicas", times=1), late(_SLOW_LINE_SECONDS)]
        outage = step("cut_clients", end_after=_OUTAGE_SECONDS)
        yield Mishap("telling", count, [before(do=self._crash)])
        yield Mishap("telling", count, [aim.step("lose_response")])
        if aim.requests[0].transactional_id:
            # Unless it is carried out, some clients leave a gap in their sequence numbers.
            yield Mishap("telling", count, [fail(error=_ABORTABLE, times=1, carried_out=True)])
        yield Mishap("slow", count, [before(do=step("crash_leader", topic, partition))], 0)
        yield Mishap("telling", count, overtaken, 0)
        yield Mishap("telling", count, [fail(error="TopicAuthorizationFailed", times=1)])
        for crash in self._crashes_after_commits():
            refusal = fail(error="NotEnoughReplicas", end_after=_OUTAGE_SECONDS)
            yield Mishap("slow", 1, [refusal, before(do=crash)])
        # An impatient program loses its last records, because it ends before they are sent.
        yield Mishap("slow", count, [before(do=outage)], count - 1)
        yield Mishap("telling", count, [aim.step("after", do=self._crash)])
        for group in self._groups:
            yield Mishap("telling", count, [before(do=step("expel", group))])
            yield Mishap("other", count, [before(do=step("rebalance", group))])
        if not aim.requests[0].transactional_id:
            yield Mishap(
                "slow", count, [fail(error="NotLeaderOrFollower", end_after=_ELECTION_SECONDS)]
            )
            yield Mishap("slow", count, [late(_LATE_SECONDS)])
        yield Mishap("slow", count, [fail(error="NotLeaderOrFollower", times=4)])
        yield Mishap("other", count, [fail(error="RequestTimedOut", times=1)])
        yield Mishap("other", count, [fail(error="KafkaStorage", times=2)])
        yield Mishap("other", count, [before(do=step("disconnect"))])
        yield Mishap("other", count, [before(do=step("move_leader", topic, partition))])

    def _at_commits(self, aim: Traffic) -> Iterator[Mishap]:
        count, group = len(aim.requests), aim.activity.name
        fail, before = partial(aim.step, "fail", times=1), partial(aim.step, "before")
        expel = step("expel", group)
        in_transaction = aim.request == "TxnOffsetCommit"
        is_anonymous = in_transaction and aim.requests[0].version < _FIRST_VERSION_WITH_MEMBER
        has_member = group in self._groups and not is_anonymous
        yield Mishap("telling", count, [before(do=self._crash)])
        if not in_transaction:
            yield Mishap("telling", count, [aim.step("after", do=self._crash)], 0)
        if has_member:
            yield Mishap("telling", count, [before(do=expel)], 0)
            if in_transaction:
                yield Mishap(
                    "telling", count, [fail(error="IllegalGeneration")]
                )  # It has to abort.
            elif self._is_classic(group):  # It counts, but the response is lost and a retry fails.
                yield Mishap(
                    "telling", count, [fail(error="RebalanceInProgress", carried_out=True)]
                )
            yield Mishap("telling", count, [before(do=expel)], count // 2)
            yield Mishap("other", count, [before(do=step("rebalance", group))])
        # The last commit may be that of close(), where aiokafka hangs without its coordinator.
        if earlier := count - 1:
            if has_member and not self._is_classic(group):
                counted = fail(error="CoordinatorLoadInProgress", carried_out=True)
                yield Mishap("telling", earlier, [counted, before(skip=1, do=expel)])
            yield Mishap("other", earlier, [fail(error="CoordinatorLoadInProgress")])
            yield Mishap("other", earlier, [before(do=step("move_coordinator", group))])
            if not self.sending("Produce"):  # Otherwise the time is better spent on the writes.
                yield Mishap("slow", earlier, [aim.step("delay_response", _LATE_SECONDS, times=1)])

    def _at_fetches(self, aim: Traffic) -> Iterator[Mishap]:
        pause, before = _pause(aim, _LATE_SECONDS), partial(aim.step, "before")
        only_reads = not self.sending("Produce")
        for crash in self._crashes_after_commits():
            yield Mishap("slow", 1, [*_pause(aim, _OUTAGE_SECONDS), before(skip=1, do=crash)])
        if not self._groups:
            yield Mishap("slow", 1, pause)
        for group in self._groups:
            expel, rebalance = step("expel", group), step("rebalance", group)
            yield Mishap("slow", 1, [*pause, before(skip=1, do=expel), *self._refusal(group)])
            yield Mishap("telling", len(aim.requests), [before(do=expel)])
            if only_reads:
                yield Mishap("slow", 1, [*pause, before(skip=1, do=rebalance)])
            yield Mishap("telling", len(aim.requests), [before(do=rebalance)])
        # A consumer fetches ahead, so it has worked on the first response by the third request.
        crashing = [*_pause(aim, _SLOW_LINE_SECONDS), before(skip=2, do=self._crash)]
        yield Mishap("telling", 1, crashing)
        if only_reads:
            yield Mishap("slow", 1, [aim.step("delay_response", _LATE_SECONDS, times=1)])
            yield Mishap("slow", 1, [before(do=step("crash_leader", aim.activity.name))])
        yield Mishap("other", 1, [aim.step("fail", error="NotLeaderOrFollower", times=1)])
        yield Mishap("other", min(2, len(aim.requests)), [aim.step("lose_response")])

    def _at_ends(self, aim: Traffic) -> Iterator[Mishap]:
        count, name = len(aim.requests), aim.activity.name
        fail, before = partial(aim.step, "fail"), partial(aim.step, "before")
        yield Mishap("telling", count, [before(do=self._crash)])
        yield Mishap("telling", count, [aim.step("after", do=self._crash)])
        yield Mishap("telling", count, [before(do=step("time_out_transaction", name))])
        yield Mishap("telling", count, [before(do=step("fence", name))])
        yield Mishap("telling", count, [fail(error=_ABORTING, times=1)])
        yield Mishap("slow", count, [aim.step("delay_response", _LATE_SECONDS, times=1)])
        yield Mishap("telling", count, [aim.step("lose_response")])
        yield Mishap("other", count, [fail(error="CoordinatorLoadInProgress", times=2)])
        yield Mishap("other", count, [fail(error="ConcurrentTransactions", times=2)])
        yield Mishap("other", count, [before(do=step("move_coordinator", transactional_id=name))])


def _pause(fetches: Traffic, seconds: float) -> list[Step]:
    """Steps that deliver the first record of each partition, and the others much later."""
    return [
        step("shorten_fetches", 1, topic=fetches.activity.name, times=1),
        fetches.step("delay_response", seconds, times=1, skip=1),
    ]
