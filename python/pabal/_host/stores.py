"""The places that files are written to: a folder of this machine, or an S3-compatible store."""

import math
import os
import re
import threading
import uuid
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import copy
from datetime import timedelta
from pathlib import Path
from typing import Any, Literal

from pabal._base.libraries import library
from pabal._host.durability import make_folder, sync_file, sync_folder

# Few, so that a worker can show the error while it retries by itself.
_S3_RETRIES = 2
_S3_SECONDS, _LONGEST_SECONDS = 120.0, 86_400.0
# obstore has a response's status only in the text of its error.
_STATUS = re.compile(r"status(?: code:)? (\d{3}) [A-Z<]")
_PASSING_STATUS = re.compile(r"408|409|429|5(?!01)\d\d")
_PASSING_TEXT = re.compile(r"HTTP error|<Code>(RequestTimeout|InternalError|SlowDown)<")
_WRONG_CHECKSUM = re.compile("BadDigest|Mismatch")


class StoreBusyError(OSError):
    """The store has not answered, or asks for the request to be repeated."""


def check_location(path: str, settings: Mapping[str, str], error: type[ValueError]) -> None:
    """Raise ``error`` unless a path and its settings for S3 fit together."""
    # Errors and listings show both, so this comes first.
    for name, url in (("path", path), ("endpoint", settings.get("endpoint", ""))):
        if re.match(r"\w+:/+[^/]*@|\w+:/+[^/:]*:(?!\d+/).*@", url):
            raise error(f"{name} has a login before an @: use access_key_id and secret_access_key")
    # Path() turns the two slashes of a URL into one.
    if not re.match(r"s3://[^/]|(?!\w+:/).", path):
        raise error(f"invalid path {path!r}: expected a folder or s3://bucket/prefix")
    if settings and not path.startswith("s3://"):
        raise error(f"{', '.join(settings)} needs a path that starts with s3://")
    if not settings.get("endpoint", "https://").startswith(("http://", "https://")):
        raise error("endpoint must start with http:// or https://")
    if ("access_key_id" in settings) != ("secret_access_key" in settings):
        raise error("set both access_key_id and secret_access_key, or neither")


def overriding_endpoint(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the option by which a given endpoint beats ``AWS_ENDPOINT_URL_S3``."""
    is_contested = "endpoint" in settings and "AWS_ENDPOINT_URL_S3" in os.environ
    return {"aws_endpoint_url_s3": settings["endpoint"]} if is_contested else {}


def token_owner(settings: Mapping[str, str]) -> Literal["other keys", "unknown"] | None:
    """Return whose session token the environment has; None if it has none or the right one."""
    key, owner = settings.get("access_key_id"), os.environ.get("AWS_ACCESS_KEY_ID")
    if key is None or not {"AWS_SESSION_TOKEN", "AWS_TOKEN"} & os.environ.keys():
        return None
    if key == owner or key.startswith("ASIA"):  # Amazon's temporary keys need a token.
        return None
    return "other keys" if owner else "unknown"


def is_plain_http(settings: Mapping[str, str]) -> bool:
    """Return whether the endpoint has no TLS, which libraries have to be told to accept."""
    inherited = os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL", "")
    return settings.get("endpoint", inherited).startswith("http://")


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


class S3Store(Store):
    """A `Store` in a bucket, whose server has to support ``If-None-Match``."""

    def __init__(self, url: str, settings: Mapping[str, str]) -> None:
        self._url = url.rstrip("/")
        self._errors = library("obstore.exceptions", "obstore")
        self._settings = settings
        self._seconds = _S3_SECONDS
        # All views share these. There is a client for each time-out, with and without checksums.
        self._clients: dict[tuple[float, bool], Any] = {}
        self._refuses_checksums = threading.Event()
        self._lock = threading.Lock()

    def within(self, seconds: float) -> Store:
        view = copy(self)
        # Each time-out needs a client of its own, so there are only a few.
        view._seconds = 2.0 ** math.ceil(math.log2(min(max(seconds, 1), _LONGEST_SECONDS)))
        return view

    def _client(self, *, with_checksums: bool = True) -> Any:
        key = self._seconds, with_checksums and not self._refuses_checksums.is_set()
        with self._lock:
            if key not in self._clients:
                self._clients[key] = self._connect(*key)
            return self._clients[key]

    def _connect(self, seconds: float, with_checksums: bool) -> Any:
        bucket, _, prefix = self._url.removeprefix("s3://").partition("/")
        timeout = timedelta(seconds=seconds)
        options: dict[str, Any] = {
            "prefix": prefix or None,
            "client_options": {"timeout": timeout},
            "retry_config": {"max_retries": _S3_RETRIES, "retry_timeout": timeout / 4},
            **self._settings,
        }
        if is_plain_http(self._settings):
            options["client_options"]["allow_http"] = True
        if with_checksums and "AWS_CHECKSUM_ALGORITHM" not in os.environ:
            options["checksum_algorithm"] = "sha256"  # Object Lock demands one.
        if "access_key_id" in options:
            options["skip_signature"] = False
        if owner := token_owner(self._settings):  # obstore would add it to keys that are options.
            keys = {name: options[name] for name in ("access_key_id", "secret_access_key")}
            keys |= {"token": None, "expires_at": None}
            client = self._open(bucket, **options, credential_provider=lambda: keys)
            if owner == "other keys" or not self._is_denied(client):
                return client
        return self._open(bucket, **options)

    def _is_denied(self, client: Any) -> bool:
        try:
            with suppress(FileNotFoundError):
                client.get("pabal-login-check")
        except self._errors.BaseError as error:
            if _may_pass(str(error)):
                raise
            return True  # Not every store refuses a login with status 403.
        return False

    def _open(self, bucket: str, **options: Any) -> Any:
        connect = library("obstore.store", "obstore").S3Store
        # A version that lacks the option does not read the variable either.
        with suppress(self._errors.UnknownConfigurationKeyError):
            return connect(bucket, **options, **overriding_endpoint(self._settings))
        return connect(bucket, **options)

    def names(self, folder: str) -> Iterator[str]:
        with self._explained("list", folder):
            for page in self._client().list(folder):
                yield from (found["path"].removeprefix(f"{folder}/") for found in page)

    def read(self, name: str, last_bytes: int | None = None) -> bytes:
        options = {} if last_bytes is None else {"range": {"suffix": last_bytes}}
        with self._explained("read", name):
            return bytes(self._client().get(name, options=options).bytes())

    def create(self, name: str, data: bytes, *more: bytes) -> bool:
        with self._explained("write", name):
            try:
                self._put(name, b"".join([data, *more]))
            except self._errors.AlreadyExistsError as error:
                if _may_pass(str(error)):  # After a 409, the object need not exist.
                    raise
                return False
        return True

    def _put(self, name: str, content: bytes) -> None:
        try:
            self._client().put(name, content, mode="create")
        except self._errors.BaseError as error:
            if not _may_lack_checksums(str(error)):
                raise
            # Some stores lack the header. The request's signature still covers the content.
            self._client(with_checksums=False).put(name, content, mode="create")
            self._refuses_checksums.set()

    def delete(self, name: str) -> None:
        with self._explained("delete", name):
            self._client().delete(name)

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


def _may_lack_checksums(reason: str) -> bool:
    status = _STATUS.search(reason)
    is_refused = status is not None and status[1] in ("400", "501") and not _may_pass(reason)
    return is_refused and not _WRONG_CHECKSUM.search(reason)


def _may_pass(reason: str) -> bool:
    status = _STATUS.search(reason)
    return bool((status and _PASSING_STATUS.fullmatch(status[1])) or _PASSING_TEXT.search(reason))
