"""Lets paused, stopped and deleted copies go on."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from pabal.descriptions import TopicPartition
from pabal.errors import UnknownTopicOrPartitionError
from pabal.group_offsets import write_offsets
from pabal.links.cutting import Cut, lost_by, rewinds, save, settle
from pabal.links.lag import why_stopped
from pabal.links.reports import LostRecords
from pabal.links.session import LinkError, Session, listed
from pabal.links.survey import Entry, Survey, name_of
from pabal.records import Record

__all__ = ["Allowed", "check_all_run", "copy_again", "end_stops"]


class Allowed(NamedTuple):
    """What may be done to let a stopped partition go on."""

    cutting: bool  # Removing records where the logs differ; without any, that is always allowed.
    copying_again: bool  # A compacted topic.
    skipping: bool  # What the source has deleted.
    keeping_deleted_keys: bool


def end_stops(
    session: Session,
    link: str,
    found: Survey,
    topics: Collection[str],
    allowed: Allowed,
    save_to: str | os.PathLike[str] | None,
) -> LostRecords:
    """Give up what keeps the partitions of ``topics`` from copying, as far as that is allowed."""
    lost = LostRecords()
    # With several elections in between, a log finds its way back one leader epoch at a time.
    while stopped := {
        one: entry for one, entry in found.of(topics) if entry and entry.text("stop")
    }:
        cuts: dict[TopicPartition, Cut] = {}
        skips: dict[TopicPartition, Cut] = {}
        again, refused = set(), []
        for partition, entry in stopped.items():
            stop, offset, end = entry.text("stop"), entry["stop.offset"], entry["end"]
            if stop == "diverged" and (
                allowed.cutting or not next(_tail(session, partition, entry), None)
            ):
                cuts[partition] = Cut(offset, end)
            elif stop == "compacted" and allowed.copying_again:
                again.add(partition.topic)
            elif stop == "compacted" and allowed.keeping_deleted_keys:
                skips[partition] = Cut(end, end)
            elif stop == "gap" and allowed.skipping:
                skips[partition] = Cut(end, max(offset, entry.number("source.end") or 0))
            else:
                refused.append(f"{name_of(partition)} has stopped: {why_stopped(entry)}")
        if refused:
            raise LinkError(listed(refused))
        lost += _give_up(session, {one: stopped[one] for one in cuts}, cuts, save_to)
        if again:
            copy_again(session, link, again)
        topics = [topic for topic in topics if topic not in again]
        consents = {one: cut for one, cut in (cuts | skips).items() if one.topic not in again}
        found = settle(session, topics, consents)
    return lost


def _tail(session: Session, partition: TopicPartition, entry: Entry) -> Iterator[Record]:
    """The records that a diverged copy has beyond its source. Its open transactions never end."""
    return lost_by(session, partition, Cut(entry["stop.offset"], entry["end"]), entry["stable"])


def _give_up(
    session: Session,
    entries: Mapping[TopicPartition, Entry],
    cuts: Mapping[TopicPartition, Cut],
    save_to: str | os.PathLike[str] | None,
) -> LostRecords:
    back = rewinds(session, cuts)
    lost = save({one: _tail(session, one, entry) for one, entry in entries.items()}, save_to)
    for group, offsets in back.items():
        write_offsets(session.admin, group, offsets, session.left)
    notes = [
        f"from offset {entry['stable']} on, {name_of(one)} also counts unfinished transactions"
        for one, entry in entries.items()
        if entry["open"]
    ]
    return replace(lost, rewound=tuple(back), notes=tuple(notes))


def copy_again(session: Session, link: str, topics: Collection[str]) -> None:
    """Delete topics, and let the link create them anew once no broker has their old logs."""
    check_all_run(session)
    for topic in topics:
        with suppress(UnknownTopicOrPartitionError):
            session.admin.delete_topic(topic, session.left)

    def remaining() -> list[str]:
        return [
            f"broker {broker} still has {topic}-{index}"
            for broker, *_, replicas in session.admin.describe_log_dirs(timeout=session.left)
            for topic, index, *_ in replicas
            if topic in topics
        ]

    session.wait("the old copies were not deleted", remaining)
    session.alter_link(link, {f"deleted.{topic}": None for topic in topics})


def check_all_run(session: Session) -> None:
    """Raise an error unless topics can be copied anew."""
    brokers = session.admin.describe_cluster(fenced=True, timeout=session.left)[2]
    if down := [str(broker) for broker, *_, is_fenced in brokers if is_fenced]:
        raise LinkError(
            f"a topic cannot be copied anew while broker {down[0]} is down, which may have the old "
            "copy under the same id: start or unregister it"
        )
