"""The version of the installed package, and the commit that it was built from."""

from importlib.metadata import version
from pathlib import Path

__version__: str = version("pabal")


def commit() -> str:
    """Return the commit as the build has recorded it, or ``"unknown"``."""
    try:
        return Path(__file__).with_name("commit.txt").read_text(encoding="utf-8").strip()
    except FileNotFoundError:  # An editable installation runs the sources.
        return "unknown"


def version_line() -> str:
    """Return what ``--version`` prints."""
    return f"pabal {__version__} (commit {commit()})"
