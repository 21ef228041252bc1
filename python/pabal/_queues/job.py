"""A job: a record that one worker holds until it accepts, releases or rejects it."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from types import TracebackType
from typing import Any, Literal, Protocol, Self

from pabal._base.arguments import INT32, Connected, text
from pabal._base.display import readable
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import time_until
from pabal._client.dead_letters.final_error import FinalError
from pabal._client.running.failures import reason_of
from pabal._core import AcquiredJob
from pabal.errors import UnsupportedVersionError

Outcome = Literal["accepted", "released", "rejected"]

#: The acknowledgements in the protocol.
CODES = {"accepted": 1, "released": 2, "rejected": 3}


@dataclass(frozen=True, slots=True)
class Decision:
    """The end of a try. Unless it is negative, ``delay_ms`` replaces the group's delay."""

    outcome: Outcome
    reason: str = ""
    delay_ms: int = -1


ACCEPTED = Decision("accepted")


def delay_milliseconds(duration: Duration, name: str) -> int:
    """Check a delay, and return it in the unit of the brokers."""
    exact = seconds(duration, name) * 1000
    if exact > INT32 or 0 < exact < 1:
        raise ValueError(f"{name} must be 0, or between 1 ms and 24 days, not {exact / 1000:g} s")
    return round(exact)


class Holder(Protocol):
    """What a job needs of its queue."""

    def decide(self, job: Job, decision: Decision) -> None: ...
    def fail(self, job: Job, reason: str, error: BaseException | None = None) -> None: ...


class Job(AcquiredJob, Connected):
    """A record of a `pabal.Queue`, which no other worker gets while this one holds it.

    ``with job:`` accepts the job at the end of the block. An exception releases the job instead,
    and a `pabal.FinalError` rejects it. The exception is logged and suppressed, unless it ends
    programs, as `KeyboardInterrupt` does.

    `accept`, `release` and `reject` do not wait for the brokers; `pabal.Queue.flush` does. Any
    thread may call them.

    Attributes
    ----------
    topic, partition, offset, timestamp, timestamp_type, leader_epoch, key, value
        As in `pabal.Record`.
    delivery_count : int
        1 on the first try.

    Examples
    --------
    >>> _ = producer.send("mails", b"to ann").result()
    >>> with cluster.queue("mails", group="senders") as queue:
    ...     for job in queue.poll(timeout=10):
    ...         with job:
    ...             print(job.value, job.delivery_count)
    b'to ann' 1
    """

    # The core makes the jobs of a fetch, and `HeldJobs.add` sets these.
    __slots__ = ("_deadline", "_holder", "_is_suspect", "_lapse", "_outcome", "key", "value")
    key: Any
    value: Any
    _holder: Holder
    _is_suspect: bool  # Whether the previous try may have killed its worker.
    _deadline: float  # When `job_timeout` ends, by `monotonic`.
    _outcome: Outcome | None  # The caller's decision.
    _lapse: str | None  # Why the queue has taken the job back.

    @cached_property
    def headers(self) -> list[tuple[str, bytes | None]]:
        """Pairs of a name and bytes or None, in their order."""
        return list(self._sent_headers)

    def accept(self) -> None:
        """Finish the job, so that it does not come again.

        Raises
        ------
        RuntimeError
            If it is decided already. The same holds for `release` and `reject`.
        """
        self._holder.decide(self, ACCEPTED)

    def release(
        self, reason: str = "released by the worker", *, delay: Duration | None = None
    ) -> None:
        """Give the job back for another try. After its last try it becomes a dead letter.

        Parameters
        ----------
        reason : str
            Why the try has failed. After the last try, the dead letter has this text in a header.
        delay : timedelta or float, optional
            How many seconds this job waits for that try, instead of the group's ``retry_delay``.

        Raises
        ------
        pabal.errors.UnsupportedVersionError
            If the brokers have no delays, as Apache Kafka 4.4. The job stays undecided.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders") as queue:
        ...     queue.poll(timeout=10)[0].release("too many requests", delay=3600)
        ...     queue.poll(timeout=0.1)
        []
        """
        delay_ms = -1 if delay is None else delay_milliseconds(delay, "delay")
        # Only brokers that support delays report whether a job was abandoned.
        if delay_ms > 0 and self._was_abandoned is None:
            raise UnsupportedVersionError(
                "these brokers cannot delay one job: leave delay out, or use brokers of pabal"
            )
        self._holder.decide(self, Decision("released", text(reason, "reason"), delay_ms))

    def reject(self, reason: str = "rejected by the worker") -> None:
        """Give the job up without another try. It becomes a dead letter with this reason."""
        self._holder.decide(self, Decision("rejected", text(reason, "reason")))

    def fail(self, reason: str) -> None:
        """Log a warning and release the job, as an exception in ``with job:`` does.

        It has no effect on a job that is decided, or has exceeded ``job_timeout``.
        """
        self._holder.fail(self, text(reason, "reason"))

    def time_left(self) -> float:
        """Return the seconds until ``job_timeout`` ends; infinity if there is no limit."""
        return time_until(self._deadline)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> bool:
        if isinstance(error, FinalError) and self._outcome is None:
            self.reject(reason_of(error))
        elif error is not None:
            shown = error if isinstance(error, Exception) else None
            self._holder.fail(self, reason_of(error), shown)
        elif self._outcome is None:
            self.accept()
        return isinstance(error, Exception)

    def _name(self) -> str:
        return f"job {self.topic}-{self.partition} at offset {self.offset}"

    def __repr__(self) -> str:
        return self._text(repr)

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(self._text(readable))

    def _text(self, show: Callable[[object], str]) -> str:
        return (
            f"<pabal.Job {self.topic}-{self.partition} offset={self.offset} "
            f"delivery_count={self.delivery_count} key={show(self.key)} value={show(self.value)}>"
        )
