"""Makes files and their names survive a loss of power; the twin of ``cpp/os/write_back.h``."""

import errno
import fcntl
import os
from pathlib import Path

__all__ = ["make_folder", "sync_file", "sync_folder"]


def sync_file(descriptor: int) -> None:
    """Make the content of an open file durable.

    Examples
    --------
    >>> import tempfile
    >>> with tempfile.TemporaryFile() as file:
    ...     sync_file(file.fileno())
    """
    # On macOS, fsync leaves the data in the drive's cache.
    if full_sync := getattr(fcntl, "F_FULLFSYNC", None):
        try:
            fcntl.fcntl(descriptor, full_sync)
            return
        except OSError as error:
            if error.errno != errno.ENOTSUP:  # Network file systems offer only fsync.
                raise
    os.fsync(descriptor)


def sync_folder(path: Path) -> None:
    """Make the names in a folder durable.

    Examples
    --------
    >>> sync_folder(Path.cwd())
    """
    descriptor = os.open(path, os.O_RDONLY)
    try:
        sync_file(descriptor)
    finally:
        os.close(descriptor)


def make_folder(path: Path, mode: int = 0o777) -> None:
    """Create a folder and its missing parents with this mode, so that they survive a power loss."""
    if not path.is_dir():
        make_folder(path.parent, mode)
        path.mkdir(mode, exist_ok=True)
        sync_folder(path.parent)
