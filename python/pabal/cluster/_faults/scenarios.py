"""The mishaps that the search inflicts on an application, all of which a correct one survives.

A *mishap* is a short list of faults, such as a crash just before a commit. It is aimed at one kind
of the application's requests, and each such request is a *place* at which it can begin. A round of
the search tries one mishap at one place, and a *sweep* tries it at every place. The *rank* of a
mishap decides how early it is tried; see `Mishap`.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, dropwhile
from typing import Literal, NamedTuple

from pabal.cluster._faults.requests import Request
from pabal.cluster._faults.roles import JOINS
from pabal.cluster._faults.steps import Step, step
from pabal.cluster._faults.target import is_selected
from pabal.cluster._faults.traffic import Traffic
from pabal.errors import TransactionAbortableError

__all__ = [
    "Children",
    "Mishap",
    "allows_stop",
    "ends_a_child",
    "has_given_up",
    "is_deployment",
    "is_for_good",
    "is_gentle",
    "is_refusal",
    "mishaps_of",
    "needs_batch",
    "omissions_of",
]

Rank = Literal["gentle", "telling", "slow", "other"]

_GENTLE_SECONDS = 0.05  # As on a busy machine.
_SLOW_LINE_SECONDS = 0.3  # Long enough for further requests to follow the one that fails.
_ELECTION_SECONDS = 2.5
# More than the default interval of heartbeats, by which a classic member learns of a rebalance.
_LATE_SECONDS = 3.5
# More than the default interval of automatic commits, and than the popular time-out of five.
_OUTAGE_SECONDS = 5.5
_LONGEST_GAP_SECONDS = 1.0  # Between records, up to which the search waits for the next.
# Up to this many writes, each gets a permanent error in a round of its own, even though another
# round also crashes the program there.
_FEW = 4
_MOST_SHORT_FETCHES, _ROUNDS_OF_CHANCE = 10, 3  # Before a second instance; see `_halfway`.
_FIRST_VERSION_WITH_MEMBER = 3  # Of TxnOffsetCommit.
_ABORTING = "InvalidProducerIdMapping"  # Most clients can go on after they have aborted.
_ABORTABLE = "TransactionAbortable"  # For a write. kafka-python and aiokafka can go on, too.
# Permanent errors for a write: no client retries them, although the record itself is valid. After
# TopicAuthorizationFailed, librdkafka also refuses all further records of the topic, which stops a
# program that would otherwise have gone on.
_FOR_GOOD, _FORBIDDEN = "UnknownServer", "TopicAuthorizationFailed"
_CRASH = step("crash")
_OUTAGE = step("cut_clients", end_after=_OUTAGE_SECONDS)


class Children(NamedTuple):
    """What the search may do to the applications that a test runs as child processes.

    Attributes
    ----------
    crashable : int
        The number of those that it may kill.
    may_restart, may_double : bool
        Whether it may stop any with SIGTERM, and start a second instance of any.
    are_services : bool
        Whether they run until they are stopped.
    die_of_sigterm : bool
        Whether they have no code for shutting down, so that a restart is just another crash.
    """

    crashable: int = 0
    may_restart: bool = False
    may_double: bool = False
    are_services: bool = False
    die_of_sigterm: bool = False


class Mishap(NamedTuple):
    """Steps that can begin at one of several requests.

    Attributes
    ----------
    rank : str
        The order of the rounds. The ``"gentle"`` mishap comes first. ``"telling"`` ones reveal most
        bugs, and follow it. ``"slow"`` ones take seconds: they are tried once among the telling
        ones, and at their other places last. ``"other"`` ones come in between.
    places : int
        The number of those requests.
    best_place : int or None
        The place to try first; by default any but the last.
    aim : Traffic or None
        The requests that it is meant for.
    sweeps : bool
        Whether the default search tries it at each place.
    setting : list of Step
        Further steps, which are the same at each place.
    piling : list of Step
        Steps that let the input pile up: at the first place, or at each if it `needs_batch`.
    """

    rank: Rank
    places: int
    steps: list[Step]
    best_place: int | None = None
    aim: Traffic | None = None
    sweeps: bool = False
    setting: Sequence[Step] = ()
    piling: Sequence[Step] = ()

    def at(self, place: int) -> list[Step]:
        """The steps, after this many requests have passed."""
        moved = [one.changed(skip=one.option("skip", 0) + place) for one in self.steps]
        piling = self.piling if place == 0 or needs_batch(self.steps[-1]) else ()
        return [*piling, *self.setting, *moved]


def mishaps_of(
    traffic: Sequence[Traffic],
    *,
    brokers: float,
    children: Children,
    fatal: bool,
    brief: bool = False,
) -> list[Mishap]:
    """The mishaps of a test, the most telling of each aim first; none without an application.

    With ``fatal``, there are also those after which the application has to start again.
    A ``brief`` search may end before any long outage, so its test need not wait long for input.
    """
    traffic = [one for one in traffic if one.is_selectable and one.role != "spared"]
    writes = [one for one in traffic if one.is_unclear and one.request == "Produce"]
    own = [one for one in traffic if one.role == "application" or one in writes]
    application = _Application(own, children, fatal, brief)
    if not application.traffic:
        return []
    # Of the test's own requests, only Produce and Fetch are delayed. Delays of the many requests
    # with which a consumer joins its group would add up to a pause that may fail the test.
    slowed = [one for one in traffic if one.role != "test" or one.request in ("Produce", "Fetch")]
    delays = [one.step("delay_response", _GENTLE_SECONDS, times=1) for one in slowed]
    mishaps = [Mishap("gentle", 1, delays)]
    for one in traffic:
        mishaps += [application.aimed(mishap, one) for mishap in application.mishaps_at(one)]
    # A transactional producer of librdkafka 2.16 that has lost all connections to brokers never
    # commits offsets again. Its consumer may look for the coordinator without end if the connection
    # closes during a commit, so the response to a commit is never lost either.
    keeps_connections = bool(application.sending("TxnOffsetCommit"))
    is_possible = {
        "crash": children.crashable > 0,
        "restart": children.may_restart,
        "add_instance": application.may_double and not application.fixed_ids,
        "crash_leader": brokers > 2,
        "move_leader": brokers > 1,
        "move_coordinator": brokers > 1,
        "fence": fatal,
        "disconnect": not application.sending("OffsetCommit", "TxnOffsetCommit"),
    }

    def is_allowed(one: Step) -> bool:
        if one.method == "lose_response" and one.arguments[0] == "Produce":
            return not keeps_connections
        return is_possible.get(one.action, True)

    return [one for one in mishaps if all(map(is_allowed, one.steps))]


def omissions_of(traffic: Sequence[Traffic], children: Children) -> Iterator[str]:
    """The faults that a test rules out without saying so, each with the way to allow it."""
    application = _Application([one for one in traffic if one.role == "application"], children)
    if application.groups and children == Children():
        yield "crashes and deployments (they need a pabal_application that may be killed)"
    elif application.may_double and application.fixed_ids:
        yield f"a second instance (it would share the transactional id {application.fixed_ids[0]})"
    elif application.may_double and not any(map(_is_divisible, application.sending("Fetch"))):
        yield "two instances that share the input (give it two partitions, with records in both)"
    spans = map(_trickling_seconds, application.sending("Fetch"))
    if application.groups and max(spans, default=0) > _LONGEST_GAP_SECONDS:
        yield "all input in one batch (it took over a second to arrive, as on a busy machine)"
    if children.may_restart and children.die_of_sigterm:
        yield "a clean shutdown (the program does not handle SIGTERM, which therefore crashes it)"


def is_deployment(fault: Step) -> bool:
    """Whether a fault stops the application with SIGTERM, or starts a second instance."""
    return fault.action in ("restart", "add_instance")


def ends_a_child(fault: Step) -> bool:
    """Whether a fault is a crash or a deployment."""
    return is_deployment(fault) or fault.action == "crash"


def allows_stop(fault: Step) -> bool:
    """Whether a correct program may stop at a fault. Clients recover from all other faults."""
    return is_deployment(fault) or is_for_good(fault) or is_refusal(fault)


def is_for_good(fault: Step) -> bool:
    """Whether a fault fails a write permanently, so that the client does not retry it."""
    return fault.option("error") in (_FOR_GOOD, _FORBIDDEN)


def needs_batch(fault: Step) -> bool:
    """Whether a fault is a crash that loses records only if the program has several in hand."""
    moments = (("after", "OffsetCommit"), ("before", "Produce"))
    return fault.option("do") == _CRASH and (fault.method, *fault.arguments) in moments


def _is_divisible(fetches: Traffic) -> bool:
    partitions = {partition for fetch in fetches.requests for partition in fetch.offsets}
    return any(
        index and is_selected(topic, by=fetches.activity.name) for topic, index in partitions
    )


def _commits_each_record(commits: Traffic) -> bool:
    """Whether each commit moves a single partition on, by a single record."""
    positions: dict[tuple[str, int], int] = {}
    for commit in commits.requests:
        total = sum(positions.values())
        positions |= {partition: offset or 0 for partition, offset in commit.offsets.items()}
        if sum(positions.values()) != total + 1:
            return False
    return len(commits.requests) > 1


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
        one.action == "time_out_transaction" or one.option("error") in (_ABORTING, _ABORTABLE)
        for one in steps
    )
    return is_ended and bool(since_failure) and not has_committed


@dataclass
class _Application:
    """The traffic of the application, from which its mishaps follow."""

    traffic: Sequence[Traffic]
    children: Children
    fatal: bool = False
    brief: bool = False

    def sending(self, *requests: str) -> list[Traffic]:
        return [one for one in self.traffic if one.request in requests]

    @property
    def groups(self) -> list[str]:
        joins = self.sending(*JOINS)
        return list(dict.fromkeys(one.activity.name for one in joins))

    @property
    def may_double(self) -> bool:
        return self.children.may_double and bool(self.groups)

    @property
    def fixed_ids(self) -> list[str]:
        """The transactional ids without a random part. Two instances would fence each other."""
        names = (ends.activity.name for ends in self.sending("EndTxn"))
        return [name for name in names if not name.endswith("*")]

    def _unless_crashed(self, rank: Rank) -> Rank:
        """The rank of a mishap that mainly repeats work. It is lower if a crash also tests that."""
        return "other" if self.children.crashable else rank

    def _if_shutting_down(self, rank: Rank) -> Rank:
        """The rank of a restart. It is lower if SIGTERM only kills the program, like a crash."""
        return "other" if self.children.die_of_sigterm else rank

    @property
    def _is_crashed_between_records(self) -> bool:
        """Whether it is a service that writes and commits each record, and is crashed there."""
        commits = self.sending("OffsetCommit")
        return (
            bool(self.children.crashable and self.children.are_services)
            and {sent.activity.name for sent in commits} == set(self.groups) != set()
            and all(map(_commits_each_record, commits))
            and all(write.records == 1 for aim in self.sending("Produce") for write in aim.requests)
        )

    def aimed(self, mishap: Mishap, aim: Traffic) -> Mishap:
        """Return the mishap with its aim.

        If the input trickles in, a crash, restart or rebalance first lets it pile up, so that the
        fault interrupts the work on a batch.
        """
        inputs = [aim] if aim.request == "Fetch" else self.sending("Fetch")
        piling = [fault for fetches in inputs for fault in _piling(fetches, self.brief)]
        if not piling or mishap.steps[0].action not in ("crash", "restart", "expel", "rebalance"):
            return mishap._replace(aim=aim)
        # A consumer that fetches ahead sends its next request before it has begun with the batch.
        if aim.request == "Fetch" and mishap.steps[0].method == "before":
            mishap = mishap._replace(steps=mishap.at(1), places=max(1, mishap.places - 1))
        return mishap._replace(aim=aim, piling=piling, best_place=mishap.best_place or 0)

    def mishaps_at(self, aim: Traffic) -> Iterator[Mishap]:
        if aim.request == "Fetch" and not aim.has_records:
            return
        if aim.role == "unclear" and aim.request == "Fetch":
            yield Mishap("telling", 1, _pause(aim, _SLOW_LINE_SECONDS))
        elif aim not in self.traffic:
            return
        # This writer may be the test itself, so no fault may make it repeat a record. It gets only
        # faults under which the first attempt is not written.
        elif aim.role == "fragile":
            election = aim.step("fail", error="NotLeaderOrFollower", end_after=_ELECTION_SECONDS)
            yield Mishap("slow", 1, [election])
            yield Mishap("slow", 1, [aim.step("before", do=_OUTAGE)])
        elif aim.request == "Produce":
            yield from self._at_writes(aim)
        elif aim.request == "Fetch":
            yield from self._interruptions(aim)
            yield from self._deployments(aim)
            yield from self._at_fetches(aim)
        elif aim.request in ("OffsetCommit", "TxnOffsetCommit"):
            yield from self._at_commits(aim)
        elif aim.request == "EndTxn":
            yield from self._at_ends(aim)

    def _crashes_after_commits(self) -> Iterator[Step]:
        """Crashes after a commit, which a timer may have sent before the work was finished."""
        transactional = [one.activity.name for one in self.sending("TxnOffsetCommit")]
        for group in self.groups:
            if group not in transactional:
                yield step("after", "OffsetCommit", group=group, do=_CRASH)

    def _is_classic(self, group: str) -> bool:
        return any(one.activity.name == group for one in self.sending("JoinGroup"))

    def _refusal(self, group: str) -> Iterator[Step]:
        """Refuse the last commit of an expelled member, as a group with other members would."""
        for commits in self.sending("OffsetCommit"):
            if (commits.activity.name, len(commits.requests)) == (group, 1) and self._is_classic(
                group
            ):
                yield commits.step("fail", error="RebalanceInProgress", times=1)

    @property
    def _commits(self) -> bool:
        return bool(self.sending("OffsetCommit", "EndTxn"))

    def _crashes_before(self, aim: Traffic) -> Iterator[Mishap]:
        count = len(aim.requests)
        # A request within a transaction needs no sweep: the crash before EndTxn has the same
        # effect.
        sweeps = aim.request == "EndTxn" or not aim.requests[0].transactional_id
        yield Mishap("telling", count, [aim.step("before", do=_CRASH)], sweeps=sweeps)
        if self.children.crashable > 1:
            for index in range(self.children.crashable):
                yield Mishap("telling", count, [aim.step("before", do=step("crash", only=index))])

    def _failures_for_good(self, aim: Traffic) -> Iterator[Mishap]:
        count, fail = len(aim.requests), partial(aim.step, "fail", error=_FOR_GOOD)
        # If the program stops at the error, only a restart shows whether it has committed too much.
        restarts = []
        if self.children.crashable and not self.fatal:
            restarts.append(step("allow_restarts", always=self.children.are_services or None))
        once = [fail(times=1)]
        yield Mishap(
            "telling", count, once, 0, sweeps=count <= _FEW or not restarts, setting=restarts
        )
        if count > _FEW and restarts:
            yield Mishap("telling", count, once, count - 1, setting=restarts)
        yield Mishap("other", count, [fail(error=_FORBIDDEN, times=1)], setting=restarts)
        # For a program that tries again a few times, and then goes on.
        yield Mishap("slow", count, [fail(end_after=_ELECTION_SECONDS)], 0, setting=restarts)
        inputs = [fetches for fetches in self.sending("Fetch") if fetches.has_records]
        if inputs and any(write.records > 1 for write in aim.requests):
            # Only if the records come singly can one fail while the next succeeds.
            singly = [*restarts, *_singly(inputs[0], _GENTLE_SECONDS * 2)]
            yield Mishap("telling", 1, [fail(times=1)], setting=singly)

    def _interruptions(self, aim: Traffic) -> Iterator[Mishap]:
        """A stop, a rebalance and a crash while a buffer is partly filled, or within a batch."""
        before, restart = partial(aim.step, "before", from_records=True), step("restart")
        # A consumer fetches ahead, so it has worked on the first response by the third request.
        singly = _singly(aim, _SLOW_LINE_SECONDS, times=2)
        rank = self._if_shutting_down("telling") if self._is_crashed_between_records else "telling"
        yield Mishap(rank, 1, [*singly, before(skip=2, do=restart)])
        if self.children.are_services:
            # aiokafka does not fetch ahead, so no request shows that it is at work on a record.
            soon = aim.step("after", from_records=True, do=step("restart", delay=_GENTLE_SECONDS))
            rank = self._if_shutting_down("telling") if self.sending("Produce") else "telling"
            yield Mishap(rank, 1, [soon])
        pause = _pause(aim, _SLOW_LINE_SECONDS)
        for group in () if self._is_crashed_between_records else self.groups:
            yield Mishap("telling", 1, [*pause, before(skip=1, do=step("rebalance", group))])
        yield Mishap("telling", 1, [*pause, before(skip=2, do=_CRASH)])

    def _halfway(self, fetches: Traffic) -> range:
        """Return after how many short fetches to add a second instance.

        By then, the first instance has built up state that can become stale, and input is left.

        Chance decides which of several instances loses a partition, so they get more rounds.
        """
        ends: Counter[int] = Counter()
        for sent in (fetches, *self.sending("OffsetCommit", "TxnOffsetCommit")):
            for (topic, index), offset in chain(*(each.offsets.items() for each in sent.requests)):
                if offset and is_selected(topic, by=fetches.activity.name):
                    ends[index] = max(ends[index], offset)
        sizes = sorted(ends.values()) or [0]
        instances = len({fetch.process for fetch in fetches.requests})
        # Each partition keeps one record for the second instance, and one for afterwards.
        count = min(sizes[-1] // 2, (sizes[0] - 2) * instances, _MOST_SHORT_FETCHES)
        return range(count, 1, -1)[: 1 if instances == 1 else _ROUNDS_OF_CHANCE]

    def _deployments(self, aim: Traffic) -> Iterator[Mishap]:
        before, restart = partial(aim.step, "before", from_records=True), step("restart")
        singly = step("shorten_fetches", 1, topic=aim.activity.name, times=1, from_records=True)
        setting, add = [], partial(step, "add_instance")
        if _is_divisible(aim):
            # An empty response first, so that the next one has a record of each partition.
            setting = _piling(aim, self.brief) or _held_back(aim, 2 * _GENTLE_SECONDS)
            leaving, staying = [add(then="stop"), add(then="crash")], add()
        else:
            leaving, staying = [add(then="stop", works=False)], add(then="take_over")
        # After the second instance has left, a classic member also works with fewer partitions,
        # until its next heartbeat. A service without output may race for its store, though.
        copies = self._is_crashed_between_records and bool(self.sending("Produce"))
        is_covered = copies and all(map(self._is_classic, self.groups))
        for second in [*leaving, staying] if self.children.are_services else leaving:
            if self.children.crashable or second.option("then") not in ("crash", "take_over"):
                rank: Rank = "other" if second == add() and is_covered else "slow"
                later = self._halfway(aim) if second == add(then="stop") else ()
                for count in (1, *later):
                    steps = [singly.changed(times=count), before(skip=count, do=second)]
                    yield Mishap(rank, 1, [*setting, *steps])
        yield Mishap(self._if_shutting_down("telling"), 1, [before(skip=1, do=restart)])

    def _at_writes(self, aim: Traffic) -> Iterator[Mishap]:
        count, topic = len(aim.requests), aim.activity.name
        fail, before = partial(aim.step, "fail"), partial(aim.step, "before")
        late = partial(aim.step, "delay_response", times=1)
        written = Counter(index for one in aim.requests for _, index in one.offsets)
        partition = max(sorted(written), key=written.__getitem__, default=0)
        overtaken = [fail(error="NotEnoughReplicas", times=1), late(_SLOW_LINE_SECONDS)]
        is_idempotent = all(write.is_idempotent for write in aim.requests)
        yield from self._crashes_before(aim)
        lost = [aim.step("lose_response")]
        yield Mishap("telling", count, lost, sweeps=not (is_idempotent or self.children.crashable))
        yield Mishap(self._if_shutting_down("slow"), count, [before(do=step("restart"))], 0)
        if count > 1 and not self.sending("Fetch"):  # Its next records may wait in a buffer.
            gap = min(aim.requests[1].time - aim.requests[0].time, _LONGEST_GAP_SECONDS)
            for share in (0.2, 0.7):
                between = step("restart", delay=round(gap * share, 2))
                yield Mishap("telling", count - 1, [aim.step("after", do=between)], 0)
        if aim.requests[0].transactional_id:
            # The write is carried out despite the error. Otherwise some clients leave a gap in
            # their sequence numbers.
            yield Mishap("telling", count, [fail(error=_ABORTABLE, times=1, carried_out=True)])
        yield Mishap("slow", count, [before(do=step("crash_leader", topic, partition))], 0)
        yield Mishap(
            self._unless_crashed("telling") if is_idempotent else "telling", count, overtaken, 0
        )
        if aim.role == "application" or self.fatal:
            yield from self._failures_for_good(aim)
        for crash in self._crashes_after_commits():
            refusal = fail(error="NotEnoughReplicas", end_after=_OUTAGE_SECONDS)
            yield Mishap("slow", 1, [refusal, before(do=crash)])
        # A program that exits without waiting for its last writes loses them in an outage.
        is_refused_as_long = self.children.are_services and any(self._crashes_after_commits())
        rank = self._unless_crashed("slow") if is_refused_as_long else "slow"
        yield Mishap(rank, count, [before(do=_OUTAGE)], count - 1)
        yield Mishap("telling", count, [aim.step("after", do=_CRASH)], sweeps=not self._commits)
        for group in self.groups:
            yield Mishap(self._unless_crashed("telling"), count, [before(do=step("expel", group))])
            yield Mishap("other", count, [before(do=step("rebalance", group))])
        if not aim.requests[0].transactional_id:
            election = fail(error="NotLeaderOrFollower", end_after=_ELECTION_SECONDS)
            yield Mishap(self._unless_crashed("slow"), count, [election])
            yield Mishap(self._unless_crashed("slow"), count, [late(_LATE_SECONDS)])
        yield Mishap(
            self._unless_crashed("slow"), count, [fail(error="NotLeaderOrFollower", times=4)]
        )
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
        has_member = group in self.groups and not is_anonymous
        yield from self._crashes_before(aim)
        if has_member:
            yield Mishap(
                "telling", count, [before(do=expel)], 0, sweeps=not self.children.crashable
            )
        if not in_transaction:
            # A job is not crashed after its last commit: once restarted, it might wait for ever for
            # records.
            places = count if self.children.are_services else max(1, count - 1)
            after = [aim.step("after", do=_CRASH)]
            yield Mishap("telling", places, after, 0, sweeps=not self.sending("Produce"))
        restart = before(do=step("restart", wait=_SLOW_LINE_SECONDS))
        yield Mishap(self._if_shutting_down("telling"), count, [restart], 0)
        if has_member:
            if in_transaction:
                yield Mishap(
                    "telling", count, [fail(error="IllegalGeneration")]
                )  # It has to abort.
            # The commit is stored but reported as failed, as if its response was lost and the retry
            # failed.
            elif self._is_classic(group):
                yield Mishap(
                    "telling", count, [fail(error="RebalanceInProgress", carried_out=True)]
                )
            if self.children.crashable:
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
                late = aim.step("delay_response", _LATE_SECONDS, times=1)
                yield Mishap(self._unless_crashed("slow"), earlier, [late])

    def _at_fetches(self, aim: Traffic) -> Iterator[Mishap]:
        pause, before = _pause(aim, _LATE_SECONDS), partial(aim.step, "before", from_records=True)
        places = sum(bool(fetch.delivered) for fetch in aim.requests)
        only_reads = not self.sending("Produce")
        # The crash after its first commit would end this pause at once.
        paused: Rank = "other" if self._is_crashed_between_records else "slow"
        for crash in self._crashes_after_commits():
            yield Mishap(paused, 1, [*_pause(aim, _OUTAGE_SECONDS), before(skip=1, do=crash)])
        if not self.groups:
            yield Mishap("slow", 1, pause)
        for group in self.groups:
            expel, rebalance = step("expel", group), step("rebalance", group)
            yield Mishap("slow", 1, [*pause, before(skip=1, do=expel), *self._refusal(group)])
            yield Mishap(self._unless_crashed("telling"), places, [before(skip=1, do=expel)])
            if only_reads:
                rank: Rank = "other" if self.may_double else "slow"
                yield Mishap(rank, 1, [*pause, before(skip=1, do=rebalance)])
            yield Mishap("telling", places, [before(skip=1, do=rebalance)])
        if only_reads:
            late = aim.step("delay_response", _LATE_SECONDS, times=1, from_records=True)
            yield Mishap("other" if self.children.are_services else "slow", 1, [late])
            yield Mishap(
                "slow", 1, [aim.step("before", do=step("crash_leader", aim.activity.name))]
            )
        yield Mishap("other", 1, [aim.step("fail", error="NotLeaderOrFollower", times=1)])
        yield Mishap("other", min(2, places), [aim.step("lose_response", from_records=True)])

    def _at_ends(self, aim: Traffic) -> Iterator[Mishap]:
        count, name = len(aim.requests), aim.activity.name
        fail, before = partial(aim.step, "fail"), partial(aim.step, "before")
        yield from self._crashes_before(aim)
        yield Mishap("telling", count, [aim.step("after", do=_CRASH)])
        yield Mishap("telling", count, [before(do=step("time_out_transaction", name))])
        yield Mishap("telling", count, [before(do=step("fence", name))])
        yield Mishap("telling", count, [fail(error=_ABORTING, times=1)])
        yield Mishap("slow", count, [aim.step("delay_response", _LATE_SECONDS, times=1)])
        yield Mishap("telling", count, [aim.step("lose_response")])
        yield Mishap("other", count, [fail(error="CoordinatorLoadInProgress", times=2)])
        yield Mishap("other", count, [fail(error="ConcurrentTransactions", times=2)])
        yield Mishap("other", count, [before(do=step("move_coordinator", transactional_id=name))])


def _held_back(fetches: Traffic, seconds: float) -> list[Step]:
    """Steps that answer the first fetch of records late, and without them."""
    return [
        fetches.step("delay_response", seconds, times=1, from_records=True),
        step("shorten_fetches", 0, topic=fetches.activity.name, times=1, from_records=True),
    ]


def _trickling_seconds(fetches: Traffic) -> float:
    """The time from the first records to the last; 0 if they come as one batch."""
    arrivals = [fetch.time + fetch.duration for fetch in fetches.requests if fetch.delivered]
    partitions = {key for fetch in fetches.requests for key, at in fetch.offsets.items() if at}
    is_batch = len(arrivals) <= max(1, len(partitions)) or not fetches.has_records
    return 0 if is_batch else max(arrivals) - min(arrivals)


def _piling(fetches: Traffic, brief: bool) -> list[Step]:
    """Steps that turn input which trickles in into a batch; only half of it, if it is slow."""
    span = _trickling_seconds(fetches)
    longest = _LONGEST_GAP_SECONDS if brief else _ELECTION_SECONDS
    seconds = min(span, max(span / 2, _LONGEST_GAP_SECONDS), longest)
    return _held_back(fetches, round(seconds + 2 * _GENTLE_SECONDS, 1)) if span else []


def _pause(fetches: Traffic, seconds: float) -> list[Step]:
    """Steps that deliver the first record of each partition, and the others much later."""
    return [
        step("shorten_fetches", 1, topic=fetches.activity.name, times=1, from_records=True),
        fetches.step("delay_response", seconds, times=1, skip=1, from_records=True),
    ]


def _singly(fetches: Traffic, seconds: float, times: int | None = None) -> list[Step]:
    """Steps that deliver one record of each partition at a time, with pauses between."""
    shortening, delay = _pause(fetches, seconds)
    return [shortening.changed(times=times), delay.changed(times=times and times - 1)]
