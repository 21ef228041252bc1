"""Starts a cluster with the contents of a backup."""

import logging
from collections.abc import Mapping
from copy import copy
from typing import Any

from pabal._base.arguments import flag
from pabal._base.duration import seconds
from pabal._base.guesses import did_you_mean
from pabal._base.local_clusters import OWN_CLIENT_ID
from pabal.admin._backups.collection import Location, repository_at
from pabal.admin._backups.reports import BackupError, Report, warn_of
from pabal.admin._backups.restoring import restore_into, time_limit
from pabal.admin._backups.selection import SCHEMAS, Selection
from pabal.cluster import _access
from pabal.cluster._faults.catalog import request_kind
from pabal.cluster._local_backend import LocalBackend
from pabal.errors import PabalError

# A client that already knows the port would create a topic or join a group before the restore.
_HELD_REQUESTS = ("Metadata", "FindCoordinator")
_ARGUMENTS = ("path", "number", "until", "topics", "exclude", "groups", "acls", "timeout")


def open_restored(
    backend: LocalBackend, restore: Location | Mapping[str, Any], deadline: float
) -> None:
    """Start the brokers and restore a backup, while all other clients wait."""
    rows = [{"api": request_kind(name).key} for name in _HELD_REQUESTS]
    hold = backend.fault_table.add("hold", "restore", *rows)

    def prepare(backend: LocalBackend, deadline: float) -> None:
        _access.add_first_users(backend, deadline)
        if backend.admin().topic_ids():
            raise BackupError(
                f"the cluster in {backend.data_dir} already has topics: open it without restore=, "
                "or choose another data_dir"
            )
        report = _restore(backend, restore if isinstance(restore, Mapping) else {"path": restore})
        hold.end()
        warn_of(report)

    backend.open(deadline, prepare)
    if SCHEMAS in backend.admin().topic_ids():  # A registry needs a cluster that is open.
        _start_registry(backend)
    backend.fault_table.start_anew()


def _restore(backend: LocalBackend, given: Mapping[str, Any]) -> Report:
    for name in given.keys() - _ARGUMENTS:
        hint = did_you_mean(str(name), _ARGUMENTS) or f"; it takes {', '.join(_ARGUMENTS)}"
        raise TypeError(f"restore has an unknown key {name!r}{hint}")
    if "path" not in given:
        raise TypeError('restore lacks the key "path", as in {"path": "shop", "topics": "orders"}')
    client = copy(backend.admin())
    client.timeout = seconds(given.get("timeout", client.timeout), "timeout")
    return restore_into(
        client,
        repository_at(given["path"], client.timeout),
        Selection(given.get("topics"), given.get("exclude"), given.get("groups")),
        number=given.get("number"),
        until=time_limit(given.get("until")),
        acls=None if given.get("acls") is None else flag(given["acls"], "acls"),
    )


def _start_registry(backend: LocalBackend) -> None:
    """The topics need it to decode their records, but are of use without it, too."""
    try:
        backend.start_registry(None, {"client_id": OWN_CLIENT_ID})
    except PabalError as error:
        logging.getLogger("pabal").warning("the restored schemas are not served: %s", error)
