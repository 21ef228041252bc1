"""Finds the versions of Python that pabal has wheels for: on the PATH, or else in conda-forge."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

VERSIONS = ("3.10", "3.11", "3.12", "3.13", "3.14", "3.15")
RUNNING = "{}.{}".format(*sys.version_info)
DESCRIBE = """
import json, sys, sysconfig
tag = "cp{}{}".format(*sys.version_info)
print(json.dumps([tag, sysconfig.get_path("include"), sysconfig.get_config_var("EXT_SUFFIX")]))
"""


@dataclass(frozen=True)
class Python:
    tag: str  # As in the name of a wheel: cp314.
    headers: str
    suffix: str  # Of an extension module's file: .cpython-314-x86_64-linux-gnu.so.


def other_pythons(versions: Iterable[str], downloads: Path) -> list[Python]:
    """Returns each version but the running one, and reports those that it cannot get."""
    found = []
    for version in versions:
        if version == RUNNING:
            continue
        python = describe(f"python{version}")
        if python is None and shutil.which("micromamba"):
            with suppress(subprocess.CalledProcessError):
                python = describe(from_conda_forge(version, downloads / version))
        if python is None:
            print(
                f"NO WHEEL FOR PYTHON {version}: put python{version} with its headers on the PATH, "
                "or install micromamba, which fetches it from conda-forge",
                file=sys.stderr,
            )
        else:
            found.append(python)
    return found


def describe(program: str | Path) -> Python | None:
    """Returns None unless the program is a Python that the extension can be compiled for."""
    if shutil.which(program) is None:
        return None
    done = subprocess.run([program, "-c", DESCRIBE], capture_output=True, text=True, check=False)
    if done.returncode:  # pyenv puts programs on the PATH that only work when it has chosen them.
        return None
    python = Python(*json.loads(done.stdout))
    # The extension relies on the interpreter lock; a free-threaded build has a "t" after the tag.
    is_standard = python.suffix.startswith(f".cpython-{python.tag.removeprefix('cp')}-")
    return python if is_standard and Path(python.headers, "Python.h").exists() else None


def from_conda_forge(version: str, folder: Path) -> Path:
    """Installs Python into the folder unless it is there already, and returns the program."""
    program = folder / "bin" / "python"
    if not program.exists():
        print(f"Fetching Python {version} from conda-forge", flush=True)
        create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder)]
        channel = ["--override-channels", "--channel", "conda-forge"]
        with_lock = f"python_abi=*=*_cp{version.replace('.', '')}"  # Not the free-threaded build.
        subprocess.run([*create, *channel, f"python={version}", with_lock, "pip"], check=True)
    return program
