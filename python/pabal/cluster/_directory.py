"""The directory of a cluster: one log directory per broker, in Kafka's layout."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from pathlib import Path
lazy import uuid

from pabal._host import watchdog
from pabal._host.private import make_private_folder
from pabal._protocol.properties import list_items, read_properties
from pabal.errors import PabalError
lazy from pabal._protocol.data_files.batches import CorruptFileError, read_batches
lazy from pabal._protocol.ids import id_text

__all__ = ["ClusterDirectory", "check_parent_of_logs", "new_cluster_id"]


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

    def create(self) -> None:
        """Create the directory if it is missing, closed to other users."""
        try:
            make_private_folder(self.path)
        except OSError as error:
            raise PabalError(f"cannot create the folder {self.path}: {error.strerror}") from None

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

    def static_voter_count(self) -> int | None:
        """The number of controllers that an earlier run was started with, if it has left that."""
        for state in sorted(self.path.glob("broker-*/__cluster_metadata-0/quorum-state")):
            with suppress(OSError, ValueError, LookupError, TypeError):  # Brokers mend damage.
                return len(json.loads(state.read_bytes())["currentVoters"]) or None
        return None

    def has_dynamic_voters(self) -> bool:
        """Whether the metadata log of an earlier run names the controllers (KIP-853)."""
        # The file quorum-state does not tell, because it changes only at the next election.
        files = self.path.glob("broker-*/__cluster_metadata-0/*")
        return any(_names_voters(path) for path in files if path.suffix in (".log", ".checkpoint"))

    def remove(self) -> None:
        """Remove the directory if it is temporary."""
        if self.is_temporary:
            watchdog.remove_directory(self.path)


def check_parent_of_logs(path: Path, source: str) -> None:
    """Refuse a folder for log directories if ``log.dirs`` cannot name them.

    ``source`` is the argument or variable that has chosen the folder.

    Examples
    --------
    >>> check_parent_of_logs(Path("/srv/tea, coffee"), "data_dir")
    Traceback (most recent call last):
    ValueError: cannot keep brokers' data in '/srv/tea, coffee': the path has a comma, ...
    """
    refusal = f"cannot keep brokers' data in {str(path)!r}"
    if "," in str(path):
        raise ValueError(
            f"{refusal}: the path has a comma, which separates the folders in log.dirs; set "
            f"{source} to an absolute path without one{_misplaced_data(path)}"
        )
    if os.fsencode(path) != str(path).encode(errors="replace"):
        raise ValueError(
            f"{refusal}: brokers need a path in UTF-8, and Python does not read this one so; set "
            f"{source} to a path in ASCII, or try PYTHONUTF8=1"
        )


def _misplaced_data(path: Path) -> str:
    """A sentence about the data that releases up to 0.6.0 stored in the parts of such a path."""
    # Only the first broker could start, because all had the first part in common.
    log_dirs = f"{path}/broker-0"
    parts = [Path(part).absolute() for part in list_items(log_dirs)]
    found = [repr(str(part)) for part in parts if os.path.exists(part / "meta.properties")]
    if not found:
        return ""
    text = f". An earlier pabal split the path at the comma, and left data in {' and '.join(found)}"
    if len(found) < len(parts):
        return f"{text}; the parts after a comma were relative to its working directory"
    return f"{text}; to open that data from here, set the broker property log.dirs to {log_dirs!r}"


def _names_voters(path: Path) -> bool:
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
