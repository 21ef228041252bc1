"""Starts a cluster with the contents of a backup."""

from __future__ import annotations

from pabal.backups.collection import Location, repository_at
from pabal.backups.reports import BackupError, warn_of
from pabal.backups.restoring import restore_into
from pabal.backups.selection import Selection
from pabal.cluster import access
from pabal.cluster.parts import Parts
from pabal.faults.catalog import request_kind

# A client that already knows the port would create a topic or join a group before the restore.
_HELD_REQUESTS = ("Metadata", "FindCoordinator")


def open_restored(parts: Parts, location: Location, deadline: float) -> None:
    """Start the brokers and restore the latest backup, while all other clients wait."""
    rows = [{"api": request_kind(name).key} for name in _HELD_REQUESTS]
    hold = parts.fault_table.add("hold", "restore", *rows)

    def prepare(parts: Parts, deadline: float) -> None:
        access.add_first_users(parts, deadline)
        if parts.admin().topic_ids():
            raise BackupError(
                f"the cluster in {parts.data_dir} already has topics: open it without restore=, or "
                "choose another data_dir"
            )
        warn_of(restore_into(parts.admin(), repository_at(location), Selection()))
        hold.end()
        parts.fault_table.start_anew()

    parts.open(deadline, prepare)
