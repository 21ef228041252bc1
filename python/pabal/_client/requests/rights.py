"""Asks the brokers which operations the client's own user may do on a resource (KIP-430)."""

from collections.abc import Collection
from contextlib import suppress

from pabal import errors
from pabal._client.requests import groups
from pabal._client.requests.client import Client
from pabal._client.requests.sending import Api, send
from pabal._protocol.acls import WORDS

__all__ = ["on_cluster", "on_group", "on_topics"]

_FIRST_CODE = 2  # Of the operations in `WORDS`.

_TOPICS = Api("Metadata", "listing a user's rights", "2.3", lowest_version=8)
_CLUSTER = Api("DescribeCluster", "listing a user's rights", "2.8")


def on_topics(client: Client, names: Collection[str] | None) -> dict[str, frozenset[str]]:
    """Return the operations on these topics, or on all that the user may describe."""
    request = {
        "topics": None if names is None else [{"name": name} for name in names],
        "allowAutoTopicCreation": False,
        "includeTopicAuthorizedOperations": True,
    }
    refused = errors.TopicAuthorizationFailedError.code
    return {
        one["name"]: _named(0 if one["errorCode"] == refused else one["topicAuthorizedOperations"])
        for one in send(client, _TOPICS, request, depth=0)["topics"]
    }


def on_group(client: Client, group: str) -> frozenset[str]:
    """Return the operations on a group that exists."""
    with suppress(errors.GroupAuthorizationFailedError):
        return _named(groups.authorized_operations(client, group))
    return frozenset()


def on_cluster(client: Client) -> frozenset[str]:
    """Return the operations on the cluster; none for a user who may not describe it."""
    response = send(client, _CLUSTER, {"includeClusterAuthorizedOperations": True})
    return _named(response["clusterAuthorizedOperations"])


def _named(bits: int) -> frozenset[str]:
    """Return all operations if the broker has not told them, since it checks each request."""
    numbered = enumerate(WORDS["operation"], _FIRST_CODE)
    return frozenset(name for code, name in numbered if bits < 0 or bits >> code & 1)
