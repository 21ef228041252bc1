"""The walk over a reader's and a writer's schema, which all formats share."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Generic, TypeVar

Node = TypeVar("Node")

_MAX_STEPS = 1_000_000  # Nested unions can take exponential time.


class Incompatible(Exception):
    """The reader cannot read what the writer may write at ``path``.

    ``is_mismatch`` marks unrelated types, which explain little about a union's failure.
    """

    def __init__(self, path: str, reason: str, *, is_mismatch: bool = False) -> None:
        super().__init__(f"{path}: {reason}")
        self.progress = (len(path), not is_mismatch)


class Comparison(ABC, Generic[Node]):
    """One comparison of two schemas, whose types may be recursive."""

    def __init__(self) -> None:
        # The pairs that are compatible or being compared. The values keep their ids unique.
        self._assumed: dict[tuple[int, int], tuple[Node, Node]] = {}
        self._step_count = 0

    @abstractmethod
    def compare(self, reader: Node, writer: Node, path: str) -> None:
        """Apply the format's rules to one pair, and `check` its parts."""

    def check(self, reader: Node, writer: Node, path: str) -> None:
        """Raise `Incompatible` unless the reader reads all that the writer may write."""
        self.count_steps(1)
        pair = (id(reader), id(writer))
        if pair in self._assumed:
            return
        known_count = len(self._assumed)
        self._assumed[pair] = (reader, writer)
        try:
            self.compare(reader, writer, path)
        except Incompatible:
            while len(self._assumed) > known_count:  # Later pairs may rest on this one.
                self._assumed.popitem()
            raise

    def check_any(self, pairs: Iterable[tuple[Node, Node]], path: str) -> None:
        """Check that one of the pairs is compatible, or raise the failure that came furthest."""
        failures = []
        for reader, writer in pairs:
            try:
                return self.check(reader, writer, path)
            except Incompatible as failure:
                failures.append(failure)
        nothing = Incompatible(path, "the reader allows no value")
        raise max(failures, key=lambda one: one.progress, default=nothing)

    def count_steps(self, count: int) -> None:
        """End a comparison that takes too long."""
        self._step_count += count
        if self._step_count > _MAX_STEPS:
            raise ValueError("the schemas are too complex; use the compatibility level NONE")
