"""Findings about readers: groups that fall behind or lose records, and what holds them back."""

from collections.abc import Iterator

from pabal._base.display import duration_text
from pabal._base.plurals import counted
from pabal._health.disks import Disks
from pabal._health.finding import Finding, Severity, named, summed, unchecked
from pabal._health.lag import Groups, GroupState, Position, Rest
from pabal._health.progress import WAITING_SECONDS, of_progress
from pabal._health.settings import Settings
from pabal._health.transactions import OpenTransaction, Transactions

__all__ = ["HANGING_SECONDS", "LONG_SECONDS", "of_group", "of_groups", "of_transactions"]

LONG_SECONDS = 60.0  # The default of transaction.timeout.ms.
HANGING_SECONDS = 900.0  # The default of transaction.max.timeout.ms.
_STILL_SECONDS = 15.0  # Three times the default of auto.commit.interval.ms.
_NEAR_SHARE = 0.8
_RECENT_SECONDS = 86_400.0  # For which deleted jobs are a finding. Their count stays for good.
_PLURALS = {
    "overtaken": "groups have lost records to retention",
    "retention": "groups will soon lose records to retention",
    "queue-full": "queues hand out no new jobs",
    "beyond-end": "groups have offsets beyond the end of the log",
    "no-members": "groups have no members and fall behind",
    "stuck": "groups are stuck",
    "growing-lag": "groups fall further behind",
    "old-lag": "groups have members, but are far behind",
}


def of_groups(groups: Groups, settings: Settings | None, disks: Disks | None) -> Iterator[Finding]:
    """The findings about all groups, summed up."""
    found = [of_group(one, groups, settings, disks) for one in groups.groups.values()]
    for check, plural in _PLURALS.items():
        yield from summed([one for one in found if one and one.check == check], plural)
    reasons = list(groups.unknown)
    for group in groups.groups.values():
        reasons += [group.problem] if group.problem else []
        reasons += [
            one.note
            for one in group.positions
            if one.note and (one.span is None or one.note.startswith("not authorized"))
        ]
    yield from unchecked("groups", "the lag of some groups", "group", reasons)
    if groups.ageless:
        where = counted(groups.ageless, "partition", commas=True)
        text = f"Could not check the age of the unread records in {where}."
        advice = "Check again: only so many are read at a time, and only from their leaders."
        yield Finding("unchecked", "ages", text, advice, "group")


def of_group(
    group: GroupState, groups: Groups, settings: Settings | None, disks: Disks | None
) -> Finding | None:
    """The worst finding about a group. Without settings, retention is seen when it has struck."""
    if group.description.type == "share":
        if finding := _of_queue(group, groups.time):
            return finding
    # A single offset is usually the marker after a transaction that the group has read.
    elif lost := [one for one in group.outside if one.deleted > 1]:
        text = (
            f"At most {sum(one.deleted for one in lost):,} records of {_topics(lost)} were "
            f"deleted before group {group.id} read them."
        )
        advice = "Reset or delete the group, and raise the retention if it has to keep up."
        return Finding("problem", "overtaken", text, advice, "group", group.id)
    if near := named(_near_deletion(group, settings, disks) if settings else ()):
        text = f"Retention will soon delete records of {near} that group {group.id} needs."
        advice = "Raise the topic's retention until the group has caught up."
        return Finding("warning", "retention", text, advice, "group", group.id)
    if ahead := [one for one in group.outside if not one.deleted]:
        text = f"Group {group.id} has committed offsets beyond the end of {_topics(ahead)}."
        advice = "Reset the group; otherwise it skips new records, or follows auto.offset.reset."
        return Finding("warning", "beyond-end", text, advice, "group", group.id)
    if (rest := groups.rests.get(group.id)) and _is_deserted(group, rest, groups.time):
        text = f"Group {group.id} has no members and is {group.lag} behind."
        advice = "Start its consumers, or delete the group if it is no longer used."
        if connector := group.id.startswith("connect-") and group.id.removeprefix("connect-"):
            advice = f"Restart the connector {connector}, or delete the group if that is gone."
        return Finding("warning", "no-members", text, advice, "group", group.id)
    return of_progress(group, groups)


def _of_queue(group: GroupState, now: float) -> Finding | None:
    if lost := [
        one
        for one in group.positions
        if one.deleted_jobs and (one.deleted_at is None or now - one.deleted_at < _RECENT_SECONDS)
    ]:
        jobs = counted(sum(one.deleted_jobs for one in lost), "job", commas=True)
        text = (
            f"Group {group.id} has lost up to {jobs} of {_topics(lost)}, deleted while unfinished."
        )
        advice = "Raise the topic's retention, or add workers."
        return Finding("problem", "overtaken", text, advice, "group", group.id)
    if full := [one for one in group.positions if one.queue and one.queue.is_full]:
        text = f"Group {group.id} gets no new jobs of {_topics(full)}: too many are unfinished."
        advice = "Find out why they fail, or raise the group's pabal.share.max.unfinished.records."
        return Finding("warning", "queue-full", text, advice, "group", group.id)
    return None


def _topics(positions: list[Position]) -> str:
    return named(dict.fromkeys(one.place.topic for one in positions))


def _near_deletion(group: GroupState, settings: Settings, disks: Disks | None) -> list[str]:
    """The topics in which the group's unread records approach a limit."""
    near, limits = [], {}
    for topic, lag in group.topics.items():
        limit_ms, limit_bytes = settings.retention.get(topic, (-1, -1))
        if lag and limit_ms >= 0 and (lag.seconds or 0) * 1000 > _NEAR_SHARE * limit_ms:
            near.append(topic)
        elif limit_bytes >= 0:
            limits[topic] = _NEAR_SHARE * limit_bytes
    for one in group.positions if limits else ():
        if disks and one.span and one.lag and one.lag.records and one.place.topic in limits:
            size = max(disks.sizes.get(one.place, {}).values(), default=0)
            if size * one.lag.records / (one.span.end - one.span.start) > limits[one.place.topic]:
                near.append(one.place.topic)
    return sorted(set(near))


def _is_deserted(group: GroupState, rest: Rest, now: float) -> bool:
    """Consumers that assign partitions themselves are no members, but they do commit."""
    if group.description.members or group.problem or not (group.lag and group.lag.records):
        return False
    is_still = now - rest.since >= _STILL_SECONDS
    has_grown = rest.records is not None and group.lag.records > rest.records
    has_waited = (group.lag.seconds or 0) >= WAITING_SECONDS
    return (is_still and has_grown) or (has_waited and (is_still or not rest.has_moved))


def of_transactions(transactions: Transactions) -> Iterator[Finding]:
    """The transactions that have held back readers for long."""
    blocking = [
        _blocking(one, one.seconds)
        for one in transactions.open
        if one.seconds and one.seconds >= LONG_SECONDS and (one.holds or one.description)
    ]
    yield from summed(blocking, "transactions block readers of committed records")
    yield from unchecked("transactions", "some transactions", "transaction", transactions.unknown)


def _blocking(transaction: OpenTransaction, seconds: float) -> Finding:
    described = transaction.description
    places = [hold.place for hold in transaction.holds] or (described and described.partitions)
    topics = named(dict.fromkeys(topic for topic, _ in places or ())) or "its topics"
    readers, age = f"readers of committed records in {topics}", duration_text(seconds)
    if described:
        text = f"Transaction {described.id} has blocked {readers} for {age}."
        advice = "End it in its producer, or start a new producer with the same transactional.id."
    else:
        text = f"A transaction of {transaction.name}, last written {age} ago, blocks {readers}."
        advice = "If no coordinator knows it, it hangs: use Kafka's kafka-transactions.sh abort."
    severity: Severity = "problem" if seconds >= HANGING_SECONDS else "warning"
    return Finding(severity, "transaction", text, advice, "transaction", transaction.name)
