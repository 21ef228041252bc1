"""The native programs of the package, and the scripts that run them.

The scripts replace themselves with the program, so this module imports as little as possible.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import NoReturn
lazy import subprocess

lazy from pabal.errors import PabalError

__all__ = ["FORMAT_AT_START", "native_program", "run_server", "run_simulator"]

# Lets pabal-server found a cluster on empty log directories, without a separate --format.
FORMAT_AT_START = "--format-at-start"


def native_program(name: str) -> Path:
    """Return the path of ``pabal-server`` or ``pabal-sim``.

    Raises
    ------
    pabal.errors.PabalError
        If the program is not installed, or cannot start without ``/proc``.

    Examples
    --------
    >>> native_program("pabal-sim").name
    'pabal-sim'
    """
    # After `pip install -e`, the package has two folders: the sources, and what was built.
    programs = [Path(folder, "bin", name) for folder in sys.modules["pabal"].__path__]
    for program in programs:
        if program.exists():
            if sys.platform == "linux" and not os.path.exists("/proc/self"):
                _check_loading(program)
            return program
    raise PabalError(f"{programs[0]} is missing: run make build, or install pabal again")


def _check_loading(program: Path) -> None:
    """The system's loader finds a program's libraries by its path, which it reads from /proc."""
    if subprocess.run([program, "--version"], capture_output=True, check=False).returncode != 0:
        raise PabalError(
            f"{program.name} cannot find its libraries, because /proc is not mounted: run "
            '`mount -t proc proc /proc`; a pabal.Cluster with isolation="thread" works without it'
        )


def run_server() -> NoReturn:
    """Replace this process with ``pabal-server``, with the same arguments."""
    if FORMAT_AT_START in sys.argv:  # In a unit file, it would found a cluster on a missing disk.
        print(f"pabal-server: run --format once, instead of {FORMAT_AT_START}", file=sys.stderr)
        sys.exit(2)
    _become("pabal-server")


def run_simulator() -> NoReturn:
    """Replace this process with ``pabal-sim``, with the same arguments."""
    _become("pabal-sim")


def _become(name: str) -> NoReturn:
    program = native_program(name)
    os.execv(program, [str(program), *sys.argv[1:]])
