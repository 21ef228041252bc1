"""Moves Streams programs: sets their positions, and compares their commits with their results."""

from collections.abc import Collection, Iterator
from contextlib import suppress

from pabal._client import requests
from pabal._protocol.partitions import TopicPartition
from pabal._protocol.records import Record
from pabal.admin._links.broker_status import name_of
from pabal.admin._links.commit_log import (
    CHECKPOINT,
    SUFFIX,
    CommitLog,
    is_program_key,
    partition_of,
)
from pabal.admin._links.session import Session, listed
from pabal.admin._links.switch import Note, Problem, Remark, Switch
from pabal.admin._links.truncation import Cut, read
from pabal.errors import PabalError

__all__ = [
    "check_programs",
    "forget_positions",
    "move_programs",
    "programs_of",
    "uncopied_state",
]

_OWN = (SUFFIX, "-changelog", "-repartition")
_LOOKUP_SECONDS = 2.0


def programs_of(switch: Switch) -> tuple[str, ...]:
    """Return the source's programs that own or read some of the topics, as far as found."""
    topics, groups = switch.topics, set[str]()
    found = {topic.removesuffix(SUFFIX) for topic in topics if _is_of_program(switch, topic)}
    # A link may copy a program's input, and leave its own topics behind.
    for session in filter(None, (switch.here, switch.source)):
        with suppress(PabalError, TimeoutError):
            client = session.admin.within(_LOOKUP_SECONDS)
            names = [one.id for one in requests.groups.list_all(client)]
            groups.update(names)
            committed = requests.group_offsets.committed_of_each(client, names).found
            found.update(
                group
                for group, offsets in committed.items()
                for at, one in offsets.items()
                if at.topic in topics and CHECKPOINT.search(one.metadata)
            )
    # A program that was started here has topics of its own, which no switch touches.
    with suppress(PabalError, TimeoutError):
        local = switch.here.admin.within(_LOOKUP_SECONDS).topic_ids().keys() - switch.found.topics
        found = {one for one in found if one + SUFFIX not in local}
    for topic in topics:
        if topic.endswith(("-changelog", "-repartition")):
            owners = [one for one in groups | found if topic.startswith(f"{one}-")]
            found.add(max(owners, key=len, default=f"behind {topic}"))
    return tuple(sorted(found))


def _is_of_program(switch: Switch, topic: str) -> bool:
    """Any topic may be named like a program's, so its first record decides."""
    if not topic.endswith(SUFFIX) or switch.found.sizes.get(topic, 0) > 2:
        return False
    with suppress(PabalError, TimeoutError):
        ranges = {at: range(entry["stable"]) for at, entry in switch.found.of([topic]) if entry}
        if (
            first := next(switch.here.consumer.read(ranges, timeout=_LOOKUP_SECONDS), None)
        ) is None:
            return False
        return is_program_key(first.key)
    return True


def check_programs(switch: Switch) -> Iterator[Remark]:
    """In a dry run, name the programs that cannot move whole."""
    return _each_program(switch) if switch.is_dry_run else iter(())


def uncopied_state(switch: Switch, of_source: Collection[str]) -> Iterator[Remark]:
    """Name the programs whose input moves, but whose own topics have no copies."""
    uncopied = sorted(one for one in {*of_source} - {*switch.found.topics} if one.endswith(_OWN))
    for program in programs_of(switch) if uncopied else ():
        if own := [one for one in uncopied if one.startswith(f"{program}-")]:
            yield Problem(f"program {program}: its own topics are not copied: {listed(own, ', ')}")


def move_programs(switch: Switch) -> Iterator[Remark]:
    """Let each program go on from its last commit, and say where its results differ from that."""
    return _each_program(switch)


def forget_positions(old: Session, topics: Collection[str], moved: Collection[str]) -> set[str]:
    """Delete the offsets in ``topics`` of the programs whose own topics have ``moved`` away.

    The way back cuts their last results, which they would skip if they returned to these offsets.
    Returns the names of the programs.
    """
    idle = [one.id for one in requests.groups.list_all(old.admin) if one.state == "Empty"]
    names = [one for one in idle if one + SUFFIX in moved]
    programs: set[str] = set()
    for name, offsets in requests.group_offsets.committed_of_each(old.admin, names).all().items():
        own = [at for at in offsets if at.topic in topics]
        if any(CHECKPOINT.search(offsets[at].metadata) for at in own):
            requests.group_offsets.delete(old.admin, name, own)
            programs.add(name)
    return programs


def _each_program(switch: Switch) -> Iterator[Remark]:
    for program in programs_of(switch):
        try:
            for remark in _remarks(switch, program):
                yield type(remark)(f"program {program}: {remark.text}")
        except (PabalError, TimeoutError) as error:
            yield Problem(
                f"program {program}: its results may be repeated or missing, because its commits "
                f"could not be checked: {error}"
            )


def _remarks(switch: Switch, program: str) -> Iterator[Remark]:
    here, at = switch.here, partition_of(program)
    if _stays(switch, at.topic):
        yield Problem(
            f"its own topics ({program}-*) do not move, so it loses its state here, and its "
            "results may be repeated or missing"
        )
        return
    entry = switch.found.partitions.get(at)
    # Only a fail-over ends the transactions that are open in a copy.
    log_end = entry["stable" if switch.is_dry_run else "end"] if entry else 0
    if at.topic not in switch.topics or not log_end:
        if not switch.is_planned:
            yield Problem(
                "its results may be repeated or missing, and its state may not match its input, "
                f"because its commits are not in {name_of(at)}"
            )
        return
    log = CommitLog.load(here.admin, here.consumer, program, log_end)
    problems = [*_left_behind(switch, log)]
    yield from map(Problem, problems)
    if switch.is_dry_run:
        if not switch.is_planned:
            yield Note("the fail-over compares its results with its last commit")
    elif switch.is_planned:
        requests.group_offsets.commit(here.admin, program, log.unset_positions(here.admin))
    else:
        kept = log.kept_positions(here.admin)
        requests.group_offsets.commit(here.admin, program, kept)
        lost = {at: one.offset for at, one in kept.items() if one != log.positions[at]}
        differences = [*_lost_inputs(log, lost), *_differing_results(switch, log)]
        yield from map(Problem, differences)
        if not problems and not differences:
            yield Note("it goes on from its last commit here, which its results match")


def _stays(switch: Switch, topic: str) -> bool:
    """Whether the topic has not moved here, and does not now."""
    linked = switch.found.topics.get(topic)
    return topic not in switch.topics and (linked is None or linked.state != "failed-over")


def _left_behind(switch: Switch, log: CommitLog) -> Iterator[str]:
    if unread := [topic for topic in log.read if topic not in switch.found.topics]:
        yield f"it reads topics that are not copied: {listed(unread, ', ')}"
    if staying := [topic for topic in log.written if _stays(switch, topic)]:
        yield f"it writes topics that do not move: {listed(staying, ', ')}"


def _lost_inputs(log: CommitLog, kept: dict[TopicPartition, int]) -> Iterator[str]:
    places = [
        f"{name_of(at)} from offset {offset} to {log.positions[at].offset - 1}"
        for at, offset in sorted(kept.items())
    ]
    if places:
        yield (
            "its results include records that are lost, and would count them twice if they were "
            f"sent again: {listed(places, ', ')}"
        )


def _differing_results(switch: Switch, log: CommitLog) -> Iterator[str]:
    lacking: list[str] = []
    surplus: list[str] = []
    unknown: list[str] = []
    written = {*log.written, *(at.topic for at in log.ends)}.intersection(switch.topics)
    for at, entry in switch.found.of(sorted(written)):
        end = log.ends.get(at, 0)
        if entry is None:
            unknown.append(name_of(at))
        elif end > entry["end"] or (
            entry["stable"] < end and _first(switch.here, at, Cut(end - 1, end)) is None
        ):
            lacking.append(f"{name_of(at)} before offset {end}")
        elif (record := _first(switch.here, at, Cut(end, entry["end"]))) is not None:
            surplus.append(f"{name_of(at)} from offset {record.offset}")
    if lacking:
        yield f"results of its last commits are lost, and will not return: {listed(lacking, ', ')}"
    if surplus:
        yield (
            "it will repeat results whose commits are lost, unless other producers wrote them: "
            f"{listed(surplus, ', ')}"
        )
    if unknown:
        yield f"results may be repeated or missing where no leader answers: {listed(unknown, ', ')}"


def _first(session: Session, partition: TopicPartition, cut: Cut) -> Record | None:
    return next(read(session, partition, cut), None)
