"""What a source has created in another system, and may therefore remove."""

from __future__ import annotations

from collections.abc import Iterator, MutableSet

from pabal.connect._storage import Storage


class Claims(MutableSet[str]):
    """`Context.claims`. They are stored like offsets, under a name that a reset does not touch."""

    def __init__(self, storage: Storage, connector: str) -> None:
        self._storage = storage
        self._name = f"{connector}/claims"

    def __iter__(self) -> Iterator[str]:
        return (str(part["claim"]) for _, part, _ in self._storage.offsets(self._name))

    def __len__(self) -> int:
        return len(self._storage.offsets(self._name))

    def __contains__(self, value: object) -> bool:
        return any(claim == value for claim in self)

    def add(self, value: str) -> None:
        if value not in self:
            self._store(value, True)

    def discard(self, value: str) -> None:
        if value in self:
            self._store(value, None)

    def _store(self, claim: str, offset: bool | None) -> None:
        with self._storage.own(self._name, {"claim": claim}) as owned:
            owned.commit(offset)
