"""Reads what decides whether a Kafka can be replaced: releases, features and settings."""

from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field

from pabal import errors
from pabal._base.real_time import attempts, monotonic
from pabal._client.requests import Client, cluster, configs, groups, quorum
from pabal._client.requests.kafka_nodes import PABAL_SETTING
from pabal._health.disks import Disks, read_disks
from pabal._health.layout import Layout, monitor, read_layout
from pabal._protocol.descriptions import ConfigEntry, FeatureDescription, QuorumDescription
lazy from pabal.admin._admin import Admin

__all__ = ["Entries", "Survey", "read_survey"]

Entries = dict[str, ConfigEntry]

_RESOURCES_AT_ONCE = 500
_FETCH_SECONDS = 3.0  # A voter fetches about twice a second.


@dataclass
class Survey:
    """What a login could see of a cluster.

    Attributes
    ----------
    features, nodes : dict
        The features and the settings of each node that has answered, by its id.
    topics, groups : dict
        The settings that were set on each of them.
    lagging_voters : list of int
        The voters that have not caught up since the survey began.
    unseen : dict
        For each kind of subject, such as ``"controller"``, why each name could not be read.
    """

    layout: Layout
    disks: Disks
    features: dict[int, FeatureDescription] = field(default_factory=dict)
    nodes: dict[int, Entries] = field(default_factory=dict)
    topics: dict[str, Entries] = field(default_factory=dict)
    groups: dict[str, Entries] = field(default_factory=dict)
    lagging_voters: list[int] = field(default_factory=list)
    unseen: dict[str, dict[str, str]] = field(default_factory=dict)

    @property
    def pabal(self) -> list[int]:
        """The nodes that are known to run pabal."""
        return sorted(
            node
            for node, entries in self.nodes.items()
            if PABAL_SETTING in entries and entries[PABAL_SETTING].value is not None
        )


def read_survey(admin: Admin, timeout: float) -> Survey:
    """Ask every node, and wait ``timeout`` seconds for each answer."""
    layout = read_layout(admin, 2 * timeout, controller_wait=timeout)
    survey = Survey(layout, read_disks(admin, layout, timeout))
    client = monitor(admin, timeout)
    for broker in layout.running:
        with _noting_failure(survey, "broker", broker):
            survey.features[broker] = cluster.describe_features(client, broker)
            survey.nodes[broker] = configs.describe(client, "broker", str(broker))
    brokers = {broker.id for broker in layout.brokers}
    for voter in layout.quorum.voters if layout.quorum else ():
        if voter.id not in brokers:
            with _noting_failure(survey, "controller", voter.id):
                _read_controller(survey, client, voter.id, voter.endpoints)
    # pabal's brokers leave out the settings that they ignore.
    source = min(
        survey.nodes, key=lambda node: (node not in brokers, node in survey.pabal), default=None
    )
    if source not in brokers:
        source = None
    survey.unseen["topic"] = dict(survey.disks.hidden)
    survey.topics = _own_settings(survey, client, "topic", layout.topics, source)
    if any(features.finalized.get("group.version") for features in survey.features.values()):
        with _noting_failure(survey, "group", "*"):
            survey.groups = _own_settings(survey, client, "group", _group_names(client), source)
    if layout.quorum:
        survey.lagging_voters = _lagging_voters(client, layout.quorum)
    return survey


def _lagging_voters(client: Client, first: QuorumDescription) -> list[int]:
    """A voter that has just stopped still looks current, so each one has to catch up anew."""
    # Only the leader's own clock is used.
    began = max(filter(None, (voter.last_fetch for voter in first.voters)), default=None)
    waiting = {voter.id for voter in first.voters} - {first.leader}
    for _ in attempts(monotonic() + _FETCH_SECONDS):
        waiting -= {
            voter.id
            for voter in quorum.describe(client).voters
            if began and voter.last_caught_up and voter.last_caught_up > began
        }
        if not waiting:
            break
    return sorted(waiting)


@contextmanager
def _noting_failure(survey: Survey, kind: str, name: object) -> Iterator[None]:
    try:
        yield
    except errors.KafkaError as error:
        survey.unseen.setdefault(kind, {})[str(name)] = str(error)


def _read_controller(survey: Survey, client: Client, node: int, endpoints: tuple[str, ...]) -> None:
    if not endpoints:
        raise errors.BrokerNotAvailableError("the quorum does not name its address")
    with closing(client.at(endpoints[0].partition("://")[2])) as direct:
        survey.features[node] = cluster.describe_features(direct)
        survey.nodes[node] = configs.describe_connected(direct, node)


def _group_names(client: Client) -> list[str]:
    try:
        return configs.names(client, "group")
    except errors.UnsupportedVersionError:
        return [group.id for group in groups.list_all(client)]


def _own_settings(
    survey: Survey, client: Client, kind: str, names: Collection[str], broker: int | None
) -> dict[str, Entries]:
    found, ordered = {}, sorted(names)
    for first in range(0, len(ordered), _RESOURCES_AT_ONCE):
        some = ordered[first : first + _RESOURCES_AT_ONCE]
        results = configs.describe_each(client, kind, some, broker=broker)
        for name, entries in results.found.items():
            found[name] = {key: entry for key, entry in entries.items() if entry.source == kind}
        for name, error in results.errors.items():
            if not isinstance(error, errors.UnknownTopicOrPartitionError):  # It was just deleted.
                survey.unseen.setdefault(kind, {})[name] = str(error)
    return found
