"""Remembers the tables whose key has changed, until their rows are sent again.

The rows with the old key are deleted first. A comparison that follows a crash would not find them
any more, and would take the table's rows for new ones. So a claim stores the change.
"""

from collections.abc import MutableSet
from functools import cached_property

from pabal.connect._repair.table_topics import Origin


class NewKeys:
    """The claims of one attempt. They are read once, because a read can wait for other workers."""

    def __init__(self, claims: MutableSet[str]) -> None:
        self._claims = claims

    def __contains__(self, origin: Origin) -> bool:
        return _claim(origin) in self._known

    def add(self, origin: Origin) -> None:
        """Note that a table's rows with the old key are about to be deleted."""
        if origin not in self:
            self._claims.add(_claim(origin))
            self._known.add(_claim(origin))

    def discard(self, origin: Origin) -> None:
        """Note that no reader has counted a row that is still to be sent."""
        if origin in self:
            self._claims.discard(_claim(origin))
            self._known.discard(_claim(origin))

    @cached_property
    def _known(self) -> set[str]:
        return set(self._claims)


def _claim(origin: Origin) -> str:
    return f"rekeyed {origin.topic} {origin.table}"
