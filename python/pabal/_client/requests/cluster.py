"""Describes a cluster's brokers and controllers, and manages its feature levels."""

from collections.abc import Callable, Mapping

from pabal import errors
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results, error_in, failed_parts
from pabal._client.requests.routes import BROKER
from pabal._client.requests.sending import UNREACHABLE, Api, client_software, send
from pabal._protocol.descriptions import BrokerNode, ClusterDescription, FeatureDescription

__all__ = [
    "UPGRADE_TYPES",
    "api_versions",
    "ask_running",
    "describe",
    "describe_controllers",
    "describe_features",
    "describe_registered",
    "running_brokers",
    "unregister_broker",
    "update_features",
]

UPGRADE_TYPES = {None: 1, "safe": 2, "unsafe": 3}  # By the kind of downgrade that is allowed.
_CONTROLLER_ENDPOINTS = 2

_FENCED = Api("DescribeCluster", "listing fenced brokers", "4.0", lowest_version=2)
_CONTROLLERS = Api("DescribeCluster", "describing controllers", "3.7", "ALTER", lowest_version=1)
_UNREGISTER = Api("UnregisterBroker", "unregistering brokers", "3.3", "ALTER")
_FEATURES = Api("ApiVersions", "describing features", "2.4")
_VERSIONS = Api("ApiVersions", "listing versions", "0.10", route=BROKER)
_UPDATE = Api("UpdateFeatures", "feature levels", "2.7", "ALTER")
_VALIDATE = Api("UpdateFeatures", "validating feature levels", "3.3", "ALTER", lowest_version=1)


def describe(client: Client, *, fenced: bool = False) -> ClusterDescription:
    """Return the cluster's id and its running brokers; with ``fenced``, all (KIP-1073)."""
    if fenced:
        return _cluster(send(client, _FENCED, {"includeFencedBrokers": True}))
    cluster_id, controller, brokers, _ = client.metadata([])
    nodes = tuple(BrokerNode(*one, is_fenced=False) for one in sorted(brokers))
    return ClusterDescription(cluster_id, controller, nodes)


def describe_registered(client: Client) -> ClusterDescription:
    """Include the fenced brokers if the cluster lists them. Otherwise only replicas reveal them."""
    try:
        return describe(client, fenced=True)
    except errors.UnsupportedVersionError, errors.ClusterAuthorizationFailedError:
        return describe(client)


def running_brokers(client: Client) -> list[int]:
    """Return the ids of the brokers that serve clients."""
    return [one.id for one in describe(client).brokers]


def ask_running[V](client: Client, ask: Callable[[list[int]], Results[int, V]]) -> Results[int, V]:
    """Call ``ask`` with the running brokers, and again if one has left instead of answering.

    The others have then taken over its groups and partitions, perhaps after they had answered.
    """
    brokers = running_brokers(client)
    while True:
        results = ask(brokers)
        silent = {one for one, error in results.errors.items() if isinstance(error, UNREACHABLE)}
        if not silent or not client.left or silent <= set(brokers := running_brokers(client)):
            return results


def describe_controllers(client: Client) -> ClusterDescription:
    """Return the controllers, as the one that ``client`` is connected to sees them (KIP-919)."""
    return _cluster(send(client, _CONTROLLERS, {"endpointType": _CONTROLLER_ENDPOINTS}))


def unregister_broker(client: Client, broker: int) -> None:
    """Remove a broker from the metadata."""
    send(client, _UNREGISTER, {"brokerId": broker})


def api_versions(client: Client, broker: int) -> dict[int, tuple[int, int]]:
    """Return the lowest and highest version of each API that a broker serves, by its key."""
    apis = send(client, _VERSIONS, client_software(), broker)["apiKeys"]
    return {api["apiKey"]: (api["minVersion"], api["maxVersion"]) for api in apis}


def describe_features(client: Client, broker: int | None = None) -> FeatureDescription:
    """Return the cluster's feature levels, and those that this broker or any supports."""
    api, subject = (_FEATURES, "") if broker is None else (_VERSIONS, broker)
    response = send(client, api, client_software(), subject)
    supported = response.get("supportedFeatures", ())
    return FeatureDescription(
        {one["name"]: one["maxVersionLevel"] for one in response.get("finalizedFeatures", ())},
        {one["name"]: (one["minVersion"], one["maxVersion"]) for one in supported},
        response.get("finalizedFeaturesEpoch", -1),
    )


def update_features(
    client: Client,
    levels: Mapping[str, int],
    *,
    downgrade: str | None = None,
    validate_only: bool = False,
) -> None:
    """Change the levels of features (KIP-584)."""
    how = {"upgradeType": UPGRADE_TYPES[downgrade], "allowDowngrade": downgrade is not None}
    updates = [{"feature": name, "maxVersionLevel": level, **how} for name, level in levels.items()]
    request = {"featureUpdates": updates, "validateOnly": validate_only}
    response = send(client, _VALIDATE if validate_only else _UPDATE, request, depth=0)
    for _, part in failed_parts(response):
        error = error_in(part, _UPDATE.right, "")
        raise type(error)(f"{part['feature']}: {error}")


def _cluster(response: Message) -> ClusterDescription:
    nodes = [
        BrokerNode(
            one["brokerId"], one["host"], one["port"], one["rack"], one.get("isFenced", False)
        )
        for one in sorted(response["brokers"], key=lambda one: one["brokerId"])
    ]
    return ClusterDescription(response["clusterId"], response["controllerId"], tuple(nodes))
