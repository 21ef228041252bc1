"""What a worker remembers of its tries, for the jobs that it gets again.

A new leader knows nothing of its predecessor's locks. It delivers those jobs again with the same
delivery count, while the old leader refuses the decisions on them.
"""

from itertools import islice

from pabal import _core
from pabal._base.real_time import monotonic
from pabal._queues.job import CODES, Decision, Job

_MOST = 65_536
_LIFETIME_SECONDS = 300.0

_Sent = dict[bytes, tuple[int, Decision]]  # The try and the decision, by the job's identity.


class Redeliveries:
    """The locks and recent decisions of one queue. The caller keeps other threads out.

    The decisions between two fetches are confirmed together, if the brokers have answered all of
    them, and refused none. A confirmed job comes again only on purpose, after a reset of the group.
    """

    def __init__(self, core: _core.ShareConsumer) -> None:
        self._core = core
        self._locked: dict[bytes, Job] = {}  # Until the core has the decision.
        self._newer: _Sent = {}
        self._older: _Sent = {}  # They wait for the answer to `_wish`.
        self._wish = 0
        self._refused_before = (0, 0)  # The core's count when the older and the newer began.
        self._doubtful: dict[bytes, tuple[int, Decision, float]] = {}  # With their expiry.
        self._harmless: dict[bytes, int] = {}  # The last try that this worker has survived.

    def admit(self, jobs: dict[bytes, Job], is_run: bool) -> list[Job]:
        """Return the jobs of a fetch that this worker has neither begun nor decided.

        A try that it has begun goes on under the new lock. In a run, that also holds for a later
        try, which would otherwise run beside the earlier one.
        """
        for identity in jobs.keys() & self._locked.keys():
            begun = self._locked[identity]
            if is_run or begun.delivery_count == jobs[identity].delivery_count:
                begun._take_lock_of(jobs.pop(identity))
        for job, decision in self._lost_decisions(jobs).items():
            self.send(jobs.pop(job._identity), decision)
        self._locked |= jobs
        return list(jobs.values())

    def send(self, job: Job, decision: Decision) -> None:
        """Pass a decision on to the brokers, and remember it."""
        if self._locked.get(identity := job._identity) is job:  # Or a later try has the lock.
            del self._locked[identity]
        self._newer[identity] = job.delivery_count, decision
        job._decide(CODES[decision.outcome], decision.delay_ms)
        if decision.outcome == "released":
            self._harmless[identity] = job.delivery_count
            self._harmless = _bounded(self._harmless)

    def give_back(self, job: Job) -> None:
        """Leave a job that has not begun to any worker."""
        if self._locked.get(job._identity) is job:
            del self._locked[job._identity]
        job._give_back()

    def _lost_decisions(self, jobs: dict[bytes, Job]) -> dict[Job, Decision]:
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


def _bounded[T](entries: dict[bytes, T]) -> dict[bytes, T]:
    """Return the newer half if there are too many."""
    if len(entries) <= 2 * _MOST:
        return entries
    return dict(islice(entries.items(), len(entries) - _MOST, None))
