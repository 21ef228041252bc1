"""The objects below one path: ``backups/NUMBER.json`` for each backup, and its chunks in ``data/``.

No object is ever changed. A run stores its chunks under the number that it hopes for, and then
creates the manifest, which only one run can do. So there are no locks for a killed run to leave.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from pabal import _core
from pabal._base.arguments import whole
from pabal._base.stores import Store
from pabal.backups.manifest import Chunk, Manifest, NewerFormatError, decoded, encoded
from pabal.backups.reports import BackupError, DamageError

_MANIFEST = re.compile(r"([0-9]{8})\.json")
# Also the temporary name under which a folder writes it.
_CHUNK = re.compile(r"\.?([0-9]{8})\.[\w-]{22}\.\d+\.\d+-\d+\.[0-9a-f]{8}\.log(\.\w+\.partial)?")


class Repository:
    """Reads and writes checked objects. All methods raise `BackupError`."""

    def __init__(self, path: str, store: Store) -> None:
        self.path = path
        self._store = store

    def numbers(self) -> list[int]:
        """Return the numbers of the backups, oldest first."""
        with self._explained():
            names = map(_MANIFEST.fullmatch, self._store.names("backups"))
            return sorted(int(found[1]) for found in names if found)

    def existing(self, number: int | None = None) -> list[int]:
        """Return the same, but raise if there is no backup, or none with this number."""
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
        with self._explained():
            return set(self._store.names("data"))

    def unfinished_after(self, latest: int) -> int | None:
        """Return the number of a later backup that has stored chunks."""
        numbers = (int(found[1]) for found in map(_CHUNK.fullmatch, self.object_names()) if found)
        return max((number for number in numbers if number > latest), default=None)

    def read_chunk(self, name: str, chunk: Chunk) -> bytes:
        """Return the batches of a chunk."""
        name = f"data/{name}"
        content = self._read(name)
        if len(content) != chunk.size_bytes:
            raise self._damage(name, f"it has {len(content)} bytes instead of {chunk.size_bytes}")
        if _core.crc32c(content) != chunk.checksum:
            raise self._damage(name, "its checksum is wrong")
        return content

    def write_chunk(self, name: str, pieces: Iterable[bytes]) -> None:
        """Store a chunk, unless another run for the same backup has stored it."""
        if not self._create(f"data/{name}", *pieces):
            raise self._damage(f"data/{name}", "an unfinished run has left it; delete it")

    def commit(self, manifest: Manifest) -> bool:
        """Complete a backup, or return False if another run has taken its number."""
        name = _manifest_name(manifest.number)
        if max(self.numbers(), default=0) >= manifest.number:
            return False
        if not self._create(name, encoded(manifest)):
            return False
        # While this process was suspended, the number may have been taken, and pruned again.
        if manifest.objects().keys() <= self.object_names():
            return True
        with self._explained():
            self._store.delete(name)
        return False

    def prune(self, deleted: list[int], kept: list[int], *, dry_run: bool) -> None:
        """Delete backups, and then all chunks that neither the kept ones nor a run can need."""
        stored = self.object_names()
        if missing := self.manifest(kept[-1]).objects().keys() - stored:
            raise BackupError(
                f"nothing is pruned, because the latest backup lacks {self.path}/data/"
                f"{min(missing)}: back up again first"
            )
        used = {name for manifest in self.intact(kept) for name in manifest.objects()}
        if dry_run:
            return
        with self._explained():
            for number in deleted:
                self._store.delete(_manifest_name(number))
            for name in stored - used:
                if (found := _CHUNK.fullmatch(name)) and int(found[1]) <= kept[-1]:
                    self._store.delete(f"data/{name}")

    def _create(self, name: str, *pieces: bytes) -> bool:
        with self._explained():  # A request that is repeated finds its own object.
            return self._store.create(name, *pieces) or self._store.read(name) == b"".join(pieces)

    def _read(self, name: str) -> bytes:
        with self._explained():
            try:
                return self._store.read(name)
            except FileNotFoundError:
                raise DamageError(f"{self.path}/{name} is missing") from None

    def _damage(self, name: str, reason: object) -> BackupError:
        return DamageError(f"{self.path}/{name} is damaged: {reason}")

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            reason = str(error)
            if refusal := re.search(r"403 Forbidden(?:.*<Code>(\w+)</Code>)?", reason):
                reason = (
                    f"the store refuses access ({refusal[1] or 403}); check the access key, its "
                    "secret and its rights"
                )
            raise BackupError(f"cannot use {self.path}: {reason}") from None


def _manifest_name(number: int) -> str:
    return f"backups/{number:08d}.json"
