"""Lets paused, stopped and deleted copies go on."""

import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal.admin._links import memos
from pabal.admin._links.broker_status import Survey, await_state, name_of, survey
from pabal.admin._links.creation import is_wanted
from pabal.admin._links.lag import why_stopped
from pabal.admin._links.readers import programs_beyond
from pabal.admin._links.reports import LostRecords
from pabal.admin._links.session import LinkError, Session, listed
from pabal.admin._links.truncation import Cut, lost_by, rewinds, save, settle
from pabal.errors import GroupIdNotFoundError, UnknownTopicOrPartitionError

__all__ = [
    "Allowed",
    "check_all_run",
    "check_no_own_retention",
    "copy_again",
    "end_stops",
    "finish_renewal",
]

_OWN_SETTINGS = ("min.insync.replicas", "unclean.leader.election.enable")  # No link copies them.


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
    *,
    outdated: Mapping[TopicPartition, int] | None = None,
) -> LostRecords:
    """Give up what keeps the partitions of ``topics`` from copying, as far as that is allowed.

    The ``outdated`` partitions are copied anew in any case. Each comes with the offset from which
    the caller has accounted for its records.
    """
    lost, outdated = LostRecords(), outdated or {}
    # With several elections in between, a log finds its way back one leader epoch at a time.
    while (
        stopped := {one: entry for one, entry in found.of(topics) if entry and entry.text("stop")}
    ) or outdated:
        cuts: dict[TopicPartition, Cut] = {}
        skips: dict[TopicPartition, Cut] = {}
        again, refused = {one.topic for one in outdated}, []
        for partition, entry in stopped.items():
            stop, offset, end = entry.text("stop"), entry["stop.offset"], entry["end"]
            cut = Cut(offset, outdated.get(partition, end))
            if stop == "diverged" and (
                allowed.cutting or not next(lost_by(session, partition, cut, entry["stable"]), None)
            ):
                cuts[partition] = cut
            elif stop == "compacted" and allowed.copying_again:
                again.add(partition.topic)
            elif stop == "compacted" and allowed.keeping_deleted_keys:
                skips[partition] = Cut(end, end)
            elif stop == "gap" and allowed.skipping:
                skips[partition] = Cut(end, max(offset, entry.number("source.end") or 0))
            else:
                refused.append(partition)
        damaged = _damaged(session, found, cuts)
        refused += [one for one in cuts if one.topic in damaged and not allowed.copying_again]
        if refused:
            said = [f"{name_of(one)} has stopped: {why_stopped(stopped[one])}" for one in refused]
            raise LinkError(listed(said))
        # A log cannot go on after a gap without giving up all that it has before it.
        emptied = {
            one.topic
            for one in skips
            if stopped[one].text("stop") == "gap" and stopped[one]["start"] < stopped[one]["end"]
        }
        check_no_own_retention(session, again | damaged | emptied)
        if again := again | damaged:
            check_all_run(session)
            if session.link(link).get("paused") == "true":
                raise LinkError(f"link {link} copies no topic anew while paused: resume all of it")
        lost += _give_up(session, found, cuts, damaged, save_to)
        lost += _renew(session, link, sorted(again))
        topics, outdated = [topic for topic in topics if topic not in again], {}
        consents = {one: cut for one, cut in (cuts | skips).items() if one.topic not in again}
        found = settle(session, topics, consents)
    return lost


def check_no_own_retention(session: Session, topics: Collection[str]) -> None:
    """Refuse to empty a copy that may be the only place of its older records."""
    for topic in sorted(topics):
        if own := session.topic_settings(topic).get("pabal.link.own"):
            raise LinkError(
                f"topic {topic} can only go on without the records that the source has deleted, "
                f"but it has its own {own}: save what you need, delete that setting, and try again"
            )


def _damaged(session: Session, found: Survey, cuts: Mapping[TopicPartition, Cut]) -> set[str]:
    """The topics in which what is cut off may have displaced earlier records."""
    emptied = {
        one.topic for one, cut in cuts.items() if 0 < cut.start <= found.partitions[one]["start"]
    }
    return emptied | {
        topic
        for topic in {one.topic for one in cuts}
        if topic in found.compacted or "compact" in session.topic_settings(topic)["cleanup.policy"]
    }


def _give_up(
    session: Session,
    found: Survey,
    cuts: Mapping[TopicPartition, Cut],
    again: Collection[str],
    save_to: str | os.PathLike[str] | None,
) -> LostRecords:
    back, entries = rewinds(session, cuts, again), {one: found.partitions[one] for one in cuts}
    # The open transactions of a copy that has diverged never end.
    tails = {one: lost_by(session, one, cut, entries[one]["stable"]) for one, cut in cuts.items()}
    lost = save(tails, save_to)
    programs = programs_beyond(session, {one: cuts[one] for one in lost.counts}, found.topics)
    for group, offsets in back.items():
        requests.group_offsets.write(session.admin, group, offsets)
    notes = [
        f"from offset {entry['stable']} on, {name_of(one)} also counts unfinished transactions"
        for one, entry in entries.items()
        if entry["open"]
    ]
    return replace(lost, rewound=tuple(back), notes=(*notes, *programs))


def _renew(session: Session, link: str, topics: Collection[str]) -> LostRecords:
    """Copy topics anew. What their deletion takes along is stored first, in case of a kill."""
    if not topics:
        return LostRecords()
    finish_renewal(session, link)
    saved: dict[str, Any] = {}
    for topic in topics:
        settings = session.topic_settings(topic)
        saved[topic] = {"settings": {key: settings[key] for key in _OWN_SETTINGS}, "offsets": []}
    for listing in requests.groups.list_all(session.admin):
        if listing.state != "Empty":
            continue
        with suppress(GroupIdNotFoundError):
            for one, offset in requests.group_offsets.read(session.admin, listing.id).items():
                if one.topic in saved:
                    saved[one.topic]["offsets"].append(
                        [listing.id, listing.type, one.partition, offset]
                    )
    memos.store_value(session, link, memos.RENEWAL, saved)
    copy_again(session, link, topics)
    finish_renewal(session, link)
    return LostRecords(notes=tuple(f"topic {topic} is copied anew" for topic in topics))


def finish_renewal(session: Session, link: str) -> None:
    """Give the topics that are being copied anew their own settings and their groups' offsets."""
    settings = session.link(link)
    saved = memos.recall_value(settings, memos.RENEWAL)
    if not saved or settings.get("paused") == "true":
        return
    here = survey(session).topics
    saved = {topic: saved[topic] for topic in saved if topic in here or is_wanted(settings, topic)}
    if deleted := [topic for topic in saved if f"deleted.{topic}" in settings]:
        if taken := sorted(session.admin.topic_ids().keys() & deleted):
            raise LinkError(
                f"topic {taken[0]} was created here while link {link} was copying it anew: "
                "delete it, or exclude it from the link"
            )
        copy_again(session, link, deleted)
    # A kill before the deletion has left the old topic, in any state.
    others = {name for name, one in here.items() if one.state != "copying"}
    await_state(session, saved.keys() - others, "copying", is_idle=False)
    in_use = {one.id for one in requests.groups.list_all(session.admin) if one.state != "Empty"}
    offsets: dict[tuple[str, str], dict[TopicPartition, int]] = {}
    for topic, before in saved.items():
        now = session.topic_settings(topic)
        if own := {key: value for key, value in before["settings"].items() if now[key] != value}:
            session.alter_topics({topic: own}, {})
        for group, kind, index, offset in before["offsets"]:
            offsets.setdefault((group, kind), {})[TopicPartition(topic, index)] = offset
    stored = requests.group_offsets.read_each(
        session.admin, {group for group, _ in offsets}, GroupIdNotFoundError
    )
    for (group, kind), old in offsets.items():
        # Since a kill, a group may have read on.
        behind = {one: at for one, at in old.items() if stored.get(group, {}).get(one, -1) < at}
        if behind and group not in in_use:
            requests.group_offsets.write(session.admin, group, behind, share=kind == "share")
    memos.store_value(session, link, memos.RENEWAL, None)


def copy_again(session: Session, link: str, topics: Collection[str]) -> None:
    """Delete topics, and let the link create them anew once no broker has their old logs."""
    check_all_run(session)
    for topic in topics:
        with suppress(UnknownTopicOrPartitionError):
            requests.topics.delete(session.admin, topic)

    def remaining() -> list[str]:
        return [
            f"broker {broker} still has {topic}-{index}"
            for broker, directories in requests.replicas.log_dirs(session.admin).items()
            for directory in directories
            for topic, index in directory.replicas
            if topic in topics
        ]

    session.wait("the old copies were not deleted", remaining)
    session.alter_link(link, {f"deleted.{topic}": None for topic in topics})


def check_all_run(session: Session) -> None:
    """Raise an error unless topics can be copied anew."""
    brokers = requests.cluster.describe(session.admin, fenced=True).brokers
    if down := [str(one.id) for one in brokers if one.is_fenced]:
        raise LinkError(
            f"a topic cannot be copied anew while broker {down[0]} is down, which may have the old "
            "copy under the same id: start or unregister it"
        )
