"""Cuts the end off logs that a link is to overwrite, after saving the records there."""

import filecmp
import json
import os
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from pabal._base.plurals import counted
from pabal._base.real_time import monotonic
from pabal._client import requests
from pabal._host.durability import sync_file, sync_folder
from pabal._host.private import make_private_folder
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record, json_of_record
from pabal.admin._links.broker_status import Survey, name_of, survey
from pabal.admin._links.reports import LostRecords
from pabal.admin._links.session import LinkError, Session, listed
from pabal.errors import GroupIdNotFoundError
lazy from pabal.admin._links.transactions import split_by

__all__ = ["Cut", "lost_by", "read", "refuse_loss", "rewinds", "save", "settle"]

_CONSENT = "pabal.link.consent"
_MOST_CONSENTS = 600  # For one topic at a time, because a setting has at most 32 KiB.


class Cut(NamedTuple):
    """The offsets of a partition that are given up: from ``start`` to before ``end``."""

    start: int
    end: int


def read(
    session: Session, partition: TopicPartition, cut: Cut, *, is_committed: bool = True
) -> Iterator[Record]:
    """The committed records within ``cut``, or all. The time limit counts from the last step."""
    if cut.start >= cut.end:
        return
    consumer = session.consumer if is_committed else session.consumer_of_all
    yield from consumer.read({partition: range(*cut)}, timeout=session.timeout)
    session.deadline = monotonic() + session.timeout


def lost_by(session: Session, partition: TopicPartition, cut: Cut, stable: int) -> Iterator[Record]:
    """The committed records within ``cut``, and the earlier ones whose commit is within it.

    From the last stable offset on, the records of all transactions count.
    """
    earlier = split_by(session, partition, *cut)
    start = min(earlier, default=cut.start)
    records = chain(
        read(session, partition, Cut(start, min(stable, cut.end))),
        read(session, partition, Cut(max(start, stable), cut.end), is_committed=False),
    )
    yield from (one for one in records if one.offset >= cut.start or one.offset in earlier)


def save(
    records: Mapping[TopicPartition, Iterator[Record]], folder: str | os.PathLike[str] | None
) -> LostRecords:
    """Count the records and, with a ``folder``, write them there durably."""
    counts, files = {}, []
    for partition, lost in records.items():
        if (first := next(lost, None)) is None:
            continue
        if folder is None:
            counts[partition] = 1 + sum(1 for _ in lost)
        else:
            counts[partition], file = _write(Path(folder), first, lost)
            files.append(file)
    return LostRecords(counts, tuple(files))


def refuse_loss(lost: LostRecords, cause: str) -> None:
    """Raise an error if there are records to lose. ``cause`` has ``{}`` for their number."""
    if lost:
        records = counted(len(lost), "record", commas=True)
        places = [f"{count:,} in {name_of(one)}" for one, count in lost.counts.items()]
        raise LinkError(
            f"{cause.format(records)}: {listed(places, ', ')}; save them to a folder with "
            "save_to (--save-to), or give them up with discard=True (--discard)"
        )


def _write(folder: Path, first: Record, others: Iterable[Record]) -> tuple[int, Path]:
    make_private_folder(folder)
    draft = folder / f".{os.getpid()}.part"
    count, last = 0, first
    try:
        with draft.open("w", encoding="utf-8") as file:
            for last in chain([first], others):
                print(json.dumps(json_of_record(last)), file=file)
                count += 1
            file.flush()
            sync_file(file.fileno())
        # A file's name has at most 255 bytes.
        path = folder / f"{first.topic[-190:]}-{first.partition}.{first.offset}-{last.offset}.jsonl"
        # An interrupted run has written the same file.
        if path.exists() and not filecmp.cmp(draft, path, shallow=False):
            raise FileExistsError(f"{path} has other records: save to another folder")
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
    sync_folder(folder)
    return count, path


def rewinds(
    session: Session, cuts: Mapping[TopicPartition, Cut], again: Collection[str]
) -> dict[str, dict[TopicPartition, int]]:
    """The offsets that groups must go back to, since later ones will mean other records.

    Raises
    ------
    LinkError
        If a group with members reads these partitions, or the topics to be copied ``again``.
    """
    starts = {partition: cut.start for partition, cut in cuts.items() if cut.start < cut.end}
    found: dict[str, dict[TopicPartition, int]] = {}
    running = []
    for listing in requests.groups.list_all(session.admin) if starts or again else ():
        group, is_empty = listing.id, listing.state == "Empty"
        try:
            offsets = requests.group_offsets.read(session.admin, group)
            members = () if is_empty else requests.groups.describe(session.admin, group).members
        except GroupIdNotFoundError:
            continue
        assigned = {TopicPartition(*one) for member in members for one in member.assignment}
        if members and any(one in starts or one.topic in again for one in {*offsets, *assigned}):
            running.append(group)
        # A share group also remembers finished records after its start offset, until it is reset.
        if ahead := {
            one: min(at, starts[one])
            for one, at in offsets.items()
            if one in starts and (at > starts[one] or listing.type == "share")
        }:
            found[group] = ahead
    if running:
        raise LinkError(
            f"the logs cannot be cut while these groups read them: {listed(running, ', ')}; stop "
            "their members, or wait until they have timed out"
        )
    return found


def settle(session: Session, topics: Collection[str], cuts: Mapping[TopicPartition, Cut]) -> Survey:
    """Consent to ``cuts`` until each partition agrees with its source or has stopped anew."""
    portions: list[dict[str, list[TopicPartition]]] = [{}]
    taken: Counter[str] = Counter()
    for partition in cuts:
        if (turn := taken[partition.topic] // _MOST_CONSENTS) == len(portions):
            portions.append({})
        portions[turn].setdefault(partition.topic, []).append(partition)
        taken[partition.topic] += 1

    def consent(portion: Mapping[str, list[TopicPartition]]) -> Survey:
        changes = {
            topic: {
                _CONSENT: ",".join(
                    f"{one.partition}:{cuts[one].start}:{cuts[one].end}" for one in some
                )
            }
            for topic, some in portion.items()
        }
        session.alter_topics(changes, {})
        return _settled(session, topics, {*chain.from_iterable(portion.values())})

    for portion in portions[:-1]:
        consent(portion)
    found = consent(portions[-1])
    session.alter_topics({topic: {_CONSENT: None} for topic in topics}, {})
    return found


def _settled(session: Session, topics: Collection[str], cuts: Collection[TopicPartition]) -> Survey:
    found = Survey()

    def missing() -> list[str]:
        nonlocal found
        found = survey(session)
        reasons = []
        for partition, entry in found.of(topics):
            if entry is None or entry.text("state") != "copying":
                reasons.append(f"{name_of(partition)} has no leader that copies")
            elif partition in cuts and "consent" not in entry.values:
                reasons.append(f"{name_of(partition)} does not know the consent yet")
            elif entry.text("agreed") != "true" and not entry.text("stop"):
                reasons.append(f"{name_of(partition)} is not compared with the source yet")
        return reasons

    session.wait("the copies did not go on", missing)
    return found
