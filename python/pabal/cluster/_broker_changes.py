"""What the arguments of a cluster do not say: the brokers that were added and removed later.

It is kept in the cluster's directory, so that a cluster that is opened again has the same brokers.
"""

import json
from pathlib import Path

from pabal._host.private import write_private

__all__ = ["Roster"]


class Roster:
    """The file ``pabal-brokers.json``, which exists once the brokers have changed.

    Attributes
    ----------
    added : dict of int to str or None
        The brokers that were added, each with its rack.
    removed : set of int
        The ids of those that were removed. They are not used again.
    """

    def __init__(self, directory: Path) -> None:
        self._path = directory / "pabal-brokers.json"
        self.added: dict[int, str | None] = {}
        self.removed: set[int] = set()
        if not self._path.exists():
            return
        try:
            stored = json.loads(self._path.read_bytes())
            self.added = {int(broker): rack for broker, rack in stored["added"].items()}
            self.removed = set(map(int, stored["removed"]))
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise ValueError(
                f"{self._path} cannot be read ({error!r}); it has to look like "
                '{"added": {"3": null}, "removed": [1]}'
            ) from error

    def indexes(self, first_brokers: int) -> list[int]:
        """The brokers of a cluster that began with this many."""
        return sorted({*range(first_brokers), *self.added} - self.removed)

    def save(self) -> None:
        """Write the file."""
        stored = {"added": self.added, "removed": sorted(self.removed)}
        write_private(self._path, json.dumps(stored) + "\n")
