"""The user's directory for background clusters and for the state of stream programs."""

import os
from pathlib import Path

from pabal._host.private import make_private_folder
from pabal.errors import PabalError

__all__ = ["make_state_directory", "state_directory"]

_REMEDY = "set XDG_STATE_HOME to a folder that this user can write to"


def state_directory() -> Path:
    """Return ``$XDG_STATE_HOME/pabal``, by default ``~/.local/state/pabal``.

    Unlike with platformdirs, the variable may be relative, so state stored there is found.

    Examples
    --------
    >>> state_directory().name
    'pabal'
    """
    if given := os.environ.get("XDG_STATE_HOME"):
        return Path(given, "pabal")
    try:
        return Path.home() / ".local" / "state" / "pabal"
    except RuntimeError:
        message = f"user {os.getuid()} has no home folder for pabal's state: {_REMEDY}"
        raise PabalError(message) from None


def make_state_directory(name: str = "") -> Path:
    """Create the state directory, or a folder in it, and return it if it is writable."""
    path = state_directory() / name
    try:
        make_private_folder(path)
        _close(state_directory())
    except OSError as error:
        message = f"cannot create {path} ({error.strerror}): {_REMEDY}"
        raise PabalError(message) from None
    if not os.access(path, os.W_OK):
        raise PabalError(f"cannot write to {path}: {_REMEDY}")
    return path


def _close(folder: Path) -> None:
    """Close pabal's own folder if everyone can read it. One that only a group shares stays so."""
    status = folder.stat()
    if status.st_uid == os.getuid() and status.st_mode & 0o005:
        folder.chmod(0o700)
