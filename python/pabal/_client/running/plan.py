"""The checked arguments of `pabal.Consumer.run`."""

from collections.abc import Mapping
from typing import Any, NamedTuple, Protocol, TypedDict

from pabal._base.arguments import TopicName
from pabal._base.duration import Duration
from pabal._client.dead_letters.writer import LetterWriter
from pabal._client.running.failures import Retries
from pabal._client.running.order import Order
from pabal._client.running.work import Function
from pabal._core import Record


class Spans(Protocol):
    """What a run needs of `pabal.tracing`."""

    def traced(self, function: Function) -> Function:
        """Return the function, with a span for each call."""

    def note_unreadable(self, record: Record, error: Exception) -> None:
        """Make a failed span for a record that cannot be deserialized."""


class RunOptions(TypedDict, total=False):
    """The keywords of `pabal.Consumer.run` that do not change the type of its function."""

    concurrency: int
    order: Order
    batch_wait: Duration
    job_timeout: Duration | None
    tries: int
    retry_delay: Duration | None
    max_retry_delay: Duration | None
    dead_letters: bool | TopicName
    until_empty: bool


class Plan(NamedTuple):
    """The arguments, with durations in seconds, and the consumer's settings."""

    function: Function
    concurrency: int
    order: Order
    batch_size: int | None
    batch_wait: float
    job_timeout: float
    until_empty: bool
    retries: Retries
    letters: LetterWriter | None
    spans: Spans | None
    options: Mapping[str, Any]

    @property
    def commits(self) -> bool:
        """Whether the run commits by itself."""
        return self.options["group_id"] is not None and bool(self.options["enable_auto_commit"])

    @property
    def poll_interval(self) -> float:
        """``max_poll_interval_ms`` in seconds, for which a group waits for its member."""
        return float(self.options["max_poll_interval_ms"] / 1000)
