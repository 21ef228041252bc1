"""Where a sink writes its files: the settings, and the stores that they name."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import KW_ONLY, dataclass
from pathlib import Path

from pabal._host import stores
from pabal._host.durability import make_folder
from pabal._host.stores import Store as Store
from pabal._host.stores import check_location
from pabal.connect._api import ConfigError, Connector, require, secret


@dataclass
class Location(Connector):
    """The settings that say where a sink writes its files.

    Parameters
    ----------
    path : str or Path
        A folder, or ``s3://bucket/prefix``.
    endpoint : str, optional
        The URL of an S3 server other than Amazon's.
    region, access_key_id, secret_access_key : str, optional
        The region and the login for S3. By default, they come from the environment, e.g.
        ``AWS_REGION``, or from the machine's role.
    """

    path: str | Path
    _: KW_ONLY
    endpoint: str | None = None
    region: str | None = None
    access_key_id: str | None = None
    secret_access_key: str | None = secret(None)

    def __post_init__(self) -> None:
        check_location(str(self.path), self.s3_options(), ConfigError)

    def is_local(self) -> bool:
        return not str(self.path).startswith("s3://")

    def s3_options(self) -> dict[str, str]:
        """Return the settings for S3 that were given."""
        names = ("endpoint", "region", "access_key_id", "secret_access_key")
        return {name: getattr(self, name) for name in names if getattr(self, name)}

    def is_plain_http(self) -> bool:
        """Return whether the endpoint has no TLS, which libraries have to be told to accept."""
        return not self.is_local() and stores.is_plain_http(self.s3_options())


class LocalStore(stores.LocalStore):
    """A folder whose subfolders are named after topics."""

    def names(self, folder: str) -> Iterator[str]:
        check_spelling(self.root / folder)
        yield from super().names(folder)

    def create(self, name: str, data: bytes, *more: bytes) -> bool:
        folder = (self.root / name).parent
        make_folder(folder)
        check_spelling(folder)
        return super().create(name, data, *more)


def check_spelling(path: Path) -> None:
    """Refuse a path that exists only because the file system ignores case.

    It would be the folder of another topic.
    """
    if path.exists() and path.name not in (names := os.listdir(path.parent)):
        for other in names:
            if other.lower() == path.name.lower():
                raise ConfigError(
                    f"cannot use {path}: the file system ignores case, and already has {other}; "
                    "write these topics to different paths"
                )


class S3Store(stores.S3Store):
    """The bucket of a sink."""

    def __init__(self, location: Location) -> None:
        require("obstore.exceptions", "obstore")
        super().__init__(str(location.path), location.s3_options())
