"""Backs up pabal or Apache Kafka to a folder or a bucket, and restores it with the same offsets."""

from contextlib import closing
from datetime import date, timedelta
from typing import Unpack

from pabal._base.arguments import flag
from pabal._base.display import printable
from pabal._base.duration import Duration, seconds
from pabal._base.local_clusters import Address
from pabal._client.requests import Client
from pabal._protocol.positions import Position
from pabal.admin._backups.collection import Backups, Location, repository_at
from pabal.admin._backups.reports import BackupError, Report, warn_of
from pabal.admin._backups.restoring import restore_into, time_limit
from pabal.admin._backups.selection import Patterns, Selection
lazy from pabal._client.settings import AdminSettings
lazy from pabal.admin._backups.saving import save

__all__ = ["BackupError", "Backups", "Report", "backup", "restore"]


def backup(
    cluster: Address,
    path: Location,
    *,
    topics: Patterns = None,
    exclude: Patterns = None,
    groups: Patterns = None,
    since: Position | None = None,
    full: bool = False,
    force: bool = False,
    timeout: Duration = 30.0,
    **config: Unpack[AdminSettings],
) -> Report:
    """Add a backup of a running cluster. It stores only what the previous backup lacks.

    Parameters
    ----------
    cluster : Cluster, str or list of str
        A cluster of this process, or the addresses of any pabal or Apache Kafka.
    path : path or Backups
        A folder, or ``s3://bucket/prefix``.
    topics, exclude, groups : str or list of str, optional
        Regular expressions that match whole names. By default, everything is saved.
    since : str, datetime or timedelta, optional
        Save only the records from this time on, such as those of the last ``"2h"``. Compacted
        topics are saved whole.
    full : bool
        Use nothing of earlier backups, for example because they are damaged.
    force : bool
        Go on although this backup lacks the topics or the older records of the previous one.
    timeout : str, timedelta or float
        How long to wait for the cluster or the store without progress, in seconds.
    **config
        The settings of `pabal.Admin`, for TLS and the login.

    Raises
    ------
    BackupError
        If the path has the backups of another cluster, or cannot be written. Without ``topics``,
        also if the backup is stored but its report has a problem.

    Examples
    --------
    >>> import pabal, tempfile
    >>> _ = producer.send("orders", b"tea").result()
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     pabal.backup(cluster, folder).topics
    ('orders',)
    """
    if wrong := config.keys() & {"keep", "older_than"}:
        raise TypeError(
            f"backup() deletes nothing: write pabal.Backups(path).prune({min(wrong)}=…)"
        )
    patience, start = seconds(timeout, "timeout"), time_limit(since, "since")
    repository, selection = repository_at(path, patience), Selection(topics, exclude, groups)
    full, force = flag(full, "full"), flag(force, "force")
    with closing(Client.configured(cluster, config)) as client:
        client.timeout = patience
        report = save(client, repository, selection, since=start, full=full, force=force)
    if report.problems and selection.has_all_topics:
        problems = printable("; ".join(report.problems))
        raise BackupError(f"backup {report.number} is stored, but is incomplete: {problems}")
    return warn_of(report)


def restore(
    path: Location,
    cluster: Address,
    *,
    number: int | None = None,
    until: str | date | timedelta | None = None,
    topics: Patterns = None,
    exclude: Patterns = None,
    groups: Patterns = None,
    acls: bool | None = None,
    timeout: Duration = 30.0,
    **config: Unpack[AdminSettings],
) -> Report:
    """Create the topics of a backup in a running pabal cluster, with their offsets and groups.

    Parameters
    ----------
    path, cluster, topics, exclude, groups, timeout, **config
        As in `backup`.
    number : int, optional
        Which backup; by default the latest, or those around ``until``.
    until : str, datetime or timedelta, optional
        Restore only the records before this time. A duration such as ``"2h"`` counts back from now.
    acls : bool, optional
        Whether to add the ACLs and quotas. By default they are added if all topics are restored
        into another cluster than their own.

    Raises
    ------
    BackupError
        If one of the topics exists, one of the groups has members, or the backup is damaged.

    Examples
    --------
    >>> import pabal, tempfile
    >>> _ = producer.send("orders", b"tea").result()
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     _ = pabal.backup(cluster, folder)
    ...     cluster.delete_topic("orders")
    ...     _ = pabal.restore(folder, cluster, topics="orders")
    >>> cluster.topic("orders").offsets()
    ((0, 1),)
    """
    patience = seconds(timeout, "timeout")
    repository, selection = repository_at(path, patience), Selection(topics, exclude, groups)
    limit, acls = time_limit(until), None if acls is None else flag(acls, "acls")
    with closing(Client.configured(cluster, config)) as client:
        client.timeout = patience
        return warn_of(
            restore_into(client, repository, selection, number=number, until=limit, acls=acls)
        )
