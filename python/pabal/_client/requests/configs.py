"""Reads and changes settings.

``kind`` is a key of `pabal._protocol.properties.CONFIG_RESOURCES`. The name of a broker is its id,
or empty for the defaults of all brokers.
"""

from collections.abc import Collection, Mapping, Sequence

from pabal import errors
from pabal._base.arguments import INT32
from pabal._client.requests import topic_notices
from pabal._client.requests.client import Client
from pabal._client.requests.results import Message, Results
from pabal._client.requests.routes import BROKER
from pabal._client.requests.sending import Api, ask, require, send
from pabal._client.requests.topics import setting
from pabal._protocol.descriptions import ConfigEntry
from pabal._protocol.properties import CONFIG_RESOURCES, CONFIG_SOURCES, ConfigOperation

__all__ = [
    "LINK_INVENTORY",
    "LINK_STATUS",
    "RESTORE_LINK",
    "SICK_BROKERS",
    "Changes",
    "alter",
    "alter_each",
    "describe",
    "describe_connected",
    "describe_each",
    "names",
    "values",
]

# New values, where None restores the default; or names with their ConfigOperation and value.
Changes = Mapping[str, str | None] | list[tuple[str, int, str | None]]

LINK_STATUS = "pabal.link.status"  # Only pabal's brokers have it, and only on request.
LINK_INVENTORY = "pabal.link.inventory"  # Likewise.
SICK_BROKERS = "pabal.sick.brokers"  # Likewise.
RESTORE_LINK = "(restore)"  # The pabal.link of a restored topic; see cpp/metadata/restores.h.

_DESCRIBE = Api("DescribeConfigs", "describing settings", "1.1", "DESCRIBE_CONFIGS")
_ALTER = Api("IncrementalAlterConfigs", "changing single settings", "2.3", "ALTER_CONFIGS")
_LIST = Api(
    "ListConfigResources",
    "listing resources with settings",
    "4.1",
    "DESCRIBE_CONFIGS",
    lowest_version=1,
)
# No version of the APIs above marks the settings of groups; they came with KIP-848.
_OF_GROUPS = Api("ConsumerGroupHeartbeat", "settings of groups", "4.0", lowest_version=1)


def describe(
    client: Client, kind: str, name: str, keys: Sequence[str] = (), *, synonyms: bool = True
) -> dict[str, ConfigEntry]:
    """Return these settings of a resource, or all."""
    return _entries(_ask(client, kind, [name], keys, synonyms=synonyms).one())


def describe_connected(client: Client, node: int) -> dict[str, ConfigEntry]:
    """Return the settings of the controller that ``client`` is connected to (KIP-919)."""
    resource = _resource("broker", str(node)) | {"configurationKeys": None}
    response = send(client, _DESCRIBE, {"resources": [resource], "includeSynonyms": True})
    return _entries(response["results"][0])


def describe_each(
    client: Client, kind: str, names: Collection[str], *, broker: int | None = None
) -> Results[str, dict[str, ConfigEntry]]:
    """Return all settings of many resources, without synonyms."""
    return _ask(client, kind, names, (), broker=broker).map(_entries)


def _entries(resource: Message) -> dict[str, ConfigEntry]:
    return {
        one["name"]: ConfigEntry(
            one["value"],
            _source(one["configSource"]),
            one["readOnly"],
            one["isSensitive"],
            tuple((s["name"], s["value"], _source(s["source"])) for s in one["synonyms"]),
        )
        for one in resource["configs"]
    }


def values(
    client: Client,
    kind: str,
    names: Collection[str],
    keys: Sequence[str] = (),
    *,
    broker: int | None = None,
) -> Results[str, dict[str, str]]:
    """Return those of these settings, or of all, that have a value, as ``broker`` or any has it."""
    return _ask(client, kind, names, keys, broker=broker).map(
        lambda own: {
            one["name"]: one["value"] for one in own["configs"] if one["value"] is not None
        }
    )


def alter(
    client: Client, kind: str, name: str, changes: Changes, *, validate_only: bool = False
) -> None:
    """Change some settings of a resource, all or none (KIP-339)."""
    alter_each(client, kind, {name: changes}, validate_only=validate_only).all()
    if kind == "topic" and not validate_only:
        changed = {one["name"]: one["value"] for one in _operations(changes)}
        topic_notices.log_short_retention(client, name, changed)


def alter_each(
    client: Client, kind: str, changes: Mapping[str, Changes], *, validate_only: bool = False
) -> Results[str, Message]:
    """Do the same for many resources."""
    resources = {
        name: _resource(kind, name) | {"configs": _operations(own)} for name, own in changes.items()
    }
    return ask(
        client,
        _routed(client, _ALTER, kind, changes),
        changes,
        lambda own: {"resources": [resources[one] for one in own], "validateOnly": validate_only},
        lambda response, _: [(one["resourceName"], one) for one in response["responses"]],
    )


def names(client: Client, kind: str) -> list[str]:
    """Return the names of the resources of a kind that have settings (KIP-1142)."""
    response = send(client, _LIST, {"resourceTypes": [CONFIG_RESOURCES[kind]]})
    return [one["resourceName"] for one in response["configResources"]]


def _ask(
    client: Client,
    kind: str,
    names: Collection[str],
    keys: Sequence[str],
    *,
    synonyms: bool = False,
    broker: int | None = None,
) -> Results[str, Message]:
    return ask(
        client,
        _routed(client, _DESCRIBE, kind, names),
        names,
        lambda own: {
            "resources": [
                _resource(kind, one) | {"configurationKeys": keys or None} for one in own
            ],
            "includeSynonyms": synonyms,
        },
        lambda response, _: [(one["resourceName"], one) for one in response["results"]],
        known=None if broker is None else dict.fromkeys(names, broker),
    )


def _routed(client: Client, api: Api, kind: str, names: Collection[str]) -> Api:
    if kind == "group":
        require(client, _OF_GROUPS)
    if kind == "client-metrics":
        return api._replace(explain=_of_client_metrics)
    if kind == "broker" and all(one.isdecimal() and int(one) <= INT32 for one in names):
        return api._replace(route=BROKER)  # Only a broker itself knows all its settings.
    return api


def _of_client_metrics(_name: str, error: errors.KafkaError) -> errors.KafkaError:
    """Older brokers take the type of the resource for a mistake of the client."""
    if "resource type" in str(error) or "malformed by the client library" in str(error):
        return errors.UnsupportedVersionError("settings of client metrics need at least Kafka 3.7")
    return error


def _resource(kind: str, name: str) -> Message:
    return {"resourceType": CONFIG_RESOURCES[kind], "resourceName": name}


def _operations(changes: Changes) -> list[Message]:
    if not isinstance(changes, list):
        changes = [ConfigOperation.change(name, value) for name, value in changes.items()]
    return [setting(name, value) | {"configOperation": how} for name, how, value in changes]


def _source(number: int) -> str:
    return CONFIG_SOURCES.get(number, "unknown")
