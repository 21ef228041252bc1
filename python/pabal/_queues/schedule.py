"""How many jobs a run takes, and when each begins.

A job that kills its worker costs every job that the worker holds a try. Each of them is a suspect
afterwards. So a worker holds no other job during a suspect's last three tries: it gives back what
came too early, and takes one job at a time for a while. Apache Kafka would count that as a try, so
there a suspect's last try waits in the worker, and jobs are taken one by one while the next might
be such a try. A job that has only failed is no suspect, and holds up no other.

A fetch costs more than a quick function, so such a run takes a few milliseconds of work ahead. The
pace since the last fetch tells how much that is. Jobs that then wait behind a slow one go back.
Each worker takes them one after another in its `Turn`, without the run's lock.
"""

from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from pabal._queues.held_jobs import HeldJobs
from pabal._queues.job import Job

_AHEAD_SECONDS = 0.01  # Of work.
_STALL_SECONDS = 0.05
_GROWTH = 4  # Jobs ahead for each that has ended. A few quick ones say little about the next.
_MOST_AHEAD = 1000  # The workers of a partition share 2,000 locks.
_SAFE_TRIES = 3  # The first try, one beside other suspects, and a last one alone.
_LONE_TRIES = 3  # Some are spare, since a crash also costs the jobs of a fetch that is under way.
_LONE_FETCHES = 16  # After such a try. The leaders' other partitions may have their turns first.


class Turn:
    """The jobs that one worker runs in a row."""

    def __init__(self, job: Job) -> None:
        self.job: Job | None = job  # None between two jobs.
        self.is_over = False  # No further job begins.

    def end_at(self, job: Job) -> bool:
        """Let no further job begin, and return whether this one is the last.

        The worker clears `job` before it reads `is_over`, so one of the two sees the other's step.
        """
        self.is_over = True
        return self.job is job


class Schedule:
    """The jobs of one run. The caller keeps other threads out.

    Attributes
    ----------
    running : set of Turn
        Those that have begun, and have neither ended nor exceeded a job's time.
    ready : deque of Job
        Those that may begin. A worker whose turn goes on takes the first one at any time.
    """

    def __init__(self, jobs: HeldJobs, concurrency: int) -> None:
        self.running: set[Turn] = set()
        self.ready: deque[Job] = deque()
        self._jobs = jobs
        self._concurrency = concurrency
        self._last_tries: deque[Job] = deque()  # They wait for their turn.
        self._alone: Turn | None = None
        self._lone_fetches = 0  # So many more take one job, and only while the worker has none.
        self._is_wary = True
        self._is_wound_down = False
        self._gives_back = False  # Whether a job that has not begun can go back without harm.
        self._are_first_tries = False  # The jobs of the last fetch.
        self._fetched_at = 0.0
        self._paced_from: float | None = None  # None while nothing runs because of a fetch.
        self._held_count = 0  # The jobs since then, whether they have ended or not.

    def begin_fetch(self, now: float) -> int:
        """Return how many jobs to take now; 0 if there is to be no fetch."""
        if self._last_tries or self._alone in self.running or (free := self._free()) <= 0:
            return 0
        if self._lone_fetches:
            return int(free == self._concurrency)
        worked = (now - (self._paced_from or self._fetched_at)) * (len(self.running) + 1)
        growth = _AHEAD_SECONDS / max(worked, _AHEAD_SECONDS / _GROWTH)
        unended_count = self._concurrency - free
        ahead_count = min(int(max(self._held_count - unended_count, 0) * growth), _MOST_AHEAD)
        self._paced_from, self._held_count = now if unended_count else None, unended_count
        if self._is_wary:
            return 1
        return free + ahead_count if self._gives_back and self._are_first_tries else free

    def safe_count(self, jobs: Sequence[Job]) -> int:
        """Return how many of a poll's jobs to keep. Only first tries wait, and beside no others."""
        self._are_first_tries = {job.delivery_count for job in jobs} <= {1}
        self._lone_fetches = max(self._lone_fetches - 1, 0) if jobs else 0
        if self._are_first_tries:
            return len(jobs)
        rules = self._jobs.rules
        if any(job._was_abandoned and rules.tries_after(job) < _LONE_TRIES for job in jobs):
            self._lone_fetches = _LONE_FETCHES
            return int(self._free() == self._concurrency)
        return self._free()

    def add(self, jobs: Sequence[Job], now: float) -> None:
        """Take the result of a poll."""
        rules = self._jobs.rules
        tries_left = {job: rules.tries_after(job) for job in jobs if job._is_suspect}
        # The jobs of a dead worker come back together, so the first one speaks for the others.
        self._is_wary = not jobs or any(count <= 1 for count in tries_left.values())
        self._last_tries += (job for job, count in tries_left.items() if not count)
        self.ready += [job for job in jobs if tries_left.get(job, 1)] if tries_left else jobs
        self._held_count += len(jobs)
        # Only pabal's brokers take an unstarted job back without counting a try.
        is_pabal = bool(jobs) and jobs[0]._was_abandoned is not None
        self._gives_back = is_pabal and (rules.tries or 0) >= _SAFE_TRIES
        self._fetched_at = now

    def stalled(self, now: float) -> list[Job]:
        """Return the jobs that should wait no longer."""
        is_late = now - self._fetched_at >= _STALL_SECONDS
        jobs = _taken(self.ready.pop, -self._free() if is_late else 0)
        self._held_count -= len(jobs)
        return jobs

    def can_begin(self) -> bool:
        """Return whether `begin` may return a turn."""
        if self.ready:
            is_left = self._is_wound_down and self._gives_back
            return len(self.running) < self._concurrency and not is_left
        return bool(self._last_tries) and not self.running

    def begin(self) -> Turn | None:
        """Return a turn that begins with the next job."""
        if jobs := _taken(self.ready.popleft, 1):
            turn = Turn(jobs[0])
        elif self._last_tries and not self.running:
            turn = self._alone = Turn(self._last_tries.popleft())
        else:
            return None
        self.running.add(turn)
        return turn

    def end(self, item: Turn) -> None:
        """Forget a turn."""
        self.running.discard(item)

    def wind_down(self) -> None:
        """Begin only the jobs that could lose a try by being given back."""
        self._is_wound_down = True

    def abandon(self) -> list[Job]:
        """Return the jobs that wait, which will not begin any more."""
        jobs = [*_taken(self.ready.popleft, len(self.ready)), *self._last_tries]
        self._last_tries.clear()
        return jobs

    def _free(self) -> int:
        return self._concurrency - len(self.running) - len(self.ready)


def _taken(pop: Callable[[], Job], most: int) -> list[Job]:
    """Return the jobs that the workers have not taken first."""
    jobs: list[Job] = []
    with suppress(IndexError):
        while len(jobs) < most:
            jobs.append(pop())
    return jobs
