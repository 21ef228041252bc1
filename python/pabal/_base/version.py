"""The version of the installed package, and the commit that it was built from."""

import re
from importlib.metadata import distributions
from pathlib import Path

# `importlib.metadata.version` would import the parser of e-mails, which is slow.
_METADATA = next(iter(distributions(name="pabal"))).read_text("METADATA") or ""
__version__: str = re.findall(r"^Version: (\S+)", _METADATA, re.MULTILINE)[0]


def commit() -> str:
    """Return the commit as the build has recorded it, or ``"unknown"``."""
    try:
        return Path(__file__).with_name("commit.txt").read_text(encoding="utf-8").strip()
    except FileNotFoundError:  # An editable installation runs the sources.
        return "unknown"


def version_line() -> str:
    """Return what ``--version`` prints."""
    return f"pabal {__version__} (commit {commit()})"
