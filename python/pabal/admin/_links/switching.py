"""Moves the writes of topics to their copies: after a loss of the source, or as planned."""

import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace

from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal.admin._links import memos, steps
from pabal.admin._links.broker_status import (
    COPY_STATES,
    MOVED_STATES,
    STATE,
    Survey,
    await_state,
    name_of,
    survey,
)
from pabal.admin._links.coverage import has_moved_here
from pabal.admin._links.handover import hand_over, left_behind
from pabal.admin._links.inventory import read_inventory
from pabal.admin._links.lag import await_sync, fresh_survey, partition_lags, problems_of
from pabal.admin._links.programs import programs_of
from pabal.admin._links.reports import AbortedTransaction, FailOver, Lag
from pabal.admin._links.session import LinkError, Session, listed
from pabal.admin._links.switch import Note, Problem, Remark, Switch, texts_of

__all__ = [
    "abort_transactions",
    "await_transactions",
    "check_quiet",
    "fail_over",
    "preview",
    "promote",
    "sealed",
]

_SUCCESSOR = "pabal.link.successor"
_NEWS_SECONDS = 1.0  # How long a dry run waits for the source.
_QUIET_SECONDS = 1.0  # For this long, a source that cannot be sealed must not grow.
_LEADER_SECONDS = 2.0  # A fail-over does not wait longer for a report than this.


def _report(switch: Switch, began: float, remarks: Iterable[Remark]) -> FailOver:
    link, found, topics, remarks = switch.link, switch.found, switch.topics, list(remarks)
    partitions = tuple(partition_lags(found, link, topics, began))
    aborted = tuple(
        AbortedTransaction(*partition, int(producer), int(first))
        for partition, entry in found.of(topics)
        for producer, first in (entry.below("open.") if entry else {}).items()
    )
    problems = problems_of(found, link, partitions)
    problems += [
        f"{name_of(partition)} has {more} more open transactions"
        for partition, entry in found.of(topics)
        if entry and (more := entry["open"] - len(entry.below("open.")))
    ]
    findings = [
        one
        for one in found.findings.get(link, ())
        if one.kind == "pending" or (one.kind, one.subject) == ("note", "group")
    ]
    problems += [*map(str, findings), *texts_of(remarks, Problem)]
    return FailOver(
        tuple(topics),
        switch.is_dry_run,
        Lag.total(one.lag for one in partitions),
        partitions,
        aborted,
        programs_of(switch),
        tuple(problems),
        texts_of(remarks, Note),
        is_complete=len(problems) == sum(map(has_moved_here, findings)),
    )


def preview(
    session: Session,
    source: Session | None,
    link: str,
    topics: Collection[str],
    *,
    is_all: bool,
    is_planned: bool,
) -> FailOver:
    """What a promotion or a fail-over would leave behind now."""
    found, began = fresh_survey(session, link, _NEWS_SECONDS)
    switch = Switch(session, source, link, topics, found, is_all, is_planned, is_dry_run=True)
    report = _report(switch, began, steps.attempt(steps.CHECKS, switch) + hand_over(switch, began))
    is_exact = report.missing.is_exact and not (is_all and found.lacks_topics(link))
    return replace(report, missing=report.missing._replace(is_exact=is_exact))


def fail_over(session: Session, link: str, topics: Collection[str], *, is_all: bool) -> FailOver:
    """Let the copies accept writes. They pause first, so that the report is that of their ends."""
    began = monotonic()
    read_inventory(session.admin, link, 0)  # The brokers read it meanwhile, if the source answers.
    if is_all:
        session.alter_link(link, {"paused": "true"})
    before = survey(session)
    if is_all:  # A copy may have been created meanwhile.
        topics = before.topics_of(link, COPY_STATES)
    session.alter_topics({topic: {STATE: "paused"} for topic in topics}, {})
    found = before
    for _ in attempts(monotonic() + _LEADER_SECONDS):
        found = survey(session)
        if all(
            entry and entry.text("state") == "paused" and entry["committed"] == entry["end"]
            for _, entry in found.of(topics)
        ):
            break
    found = replace(found, findings=before.findings)
    switch = Switch(session, None, link, topics, found, is_all, is_planned=False, is_dry_run=False)
    remarks = steps.attempt(steps.CHECKS, switch)
    _release(session, found, topics)
    remarks += steps.attempt(steps.AFTER_RELEASE, switch) + hand_over(switch, began)
    # The source may have accepted more at any time since it was last heard.
    return _report(switch, float("inf"), remarks)


def _release(session: Session, found: Survey, topics: Collection[str]) -> None:
    """Fail the topics over, and wait for the partitions that have leaders."""
    session.alter_topics({topic: {STATE: "failed-over"} for topic in topics}, found.sizes)
    led = [partition for partition, entry in found.of(topics) if entry]

    def missing() -> list[str]:
        now = survey(session).partitions
        return [
            f"{name_of(one)} has no leader that accepts writes"
            for one in led
            if one not in now or now[one].text("state") != "failed-over"
        ]

    session.wait("the topics have failed over, but did not all accept writes", missing)


@contextmanager
def sealed(session: Session, topics: Collection[str], successor: str = "") -> Iterator[Survey]:
    """Make topics refuse writes, and yield their final ends. An exception undoes that.

    ``successor`` is the id of the cluster that a promotion moves them to.
    """
    before = survey(session).topics
    if copies := [one for one in topics if one in before and before[one].state in COPY_STATES]:
        raise LinkError(
            f"the source only has copies of {listed(copies, ', ')}: promote these first"
        )
    for topic in before.keys() & topics if successor else ():
        if before[topic].successor not in {"", successor}:
            raise LinkError(
                f"topic {topic} is already promoted to cluster {before[topic].successor}"
            )
    seal = {STATE: "sealed", _SUCCESSOR: successor} if successor else {STATE: "sealed"}
    try:
        session.alter_topics(dict.fromkeys(topics, seal), {})
        yield await_state(session, topics, "sealed")
    except BaseException:
        still = survey(session).topics
        session.alter_topics(
            {
                topic: {STATE: before[topic].state if topic in before else None}
                for topic in topics
                if topic in still and still[topic].state == "sealed"
            },
            {},
        )
        raise


def abort_transactions(session: Session, found: Survey, topics: Collection[str]) -> None:
    """Fence the producers of open transactions, which would otherwise have to time out."""
    open_ones = [entry.below("open.") for _, entry in found.of(topics) if entry]
    if not (producers := {int(one) for each in open_ones for one in each}):
        return
    for transaction in requests.transactions.list_all(session.admin, ["Ongoing"]):
        if transaction.producer_id in producers:
            requests.transactions.fence(session.admin, transaction.id)


def await_transactions(session: Session, topics: Collection[str]) -> Survey:
    """Wait until the sealed topics have no open transactions."""

    def still_open() -> list[str]:
        return [
            f"{name_of(partition)} has one of producer {', '.join(entry.below('open.'))}"
            for partition, entry in await_state(session, topics, "sealed").of(topics)
            if entry and entry["open"]
        ]

    session.wait("the transactions at the source did not end", still_open)
    return await_state(session, topics, "sealed")


def promote(
    session: Session,
    source: Session | None,
    link: str,
    topics: Collection[str],
    *,
    is_all: bool,
    writers_stopped: bool,
    force: bool,
) -> FailOver:
    """Let the copies accept writes once they have everything, which takes a source at rest."""
    chosen = None if is_all else topics

    def checked(found: Survey, topics: Collection[str]) -> Switch:
        switch = Switch(
            session, source, link, topics, found, is_all, is_planned=True, is_dry_run=False
        )
        if not force and (left := left_behind(switch)):
            refusal = (
                f"link {link} is not promoted without force (--force), since it leaves behind:"
            )
            raise LinkError("\n".join([refusal, *left]))
        return switch

    # Most of the lag is copied while the source still accepts writes.
    found = await_sync(session, link, chosen)
    began = monotonic()
    if not found.topics_of(link, (*COPY_STATES, *MOVED_STATES)):
        raise LinkError(
            f"link {link} has no copies: no topic that its user may see matches its patterns"
        )
    with ExitStack() as seals:
        if writers_stopped or source is None:
            found = check_quiet(session, link, chosen, found)
            topics = found.topics_of(link, COPY_STATES) if is_all else topics
        else:
            checked(found, chosen or found.topics_of(link, COPY_STATES))  # Before writes stop.
            done: set[str] = set()
            while more := {*(found.topics_of(link, COPY_STATES) if is_all else topics)} - done:
                seals.enter_context(sealed(source, more, session.cluster_id))
                await_transactions(source, more)
                done |= more
                found = await_sync(session, link, chosen)  # It may find further topics.
            topics = sorted(done)
        switch = checked(found, topics)
        remarks = steps.attempt(steps.CHECKS, switch)
        if writers_stopped:
            memos.update(session, link, memos.PROMOTED, add=topics)
    # From here on the source stays sealed, whatever happens: both sides must not accept writes.
    _release(session, found, topics)
    if is_all:
        session.alter_link(link, {"paused": "true"})
    remarks += steps.attempt(steps.AFTER_RELEASE, switch) + hand_over(switch, began)
    report = _report(switch, 0.0, remarks)
    nothing = Lag(0, 0, 0.0, True, report.missing.as_of)
    partitions = tuple(one._replace(state="failed-over", lag=nothing) for one in report.partitions)
    return replace(report, missing=nothing, partitions=partitions, programs=())


def check_quiet(
    session: Session, link: str, topics: Collection[str] | None, before: Survey
) -> Survey:
    """Check that the source stands still."""
    time.sleep(_QUIET_SECONDS)
    found, reasons = await_sync(session, link, topics), []
    for partition, entry in found.of(topics or found.topics_of(link, COPY_STATES)):
        earlier = before.partitions.get(partition)
        if not entry or not earlier or entry.number("source.end") != earlier.number("source.end"):
            reasons.append(f"{name_of(partition)} is still growing")
        elif entry["open"]:
            reasons.append(f"{name_of(partition)} has an open transaction")
    if reasons:
        raise LinkError(f"the writers at the source have not stopped: {listed(reasons)}")
    return found
