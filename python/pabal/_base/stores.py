"""The places that files are written to: a folder of this machine, or an S3-compatible store."""

from __future__ import annotations

import os
import re
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path

from pabal._base.durability import sync_file, sync_folder
from pabal._base.libraries import library

# Few, so that a worker can show the error while it retries by itself.
_S3_RETRIES = {"max_retries": 2, "retry_timeout": timedelta(seconds=30)}


def check_location(path: str, settings: Mapping[str, str], error: type[ValueError]) -> None:
    """Raise ``error`` unless a path and its settings for S3 fit together."""
    # Path() turns the two slashes of a URL into one.
    if not re.match(r"s3://[^/]|(?!\w+:/).", path):
        raise error(f"invalid path {path!r}: expected a folder or s3://bucket/prefix")
    if settings and not path.startswith("s3://"):
        raise error(f"{', '.join(settings)} needs a path that starts with s3://")
    if not settings.get("endpoint", "https://").startswith(("http://", "https://")):
        raise error("endpoint must start with http:// or https://")
    if ("access_key_id" in settings) != ("secret_access_key" in settings):
        raise error("set both access_key_id and secret_access_key, or neither")


class Store(ABC):
    """Files by their relative names. Methods raise `OSError`."""

    @abstractmethod
    def names(self, folder: str) -> Iterator[str]:
        """Yield the names of the files in a folder, without that of the folder."""

    @abstractmethod
    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        """Return a file, or its end."""

    @abstractmethod
    def create(self, name: str, data: bytes, *more: bytes) -> bool:
        """Add a whole, durable file in one step, or return False if the name is taken."""

    @abstractmethod
    def delete(self, name: str) -> None:
        """Remove a file, if it exists."""


class LocalStore(Store):
    """A `Store` in a folder."""

    def __init__(self, root: Path) -> None:
        self.root = root.absolute()

    def names(self, folder: str) -> Iterator[str]:
        try:
            yield from os.listdir(self.root / folder)
        except FileNotFoundError:
            return

    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        with (self.root / name).open("rb") as file:
            if last_bytes is not None:
                file.seek(max(0, file.seek(0, os.SEEK_END) - last_bytes))
            return file.read()

    def create(self, name: str, data: bytes, *more: bytes) -> bool:
        path = self.root / name
        make_folder(path.parent)
        partial = path.with_name(f".{path.name.lstrip('.')}.{uuid.uuid4().hex}.partial")
        try:
            with partial.open("xb") as file:
                file.writelines([data, *more])
                file.flush()
                sync_file(file.fileno())
                if hasattr(os, "posix_fadvise"):  # Leaves the page cache to the brokers' logs.
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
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
        (self.root / name).unlink(missing_ok=True)


def make_folder(path: Path) -> None:
    """Create a folder and its parents, so that they survive a power loss."""
    if not path.is_dir():
        make_folder(path.parent)
        path.mkdir(exist_ok=True)
        sync_folder(path.parent)


class S3Store(Store):
    """A `Store` in a bucket, whose server has to support ``If-None-Match``."""

    def __init__(self, url: str, settings: Mapping[str, str]) -> None:
        self._url = url.rstrip("/")
        self._errors = library("obstore.exceptions", "obstore")
        bucket, _, prefix = self._url.removeprefix("s3://").partition("/")
        options: dict[str, object] = {"timeout": timedelta(minutes=2)}
        if settings.get("endpoint", os.environ.get("AWS_ENDPOINT_URL", "")).startswith("http://"):
            options["allow_http"] = True
        self._store = library("obstore.store", "obstore").S3Store(
            bucket,
            prefix=prefix or None,
            client_options=options,
            retry_config=_S3_RETRIES,
            **settings,
        )

    def names(self, folder: str) -> Iterator[str]:
        with self._explained("list", folder):
            for page in self._store.list(folder):
                yield from (found["path"].removeprefix(f"{folder}/") for found in page)

    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        options = {} if last_bytes is None else {"range": {"suffix": last_bytes}}
        with self._explained("read", name):
            return bytes(self._store.get(name, options=options).bytes())

    def create(self, name: str, data: bytes, *more: bytes) -> bool:
        with self._explained("write", name):
            try:
                self._store.put(name, b"".join([data, *more]), mode="create")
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
            kind = FileNotFoundError if isinstance(error, FileNotFoundError) else OSError
            raise kind(f"cannot {action} {self._url}/{name}: {reason}") from None
