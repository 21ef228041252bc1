"""What a worker remembers of its decisions, for the jobs that it gets again.

A new leader knows nothing of its predecessor's locks. It delivers those jobs again with the same
delivery count, while the old leader refuses the decisions on them.
"""

from __future__ import annotations

from itertools import islice

from pabal import _core
from pabal._base.real_time import monotonic
from pabal.queues.job import Decision, Identity, Job

_FEWEST = 1_024  # Entries at which the confirmed decisions are forgotten.
_MOST = 65_536
_LIFETIME_SECONDS = 300.0

# A decision, the core's number for it, the core's count of refusals before it, and its time.
_Sent = tuple[Decision, int, int, float]


class Redeliveries:
    """The recent decisions of one queue, in bounded memory. The caller keeps other threads out."""

    def __init__(self, core: _core.ShareConsumer) -> None:
        self._core = core
        self._sent: dict[tuple[Identity, int], _Sent] = {}
        self._limit = _FEWEST
        self._harmless: dict[Identity, int] = {}  # The last try that this worker has survived.

    def send(self, job: Job, decision: Decision) -> None:
        """Pass a decision on to the brokers, and remember it."""
        wish, refused_count = self._core.decide(job._receipt, decision.code, decision.delay_ms)
        self._sent[job._identity, job.delivery_count] = decision, wish, refused_count, monotonic()
        if len(self._sent) >= self._limit:
            self._forget_confirmed()
        if decision.outcome == "released":
            self._harmless[job._identity] = job.delivery_count
            if len(self._harmless) > _MOST:
                self._harmless = dict(islice(self._harmless.items(), _MOST // 2, None))

    def lost_decision(self, job: Job) -> Decision | None:
        """Return this worker's decision on the same try, unless the brokers have confirmed it.

        A confirmed job comes again only on purpose, after a reset of the group.
        """
        sent = self._sent.pop((job._identity, job.delivery_count), None)
        if sent is None:
            return None
        decision, wish, refused_count, time = sent
        is_answered = self._core.await_settled(wish, 0)
        is_confirmed = is_answered and refused_count == self._core.refused_count()
        return None if is_confirmed or time < monotonic() - _LIFETIME_SECONDS else decision

    def is_suspect(self, job: Job) -> bool:
        """Return whether the previous try may have killed its worker.

        Apache Kafka does not tell, so there only a try in this worker is known to be harmless.
        """
        has_survived = self._harmless.pop(job._identity, 0) >= job.delivery_count - 1
        return not has_survived and job._receipt.was_abandoned is not False

    def _forget_confirmed(self) -> None:
        entries = list(self._sent.items())[-_MOST:]
        _, (_, middle, _, _) = entries[len(entries) // 2]
        answered = middle if self._core.await_settled(middle, 0) else 0
        refused_count, oldest = self._core.refused_count(), monotonic() - _LIFETIME_SECONDS
        self._sent = {
            key: (decision, wish, refused_before, time)
            for key, (decision, wish, refused_before, time) in entries
            if (wish > answered or refused_before != refused_count) and time >= oldest
        }
        self._limit = max(_FEWEST, 2 * len(self._sent))
