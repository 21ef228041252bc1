"""The places in which users run Python, each as a command that runs another command there.

Each place is a sandbox or has namespaces of its own, so nothing of the machine changes. A test is
skipped if the machine refuses its place, unless ``PABAL_ALL_PLACES`` is set: then it fails.
"""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

UNPACKED_RUNSC = Path(__file__).parents[3] / "build" / "runsc" / "usr" / "bin" / "runsc"
USER_WITHOUT_ENTRY = 1_000_680_000  # As on OpenShift. /etc/passwd does not have it.


def gvisor(folder):
    """gVisor's kernel. Before 2024, it lacked the locks that brokers take."""
    runsc = UNPACKED_RUNSC if UNPACKED_RUNSC.exists() else shutil.which("runsc")
    year = runsc and re.search(r"20\d\d", run([runsc, "--version"]).stdout)
    if not year or int(year[0]) < 2024:
        unavailable("gVisor", "there is no runsc of 2024 or later; `make runsc` unpacks one")
    options = [f"--root={folder}/runsc", "--network=none", "--ignore-cgroups"]
    options += ["--rootless"] * (os.geteuid() != 0)
    # runsc leaves a mount behind in its folder, which must end with the command.
    own_mounts = ["unshare", "--mount"] * (os.geteuid() == 0)
    return checked("gVisor", [*own_mounts, runsc, *options, "do", f"--cwd={folder}"])


def overlayfs(folder):
    """The file system of a container, on ``folder``."""
    return with_mounts(
        "overlayfs",
        mount_on(folder, "tmpfs"),
        "mkdir image changes work",
        mount_on(folder, "overlay -o lowerdir=image,upperdir=changes,workdir=work"),
    )


def no_home(folder):
    """A user without a home or a name, who can write only to ``folder``."""
    user = [f"--map-user={USER_WITHOUT_ENTRY}", f"--map-group={USER_WITHOUT_ENTRY}"]
    read_only = with_mounts(
        "a read-only root",
        "for path in / /tmp /var/tmp /dev/shm; do "
        "! mountpoint -q $path || mount -o remount,bind,ro $path; done",
        mount_on(folder, "tmpfs"),
    )
    forgotten = [f"--unset={name}" for name in ("HOME", "USER", "LOGNAME", "XDG_STATE_HOME")]
    return checked("another user", [*read_only, "unshare", *user, "env", *forgotten])


def mount_on(folder, kind):
    path = shlex.quote(str(folder))
    return f"mount -t {kind} none {path} && cd {path}"


def with_mounts(name, *steps):
    """A place that these shell commands prepare, with mounts of its own."""
    script = " && ".join([*steps, 'exec "$@"'])
    return checked(name, ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"])


def checked(name, place):
    if sys.platform != "linux":
        unavailable(name, "it needs Linux")
    if (tried := run([*place, "true"])).returncode != 0:
        unavailable(name, tried.stdout.strip())
    return place


def unavailable(name, reason):
    end = pytest.fail if os.environ.get("PABAL_ALL_PLACES") else pytest.skip
    end(f"NOT TESTED WITH {name}: {reason}")


def run(command, folder=None, **variables):
    """Run a command, if possible with ``folder`` for all its files. Errors go to ``stdout``."""
    if folder is not None:
        variables = {"TMPDIR": str(folder)} | variables
    return subprocess.run(
        command,
        cwd=folder,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        check=False,
    )
