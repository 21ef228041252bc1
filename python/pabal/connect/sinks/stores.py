"""The places that files are written to: a folder of this machine, or an S3-compatible store."""

from __future__ import annotations

import os
import re
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from pathlib import Path

from pabal._base.durability import sync_file, sync_folder
from pabal.connect.api import ConfigError, Connector, require, secret

# The worker retries as well, and shows the error meanwhile.
_S3_RETRIES = {"max_retries": 2, "retry_timeout": timedelta(seconds=30)}


@dataclass
class Location(Connector):
    """The settings that say where a sink writes its files.

    Parameters
    ----------
    path : str or Path
        A folder, or ``s3://bucket/prefix``.
    endpoint : str, optional
        The URL of a store other than Amazon's.
    region, access_key_id, secret_access_key : str, optional
        By default those of the environment, e.g. ``AWS_REGION``, or of the machine's role.
    """

    path: str | Path
    _: KW_ONLY
    endpoint: str | None = None
    region: str | None = None
    access_key_id: str | None = None
    secret_access_key: str | None = secret(None)

    def __post_init__(self) -> None:
        # Path() turns the two slashes of a URL into one.
        if not re.match(r"s3://[^/]|(?!\w+:/).", str(self.path)):
            raise ConfigError(
                f"invalid path {self.path!r}: expected a folder or s3://bucket/prefix"
            )
        if self.is_local() and (unused := self.s3_options()):
            raise ConfigError(f"{', '.join(unused)} needs a path that starts with s3://")
        if self.endpoint and not self.endpoint.startswith(("http://", "https://")):
            raise ConfigError("endpoint must start with http:// or https://")
        if bool(self.access_key_id) != bool(self.secret_access_key):
            raise ConfigError("set both access_key_id and secret_access_key, or neither")

    def is_local(self) -> bool:
        return not str(self.path).startswith("s3://")

    def s3_options(self) -> dict[str, str]:
        """Return the settings for S3 that were given."""
        names = ("endpoint", "region", "access_key_id", "secret_access_key")
        return {name: getattr(self, name) for name in names if getattr(self, name)}

    def is_plain_http(self) -> bool:
        """Return whether the endpoint has no TLS, which libraries have to be told to accept."""
        return (self.endpoint or "").startswith("http://")


class Store(ABC):
    """Files by their relative names. Methods raise `OSError`."""

    @abstractmethod
    def names(self, folder: str) -> Iterator[str]:
        """Yield the names of the files in a folder, without that of the folder."""

    @abstractmethod
    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        """Return a file, or its end."""

    @abstractmethod
    def create(self, name: str, data: bytes) -> bool:
        """Add a whole, durable file in one step, or return False if the name is taken."""

    @abstractmethod
    def delete(self, name: str) -> None:
        """Remove a file, if it exists."""


class LocalStore(Store):
    """A `Store` in a folder."""

    def __init__(self, root: Path) -> None:
        self._root = root.absolute()

    def names(self, folder: str) -> Iterator[str]:
        check_spelling(self._root / folder)
        try:
            yield from os.listdir(self._root / folder)
        except FileNotFoundError:
            return

    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        with (self._root / name).open("rb") as file:
            if last_bytes is not None:
                file.seek(max(0, file.seek(0, os.SEEK_END) - last_bytes))
            return file.read()

    def create(self, name: str, data: bytes) -> bool:
        path = self._root / name
        make_folder(path.parent)
        check_spelling(path.parent)
        partial = path.with_name(f".{path.name.lstrip('.')}.{uuid.uuid4().hex}.partial")
        try:
            with partial.open("xb") as file:
                file.write(data)
                file.flush()
                sync_file(file.fileno())
            os.link(partial, path)  # Unlike a rename, this never replaces a file.
        except FileExistsError:
            return False
        except OSError as error:
            raise OSError(error.errno, error.strerror, str(path)) from None
        finally:
            partial.unlink(missing_ok=True)
        sync_folder(path.parent)
        return True

    def delete(self, name: str) -> None:
        (self._root / name).unlink(missing_ok=True)


def make_folder(path: Path) -> None:
    """Create a folder and its parents, so that they survive a power loss."""
    if not path.is_dir():
        make_folder(path.parent)
        path.mkdir(exist_ok=True)
        sync_folder(path.parent)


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


class S3Store(Store):
    """A `Store` in a bucket, whose server has to support ``If-None-Match``."""

    def __init__(self, location: Location) -> None:
        self._url = str(location.path).rstrip("/")
        self._errors = require("obstore.exceptions", "obstore")
        bucket, _, prefix = self._url.removeprefix("s3://").partition("/")
        options: dict[str, object] = {"timeout": timedelta(minutes=2)}
        if location.is_plain_http():
            options["allow_http"] = True
        self._store = require("obstore.store", "obstore").S3Store(
            bucket,
            prefix=prefix or None,
            client_options=options,
            retry_config=_S3_RETRIES,
            **location.s3_options(),
        )

    def names(self, folder: str) -> Iterator[str]:
        with self._explained("list", folder):
            for page in self._store.list(folder):
                yield from (found["path"].removeprefix(f"{folder}/") for found in page)

    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        options = {} if last_bytes is None else {"range": {"suffix": last_bytes}}
        with self._explained("read", name):
            return bytes(self._store.get(name, options=options).bytes())

    def create(self, name: str, data: bytes) -> bool:
        with self._explained("write", name):
            try:
                self._store.put(name, data, mode="create")
            except self._errors.AlreadyExistsError:
                return False
        return True

    def delete(self, name: str) -> None:
        with self._explained("delete", name):
            self._store.delete(name)

    @contextmanager
    def _explained(self, action: str, name: str) -> Iterator[None]:
        try:
            yield
        except (self._errors.BaseError, FileNotFoundError) as error:
            reason = " ".join(str(error).partition("Debug source:")[0].split())
            raise OSError(f"cannot {action} {self._url}/{name}: {reason}") from None
