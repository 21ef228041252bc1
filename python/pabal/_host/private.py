"""Folders and files that only their user can read."""

import tempfile
from pathlib import Path

from pabal._host.durability import make_folder, sync_file, sync_folder

__all__ = ["make_private_folder", "write_private"]


def make_private_folder(path: Path) -> None:
    """Create a folder and its missing parents durably, closed to other users.

    A folder that exists keeps its mode, so that its owner can share it.
    """
    make_folder(path, 0o700)


def write_private(path: Path, content: str) -> Path:
    """Replace a file in one step by one that only this user can read, and return its path.

    After a loss of power, the file has its old content or the new one; once this has returned, the
    new one.
    """
    descriptor, partial = tempfile.mkstemp(dir=path.parent)
    try:
        with open(descriptor, "w", encoding="utf-8") as file:
            file.write(content)
            file.flush()
            sync_file(descriptor)
        Path(partial).replace(path)
    except BaseException:
        Path(partial).unlink(missing_ok=True)
        raise
    sync_folder(path.parent)
    return path
