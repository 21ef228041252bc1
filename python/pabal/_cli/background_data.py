"""Deletes the log directories of a background cluster, and nothing else."""

import fcntl
import re
import shutil
import sys
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path

from pabal._protocol.properties import read_properties
from pabal.errors import PabalError

__all__ = ["cluster_id_in", "delete_log_directories", "remove"]

_META = "meta.properties"
# What a broker writes there. A folder that the user has named may hold other things too.
_FOLDERS = re.compile(r"[\w.-]+-\d+(\.[\w-]+-(delete|future|stray))?|pabal-store.*")
_FILES = re.compile(
    r"(.*-offset-checkpoint|bootstrap\.checkpoint|meta\.properties|pabal-[a-z\d-]+)(\.tmp)?"
    r"|\.lock|\.kafka_cleanshutdown|\.reserve(\.tmp)?"
)
_LOCK = fcntl.lockf if sys.platform == "linux" else fcntl.flock  # As in cpp/os/directory_lock.cc.


def cluster_id_in(directory: Path) -> str | None:
    """Return the id of the cluster that has formatted a log directory, if one has."""
    meta = directory / _META
    return read_properties(meta).get("cluster.id", "").strip() if meta.exists() else None


def delete_log_directories(directories: Iterable[Path]) -> None:
    """Delete what brokers have written there, unless a broker still uses one of them."""
    existing = [one for one in directories if one.is_dir()]
    with ExitStack() as locks:
        for directory in existing:
            file = locks.enter_context((directory / ".lock").open("a"))
            try:
                _LOCK(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError, PermissionError:
                raise PabalError(
                    f"nothing is deleted, because another broker uses {directory}: stop it first"
                ) from None
        for directory in existing:
            own = [one for one in directory.iterdir() if _is_of_broker(one)]
            # The cluster id goes last, so that a deletion that has failed can be repeated.
            remove(sorted(own, key=lambda one: one.name == _META))
            with suppress(OSError):  # It has other files, or is a mount point.
                directory.rmdir()


def _is_of_broker(path: Path) -> bool:
    return bool((_FOLDERS if path.is_dir() else _FILES).fullmatch(path.name))


def remove(paths: Iterable[Path]) -> None:
    """Delete those of these files and folders that exist."""
    for path in paths:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)
