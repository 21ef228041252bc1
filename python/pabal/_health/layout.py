"""The brokers of a cluster, and where the replicas of its partitions are."""

from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import cached_property
from weakref import WeakKeyDictionary

from pabal import errors
from pabal._base import real_time
from pabal._base.arguments import address_text
from pabal._client import requests
from pabal._client.requests.client import Client, Refusals
from pabal._health.internal_names import internal_among
from pabal._protocol.descriptions import (
    BrokerNode,
    ClusterDescription,
    QuorumDescription,
    Reassignment,
)
from pabal._protocol.partitions import TopicDescription, TopicPartition
from pabal.admin._admin import Admin, client_of

__all__ = ["Layout", "monitor", "read_layout"]

_FIRST_WAIT_SECONDS = 0.4
_REFUSED_SECONDS = 300.0
_SILENCE = (errors.RequestTimedOutError, errors.NotControllerError)

# What each client was refused, and when that is forgotten.
_refusals: WeakKeyDictionary[Admin, tuple[Refusals, float]] = WeakKeyDictionary()


@dataclass(frozen=True)
class Layout:
    """The brokers and topics of a cluster at one moment.

    Attributes
    ----------
    cluster_id : str
        The cluster's id.
    controller : int or None
        Id of the active controller; None if it is unknown.
    brokers : tuple of BrokerNode
        By id, including fenced ones. A broker that only replica lists name is fenced and has no
        host.
    topics : dict of str to TopicDescription
        By name, including internal ones.
    moves : dict of TopicPartition to Reassignment
        The reassignments in progress.
    quorum : QuorumDescription or None
        None with ZooKeeper, or if it is unknown.
    unknown : dict of str to str
        Why ``"quorum"`` or ``"moves"`` could not be read.
    is_controller_silent : bool
        Whether a broker has answered, but no controller.
    sick : dict of int to str
        The reason for each broker that runs but cannot commit, be it fenced or not.
    """

    cluster_id: str
    controller: int | None
    brokers: tuple[BrokerNode, ...]
    topics: dict[str, TopicDescription]
    moves: dict[TopicPartition, Reassignment]
    # It changes with every reading.
    quorum: QuorumDescription | None = field(default=None, compare=False)
    unknown: dict[str, str] = field(default_factory=dict)
    is_controller_silent: bool = False
    sick: dict[int, str] = field(default_factory=dict)

    @cached_property
    def places(self) -> dict[str, list[TopicPartition]]:
        """The partitions of every topic, in their order."""
        return {
            name: [TopicPartition(name, one.index) for one in topic.partitions]
            for name, topic in self.topics.items()
        }

    @cached_property
    def leaders(self) -> dict[TopicPartition, int]:
        """The leader of every partition; -1 if it has none."""
        return {
            place: one.leader
            for name, places in self.places.items()
            for place, one in zip(places, self.topics[name].partitions, strict=True)
        }

    @cached_property
    def internal(self) -> list[TopicDescription]:
        """The topics of the brokers, and those that are named like the topics of services."""
        names = internal_among(self.topics)
        return [one for one in self.topics.values() if one.internal or one.name in names]

    @cached_property
    def own(self) -> list[TopicDescription]:
        """The topics of users."""
        names = {one.name for one in self.internal}
        return [one for one in self.topics.values() if one.name not in names]

    @property
    def running(self) -> list[int]:
        """The ids of the brokers that are not fenced."""
        return [broker.id for broker in self.brokers if not broker.is_fenced]

    @cached_property
    def down(self) -> list[int]:
        """The ids of the fenced brokers that are not known to run."""
        return [node.id for node in self.brokers if node.is_fenced and node.id not in self.sick]

    @cached_property
    def outages(self) -> dict[int, str]:
        """The word ``"down"`` or ``"sick"`` for each broker that is not well."""
        return dict.fromkeys(self.down, "down") | dict.fromkeys(self.sick, "sick")


def read_layout(admin: Admin, timeout: float, *, controller_wait: float = 1.0) -> Layout:
    """Ask any broker that answers, and wait at most ``controller_wait`` seconds for the controller.

    Raises
    ------
    pabal.errors.KafkaError
        If no broker answers within ``timeout`` seconds.

    Examples
    --------
    >>> admin.create_topic("orders")
    >>> layout = read_layout(admin, 5)
    >>> layout.controller, layout.running, list(layout.topics)
    (0, [0], ['orders'])
    """
    deadline = real_time.monotonic() + timeout

    def left() -> float:
        return max(deadline - real_time.monotonic(), _FIRST_WAIT_SECONDS)

    def briefly() -> Client:
        return client.within(min(left() / 2, controller_wait))

    client = client_of(admin).remembering(_refused(admin))
    cluster = _reach(admin, deadline)
    unknown: dict[str, str] = {}
    controller, quorum, moves, is_silent = None, None, {}, False
    # Brokers forward both requests to the controller, which may be away. Topics are read last, so
    # that they are fresh even then.
    try:
        # A broker may be cut off. After a time-out, the client turns to its next address.
        with suppress(*_SILENCE if len(cluster.brokers) > 1 else ()):
            quorum = requests.quorum.describe(briefly())
        quorum = quorum or requests.quorum.describe(briefly())
        controller = quorum.leader
    except errors.UnsupportedVersionError:
        controller = cluster.controller  # With ZooKeeper, metadata names the real one.
    except errors.KafkaError as error:
        unknown["quorum"] = unknown["moves"] = str(error)
        is_silent = isinstance(error, _SILENCE)
    if not unknown:
        try:
            moves = requests.replicas.reassignments(briefly())
        except errors.KafkaError as error:
            unknown["moves"] = str(error)
    if unknown:
        _reach(admin, real_time.monotonic() + left())
    cluster = requests.cluster.describe_registered(client.within(left()))
    topics = requests.topics.describe_each(client.within(left()), None).found
    brokers = {broker.id: broker for broker in cluster.brokers}
    lists = {one.replicas for topic in topics.values() for one in topic.partitions}
    for absent in {broker for replicas in lists for broker in replicas} - brokers.keys():
        brokers[absent] = BrokerNode(absent, "", -1, None, is_fenced=True)
    sick = _sick_brokers(briefly())
    sick = _cut_off_brokers(client.within(_FIRST_WAIT_SECONDS), cluster) | sick
    return Layout(
        cluster.cluster_id,
        None if controller is None or controller < 0 else controller,
        tuple(brokers[one] for one in sorted(brokers)),
        topics,
        moves,
        quorum,
        unknown,
        is_silent,
        sick,
    )


def _sick_brokers(client: Client) -> dict[int, str]:
    """Returns nothing after a refusal or silence, which the check of the settings reports."""
    with suppress(errors.KafkaError):
        found = requests.configs.values(client, "broker", [""], [requests.configs.SICK_BROKERS])
        return {int(name): reason for name, reason in found.one().items() if name.isdecimal()}
    return {}


def _cut_off_brokers(client: Client, cluster: ClusterDescription) -> dict[int, str]:
    """The controller cannot tell these from dead brokers."""
    taken = {(node.host, node.port) for node in cluster.brokers if not node.is_fenced}
    found = {}
    for node in cluster.brokers:
        if (node.host, node.port) in taken or not node.host or not client.left:
            continue
        address = address_text(node.host, node.port)
        with suppress(errors.KafkaError), closing(client.at(address)) as direct:
            if direct.metadata([])[0] == cluster.cluster_id:
                found[node.id] = "it answers clients, but is cut off from the active controller"
    return found


def monitor(admin: Admin, timeout: float) -> Client:
    """Return a client without retries that knows the brokers' current addresses.

    What ``admin`` was refused is asked again only every five minutes.
    """
    _reach(admin, real_time.monotonic() + timeout)
    return client_of(admin).remembering(_refused(admin)).without_retries(timeout)


def _refused(admin: Admin) -> Refusals:
    now = real_time.monotonic()
    if admin not in _refusals or _refusals[admin][1] < now:
        _refusals[admin] = {}, now + _REFUSED_SECONDS
    return _refusals[admin][0]


def _reach(admin: Admin, deadline: float) -> ClusterDescription:
    """Leaves the client connected to a broker that answers.

    A client stays with its broker until a request times out, so the first waits are short.
    """
    wait = _FIRST_WAIT_SECONDS
    while True:
        left = deadline - real_time.monotonic()
        is_last = left < 2 * wait
        began = real_time.monotonic()
        try:
            return admin.describe_cluster(timeout=max(left, 0.001) if is_last else wait)
        except errors.RequestTimedOutError, errors.BrokerNotAvailableError:
            was_refused = real_time.monotonic() - began < wait / 4
            if is_last or was_refused:
                raise
        wait *= 2
