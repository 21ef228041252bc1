"""What a worker remembers of its decisions, for the jobs that it gets again.

A new leader knows nothing of its predecessor's locks. It delivers those jobs again with the same
delivery count, while the old leader refuses the decisions on them.
"""

from __future__ import annotations

from itertools import islice
from typing import TypeVar

from pabal import _core
from pabal._base.real_time import monotonic
from pabal._queues.job import CODES, Decision, Job

T = TypeVar("T")

_MOST = 65_536
_LIFETIME_SECONDS = 300.0

_Sent = dict[bytes, tuple[int, Decision]]  # The try and the decision, by the job's identity.


class Redeliveries:
    """The recent decisions of one queue, in bounded memory. The caller keeps other threads out.

    The decisions between two fetches are confirmed together, if the brokers have answered all of
    them, and refused none. A confirmed job comes again only on purpose, after a reset of the group.
    """

    def __init__(self, core: _core.ShareConsumer) -> None:
        self._core = core
        self._newer: _Sent = {}
        self._older: _Sent = {}  # They wait for the answer to `_wish`.
        self._wish = 0
        self._refused_before = (0, 0)  # The core's count when the older and the newer began.
        self._doubtful: dict[bytes, tuple[int, Decision, float]] = {}  # With their expiry.
        self._harmless: dict[bytes, int] = {}  # The last try that this worker has survived.

    def send(self, job: Job, decision: Decision) -> None:
        """Pass a decision on to the brokers, and remember it."""
        self._newer[job._identity] = job.delivery_count, decision
        self._core.decide(job._receipt, CODES[decision.outcome], decision.delay_ms)
        if decision.outcome == "released":
            self._harmless[job._identity] = job.delivery_count
            self._harmless = _bounded(self._harmless)

    def lost_decisions(self, jobs: dict[bytes, Job]) -> dict[Job, Decision]:
        """Return this worker's unconfirmed decisions on the same tries as those of a fetch."""
        for _ in range(2):
            self._forget_confirmed()
        now, sent = monotonic(), _Sent()
        for identity in jobs.keys() & self._doubtful.keys():
            count, decision, expiry = self._doubtful.pop(identity)
            if now < expiry:
                sent[identity] = count, decision
        for recent in (self._older, self._newer):
            sent |= {identity: recent.pop(identity) for identity in jobs.keys() & recent.keys()}
        return {
            jobs[identity]: decision
            for identity, (count, decision) in sent.items()
            if count == jobs[identity].delivery_count
        }

    def is_suspect(self, job: Job) -> bool:
        """Return whether the previous try may have killed its worker.

        Apache Kafka does not tell, so there only a try in this worker is known to be harmless.
        """
        has_survived = self._harmless.pop(job._identity, 0) >= job.delivery_count - 1
        return not has_survived and job._was_abandoned is not False

    def _forget_confirmed(self) -> None:
        is_answered = self._core.last_settled() >= self._wish
        if not is_answered and len(self._newer) < _MOST:
            return
        refused_count = self._core.refused_count()
        if not is_answered or refused_count != self._refused_before[0]:
            expiry = monotonic() + _LIFETIME_SECONDS
            self._doubtful |= {identity: (*sent, expiry) for identity, sent in self._older.items()}
            self._doubtful = _bounded(self._doubtful)
        self._older, self._newer, self._wish = self._newer, {}, self._core.last_wish()
        self._refused_before = self._refused_before[1], refused_count


def _bounded(entries: dict[bytes, T]) -> dict[bytes, T]:
    """Return the newer half if there are too many."""
    if len(entries) <= 2 * _MOST:
        return entries
    return dict(islice(entries.items(), len(entries) - _MOST, None))
