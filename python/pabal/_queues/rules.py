"""The settings of a group that decide when a job is given up. They may change while workers run."""

import math
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress

from pabal import errors
from pabal._base.real_time import monotonic
from pabal._client.dead_letters.writer import LetterWriter
from pabal._queues.group_settings import has_retries
from pabal._queues.job import Job
from pabal._queues.setting_names import COPIES, DEAD_LETTER_TOPIC, TRIES
from pabal.admin._internal_topics.clients import Clients

_READ_SECONDS = 2.0  # Well within a lock.


class Rules:
    """A worker's copy of those settings. One thread at a time may change it.

    Attributes
    ----------
    tries : int or None
        The group's limit; None if the user may not read it.
    writer : LetterWriter or None
        None if the group has no dead letters.
    copies : bool
        Whether a dead letter has the content of its job.
    """

    def __init__(
        self, connect: Callable[[], Clients], new_writer: Callable[[str], LetterWriter], group: str
    ) -> None:
        self.tries: int | None = None
        self.writer: LetterWriter | None = None
        self.copies = False
        self._connect = connect
        self._new_writer = new_writer
        self._group = group
        self._read_at = 0.0
        self._lock = threading.Lock()
        self._clients: Clients | None = None
        self._is_closed = False

    def tries_after(self, job: Job) -> float:
        """Return how many tries the job has after this one; infinity if that is unknown."""
        return math.inf if self.tries is None else max(0, self.tries - job.delivery_count)

    def follow(self, values: Mapping[str, str]) -> None:
        """Take the group's settings."""
        self._read_at = monotonic()
        if tries := values.get(TRIES):
            self.tries = int(tries) if has_retries(values) else 1
        self.copies = values.get(COPIES, "").lower() == "true"
        topic, earlier = values.get(DEAD_LETTER_TOPIC, ""), self.writer
        with self._lock:
            if self._is_closed or topic == (earlier.topic if earlier else ""):
                return
            self.writer = self._new_writer(topic) if topic else None
        if earlier is not None:
            earlier.close()

    def refresh(self, age: float) -> None:
        """Read the settings again if they are that many seconds old. An outage leaves them."""
        if self.tries is None or monotonic() < self._read_at + age:
            return
        self._read_at = monotonic()
        with suppress(errors.PabalError, TimeoutError, RuntimeError):  # The last, after `close`.
            with self._lock:
                if self._is_closed:
                    return
                clients = self._clients = self._clients or self._connect()
            entries = clients.admin.describe_configs("group", self._group, timeout=_READ_SECONDS)
            self.follow({name: entry.value or "" for name, entry in entries.items()})

    def close(self) -> None:
        """Close the connections."""
        with self._lock:
            self._is_closed = True
        for connected in (self.writer, self._clients):
            if connected is not None:
                connected.close()
