"""What clients sent, had acknowledged and read, and a checker that searches it for violations."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

__all__ = ["History"]

Place = tuple[int, int]  # Partition and offset.


@dataclass
class History:
    """Everything that clients observed of one topic.

    Values are ``NAME-NUMBER``: the producer's name and a number that it increments.

    Attributes
    ----------
    sent : list of partition and value
        In the order in which each producer sent them.
    acknowledged : list of partition, offset and value
        Records that were acknowledged with acks=all. If a batch times out and the next one
        succeeds, librdkafka acknowledges both, but the first without an offset.
    failed : list of value and error
        Records that may or may not be in the log.
    read : list of partition, offset and value
        Read by a consumer that ran all the time, in its order.
    final : list of partition, offset and value
        The whole log, read after the last fault, in its order.
    """

    sent: list[tuple[int, str]] = field(default_factory=list)
    acknowledged: list[tuple[int, int | None, str]] = field(default_factory=list)
    failed: list[tuple[str, str]] = field(default_factory=list)
    read: list[tuple[int, int, str]] = field(default_factory=list)
    final: list[tuple[int, int, str]] = field(default_factory=list)

    def add(self, event: list[object]) -> None:
        """Adds one event, a line of the workload's output."""
        kind, *rest = event
        getattr(self, str(kind)).append(tuple(rest))

    def complaints(self) -> list[str]:
        """Returns a description of each violation; empty if there is none."""
        log: dict[Place, str] = {}
        for partition, offset, value in self.final:
            log[partition, offset] = value
        return [
            *self._gaps(self.final, "the log"),
            *self._gaps(self.read, "the consumer"),
            *self._lost(log),
            *self._lost_without_offset(),
            *self._changed(log),
            *self._strange(),
            *self._repeated(),
            *self._disordered(),
        ]

    def _gaps(self, records: list[tuple[int, int, str]], where: str) -> list[str]:
        expected: dict[int, int] = defaultdict(int)
        wrong = []
        for partition, offset, _ in records:
            if offset != expected[partition]:
                wrong.append(
                    f"{where}: offset {offset} of partition {partition} is after a gap, "
                    f"expected {expected[partition]}"
                )
            expected[partition] = offset + 1
        return wrong

    def _lost(self, log: dict[Place, str]) -> list[str]:
        return [
            f"{value} was acknowledged at offset {offset} of partition {partition}, but "
            f"the log has {log.get((partition, offset), 'nothing')}"
            for partition, offset, value in self.acknowledged
            if offset is not None and log.get((partition, offset)) != value
        ]

    def _lost_without_offset(self) -> list[str]:
        stored = {(partition, value) for partition, _, value in self.final}
        return [
            f"{value} was acknowledged, but is not in partition {partition}"
            for partition, offset, value in self.acknowledged
            if offset is None and (partition, value) not in stored
        ]

    def _changed(self, log: dict[Place, str]) -> list[str]:
        return [
            f"{value} was read at offset {offset} of partition {partition}, but "
            f"the log has {log.get((partition, offset), 'nothing')}"
            for partition, offset, value in self.read
            if log.get((partition, offset)) != value
        ]

    def _strange(self) -> list[str]:
        sent = set(self.sent)
        return [
            f"no producer sent {value}, which is at offset {offset} of partition {partition}"
            for partition, offset, value in self.final
            if (partition, value) not in sent
        ]

    def _repeated(self) -> list[str]:
        seen: dict[str, Place] = {}
        wrong = []
        for partition, offset, value in self.final:
            if value in seen:
                wrong.append(f"duplicate {value}: at {seen[value]} and at {(partition, offset)}")
            seen[value] = partition, offset
        return wrong

    def _disordered(self) -> list[str]:
        last: dict[tuple[int, str], int] = {}
        wrong = []
        for partition, offset, value in self.final:
            name, _, number = value.rpartition("-")
            before = last.get((partition, name), -1)
            if int(number) < before:
                wrong.append(
                    f"partition {partition} has {value} at {offset}, after {name}-{before}"
                )
            last[partition, name] = int(number)
        return wrong
