"""Loads the stream processing program that a command line names."""

from __future__ import annotations

import importlib
import os
import sys
from pathlib import Path
from types import ModuleType

from pabal.errors import PabalError
from pabal.streams._program import Streams

__all__ = ["load_program", "program_id"]


def load_program(target: str) -> Streams:
    """Return the program of ``FILE.py:NAME`` or ``MODULE:NAME``. A file's only one needs no name.

    An exception of the module's own code is raised as it is, so that its traceback is shown.
    """
    place, name = (target, "") if target.endswith(".py") else target.rpartition(":")[::2]
    if not place:
        raise PabalError(f"invalid program {target!r}: expected FILE.py:NAME or MODULE:NAME")
    module = _file(Path(place)) if place.endswith(".py") else _module(place, os.getcwd())
    programs = {key: value for key, value in vars(module).items() if isinstance(value, Streams)}
    if not name and len(programs) == 1:
        (name,) = programs
    if name in programs:
        return programs[name]
    if not programs:
        raise PabalError(f"{place} has no pabal.Streams at its top level")
    choices = " or ".join(f"{place}:{key}" for key in programs)
    problem = f"has no program {name}" if name else "has several programs"
    raise PabalError(f"{place} {problem}: write {choices}")


def program_id(target: str) -> tuple[str, Streams | None]:
    """Return the id of a program and the program, or only the id if that is what was given."""
    if ":" not in target and not target.endswith(".py"):
        return target, None
    program = load_program(target)
    return program.id, program


def _file(path: Path) -> ModuleType:
    """Import a file by its name, which lets worker processes import its functions too."""
    if not path.is_file():
        raise PabalError(f"there is no file {path}")
    module = None if "." in path.stem else _module(path.stem, str(path.absolute().parent))
    if module is None or not path.samefile(getattr(module, "__file__", None) or os.curdir):
        raise PabalError(f"{path} cannot be imported as the module {path.stem}: rename the file")
    return module


def _module(name: str, folder: str) -> ModuleType:
    if not all(name.split(".")):
        raise PabalError(f"there is no module {name}")
    sys.path.insert(0, folder)
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        if not f"{name}.".startswith(f"{error.name}."):
            raise
        raise PabalError(f"there is no module {name}; the name of a file ends in .py") from None
