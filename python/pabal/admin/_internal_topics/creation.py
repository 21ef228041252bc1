"""Creates internal topics with enough replicas, and adds those that existing ones lack.

Not every user may add replicas later, so their number must not depend on which brokers happen to be
up. A topic gets three, or as many as the controller can place, which also counts brokers that are
down. In a new cluster, some may not have registered yet. So the caller first waits for a
coordinator, which the cluster has only once enough of them have (KIP-115).
"""

import logging
from collections.abc import Mapping, Sequence

from pabal import errors
from pabal._base.real_time import retry
from pabal._client import requests
from pabal._client.requests.topic_policy import REPLICAS, create_replicated
from pabal._protocol.descriptions import BrokerNode
from pabal._protocol.partitions import TopicDescription
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients

_CLEANING = ("cleanup.policy", "delete.retention.ms", "retention.ms", "retention.bytes")

_log = logging.getLogger("pabal")


def ensure(
    clients: Clients, name: str, config: Mapping[str, object], writer: str | None = None
) -> dict[str, str]:
    """Create a topic of one partition if it is missing, and return the result of `check`.

    ``writer`` is the transactional id whose coordinator to wait for; None if the caller has waited.
    """
    if not clients.has_topic(name):
        if writer is not None:
            with clients.producer(transactional_id=writer) as producer:
                producer.begin_transaction(clients.timeout)
        create(clients, name, 1, config)
    return check(clients, name, config)


def create(clients: Clients, name: str, partitions: int, config: Mapping[str, object]) -> None:
    """Create a topic with three replicas, or with one on each broker of a smaller cluster."""
    create_replicated(lambda replicas: clients.create_topic(name, partitions, replicas, config))


def describe(clients: Clients, name: str) -> TopicDescription:
    """Describe a topic that may be so new that some brokers have yet to learn of it."""
    return retry(
        lambda left: clients.admin.describe_topic(name, timeout=left),
        errors.UnknownTopicOrPartitionError,
        f"topic {name} was not found",
        clients.timeout,
    )


def grow(clients: Clients, name: str, replicas: int | None = None) -> None:
    """Add the replicas that a topic lacks, because the cluster was smaller at its creation."""
    admin, partitions = clients.admin, describe(clients, name).partitions
    brokers = admin.describe_cluster().brokers
    wanted = min(replicas or REPLICAS, len(brokers))
    targets = {
        (name, one.index): _completed(one.replicas, wanted, brokers, one.index)
        for one in partitions
        if len(one.replicas) < wanted
    }
    try:
        if targets and not admin.list_partition_reassignments(targets):
            admin.alter_partition_reassignments(targets)
    except (errors.KafkaError, TimeoutError) as error:
        _log.warning(
            "topic %s has fewer than %d replicas, so the loss of a broker may stop or erase it: "
            "run pabal balance --topic %s --replication-factor %d (%s)",
            *(name, wanted, name, wanted, error),
        )


def _completed(
    replicas: Sequence[int], count: int, brokers: Sequence[BrokerNode], index: int
) -> list[int]:
    """Prefer other racks. Each partition starts at another broker, which spreads the replicas."""
    chosen, start = list(replicas), index % len(brokers)
    while len(chosen) < count:
        racks = {one.rack for one in brokers if one.id in chosen}
        others = [one for one in (*brokers[start:], *brokers[:start]) if one.id not in chosen]
        chosen.append(next((one for one in others if one.rack not in racks), others[0]).id)
    return chosen


def check(
    clients: Clients, name: str, config: Mapping[str, object], replicas: int | None = None
) -> dict[str, str]:
    """Let a topic `grow`, and refuse it if it removes records that ``config`` would keep.

    If ``config`` has a policy and the user may read the topic's settings, returns its
    ``cleanup.policy`` and its limits.
    """
    grow(clients, name, replicas)
    if (policy := config.get("cleanup.policy")) is None:
        return {}

    def read(left: float) -> dict[str, str]:
        client = client_of(clients.admin).within(left)
        return requests.configs.values(client, "topic", [name], _CLEANING).one()

    try:
        settings = retry(
            read,
            errors.UnknownTopicOrPartitionError,
            f"the settings of topic {name} were not found",
            clients.timeout,
        )
    except errors.TopicAuthorizationFailedError as error:
        _log.warning("cannot check that topic %s has cleanup.policy=%s: %s", name, policy, error)
        return {}
    if any(requests.existing_topics.keeping_less(settings, {"cleanup.policy": str(policy)})):
        raise errors.PabalError(
            f"topic {name} has cleanup.policy={settings['cleanup.policy']}, so the brokers would "
            f"delete records that are still needed: run pabal config set topic {name} "
            f"cleanup.policy={policy}"
        )
    return settings
