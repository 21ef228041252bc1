"""How many jobs a run takes, and when each begins.

A job that kills its worker costs every job that the worker holds a try. Each of them is a suspect
afterwards. So a suspect's last try runs alone, and jobs are taken one by one while the next might
be such a try. A job that has only failed is no suspect, and holds up no other.

A fetch costs more than a quick function, so such a run takes a few milliseconds of work ahead.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence

from pabal.queues.held_jobs import HeldJobs
from pabal.queues.job import Job

_AHEAD_SECONDS = 0.01  # Of work.
_QUICK_RATE = 500  # Jobs a second, from which fetching is a large part of the cost.
_QUICK_STREAK = 500  # Jobs in a row that were first tries.
_MOST_AHEAD = 256  # The workers of a partition share 2,000 locks.
_SAFE_TRIES = 3  # The first try, one beside other suspects, and a last one alone.


class Schedule:
    """The jobs of one run. The caller keeps other threads out.

    Attributes
    ----------
    running : set of Job
        Those that have begun, and have neither ended nor exceeded their time.
    """

    def __init__(self, jobs: HeldJobs, concurrency: int) -> None:
        self.running: set[Job] = set()
        self._jobs = jobs
        self._concurrency = concurrency
        self._ready: deque[Job] = deque()
        self._last_tries: deque[Job] = deque()  # They wait for their turn.
        self._alone: Job | None = None
        self._is_wary = True
        self._is_wound_down = False
        self._streak = 0
        self._ended_count = 0  # Since the last `elapsed`.
        self._ahead_count = 0

    def wanted_count(self) -> int:
        """Return how many jobs to take now."""
        if self._last_tries or self._alone in self.running or (free := self._free()) <= 0:
            return 0
        return 1 if self._is_wary else free + self._ahead_count

    def safe_count(self, jobs: Sequence[Job]) -> int:
        """Return how many of a poll's jobs to keep. Only first tries wait, and beside no others."""
        if all(job.delivery_count == 1 for job in jobs):
            return len(jobs)
        self._streak = self._ahead_count = 0
        return self._free()

    def add(self, jobs: Sequence[Job]) -> None:
        """Take the result of a poll."""
        rules = self._jobs.rules
        # The jobs of a dead worker come back together, so the first one speaks for the others.
        self._is_wary = not jobs or any(
            job._is_suspect and rules.tries_after(job) <= 1 for job in jobs
        )
        for job in jobs:
            is_last = job._is_suspect and not rules.tries_after(job)
            (self._last_tries if is_last else self._ready).append(job)
        # Only pabal's brokers take an unstarted job back without counting a try.
        gives_back = bool(jobs) and jobs[0]._receipt.was_abandoned is not None
        is_safe = gives_back and (rules.tries or 0) >= _SAFE_TRIES
        self._streak = self._streak + len(jobs) if is_safe else 0

    def elapsed(self, seconds: float) -> list[Job]:
        """Follow the speed of the function, and return the jobs that should wait no longer."""
        rate, self._ended_count = self._ended_count / seconds, 0
        is_quick = rate >= _QUICK_RATE and self._streak >= _QUICK_STREAK
        self._ahead_count = min(int(rate * _AHEAD_SECONDS), _MOST_AHEAD) if is_quick else 0
        return [] if is_quick else [self._ready.pop() for _ in range(-self._free())]

    def can_begin(self) -> bool:
        """Return whether `begin` would return a job."""
        if self._ready:
            is_left = self._is_wound_down and self._streak > 0
            return len(self.running) < self._concurrency and not is_left
        return bool(self._last_tries) and not self.running

    def begin(self) -> Job:
        """Return the next job."""
        if self._ready:
            job = self._ready.popleft()
        else:
            job = self._alone = self._last_tries.popleft()
        self.running.add(job)
        return job

    def end(self, item: Job) -> None:
        """Forget a job."""
        self.running.discard(item)
        self._ended_count += 1

    def wind_down(self) -> None:
        """Begin only the jobs that could lose a try by being given back."""
        self._is_wound_down = True

    def abandon(self) -> list[Job]:
        """Return the jobs that wait, which will not begin any more."""
        jobs = [*self._ready, *self._last_tries]
        self._ready.clear()
        self._last_tries.clear()
        return jobs

    def _free(self) -> int:
        return self._concurrency - len(self.running) - len(self._ready)
