"""Finds out whether a backup of everything lacks what the cluster's authorizer hides."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pabal import errors
from pabal._client import requests
from pabal._client.requests import Client
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.source import Source

# No ACL names this, so only a right to all topics or groups covers it.
_ANY_NAME = "0-pabal-backup-probe"
_WAY_OUT = "grant it the rights to them, or name the {} to save"


def unseen(source: Source) -> Iterator[str]:
    """Yield problems. With Describe on the cluster, log directories and groups are not filtered."""
    client, selection = source.client, source.selection
    running = requests.cluster.running_brokers(client)
    listed = requests.replicas.log_dirs_of_each(client.without_retries(client.left / 2), running)
    if listed.found:
        directories = (one for each in listed.found.values() for one in each)
        stored = {topic for one in directories for topic, _ in one.replicas}
        others = [one for one in stored - {*source.selected} if selection.has_topic(one)]
        if hidden := _refused(client, (one for one in others if not one.startswith("__"))):
            yield f"this user may not see {names_of(hidden)}: {_WAY_OUT.format('topics')}"
        return
    if _refused(client, [_ANY_NAME]):
        yield f"this user may not see all topics: {_WAY_OUT.format('topics')}"
    error = requests.group_offsets.committed_of_each(client, [_ANY_NAME]).errors.get(_ANY_NAME)
    if selection.has_all_groups and isinstance(error, errors.GroupAuthorizationFailedError):
        yield f"this user may not see all groups: {_WAY_OUT.format('groups')}"


def _refused(client: Client, topics: Iterable[str]) -> list[str]:
    failed = requests.topics.describe_each(client, topics).errors
    return [one for one in failed if isinstance(failed[one], errors.TopicAuthorizationFailedError)]
