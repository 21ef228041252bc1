"""The directory of a cluster: one log directory per broker, in Kafka's layout."""

from __future__ import annotations

import os
import uuid
from contextlib import suppress
from pathlib import Path

from pabal._base import watchdog
from pabal._base.ids import id_text
from pabal._base.properties import read_properties

__all__ = ["ClusterDirectory", "new_cluster_id"]


class ClusterDirectory:
    """The directory in which the brokers of a cluster keep their data.

    Parameters
    ----------
    path : path, optional
        Where it is. Without it, a temporary directory is created.

    Examples
    --------
    >>> directory = ClusterDirectory()
    >>> directory.of_broker(0).name, directory.cluster_id(), directory.broker_count()
    ('broker-0', None, 0)
    >>> directory.remove()
    """

    def __init__(self, path: str | os.PathLike[str] | None = None) -> None:
        self.is_temporary = path is None
        self.path = watchdog.make_directory() if path is None else Path(path).absolute()

    def of_broker(self, broker_id: int) -> Path:
        """The log directory of one broker."""
        return self.path / f"broker-{broker_id}"

    def of_keys(self) -> Path:
        """The keys and certificates of a secured cluster."""
        return self.path / "pabal-keys"

    def cluster_id(self) -> str | None:
        """The cluster id that an earlier run stored; None in a new directory."""
        for properties in sorted(self.path.glob("broker-*/meta.properties")):
            if found := read_properties(properties).get("cluster.id", "").strip():
                return found
        return None

    def broker_count(self) -> int:
        """The number of brokers that an earlier run had, including those added to it."""
        found = (path.name.removeprefix("broker-") for path in self.path.glob("broker-*"))
        return max((int(number) + 1 for number in found if number.isdecimal()), default=0)

    def has_dynamic_voters(self) -> bool:
        """Whether the metadata log of an earlier run names the controllers (KIP-853)."""
        # The file quorum-state does not tell, because it changes only at the next election.
        files = self.path.glob("broker-*/__cluster_metadata-0/*")
        return any(_names_voters(path) for path in files if path.suffix in (".log", ".checkpoint"))

    def remove(self) -> None:
        """Remove the directory if it is temporary."""
        if self.is_temporary:
            watchdog.remove_directory(self.path)


def _names_voters(path: Path) -> bool:
    from pabal.files.batches import CorruptFileError, read_batches

    with suppress(CorruptFileError):  # The broker repairs or reports the file when it starts.
        return any(
            batch.control_of(record)[0] == "KRAFT_VOTERS"
            for batch in read_batches(path)
            if batch.control
            for record in batch.records()
        )
    return False


def new_cluster_id() -> str:
    """A random cluster id in Kafka's format.

    Examples
    --------
    >>> len(new_cluster_id())
    22
    """
    found = id_text(uuid.uuid4().bytes)
    return new_cluster_id() if found.startswith("-") else found  # It would look like an option.
