"""Finds what needs attention in the values that the other modules read."""

from collections.abc import Iterable, Iterator
from datetime import timedelta
from itertools import islice
from math import inf

from pabal._base import real_time
from pabal._base.display import size_text
from pabal._base.plurals import counted
from pabal._health.connectors import check_connectors
from pabal._health.dead_letters import DeadLetters, of_dead_letters, read_dead_letters
from pabal._health.disks import Disks, read_disks
from pabal._health.finding import SEVERITIES, Finding, named, partitions_text, summed, unchecked
from pabal._health.groups import read_groups
from pabal._health.lag import Groups
from pabal._health.layout import Layout, read_layout
from pabal._health.leftovers import of_leftovers
from pabal._health.programs import Programs, of_programs, read_programs
from pabal._health.reader_findings import of_groups, of_transactions
from pabal._health.replica_findings import of_leaderless, of_replicas
from pabal._health.settings import Settings, read_settings
from pabal._health.transactions import Transactions, read_transactions
from pabal._protocol.descriptions import LogDir
from pabal._protocol.partitions import TopicPartition
from pabal.admin._admin import Admin, connection_of
from pabal.admin._balancing.throttles import LISTS

__all__ = ["Finding", "check_cluster", "findings_of"]

_VOTER_DELAY = timedelta(seconds=30)
_LOW_SHARE, _FULL_SHARE = 0.15, 0.02
_AMPLE_BYTES = 10 << 30


def check_cluster(admin: Admin, timeout: float) -> list[Finding]:
    """Read everything once, waiting ``timeout`` seconds for each answer, and return the findings.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> [one for one in check_cluster(admin, 5) if one.check != "disk-full"]
    []
    """
    layout = read_layout(admin, 2 * timeout, controller_wait=timeout)
    deadline = real_time.monotonic() + 2 * timeout
    groups, before = read_groups(admin, layout, timeout), inf
    while 0 < groups.ageless < before and not groups.silent and real_time.time_until(deadline):
        groups, before = read_groups(admin, layout, timeout, groups), groups.ageless
    return findings_of(
        layout,
        groups=groups,
        disks=read_disks(admin, layout, timeout),
        settings=read_settings(admin, layout, timeout),
        transactions=read_transactions(admin, layout, timeout),
        programs=read_programs(connection_of(admin), layout, timeout),
        letters=read_dead_letters(admin, layout, groups, timeout),
        others=check_connectors(connection_of(admin), layout.topics, timeout),
    )


def findings_of(
    layout: Layout,
    *,
    groups: Groups | None = None,
    disks: Disks | None = None,
    settings: Settings | None = None,
    transactions: Transactions | None = None,
    programs: Programs | None = None,
    letters: DeadLetters | None = None,
    others: Iterable[Finding] = (),
) -> list[Finding]:
    """Return the findings in the values that are given and the ``others``, the most severe first.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> findings_of(read_layout(admin, 5))
    []
    """
    found = [*_of_brokers(layout, groups), *_of_quorum(layout), *of_leaderless(layout, disks)]
    found += _of_partitions(layout, settings, disks)
    found += _of_single_copies(layout)
    if disks:
        found += of_replicas(layout, disks)
        found += of_leftovers(disks)
        found += _of_disks(layout, disks)
    if settings:
        found += _of_settings(layout, settings)
    if groups:
        found += of_groups(groups, settings, disks)
    if transactions:
        found += of_transactions(transactions)
    if programs:
        found += of_programs(programs, groups)
    if letters:
        found += of_dead_letters(letters)
    return sorted([*found, *others], key=lambda one: SEVERITIES.index(one.severity))


def _of_brokers(layout: Layout, groups: Groups | None) -> list[Finding]:
    advice = "Start it again. If it is running, its disk hangs or it cannot reach the controllers."
    down = [
        Finding(
            "problem", "broker-down", f"Broker {broker} is down.", advice, "broker", str(broker)
        )
        for broker in layout.down
    ]
    sick = [
        Finding(
            "problem",
            "broker-sick",
            f"Broker {broker} is sick: {reason}.",
            "Repair its disk or network, and stop no other broker. It returns by itself.",
            "broker",
            str(broker),
        )
        for broker, reason in sorted(layout.sick.items())
    ]
    silent = [
        Finding(
            "problem",
            "broker-silent",
            f"Broker {broker} does not answer: {reason.removeprefix(f'broker {broker}: ')}.",
            "Check that it is running, and that its advertised address can be reached from here.",
            "broker",
            str(broker),
        )
        for broker, reason in (groups.silent.items() if groups else ())
        if broker in layout.running and broker not in layout.sick
    ]
    return [
        *summed(down, "brokers are down"),
        *summed(sick, "brokers are sick"),
        *summed(silent, "brokers do not answer"),
    ]


def _of_quorum(layout: Layout) -> Iterator[Finding]:
    if layout.is_controller_silent:
        text = "No controller answers through the brokers that were asked."
        advice = (
            "If this outlasts an election, start most controllers, or check the network and their "
            "disks. Until then, brokers may refuse reads too."
        )
        yield Finding("problem", "no-controller", text, advice, "quorum")
    else:
        what = " and ".join({"quorum": "the quorum"}.get(one, one) for one in layout.unknown)
        yield from unchecked("quorum", what, "quorum", layout.unknown.values())
    if (quorum := layout.quorum) is None:
        return
    # Only the leader's own clock is used. It has no time for a voter that it has never heard from.
    now = max(filter(None, (one.last_fetch for one in quorum.voters)), default=None)
    behind = [
        one.id
        for one in quorum.voters
        if one.id != quorum.leader
        and one.id not in layout.sick
        and one.log_end_offset < quorum.high_watermark
        and (
            now - one.last_caught_up > _VOTER_DELAY
            if now and one.last_caught_up
            else one.log_end_offset < 0
        )
    ]
    if behind:
        subject = f"Voter {behind[0]} is" if len(behind) == 1 else f"Voters {named(behind)} are"
        advice = (
            "Start that controller or check its network, and stop no other. If it is retired, run "
            f"pabal quorum remove {behind[0]}."
        )
        text = f"{subject} behind the metadata log."
        yield Finding("warning", "voter-behind", text, advice, "quorum")


def _of_partitions(
    layout: Layout, settings: Settings | None, disks: Disks | None
) -> Iterator[Finding]:
    too_few: list[TopicPartition] = []
    behind: list[TopicPartition] = []
    for name, topic in layout.topics.items():
        wanted = settings.topics.get(name, {}).get("min.insync.replicas", "") if settings else ""
        least = int(wanted) if wanted.isdecimal() else 1
        for one in topic.partitions:
            if one.leader < 0 or len(one.isr) == len(one.replicas):
                continue  # Brokers never demand more in-sync replicas than there are replicas.
            place = TopicPartition(name, one.index)
            adding = layout.moves[place].adding if place in layout.moves else ()
            missing = set(one.replicas) - {*one.isr, *adding}
            logs = disks.logs.get(place, {}) if disks else {}
            if missing and len(one.isr) < least:
                too_few.append(place)
            elif missing - {broker for broker, log in logs.items() if log.faults}:
                behind.append(place)  # A replica with a fault has a finding of its own.
    remedy = "Start the missing brokers" if layout.down else "Look for a slow disk or network"
    if too_few:
        subject, name = partitions_text(too_few)
        text = f"{subject} fewer in-sync replicas than min.insync.replicas: acks=all is rejected."
        advice = f"{remedy}, and stop no other broker."
        yield Finding("problem", "too-few-replicas", text, advice, "topic", name)
    if behind:
        subject, name = partitions_text(behind)
        advice = f"{remedy}."
        text = f"{subject} a replica that is out of sync."
        yield Finding("warning", "under-replicated", text, advice, "topic", name)


def _of_single_copies(layout: Layout) -> Iterator[Finding]:
    single = [
        TopicPartition(name, one.index)
        for name, topic in layout.topics.items()
        for one in topic.partitions
        if len(one.replicas) == 1
    ]
    if single and len(layout.brokers) > 1:
        subject, name = partitions_text(single)
        text = f"{subject} only one replica, so one lost disk loses records."
        factor = min(len(layout.brokers), 3)
        advice = f"Run pabal balance --topic {name or 'TOPIC'} --replication-factor {factor}."
        yield Finding("warning", "single-replica", text, advice, "topic", name)


def _of_disks(layout: Layout, disks: Disks) -> Iterator[Finding]:
    failed: list[Finding] = []
    full: list[Finding] = []
    for broker, directories in disks.directories.items():
        for one in directories:
            if one.error:
                text = f"Log directory {one.path} of broker {broker} has failed."
                advice = (
                    "Repair or replace the disk, then restart the broker. Keep its files while a "
                    "partition has no leader: they may be the only copy."
                )
                failed.append(
                    Finding("problem", "disk-failed", text, advice, "broker", str(broker))
                )
            else:
                full += _if_full(broker, one)
    yield from summed(failed, "log directories have failed, on brokers")
    yield from summed(full, "disks are nearly full, on brokers")
    running = layout.running
    reasons = [reason for broker, reason in disks.unknown.items() if broker in running]
    yield from unchecked("disks", "disks", "broker", reasons)
    hidden = counted(len(disks.hidden), "topic", commas=True)
    yield from unchecked("topics", hidden, "topic", islice(disks.hidden.values(), 1))


def _if_full(broker: int, directory: LogDir) -> Iterator[Finding]:
    total, free = directory.total_bytes, directory.usable_bytes
    if not total or free is None or free >= _LOW_SHARE * total:
        return
    # A large disk that other files have filled may still have ample room for the logs.
    if free < max(sum(one.size for one in directory.replicas.values()), _AMPLE_BYTES):
        room = f"{size_text(free)} of {size_text(total)}"
        yield Finding(
            "problem" if free < _FULL_SHARE * total else "warning",
            "disk-full",
            f"Broker {broker} has {room} free in {directory.path}.",
            "Lower the retention, delete topics, or enlarge the volume.",
            "broker",
            str(broker),
        )


def _of_settings(layout: Layout, settings: Settings) -> Iterator[Finding]:
    # A rate limits only the replicas that a topic lists, and a list nothing without a rate.
    topics = [name for name, own in settings.topics.items() if any(map(own.get, LISTS))]
    if topics and settings.throttles and not layout.moves and "moves" not in layout.unknown:
        rate = size_text(min(settings.throttles.values()))
        yield Finding(
            "warning",
            "throttle",
            f"Replication of {named(topics)} is throttled to {rate}/s, although nothing moves.",
            "Delete the settings *.replication.throttled.* of the topics and brokers.",
            "topic",
            topics[0] if len(topics) == 1 else "",
        )
    links = [
        Finding(
            "problem",
            "link",
            f"Link {name} has {counted(len(problems), 'problem')}: {problems[0].rstrip('.')}.",
            "Run pabal link describe, which lists them with the way out.",
            "link",
            name,
        )
        for name, one in settings.links.items()
        if (problems := one.problems)
    ]
    yield from summed(links, "links have problems")
    incomplete = [
        Finding(
            "warning",
            "link-incomplete",
            f"Link {name} is incomplete: {one.left_behind[0].partition('; ')[0]}.",
            "Run pabal link describe, which lists all that is left behind, with the way out.",
            "link",
            name,
        )
        for name, one in settings.links.items()
        if one.left_behind
    ]
    yield from summed(incomplete, "links are incomplete")
    reasons = [one.unknown for one in settings.links.values() if one.unknown]
    yield from unchecked("link-incomplete", "what links leave behind", "link", reasons)
    reasons = [*settings.unknown_brokers.values()]
    yield from unchecked("broker-settings", "throttles and links", "broker", reasons)
    what = f"retention and min.insync.replicas of {counted(len(settings.unknown_topics), 'topic')}"
    yield from unchecked("topic-settings", what, "topic", settings.unknown_topics.values())
