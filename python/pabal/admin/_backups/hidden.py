"""Finds out whether a backup of everything lacks what the cluster's authorizer hides."""

from collections.abc import Iterator

from pabal import errors
from pabal._client import requests
from pabal.admin._backups.manifest import Manifest
from pabal.admin._backups.reports import names_of
from pabal.admin._backups.source import Source

# No ACL names this, so only a right to all topics or groups covers it.
_ANY_NAME = "0-pabal-backup-probe"


def unseen(source: Source, previous: Manifest | None) -> Iterator[str]:
    """Yield problems. With Describe on the cluster, log directories and groups are not filtered."""
    client, selection = source.client, source.selection
    running = requests.cluster.running_brokers(client)
    listed = requests.replicas.log_dirs_of_each(client.without_retries(client.left / 2), running)
    if listed.found:
        directories = (one for each in listed.found.values() for one in each)
        topics = {topic for one in directories for topic, _ in one.replicas}
        groups = []
    else:  # A rule that denies a single name is noticed if the last backup has that name.
        topics = {_ANY_NAME, *(previous.topics if previous else ())}
        groups = [_ANY_NAME, *(previous.groups if previous else ())]
    others = [one for one in topics - {*source.selected} if selection.has_topic(one)]
    if hidden := requests.topics.refused(
        client, (one for one in others if not one.startswith("__"))
    ):
        yield _problem("topics", hidden)
    if groups and selection.has_all_groups:
        failed = requests.group_offsets.committed_of_each(client, groups).errors
        refusal = errors.GroupAuthorizationFailedError
        if hidden := [one for one in failed if isinstance(failed[one], refusal)]:
            yield _problem("groups", hidden)


def _problem(kind: str, hidden: list[str]) -> str:
    names = f"all {kind}" if _ANY_NAME in hidden else names_of(hidden)
    return f"this user may not see {names}: grant it the rights to them, or name the {kind} to save"
