"""What ``pabal connect run`` and the fixtures do with a worker, beyond its public methods."""

from collections.abc import Sequence

from pabal.connect._worker import Worker


class Hosting:
    """The steps of starting and removing a worker, for a program that orders them itself."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self.store = worker._store
        self.erase = worker._erase

    def allow_folders_of(self, files: Sequence[str]) -> None:
        """Unless the worker has explicit limits, allow REST clients the folders of these files."""
        self._worker._permissions = self._worker._permissions.beside(files)
