"""Undoes a fail-over whose source has stayed in production: the topics become copies again."""

import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace

from pabal import _core
from pabal._base.real_time import since_1970
from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links import memos
from pabal.admin._links.broker_status import (
    STATE,
    Entry,
    Survey,
    await_state,
    has_deleted_fail_over,
    name_of,
    survey,
)
from pabal.admin._links.creation import chooses
from pabal.admin._links.inventory import Inventory, SourceTopic, read_inventory
from pabal.admin._links.lag import await_groups
from pabal.admin._links.readers import programs_beyond, sinks_beyond
from pabal.admin._links.reports import LostRecords
from pabal.admin._links.resumption import Allowed, check_all_run, check_no_own_retention, end_stops
from pabal.admin._links.session import LinkError, Session, listed
from pabal.admin._links.switching import abort_transactions, await_transactions, sealed
from pabal.admin._links.truncation import Cut, lost_by, refuse_loss, rewinds, save, settle
from pabal.errors import GroupIdNotFoundError

__all__ = ["undo_fail_over"]

_LOSS = "undoing the fail-over would remove {} that only this cluster has"


def undo_fail_over(
    session: Session,
    link: str,
    topics: Collection[str],
    save_to: str | os.PathLike[str] | None,
    *,
    is_all: bool,
    skip: bool,
    may_lose: bool,
) -> LostRecords:
    """Cut off what was written here since the fail-over, and copy on from there."""
    inventory = read_inventory(session.admin, link, session.left)
    if not inventory.is_fresh:
        raise LinkError("the source does not answer, so the fail-over is not undone")
    _check_sources(session, link, topics, inventory, is_all=is_all)
    if not may_lose:  # Before the seal, which would interrupt the producers.
        refuse_loss(_written_here(session, survey(session), topics, None), _LOSS)
    there = inventory.moved
    with sealed(session, topics) as at_seal:
        again = _outdated(session, at_seal, topics, there)
        gaps = _gaps(at_seal, sorted({*topics} - again), there)
        if gaps and not skip:
            raise LinkError(
                f"{listed(gaps.values())}; resume with truncate and skip to go on there"
            )
        check_no_own_retention(session, again | {one.topic for one in gaps})
        if again:
            check_all_run(session)
        rewinds(session, _cuts(at_seal, topics), again)  # Refuses while groups read the topics.
        if may_lose:
            abort_transactions(session, at_seal, topics)
        found = await_transactions(session, topics)
        cuts = _cuts(found, topics)
        back = rewinds(session, cuts, again)
        lost = _written_here(session, found, topics, save_to)
        if not may_lose:
            refuse_loss(lost, _LOSS)
        written = {one: cuts[one] for one in lost.counts}
        notes = programs_beyond(session, written, found.topics) + sinks_beyond(session, cuts)
        rewound = _reset_groups(session, link, topics, inventory, back)
        session.alter_topics({topic: {STATE: "paused"} for topic in topics}, found.sizes)
    memos.update(session, link, memos.PROMOTED, remove=topics)
    again |= _shortened_meanwhile(session, {*topics} - again, there)
    if is_all or again:
        session.alter_link(link, {"paused": None})
    kept = sorted({*topics} - again)
    session.alter_topics({topic: {STATE: "copying"} for topic in kept}, {})
    lost += end_stops(
        session,
        link,
        settle(session, kept, {one: cut for one, cut in cuts.items() if one.topic in kept}),
        kept,
        Allowed(cutting=True, copying_again=True, skipping=skip, keeping_deleted_keys=False),
        save_to,
        outdated={one: cuts[one].start if one in cuts else 0 for one, _ in found.of(again)},
    )
    await_state(session, topics, "copying", is_idle=False)
    await_groups(session, link)
    return replace(lost, rewound=rewound, notes=lost.notes + notes)


def _check_sources(
    session: Session, link: str, topics: Collection[str], inventory: Inventory, *, is_all: bool
) -> None:
    """Raise an error unless the source still is the home of the topics."""
    settings, here = session.link(link), survey(session).topics
    promoted = memos.recall(settings, memos.PROMOTED)
    for topic in topics:
        if not chooses(settings.get("topics"), topic):
            raise LinkError(f"topic {topic} no longer matches the link's topics: alter these first")
        there = inventory.moved.get(topic)
        if there is None:
            raise LinkError(
                f"the source no longer has topic {topic}, or hides it from the link: delete it "
                "here, or name the other topics"
            )
        if not there.accepts_writes:
            raise LinkError(
                f"topic {topic} has moved here, and is {there.state} at the source: to move it "
                "back, reverse the link and promote it there"
            )
        if is_all and memos.digest(topic) in promoted:
            raise LinkError(
                f"topic {topic} was promoted: to discard all that was written to it here, name it "
                "in topics"
            )
        if len(there.ends) < there.partitions or len(there.starts) < there.partitions:
            raise LinkError(f"a partition of topic {topic} has no leader at the source: try again")
        if here[topic].epoch is None:
            raise LinkError(f"topic {topic} has not failed over")


def _cuts(found: Survey, topics: Collection[str]) -> dict[TopicPartition, Cut]:
    cuts = {
        one: Cut(0 if has_deleted_fail_over(entry) else entry["copied.end"], entry["end"])
        for one, entry in found.of(topics)
        if entry
    }
    return {one: cut for one, cut in cuts.items() if cut.start < cut.end}


def _written_here(
    session: Session, found: Survey, topics: Collection[str], save_to: str | os.PathLike[str] | None
) -> LostRecords:
    """Count or save the records since the fail-over, including those of open transactions."""
    records = {
        one: lost_by(session, one, cut, found.partitions[one]["stable"])
        for one, cut in _cuts(found, topics).items()
    }
    return save(records, save_to)


def _outdated(
    session: Session, found: Survey, topics: Collection[str], there: Mapping[str, SourceTopic]
) -> set[str]:
    """The topics that a cut would not make equal to their source."""

    def is_outdated(topic: str) -> bool:
        source, here, settings = there[topic], found.topics[topic], session.topic_settings(topic)
        entries = [entry for _, entry in found.of([topic]) if entry]
        # Replicas tell the two histories apart by their leader epochs.
        if here.partitions > source.partitions or source.leader_epoch >= (here.epoch or 0):
            return True
        if any(one["end"] and _has_only_own_records(one) for one in entries):
            return True
        if "compact" in settings["cleanup.policy"] or topic in found.compacted:
            # Any record after the fail-over's own may have displaced an earlier one.
            is_written = any(cut.end - cut.start > 1 for cut in _cuts(found, [topic]).values())
            if is_written or not source.is_compacted:
                return True
        return _starts_late(session, found, topic, source)

    return set(filter(is_outdated, topics))


def _shortened_meanwhile(
    session: Session, topics: Collection[str], there: Mapping[str, SourceTopic]
) -> set[str]:
    """The topics from which retention has deleted too much before they became copies."""
    found = await_state(session, topics, "paused", is_idle=False)
    late = {topic for topic in topics if _starts_late(session, found, topic, there[topic])}
    try:
        if late:
            check_all_run(session)
            rewinds(session, {}, late)
    except LinkError as error:  # A second call would find only paused copies.
        raise LinkError(
            f"{error}. Retention has deleted records of {listed(sorted(late), ', ')} that the "
            "source still has: delete these topics here, resume them by name, and then resume the "
            "link with truncate"
        ) from None
    return late


def _has_only_own_records(entry: Entry) -> bool:
    return has_deleted_fail_over(entry) or entry["start"] > entry["copied.end"]


def _starts_late(session: Session, found: Survey, topic: str, source: SourceTopic) -> bool:
    """Whether this cluster has deleted records that the source is not about to delete."""
    starts = {
        one.partition: entry["start"]
        for one, entry in found.of([topic])
        if entry and entry["start"] > source.starts[one.partition]
    }
    if not starts:
        return False
    settings = session.topic_settings(topic)
    retention = int(settings["retention.ms"])
    if retention < 0 or "delete" not in settings["cleanup.policy"]:
        return True
    # If a log begins with an expired record, the source will delete as much.
    oldest = max(int(since_1970() * 1000) - retention, 0)
    needed = requests.offsets.of_topic(session.admin, topic, oldest, starts)
    return any(needed[index] == start for index, start in starts.items())


def _gaps(
    found: Survey, topics: Collection[str], there: Mapping[str, SourceTopic]
) -> dict[TopicPartition, str]:
    """The partitions whose source has deleted records that they never had."""
    gaps = {}
    for one, entry in found.of(topics):
        end = (entry and entry.number("copied.end")) or 0
        if (start := there[one.topic].starts[one.partition]) > end:
            gaps[one] = (
                f"{name_of(one)} has failed over at offset {end}, but the source has deleted all "
                f"before {start}"
            )
    return gaps


def _reset_groups(
    session: Session,
    link: str,
    topics: Collection[str],
    inventory: Inventory,
    back: Mapping[str, Mapping[TopicPartition, int]],
) -> tuple[str, ...]:
    """Take back what groups have read here, and return their names.

    A link never moves an offset backwards, so a group that it copies must lose its offsets.
    """
    pattern, names = session.link(link).get("groups") or "", [*back]
    for group in {*back} | {one.id for one in requests.groups.list_all(session.admin)}:
        is_there = group in inventory.groups or bool(inventory.unknown_groups)
        with suppress(GroupIdNotFoundError):
            if is_there and _core.matches_topic_pattern(pattern, group):
                stored = requests.group_offsets.read(session.admin, group)
                if own := [one for one in stored if one.topic in topics]:
                    requests.group_offsets.delete(session.admin, group, own)
                    names.append(group)
            elif group in back:
                requests.group_offsets.write(session.admin, group, back[group])
    return tuple(sorted({*names}))
