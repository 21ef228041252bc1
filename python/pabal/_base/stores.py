"""The places that files are written to: a folder of this machine, or an S3-compatible store."""

from __future__ import annotations

import math
import os
import re
import threading
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from copy import copy
from datetime import timedelta
from pathlib import Path
from typing import Any

from pabal._base.durability import sync_file, sync_folder
from pabal._base.libraries import library

# Few, so that a worker can show the error while it retries by itself.
_S3_RETRIES = 2
_S3_SECONDS, _LONGEST_SECONDS = 120.0, 86_400.0
# obstore has a response's status only in the text of its error.
_STATUS = re.compile(r"status(?: code:)? (\d{3}) [A-Z<]")
_PASSING_STATUS = re.compile(r"408|409|429|5(?!01)\d\d")
_PASSING_TEXT = re.compile(r"HTTP error|<Code>(RequestTimeout|InternalError|SlowDown)<")


class StoreBusyError(OSError):
    """The store has not answered, or asks for the request to be repeated."""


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

    def within(self, seconds: float) -> Store:
        """Return a view that waits about this long for a server's response."""
        return self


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
        self._settings = settings
        self._seconds = _S3_SECONDS
        self._clients: dict[float, Any] = {}  # One for each time-out, shared by all views.
        self._lock = threading.Lock()

    def within(self, seconds: float) -> Store:
        view = copy(self)
        # Each time-out needs a client of its own, so there are only a few.
        view._seconds = 2.0 ** math.ceil(math.log2(min(max(seconds, 1), _LONGEST_SECONDS)))
        return view

    @property
    def _store(self) -> Any:
        with self._lock:
            if self._seconds not in self._clients:
                self._clients[self._seconds] = self._connect(timedelta(seconds=self._seconds))
            return self._clients[self._seconds]

    def _connect(self, timeout: timedelta) -> Any:
        bucket, _, prefix = self._url.removeprefix("s3://").partition("/")
        options: dict[str, object] = {"timeout": timeout}
        endpoint = self._settings.get("endpoint", os.environ.get("AWS_ENDPOINT_URL", ""))
        if endpoint.startswith("http://"):
            options["allow_http"] = True
        return library("obstore.store", "obstore").S3Store(
            bucket,
            prefix=prefix or None,
            client_options=options,
            retry_config={"max_retries": _S3_RETRIES, "retry_timeout": timeout / 4},
            **self._settings,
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
            except self._errors.AlreadyExistsError as error:
                if _may_pass(str(error)):  # After a 409, the object need not exist.
                    raise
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
            message = f"cannot {action} {self._url}/{name}: {reason}"
            if isinstance(error, FileNotFoundError):
                raise FileNotFoundError(message) from None
            raise (StoreBusyError if _may_pass(reason) else OSError)(message) from None


def _may_pass(reason: str) -> bool:
    status = _STATUS.search(reason)
    return bool((status and _PASSING_STATUS.fullmatch(status[1])) or _PASSING_TEXT.search(reason))
