"""How many jobs a run takes, and when each begins.

A job that kills its worker costs every job that the worker holds a try. Each of them is a suspect
afterwards. So a suspect's last try runs alone, and jobs are taken one by one while the next might
be such a try. A job that has only failed is no suspect, and holds up no other.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence

from pabal.queues.held_jobs import HeldJobs
from pabal.queues.job import Job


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
        self._last_tries: deque[Job] = deque()  # They wait for their turn.
        self._alone: Job | None = None
        self._is_wary = True

    def wanted_count(self) -> int:
        """Return how many jobs to take now."""
        if self._last_tries or self._alone in self.running:
            return 0
        free = self._concurrency - len(self.running)
        return min(free, 1) if self._is_wary else free

    def add(self, jobs: Sequence[Job]) -> list[Job]:
        """Take the result of a poll, and return the jobs that begin at once."""
        # The jobs of a dead worker come back together, so the first one speaks for the others.
        self._is_wary = not jobs or any(
            job._is_suspect and self._jobs.rules.tries_after(job) <= 1 for job in jobs
        )
        begun = []
        for job in jobs:
            if not job._is_suspect or self._jobs.rules.tries_after(job):
                begun.append(job)
            else:
                self._jobs.pause(job)
                self._last_tries.append(job)
        self.running.update(begun)
        return begun + self._next_alone()

    def end(self, job: Job) -> list[Job]:
        """Forget a job, and return those that begin in its place."""
        self.running.discard(job)
        return self._next_alone()

    def abandon(self) -> list[Job]:
        """Return the jobs that wait, which will not begin any more."""
        jobs = list(self._last_tries)
        self._last_tries.clear()
        return jobs

    def _next_alone(self) -> list[Job]:
        if self.running or not self._last_tries:
            return []
        self._alone = self._last_tries.popleft()
        self.running.add(self._alone)
        return [self._alone]
