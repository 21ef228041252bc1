"""Finds the nodes that run Apache Kafka in a cluster that pabal is taking over."""

from collections.abc import Mapping
from contextlib import suppress

from pabal import errors
from pabal._client.requests import cluster, configs, quorum
from pabal._client.requests.client import Client
from pabal._client.requests.sending import Api, send
from pabal._client.requests.topics import setting

__all__ = ["PABAL_SETTING", "lacking_group_setting", "why_mixed", "why_mixed_given"]

PABAL_SETTING = "pabal.shards"  # Kafka shows no value for it, even if its file has one.

_ANSWER_SECONDS = 3.0
_VALIDATE = Api("CreateTopics", "validating topics", "2.4", "CREATE", lowest_version=4)


def why_mixed(client: Client, feature: str) -> str | None:
    """Return a refusal of ``feature`` if a running broker or the active controller is Kafka."""
    brokers = list(map(str, cluster.running_brokers(client)))
    impatient = client.without_retries(_ANSWER_SECONDS)
    found = configs.values(impatient, "broker", brokers, [PABAL_SETTING]).found
    return why_mixed_given(impatient, feature, {broker: found.get(broker) for broker in brokers})


def why_mixed_given(client: Client, feature: str, answers: Mapping[str, object]) -> str | None:
    """Like `why_mixed`, given what each running broker shows of a setting that Kafka lacks."""
    # Invariant: kafka-is-an-older-pabal.
    client = client.without_retries(_ANSWER_SECONDS)
    nodes = [f"broker {broker}" for broker, settings in answers.items() if settings == {}]
    with suppress(errors.KafkaError):
        active = quorum.describe(client).leader
        if str(active) not in answers and _is_controller_kafka(client):
            nodes.append(f"controller {active}")
    if not nodes:
        return None
    return (
        f"{feature} needs all nodes to be pabal, but Apache Kafka runs on {', '.join(nodes)}: "
        "finish the replacement first"
    )


def lacking_group_setting(client: Client, group: str, name: str) -> str | None:
    """Name a node that does not know a setting of groups. This needs only rights on the group."""
    brokers = cluster.running_brokers(client)
    client = client.without_retries(_ANSWER_SECONDS)
    for broker in brokers:
        if configs.values(client, "group", [group], [name], broker=broker).found.get(group) == {}:
            return f"broker {broker}"
    failure = configs.alter_each(client, "group", {group: {name: ""}}, validate_only=True).errors
    is_unknown = "Unknown group config" in str(failure.get(group))
    return "the active controller" if is_unknown else None


def _is_controller_kafka(client: Client) -> bool:
    """Clients rarely reach a controller, so this has it validate a setting that Kafka lacks."""
    topic = {
        "name": "pabal-validation",
        "numPartitions": 1,
        "replicationFactor": 1,
        "configs": [setting("pabal.link", configs.RESTORE_LINK)],
    }
    try:
        send(client, _VALIDATE, {"topics": [topic], "validateOnly": True})
    except errors.InvalidConfigError as error:
        return "Unknown topic config" in str(error)
    return False
