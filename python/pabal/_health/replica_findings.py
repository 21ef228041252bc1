"""Findings on replicas that have lost records, and on partitions that wait for a decision."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from pabal._base.plurals import counted
from pabal._health.disks import Disks
from pabal._health.finding import Finding, Severity, named, partitions_text, summed
from pabal._health.layout import Layout
from pabal._protocol.descriptions import DamagedRange, ReplicaLog
from pabal._protocol.partitions import TopicPartition

__all__ = ["of_leaderless", "of_replicas"]

_SHOWN = 3
_ELECT = "pabal cluster elect-leaders --unclean"
_COORDINATED = {
    "__consumer_offsets": "groups",
    "__transaction_state": "transactions",
    "__share_group_state": "queues",
}

Logs = Mapping[int, ReplicaLog]  # Of one partition, by broker.


def of_leaderless(layout: Layout, disks: Disks | None) -> Iterator[Finding]:
    """Yield one finding for all partitions without a leader that have the same way out."""
    logs = disks.logs if disks else {}
    by_advice: dict[str, list[TopicPartition]] = {}
    for partition, leader in layout.leaders.items():
        if leader < 0:
            advice = _way_to_a_leader(partition, layout, logs.get(partition, {}))
            by_advice.setdefault(advice, []).append(partition)
    internal = {topic.name for topic in layout.internal} if by_advice else set()
    for advice, partitions in by_advice.items():
        subject, topic = partitions_text(partitions)
        shown = sorted(partitions, key=lambda partition: partition.topic in internal)[:_SHOWN]
        details = [_holdings_text(each, layout, logs[each]) for each in shown if each in logs]
        has_more = len(partitions) > _SHOWN
        if details and has_more:
            details.append("pabal cluster log-dirs --offsets lists the others.")
        # Without arguments, the command would also decide for the other findings.
        selected = [] if has_more and len(by_advice) == 1 else shown
        command = " ".join([_ELECT, *(f"{name}:{index}" for name, index in selected)])
        text = " ".join([f"{subject} no leader.", *details])
        yield Finding("problem", "no-leader", text, advice.format(elect=command), "topic", topic)


def _holdings_text(partition: TopicPartition, layout: Layout, logs: Logs) -> str:
    """Returns a sentence on what each replica of a partition has."""
    reasons = {broker: f"is {outage}" for broker, outage in layout.outages.items()}
    reasons |= dict.fromkeys(layout.running, "reports no log")
    states = (
        f"broker {broker} has {logs[broker]}"
        if broker in logs
        else f"broker {broker} {reasons.get(broker, 'is down')}"
        for broker in sorted(_replicas(partition, layout))
    )
    return f"Of {_name(partition)}, {'; '.join(states)}."


def _way_to_a_leader(partition: TopicPartition, layout: Layout, logs: Logs) -> str:
    """Returns advice in which ``{elect}`` stands for the command."""
    replicas = _replicas(partition, layout)
    down = replicas.difference(layout.running)
    if sick := down.intersection(layout.sick):
        return f"Repair the disk or network of {_brokers(sick)}, and keep the data."
    if not down and (layout.is_controller_silent or replicas & layout.sick.keys()):
        return "A sick or cut-off broker may not know the new leader: check through another broker."
    if down == replicas:
        return f"Start {_brokers(down)}."
    if any(log.contradicts_leader for log in logs.values()):
        return (
            "The replicas have different committed records. Choose the broker whose records "
            "stay, and run {elect} --replica BROKER; the others set theirs aside."
        )
    best = max(
        logs.values(),
        key=lambda log: (log.last_epoch, log.end_offset, not log.damage),
        default=None,
    )
    if best and best.damage:
        return "The most complete replica can lead once its damage is healed or given up."
    if down:
        return (
            f"Start {_brokers(down)} with the old data. If that is lost, run {{elect}} before you "
            "replace the disk; records that no running replica has are then lost."
        )
    if len(replicas) == 1 and not logs:
        return f"Look for a failed or unmounted disk; the log of {_brokers(replicas)} says more."
    if replicas - logs.keys():
        return "Look for a failed disk; {elect} can lose records."
    return (
        "No replica is known to have every committed record. If this lasts and you cannot bring "
        "the old disk back, run {elect} to go on with the most complete one."
    )


def of_replicas(layout: Layout, disks: Disks) -> Iterator[Finding]:
    """Yield what the brokers report about their own replicas."""
    damaged = [
        _damaged(partition, layout, logs, disks.sizes.get(partition, {}).keys() - logs.keys())
        for partition, logs in disks.logs.items()
        if any(log.damage for log in logs.values()) and partition in layout.leaders
    ]
    for severity, plural in (
        ("problem", "partitions have damage that no running replica can heal, in"),
        ("warning", "partitions have a damaged replica, in"),
    ):
        yield from summed([finding for finding in damaged if finding.severity == severity], plural)
    for broker, directories in disks.directories.items():
        own = {key: log for directory in directories for key, log in directory.logs.items()}
        yield from _of_broker(broker, own, layout)


def _damaged(partition: TopicPartition, layout: Layout, logs: Logs, kafkas: set[int]) -> Finding:
    """``kafkas`` are the brokers that report the size of their replica, but not its condition."""
    damage = [(broker, span) for broker, log in logs.items() for span in log.damage]
    lost = [(broker, span) for broker, span in damage if not _has_copy(span, logs.values())]
    broker, span = (lost or damage)[0]
    more = f", and in {counted(len(damage) - 1, 'other range')}" if damage[1:] else ""
    text = f"{_name(partition)} is damaged on broker {broker} at {span}{more}."
    if lost and partition.topic in _COORDINATED:
        text += f" Its {_COORDINATED[partition.topic]} may be unavailable."
    command = f"pabal cluster give-up {partition.topic} {partition.partition}"
    if not lost:
        advice = "The broker copies these records from another replica: keep the others running."
    elif kafkas:
        advice = (
            f"Kafka or an older pabal on {_brokers(kafkas)} may have these records, but sends no "
            f"repairs. Stop broker {broker}; once another broker leads, move the folder "
            f"{_name(partition)} out of its log directory and start it again."
        )
    elif absent := _replicas(partition, layout) - logs.keys():
        advice = (
            f"Start {_brokers(absent)} with the old data, which may include these records. If "
            f"that is lost, run {command} --force to go on without them."
        )
    else:
        advice = f"No replica has these records intact. To go on without them, run {command}."
    severity: Severity = "problem" if lost else "warning"
    return Finding(severity, "damaged", text, advice, "topic", partition.topic)


def _has_copy(span: DamagedRange, logs: Collection[ReplicaLog]) -> bool:
    return any(
        log.end_offset >= span.end_offset
        and all(
            other.end_offset <= span.first_offset or other.first_offset >= span.end_offset
            for other in log.damage
        )
        for log in logs
        if span not in log.damage
    )


def _of_broker(
    broker: int, logs: Mapping[TopicPartition, ReplicaLog], layout: Layout
) -> Iterator[Finding]:
    def finding(severity: Severity, check: str, text: str, advice: str) -> Finding:
        return Finding(severity, check, f"Broker {broker} {text}.", advice, "broker", str(broker))

    if partitions := [key for key, log in logs.items() if log.contradicts_leader]:
        yield finding(
            "problem",
            "contradiction",
            f"has committed records of {_names(partitions)} that the leader lacked",
            f"Keep its disk. If this lasts, choose whose records stay with {_ELECT} --replica.",
        )
    if partitions := [key for key, log in logs.items() if log.cannot_write]:
        leads = any(layout.leaders.get(partition) == broker for partition in partitions)
        yield finding(
            "problem" if leads else "warning",
            "cannot-write",
            f"cannot write to {_names(partitions)}",
            "Free space on its disk, or enlarge the volume; do not delete a partition's files.",
        )
    if partitions := [key for key, log in logs.items() if log.is_incomplete]:
        yield finding(
            "warning",
            "incomplete",
            f"has lost the newest records of {_names(partitions)}",
            "It copies them as soon as there is a leader: keep the other brokers running.",
        )
    if partitions := [key for key, log in logs.items() if log.repair_count]:
        yield finding(
            "warning",
            "repaired",
            f"has repaired files of {_names(partitions)} since it started",
            "Its log says what was lost. Unless you have just replaced the disk, check it.",
        )


def _replicas(partition: TopicPartition, layout: Layout) -> set[int]:
    return set(layout.topics[partition.topic].partitions[partition.partition].replicas)


def _name(partition: TopicPartition) -> str:
    return f"{partition.topic}-{partition.partition}"


def _names(partitions: Sequence[TopicPartition]) -> str:
    return named([_name(partition) for partition in sorted(partitions)])


def _brokers(ids: Collection[int]) -> str:
    return f"{'broker' if len(ids) == 1 else 'brokers'} {named(sorted(ids))}"
