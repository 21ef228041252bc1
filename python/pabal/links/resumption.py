"""Lets paused, stopped and deleted copies go on."""

from __future__ import annotations

import os
from collections.abc import Collection
from dataclasses import replace

from pabal.descriptions import TopicPartition
from pabal.links.cutting import CONSENT, Cut, consents, read, rewinds, save, settle
from pabal.links.lag import why_stopped
from pabal.links.reports import LostRecords
from pabal.links.session import LinkError, Session, listed
from pabal.links.survey import Survey, name_of

__all__ = ["copy_again", "end_stops", "joined"]


def end_stops(
    session: Session,
    link: str,
    found: Survey,
    topics: Collection[str],
    *,
    truncate: bool,
    skip: bool,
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
            if stop == "diverged" and truncate:
                cuts[partition] = Cut(offset, end)
            elif stop == "compacted" and truncate:
                again.add(partition.topic)
            elif stop != "diverged" and skip:
                furthest = max(offset, entry.number("source.end") or 0)
                skips[partition] = Cut(end, furthest if stop == "gap" else end)
            else:
                refused.append(f"{name_of(partition)} has stopped: {why_stopped(entry)}")
        if refused:
            raise LinkError(listed(refused))
        back = rewinds(session, cuts)
        readable = {
            one: Cut(cut.start, min(cut.end, stopped[one]["stable"])) for one, cut in cuts.items()
        }
        more = save({one: read(session, one, cut) for one, cut in readable.items()}, save_to)
        for group, offsets in back.items():
            session.admin.commit_offsets(group, offsets, session.left)
        lost = joined(lost, replace(more, rewound=tuple(back)))
        if again:
            _check_all_run(session)
            for topic in again:
                session.admin.delete_topic(topic, session.left)
            copy_again(session, link, again)
        topics = [topic for topic in topics if topic not in again]
        allowed = {one: cut for one, cut in (cuts | skips).items() if one.topic not in again}
        session.alter_topics(
            {one: {CONSENT: value} for one, value in consents(allowed).items()}, {}
        )
        found = settle(session, topics, allowed)
    return lost


def joined(first: LostRecords, second: LostRecords) -> LostRecords:
    """Both together."""
    counts = {
        one: first.counts.get(one, 0) + second.counts.get(one, 0)
        for one in first.counts | second.counts
    }
    return LostRecords(
        counts,
        first.files + second.files,
        first.uncertain + second.uncertain,
        tuple(dict.fromkeys(first.rewound + second.rewound)),
    )


def copy_again(session: Session, link: str, topics: Collection[str]) -> None:
    """Let the link create deleted copies anew, once no broker has their old logs."""
    _check_all_run(session)

    def remaining() -> list[str]:
        return [
            f"broker {broker} still has {topic}-{index}"
            for broker, *_, replicas in session.admin.describe_log_dirs(timeout=session.left)
            for topic, index, *_ in replicas
            if topic in topics
        ]

    session.wait("the old copies were not deleted", remaining)
    session.alter_link(link, {f"deleted.{topic}": None for topic in topics})


def _check_all_run(session: Session) -> None:
    brokers = session.admin.describe_cluster(fenced=True, timeout=session.left)[2]
    if down := [str(broker) for broker, *_, is_fenced in brokers if is_fenced]:
        raise LinkError(
            f"a topic cannot be copied anew while broker {down[0]} is down, which may have the old "
            "copy under the same id: start or unregister it"
        )
