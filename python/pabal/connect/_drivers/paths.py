"""The paths of databases that are files."""

import re
from pathlib import Path

from pabal.connect._api import ConfigError


def refuse_url(path: str | Path) -> None:
    """Refuse a URL such as SQLAlchemy's, which would name a folder ``sqlite:`` as a path."""
    if url := re.fullmatch(r"[a-z][a-z0-9+:]+://(.*)", str(path)):
        way = f": write {url[1][1:]!r}" if url[1].startswith("/") else ""
        raise ConfigError(f"path must be a file's path, not a URL{way}")
