"""`Backups`: what can be done with backups without a cluster."""

import builtins
import os
from datetime import timedelta
from itertools import takewhile
from pathlib import Path

from pabal._base.arguments import flag, whole
from pabal._base.duration import seconds
from pabal._base.notices import warn
from pabal._base.real_time import since_1970
from pabal._host.stores import LocalStore, S3Store, check_location
from pabal.admin._backups.pruning import prune
from pabal.admin._backups.reports import BackupError, DamageError, Report, report_of
from pabal.admin._backups.repository import Repository

_FAULTS_SHOWN = 10


class Backups:
    """The backups of one cluster in a folder or a bucket. It can stand in for their path.

    Parameters
    ----------
    path : str or path-like
        A folder, or ``s3://bucket/prefix``.
    endpoint : str, optional
        The URL of an S3 server other than Amazon's.
    region, access_key_id, secret_access_key : str, optional
        The region and the login for S3. By default, they come from the environment, e.g.
        ``AWS_REGION``, or from the machine's role.

    Examples
    --------
    >>> import pabal, tempfile
    >>> with pabal.Cluster() as cluster, tempfile.TemporaryDirectory() as folder:
    ...     backups = pabal.Backups(folder)
    ...     reports = [pabal.backup(cluster, backups) for _ in range(3)]
    ...     backups.prune(keep=2), backups.verify(), backups.list() == reports[1:]
    ([1], [2, 3], True)
    """

    def __init__(
        self,
        path: str | os.PathLike[str],
        *,
        endpoint: str | None = None,
        region: str | None = None,
        access_key_id: str | None = None,
        secret_access_key: str | None = None,
    ) -> None:
        if not isinstance(path, str | os.PathLike):
            raise TypeError(
                f"path must be a folder or s3://bucket/prefix, not {type(path).__name__}; the "
                "source comes first: backup(cluster, path) and restore(path, cluster)"
            )
        given = {
            "endpoint": endpoint,
            "region": region,
            "access_key_id": access_key_id,
            "secret_access_key": secret_access_key,
        }
        path, settings = os.fspath(path), {name: text for name, text in given.items() if text}
        check_location(path, settings, ValueError)
        try:
            is_bucket = path.startswith("s3://")
            store = S3Store(path, settings) if is_bucket else LocalStore(Path(path).expanduser())
        except ImportError as error:
            raise BackupError(f"cannot use {path}: {error}") from None
        self._path, self._store = path.rstrip("/"), store

    def __repr__(self) -> str:
        return f"<pabal.Backups {self._path!r}>"

    def list(self) -> builtins.list[Report]:
        """Return the report of each backup, oldest first, and warn of damaged manifests."""
        repository, reports = repository_at(self), []
        for number in repository.existing():
            try:
                reports.append(report_of(repository.manifest(number)))
            except DamageError as error:
                warn(str(error))
        return reports

    def verify(self, number: int | None = None) -> builtins.list[int]:
        """Read every object of one backup or of all, and return their numbers.

        Raises
        ------
        BackupError
            If an object is missing, damaged or of a newer format, or if there is no backup.
        """
        repository = repository_at(self)
        numbers = repository.existing(number)
        if unfinished := repository.unfinished_after(numbers[-1]):
            warn(
                f"backup {unfinished} has data but no manifest: its run was killed or has not "
                "finished yet, or the manifest was deleted"
            )
        # Pruning leaves no hole in the numbers.
        successors = {each + 1 for each in numbers[:-1]}
        numbers = sorted({*numbers, *successors}) if number is None else [number]
        checked: dict[str, str] = {}
        faults = {number: _faults(repository, number, checked) for number in numbers}
        if broken := [str(number) for number in numbers if faults[number]]:
            texts = [*dict.fromkeys(text for own in faults.values() for text in own)]
            if more := texts[_FAULTS_SHOWN:]:
                texts[_FAULTS_SHOWN:] = [f"and {len(more)} more"]
            raise BackupError(
                f"backup {', '.join(broken)} cannot be restored in full: {'; '.join(texts)}. To "
                "replace damaged data, make a backup with --full or full=True"
            )
        return numbers

    def prune(
        self,
        *,
        keep: int | None = None,
        older_than: str | timedelta | None = None,
        dry_run: bool = False,
        force: bool = False,
    ) -> builtins.list[int]:
        """Delete old backups and the data that only they use, and return their numbers.

        The latest backup always stays. With both limits, a backup stays if either keeps it.

        Parameters
        ----------
        keep : int, optional
            How many of the latest backups stay.
        older_than : str or timedelta, optional
            Younger backups stay, such as those of the last ``"30d"``.
        dry_run : bool
            Delete nothing.
        force : bool
            Delete backups even if they may be the last good copy.

        Raises
        ------
        BackupError
            If all backups that would stay are damaged, or no later backup has any topic of one
            that would be deleted.
        """
        if keep is None and older_than is None:
            raise ValueError("say which backups stay: keep a number, or prune older than an age")
        if isinstance(older_than, int | float) or str(older_than).isdecimal():
            raise TypeError(f'older_than needs a unit, as in "{older_than}d"')
        repository = repository_at(self)
        numbers = repository.existing()
        deleted = numbers[: -1 if keep is None else -whole(keep, "keep", 1)]
        if older_than is not None:
            limit = (since_1970() - seconds(older_than, "older_than")) * 1000
            old = takewhile(lambda manifest: manifest.time < limit, repository.intact(numbers))
            last = max((manifest.number for manifest in old), default=0)
            deleted = [number for number in deleted if number <= last]
        dry_run, force = flag(dry_run, "dry_run"), flag(force, "force")
        prune(repository, deleted, numbers[len(deleted) :], dry_run=dry_run, force=force)
        return deleted


def _faults(repository: Repository, number: int, checked: dict[str, str]) -> list[str]:
    try:
        return repository.faults(repository.manifest(number), checked)
    except DamageError as error:
        return [str(error)]


Location = str | os.PathLike[str] | Backups


def repository_at(location: Location, timeout: float = 30.0) -> Repository:
    """Return the objects at a path. A request that fails is repeated for ``timeout`` seconds."""
    backups = location if isinstance(location, Backups) else Backups(location)
    return Repository(backups._path, backups._store, timeout)
