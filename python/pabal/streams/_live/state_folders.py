"""The folders in which instances keep their state."""

from __future__ import annotations

import contextlib
import fcntl
import itertools
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import quote

from pabal import errors
from pabal._client import requests
from pabal._host.state import make_state_directory, state_directory
from pabal.admin._admin import client_of
from pabal.streams._live.clients import Clients


def candidate_folders(clients: Clients, program_id: str) -> Iterable[Path]:
    """Return the folders of which an instance takes the first that is not in use."""
    home = _home(clients, program_id)
    if clients.settings["state_dir"] is not None:
        return [home]
    if clients.local_cluster is None:
        make_state_directory("streams")  # Its error says what to do without a home folder.
    return (home / f"instance-{number}" for number in itertools.count())


def used_folders(clients: Clients, program_id: str) -> list[Path]:
    """Return the folders of this machine that have state of the program."""
    home = _home(clients, program_id)
    folders = [home] if clients.settings["state_dir"] else sorted(home.glob("instance-*"))
    return [folder for folder in folders if _owner(folder) == program_id]


def discard_saved_state(clients: Clients, program_id: str) -> None:
    """Let the next instance in each folder of this machine begin with an empty store.

    An instance replaces a store that has another history (cpp/application/state_directory.cc).
    """
    for folder in used_folders(clients, program_id):
        with contextlib.suppress(OSError):  # The instance then deletes the outdated keys.
            (folder / "history").write_text("discarded", encoding="utf-8")


def remove_killed_instances(clients: Clients, program_id: str) -> None:
    """Take those instances out of the group whose folders on this machine no process holds."""
    killed = set(map(_last_member, used_folders(clients, program_id)))
    with contextlib.suppress(errors.GroupIdNotFoundError, errors.UnknownMemberIdError):
        group = clients.admin.describe_group(program_id)
        members = [member for member in group.members if member.id in killed]
        requests.groups.remove_members(client_of(clients.admin), group, members)


def _last_member(folder: Path) -> str | None:
    """The member id of the instance that has used a folder, unless that one still runs."""
    try:
        with (folder / ".lock").open("rb") as lock:
            fcntl.lockf(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            return (folder / "member").read_text(encoding="utf-8")
    except (OSError, ValueError):
        return None


def _home(clients: Clients, program_id: str) -> Path:
    if (given := clients.settings["state_dir"]) is not None:
        return Path(given, program_id).expanduser().absolute()
    if (cluster := clients.local_cluster) is not None:
        return cluster.data_dir / "pabal-streams" / program_id
    cluster_name = "cluster-" + quote(clients.cluster_id, safe="")
    return (state_directory() / "streams" / cluster_name / program_id).absolute()


def _owner(folder: Path) -> str | None:
    """The second line of the file that cpp/application/state_directory.cc writes."""
    try:
        return (folder / "identity").read_text(encoding="utf-8").splitlines()[1]
    except (OSError, ValueError, IndexError):
        return None
