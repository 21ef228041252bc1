"""Removes the groups that the clients of a test left with the coordinators."""

from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal.cluster._cluster import Cluster, parts_of

__all__ = ["remove_group"]


def remove_group(cluster: Cluster, group_id: str) -> None:
    """Delete a group with its offsets. Consumers that were never closed are removed first."""
    parts = parts_of(cluster)

    def is_removed() -> bool:
        with suppress(errors.GroupIdNotFoundError):
            group = requests.groups.describe(parts.admin(), group_id)
            if group.members and group.type != "streams":
                requests.groups.remove_members(parts.admin(), group, group.members)
            requests.groups.delete(parts.admin(), group_id)
        return True

    cluster.wait_until(is_removed, what=f"the removal of group {group_id}", timeout=5)
