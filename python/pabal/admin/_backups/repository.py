"""The objects below one path: ``backups/NUMBER.json`` for each backup, and its chunks in ``data/``.

No object is ever changed. A run stores its chunks under the number that it hopes for, and then
creates the manifest, which only one run can do. So there are no locks for a killed run to leave.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, suppress
from functools import partial
from itertools import count
from threading import Event, Lock
from typing import Any

from pabal import _core
from pabal._base.arguments import whole
from pabal._base.display import progress_line
from pabal._base.real_time import answer_seconds, backoff, monotonic, time_until
from pabal._host.private import make_private_folder
from pabal._host.stores import LocalStore, Store, StoreBusyError
from pabal.admin._backups.manifest import Chunk, Manifest, NewerFormatError, decoded, encoded
from pabal.admin._backups.reports import BackupError, DamageError
from pabal.admin._backups.transfers import Budget, Transfers, Window

_MANIFEST = re.compile(r"([0-9]{8})\.json")
# Also the temporary name under which a folder writes it.
_CHUNK = re.compile(
    r"\.?([0-9]{8})\.(?P<topic>[\w-]{22})\.(?P<index>\d+)\.(?P<start>\d+)-(?P<end>\d+)"
    r"\.[0-9a-f]{8}\.log(?P<partial>\.\w+\.partial)?"
)
_GITIGNORE = b"# These are the records of a backup, not logs.\n!/data/*.log\n"
_BUCKET_BUDGET, _FOLDER_BUDGET = Budget(16, 16 << 20), Budget(4, 1 << 20)
_BYTES_PER_TIMEOUT = 1 << 20  # A larger object gets more time, since the network may be slow.


class Repository:
    """Reads and writes checked objects for one command. All methods raise `BackupError`."""

    def __init__(self, path: str, store: Store, timeout: float) -> None:
        self.path = path
        self._store = store
        self._is_folder = isinstance(store, LocalStore)
        self._timeout = timeout
        self._abandoned = Event()
        self._retry_lock = Lock()  # Held while a transfer that has timed out is repeated.
        self._window = Window(timeout / 8)  # Half the time that a first attempt gets.
        self._outages: dict[str, list[str]] = {"read": [], "write": []}

    def transfers(self) -> Transfers[Any]:
        """Return threads for several requests at once."""
        return Transfers(_FOLDER_BUDGET if self._is_folder else _BUCKET_BUDGET, self._abandoned)

    def numbers(self) -> list[int]:
        """Return the numbers of the backups, oldest first."""
        names = self._request(lambda store: [*store.names("backups")])
        return sorted(int(found[1]) for found in map(_MANIFEST.fullmatch, names) if found)

    def existing(self, number: int | None = None) -> list[int]:
        """Return the numbers of all backups. Raise if there are none, or ``number`` is missing."""
        if not (numbers := self.numbers()):
            raise BackupError(f"there is no backup in {self.path}")
        if number is not None and whole(number, "number") not in numbers:
            raise BackupError(
                f"there is no backup {number!r} in {self.path}: the oldest is {numbers[0]}, and "
                f"the latest is {numbers[-1]}"
            )
        return numbers

    def manifest(self, number: int) -> Manifest:
        """Return the manifest of a backup."""
        name = _manifest_name(number)
        try:
            manifest = decoded(self._read(name))
        except NewerFormatError as error:
            raise BackupError(f"{self.path}/{name} {error}: upgrade pabal") from None
        except ValueError as error:
            raise self._damage(name, error) from None
        if manifest.number != number:
            raise self._damage(name, f"it describes backup {manifest.number}")
        return manifest

    def intact(self, numbers: Iterable[int]) -> Iterator[Manifest]:
        """Yield those of these manifests that are not damaged."""
        for number in numbers:
            with suppress(DamageError):
                yield self.manifest(number)

    def object_names(self) -> set[str]:
        """Return the names of all stored chunks, including those of unfinished runs."""
        return self._request(lambda store: set(store.names("data")))

    def unfinished_after(self, latest: int) -> int | None:
        """Return the number of a later backup that has stored chunks."""
        numbers = (int(found[1]) for found in map(_CHUNK.fullmatch, self.object_names()) if found)
        return max((number for number in numbers if number > latest), default=None)

    def read_chunk(self, name: str, chunk: Chunk) -> bytes:
        """Return the batches of a chunk."""
        name = f"data/{name}"
        content = self._read(name, chunk.size_bytes)
        if len(content) != chunk.size_bytes:
            raise self._damage(name, f"it has {len(content)} bytes instead of {chunk.size_bytes}")
        if _core.crc32c(content) != chunk.checksum:
            raise self._damage(name, "its checksum is wrong")
        return content

    def faults(self, manifest: Manifest, checked: dict[str, str]) -> list[str]:
        """Read the objects of a backup, and describe the damaged ones.

        Backups share objects, so ``checked`` keeps the fault of each, or an empty text.
        """
        objects = manifest.objects()
        topics = {topic.id: name for name, topic in manifest.topics.items()}

        def fault_of(name: str) -> str:
            try:
                self.read_chunk(name, objects[name])
            except DamageError as error:
                return f"topic {topics[name.split('.')[1]]}: {error}"
            return ""

        unread = [name for name in objects if name not in checked]
        with progress_line() as show, self.transfers() as transfers:
            found = transfers.map(fault_of, unread, lambda name: objects[name].size_bytes)
            for done, name in enumerate(unread):
                text = f"backup {manifest.number}: {done} of {len(unread)} objects"
                show(done / len(unread), text)
                checked[name] = next(found)
        return [checked[name] for name in objects if checked[name]]

    def write_chunk(self, name: str, pieces: Iterable[bytes]) -> None:
        """Store a chunk, unless another run for the same backup has stored it."""
        if not self._create(f"data/{name}", *pieces):
            raise self._damage(f"data/{name}", "an unfinished run has left it; delete it")

    def commit(self, manifest: Manifest) -> bool:
        """Complete a backup, or return False if another run has taken its number."""
        name = _manifest_name(manifest.number)
        if max(self.numbers(), default=0) >= manifest.number:
            return False
        if self._is_folder:  # Most projects ignore *.log, and would lose a fixture's records.
            self._create(".gitignore", _GITIGNORE)
        if not self._create(name, encoded(manifest)):
            return False
        # While this process was suspended, the number may have been taken, and pruned again.
        if manifest.objects().keys() <= self.object_names():
            return True
        self._delete(name)
        return False

    def delete(self, numbers: Iterable[int], names: Iterable[str], latest: int) -> None:
        """Delete manifests and then chunks, except those of runs after the latest backup."""
        for number in numbers:
            self._delete(_manifest_name(number))
        with self.transfers() as transfers:
            for name in names:
                if (found := _CHUNK.fullmatch(name)) and int(found[1]) <= latest:
                    transfers.start(partial(self._delete, f"data/{name}"), 0)
            transfers.wait()

    def _delete(self, name: str) -> None:
        self._request(lambda store: store.delete(name))

    def _create(self, name: str, *pieces: bytes) -> bool:
        def create(store: Store) -> bool:  # A request that is repeated finds its own object.
            if isinstance(store, LocalStore):
                make_private_folder(store.root)
            return store.create(name, *pieces) or store.read(name) == b"".join(pieces)

        return self._request(create, sum(map(len, pieces)), "write")

    def _read(self, name: str, size_bytes: int = 0) -> bytes:
        def read(store: Store) -> bytes:
            try:
                return store.read(name)
            except FileNotFoundError:
                raise DamageError(f"{self.path}/{name} is missing") from None

        return self._request(read, size_bytes)

    def _damage(self, name: str, reason: object) -> BackupError:
        return DamageError(f"{self.path}/{name} is damaged: {reason}")

    def _request[T](
        self, request: Callable[[Store], T], size_bytes: int = 0, kind: str = "read"
    ) -> T:
        """Repeat a request while its failure may pass, as a client does with brokers.

        Transfers that time out are repeated one at a time, since the network may have become slow.
        If one meets an outage, the waiting ones of its kind fail too, instead of each in turn.
        """
        outages = self._outages[kind] if size_bytes else []
        earlier_outage_count, has_lock = len(outages), False
        stretch, reason = max(size_bytes / _BYTES_PER_TIMEOUT, 1), "the run was interrupted"
        with ExitStack() as stack:
            if size_bytes and not self._is_folder:
                stack.enter_context(self._window.admit(size_bytes))
            deadline, pause = monotonic() + self._timeout, 0.0
            for failures in count(1):
                if self._abandoned.wait(pause):
                    break
                if len(outages) > earlier_outage_count:
                    reason = outages[-1]
                    break
                began, limit = monotonic(), answer_seconds(self._timeout, deadline) * stretch
                try:
                    return request(self._store.within(limit))
                except OSError as error:
                    reason = str(error)
                    if not isinstance(error, StoreBusyError):
                        break
                ended, pause = monotonic(), backoff(failures, 0.1, min(self._timeout / 8, 5))
                deadline += (ended - began) * (1 - 1 / stretch)
                if pause >= time_until(deadline):
                    outages.append(reason)
                    break
                if size_bytes and ended - began >= limit and not has_lock:
                    has_lock = stack.enter_context(self._retry_lock)
                    deadline += monotonic() - ended
        if refusal := re.search(r"403 Forbidden(?:.*<Code>(\w+)</Code>)?", reason):
            reason = (
                f"the store refuses access ({refusal[1] or 403}); check the access key, its "
                "secret and its rights"
            )
        raise BackupError(f"cannot use {self.path}: {reason}")


def ranges_of(names: Iterable[str], number: int) -> dict[tuple[str, int], list[range]]:
    """Return the offsets of the chunks that have this number, by topic id and partition."""
    ranges = defaultdict[tuple[str, int], list[range]](list)
    for found in map(_CHUNK.fullmatch, names):
        if found and int(found[1]) == number and not found["partial"]:
            offsets = range(int(found["start"]), int(found["end"]))
            ranges[found["topic"], int(found["index"])].append(offsets)
    return ranges


def _manifest_name(number: int) -> str:
    return f"backups/{number:08d}.json"
