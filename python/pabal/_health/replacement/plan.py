"""The obstacles to replacing the next node of a cluster, and the order of its nodes."""

from collections.abc import Iterator

from pabal import _core
from pabal._health.finding import SEVERITIES, Finding, named, partitions_text
from pabal._health.findings import findings_of
from pabal._health.layout import Layout
from pabal._health.replacement.setting_findings import DRY_RUN, USE_A_LINK, of_settings
from pabal._health.replacement.survey import Survey
from pabal._protocol.partitions import TopicPartition

__all__ = ["RELEASES", "obstacles_in", "order_of"]

# The releases that `make check-passage` replaces and brings back. Kafka does not tell its version,
# so they are known by the highest metadata.version that they support.
RELEASES = {21: "3.9", 25: "4.0", 27: "4.1", 29: "4.2", 30: "4.3", 33: "4.4"}

_METADATA = "metadata.version"
_GROUP_FEATURE_LEVEL = 22  # 4.0-IV0. Below it, pabal serves KIP-848 whatever group.version says.


def order_of(layout: Layout) -> list[int]:
    """Return the brokers, then the voters, and last the active controller."""
    voters = {voter.id for voter in layout.quorum.voters} if layout.quorum else set()
    nodes = voters | {broker.id for broker in layout.brokers}
    nodes |= {node.id for node in layout.quorum.observers} if layout.quorum else set()
    return sorted(nodes, key=lambda node: (node == layout.controller, node in voters, node))


def obstacles_in(survey: Survey) -> list[Finding]:
    """Return the findings, the most severe first. A problem forbids the next step."""
    layout = survey.layout
    if layout.quorum is None and not layout.unknown:
        text = "This cluster keeps its metadata in ZooKeeper."
        advice = f"Migrate it to KRaft with Kafka 3.9, or {USE_A_LINK}."
        return [Finding("problem", "zookeeper", text, advice, "cluster")]
    found = [*_of_releases(survey), *_of_features(survey), *of_settings(survey)]
    found += _of_old_clients(survey)
    found += [
        _with_advice_for_retired(finding, layout)
        for finding in findings_of(layout, disks=survey.disks)
        if finding.severity == "problem"
    ]
    found += [*_of_replicas(survey), *_of_voters(survey), *_of_unseen(survey)]
    return sorted(found, key=lambda finding: SEVERITIES.index(finding.severity))


def _with_advice_for_retired(finding: Finding, layout: Layout) -> Finding:
    """A broker that was switched off for good stays registered, and so it counts as down."""
    if finding.check != "broker-down" or not finding.name:
        return finding
    partitions = (state for topic in layout.topics.values() for state in topic.partitions)
    if any(int(finding.name) in state.replicas for state in partitions):
        return finding
    return finding._replace(
        advice="It has no replicas. If it is gone for good, run pabal kafka-cluster unregister "
        f"--id {finding.name}. Otherwise, start it again."
    )


def _of_old_clients(survey: Survey) -> Iterator[Finding]:
    levels = {own.supported.get(_METADATA, (0, 0))[1] for own in survey.features.values()}
    if "3.9" in map(RELEASES.get, levels):
        text = (
            "Kafka 3.9 still serves the requests of clients older than Kafka 2.1. Like Kafka 4, "
            "pabal closes their connections."
        )
        advice = (
            "Upgrade such clients first. Kafka counts their requests in the JMX metric "
            "DeprecatedRequestsPerSec."
        )
        yield Finding("warning", "old-clients", text, advice, "cluster")


def _of_releases(survey: Survey) -> Iterator[Finding]:
    for node, features in sorted(survey.features.items()):
        level = features.supported.get(_METADATA, (0, 0))[1]
        if level in RELEASES or node in survey.pabal:
            continue
        text = (
            f"Node {node} runs a release of Kafka that supports {_METADATA} up to {level}; pabal "
            f"replaces only Kafka {', '.join(RELEASES.values())}."
        )
        advice = f"Run one of these releases first, or {USE_A_LINK}."
        yield Finding("problem", "release", text, advice, "broker", str(node))


def _of_features(survey: Survey) -> Iterator[Finding]:
    supported = _core.supported_features()
    finalized = {item for own in survey.features.values() for item in own.finalized.items()}
    for name, level in sorted(finalized):
        lowest, highest = supported.get(name, (0, 0))
        if not lowest <= level <= highest:
            text = f"The cluster has {name} {level}; pabal knows the levels {lowest} to {highest}."
            advice = f"Change the level with kafka-features, or {USE_A_LINK}."
            yield Finding("problem", "feature", text, advice, "cluster")
        elif name == _METADATA and level < _GROUP_FEATURE_LEVEL:
            text = f"With {name} below 4.0, pabal serves KIP-848 groups, which Kafka does not."
            advice = 'While you may go back, give pabal\'s consumers group_protocol="classic".'
            yield Finding("warning", "group-protocol", text, advice, "cluster")


def _of_replicas(survey: Survey) -> Iterator[Finding]:
    lagging, scarce = [], []
    for name, topic in survey.layout.topics.items():
        needed = _min_in_sync(survey, name)
        for state in topic.partitions:
            if len(state.isr) < len(state.replicas):
                lagging.append(TopicPartition(name, state.index))
            if len(state.replicas) <= needed:
                scarce.append(TopicPartition(name, state.index))
    if lagging:
        subject, name = partitions_text(lagging)
        text, advice = f"{subject} a replica out of sync.", "Wait until all have caught up."
        yield Finding("problem", "out-of-sync", text, advice, "topic", name)
    if scarce:
        subject, name = partitions_text(scarce)
        text = f"{subject} no replica to spare, so writes wait while a node is replaced."
        advice = "Add replicas first, or accept that as for any restart."
        yield Finding("warning", "no-spare-replica", text, advice, "topic", name)


def _min_in_sync(survey: Survey, topic: str) -> int:
    for entries in (survey.topics.get(topic, {}), *survey.nodes.values()):
        if (entry := entries.get("min.insync.replicas")) and entry.value:
            return int(entry.value)
    return 1


def _of_voters(survey: Survey) -> Iterator[Finding]:
    for voter in survey.lagging_voters:
        text = f"Controller {voter} is down or behind."
        advice = "Start it, and wait until it has caught up."
        yield Finding("problem", "voter-behind", text, advice, "quorum", str(voter))


def _of_unseen(survey: Survey) -> Iterator[Finding]:
    """What could hide a tiered topic or a sick node is a problem; the rest is only unchecked."""
    rights = "Check again when it answers, as a user with DESCRIBE and DESCRIBE_CONFIGS."
    if reason := survey.layout.unknown.get("quorum"):
        yield Finding(
            "problem", "unseen", f"Could not read the quorum: {reason}.", rights, "quorum"
        )
    if reasons := [why for node, why in survey.disks.unknown.items() if node in survey.nodes]:
        text = f"Could not look for topics that this login may not see: {reasons[0]}."
        yield Finding("problem", "unseen", text, rights, "cluster")
    for kind, failures in survey.unseen.items():
        if not failures:
            continue
        subject = f"{kind}{'s' if len(failures) > 1 else ''} {named(failures)}"
        text = f"Could not read the settings of {subject}: {min(failures.values()).rstrip('.')}."
        if kind == "controller":
            advice = f"Make sure that the brokers' release runs there. {DRY_RUN}"
            yield Finding("unchecked", "unseen", text, advice, "quorum")
        else:
            yield Finding(
                "unchecked" if kind == "group" else "problem", "unseen", text, rights, "cluster"
            )
