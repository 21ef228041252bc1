"""The native programs of the package, and the scripts that run them.

The scripts replace themselves with the program, so this module imports as little as possible.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import NoReturn

__all__ = ["native_program", "run_server", "run_simulator"]


def native_program(name: str) -> Path:
    """Return the path of ``pabal-server`` or ``pabal-sim``.

    Raises
    ------
    pabal.errors.PabalError
        If the program is not installed.

    Examples
    --------
    >>> native_program("pabal-sim").name
    'pabal-sim'
    """
    # After `pip install -e`, the package has two folders: the sources, and what was built.
    programs = [Path(folder, "bin", name) for folder in sys.modules["pabal"].__path__]
    for program in programs:
        if program.exists():
            return program
    from pabal.errors import PabalError

    raise PabalError(f"{programs[0]} is missing: run make build, or install pabal again")


def run_server() -> NoReturn:
    """Replace this process with ``pabal-server``, with the same arguments."""
    _become("pabal-server")


def run_simulator() -> NoReturn:
    """Replace this process with ``pabal-sim``, with the same arguments."""
    _become("pabal-sim")


def _become(name: str) -> NoReturn:
    program = native_program(name)
    os.execv(program, [str(program), *sys.argv[1:]])
