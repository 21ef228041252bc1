"""Decides whether a cluster continues a backup. Its id cannot tell: a replacement often has it."""

from contextlib import suppress

from pabal import errors
from pabal._base.real_time import attempts, monotonic
from pabal._client import requests
from pabal._client.requests import Client
from pabal._client.requests.sending import UNREACHABLE
from pabal.admin._backups.manifest import Manifest, Origin
from pabal.admin._backups.reports import BackupError, names_of

_REJECTED_SECONDS = 2.0


def cluster_id_of(client: Client) -> str:
    """Make the first request of a run.

    An address that rejects connections is probably mistyped, so it is tried only briefly. A silent
    one, and any later request, gets the whole time-out.
    """
    began, limit = monotonic(), client.timeout / 4
    for _ in attempts(began + min(_REJECTED_SECONDS, limit / 2), 0.05, 0.5):
        try:
            return client.within(limit).metadata([])[0]
        except UNREACHABLE as error:
            failure = error
    if isinstance(failure, errors.BrokerNotAvailableError) and monotonic() < began + limit:
        raise failure
    return client.unattended().metadata([])[0]


def origin_of(client: Client) -> Origin:
    """Return as much of the cluster's origin as this user may see."""
    topics = [topic.id for topic in requests.topics.describe_all(client) if topic.internal]
    directories = set()
    with suppress(errors.KafkaError):  # A cluster that has lost its quorum can still be saved.
        quorum = requests.quorum.describe(client.without_retries(client.timeout / 4))
        directories = {voter.directory_id for voter in quorum.voters}
    return Origin(topics, sorted(directories - {requests.topics.NO_ID}))


def is_same_cluster(manifest: Manifest, cluster_id: str, origin: Origin) -> bool | None:
    """Return whether a backup was made of this cluster; None if that cannot be known."""
    if cluster_id != manifest.cluster_id:
        return False
    # The ids of internal topics stay the same even when all disks are replaced in turn.
    if manifest.origin.internal_topics and origin.internal_topics:
        return bool({*manifest.origin.internal_topics} & {*origin.internal_topics})
    if manifest.origin.directories and origin.directories:
        return bool({*manifest.origin.directories} & {*origin.directories})
    return None


def check_successor(path: str, previous: Manifest, manifest: Manifest, client: Client) -> None:
    """Refuse a backup of a replacement that lacks topics, or a sample on top of whole backups."""
    topic_ids = set(client.topic_ids().values())
    missing = [name for name, topic in previous.topics.items() if topic.id not in topic_ids]
    is_same = is_same_cluster(previous, manifest.cluster_id, manifest.origin)
    if manifest.since is not None and previous.since is None:
        reason = f"{path} has whole backups, which those of only recent records would push out"
    elif is_same or not missing:
        return
    elif previous.cluster_id != manifest.cluster_id:
        reason = (
            f"{path} has the backups of cluster {previous.cluster_id}, but this is cluster "
            f"{manifest.cluster_id}, which lacks {names_of(missing)}"
        )
    elif len(missing) == len(previous.topics):
        reason = (
            f"the cluster has none of the topics of backup {previous.number} in {path}, so it was "
            "replaced and awaits its restore, or this user may not describe them"
        )
    elif is_same is False:
        reason = f"the cluster of {path} was replaced, and {names_of(missing)} was not restored"
    else:
        return
    raise BackupError(f"{reason}: choose another path, or go on with --force (force=True)")
