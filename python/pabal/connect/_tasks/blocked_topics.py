"""The topics that a sink cannot write for now, while it goes on with the others."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from pabal._base.real_time import backoff, monotonic
from pabal._protocol.records import TopicPartition
from pabal.connect._config.error import ConfigError

_FIRST_PAUSE_SECONDS = 0.1
_LONGEST_PAUSE_SECONDS = 30.0
_LONGEST_WAIT_SECONDS = 2.0
_BRIEF_SECONDS = 2.0


class Blocked(ConfigError):
    """The target does not take these partitions now. The worker tries them again later.

    With ``is_waiting`` the cause is expected to pass, as a lock does; otherwise it is a problem
    that a person has to mend.
    """

    def __init__(
        self, partitions: Iterable[TopicPartition], reason: str, *, is_waiting: bool = False
    ) -> None:
        super().__init__(reason)
        self.partitions = set(partitions)
        self.is_waiting = is_waiting
        self.others: Sequence[Blocked] = ()  # Of the same batch.


@dataclass
class _Block:
    reason: str
    is_waiting: bool
    failures: int
    since: float
    retry_at: float


class Blocks:
    """The partitions of a task that have been blocked, and have not got further since."""

    def __init__(self) -> None:
        self._blocks: dict[TopicPartition, _Block] = {}

    def __contains__(self, partition: TopicPartition) -> bool:
        return partition in self._blocks

    def add(self, blocked: Blocked) -> None:
        """Put partitions aside for a growing pause."""
        partitions, is_waiting = blocked.partitions, blocked.is_waiting
        longest = _LONGEST_WAIT_SECONDS if is_waiting else _LONGEST_PAUSE_SECONDS
        earlier = [self._blocks[at] for at in partitions if at in self]
        failures = max((one.failures for one in earlier), default=0) + 1
        since = min((one.since for one in earlier), default=monotonic())
        retry_at = monotonic() + backoff(failures, _FIRST_PAUSE_SECONDS, longest)
        block = _Block(str(blocked), is_waiting, failures, since, retry_at)
        self._blocks |= dict.fromkeys(partitions, block)

    def keep_only(self, partitions: Iterable[TopicPartition]) -> None:
        """Forget the blocks of all other partitions."""
        self._blocks = {at: self._blocks[at] for at in partitions if at in self}

    def remove(self, partitions: Iterable[TopicPartition]) -> None:
        """Forget the blocks of these partitions."""
        for partition in partitions:
            self._blocks.pop(partition, None)

    def retry_now(self) -> None:
        """End all pauses."""
        for block in self._blocks.values():
            block.retry_at = 0.0

    def resting(self) -> set[TopicPartition]:
        """Return the partitions whose pause has not ended."""
        now = monotonic()
        return {at for at, block in self._blocks.items() if now < block.retry_at}

    def next_retry(self, partitions: Iterable[TopicPartition]) -> float:
        """Return when the first pause of these partitions ends."""
        return min((self._blocks[at].retry_at for at in partitions), default=math.inf)

    def problems(self) -> dict[str, str]:
        """Return what has to be mended, by topic."""
        return {at.topic: one.reason for at, one in self._blocks.items() if not one.is_waiting}

    def is_waiting(self) -> bool:
        """Return whether a partition is expected to go on by itself."""
        return bool(self._waiting())

    def waiting_for(self) -> str:
        """Return what such partitions have waited for, unless it was only for a moment."""
        until = monotonic() - _BRIEF_SECONDS
        lasting = [one for one in self._waiting() if one.failures > 1 and one.since <= until]
        return "; ".join(sorted({one.reason for one in lasting}))

    def _waiting(self) -> list[_Block]:
        stopped = self.problems()  # The other partitions of these topics might wait for ever.
        return [one for at, one in self._blocks.items() if at.topic not in stopped]
