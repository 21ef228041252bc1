"""Share groups on one partition of one broker, beside Apache Kafka.

Backlogs are acknowledged by confluent-kafka's share consumer; the fourth counts, without the time
of Java's compiler. The workers of the other rows are `pabal.Queue`.
"""

import itertools
import math
import queue
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from statistics import median

from confluent_kafka import ShareConsumer

import pabal
from benchmarks.clusters import wait_until
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal, Server, compiler_seconds, cpu_seconds, makers, peak_megabytes
from benchmarks.wire import Connection, record_batch
from support.propagation import await_applied_at

VALUE = b"x" * 100
FETCH_SIZES = (500, 10)  # Records of a fetch, and of a batch. The first is the clients' default.
RECORDS, SHORT_RECORDS = 2_000_000, 200_000  # Of a backlog; smaller fetches get as many batches.
WARM_UP_ROUNDS = 3
RELEASES, KILLS, WORKERS = 50, 10, 200
JOBS_PER_WORKER, JOB_SECONDS = 50, 0.2
TIMEOUT = 600
HOLDING_WORKER = """
import sys, pabal
with pabal.Queue(sys.argv[1], sys.argv[2], group=sys.argv[2]) as queue:
    for job in queue:
        print(job.offset, flush=True)
        sys.stdin.read()
"""


class Jobs:
    """A new topic, and a group of the same name that reads it from the start."""

    _numbers = itertools.count()

    def __init__(self, server: Server) -> None:
        self.name = f"jobs-{next(self._numbers)}"
        self.address = f"127.0.0.1:{server.port}"
        self._port = server.port
        with pabal.Admin(self.address) as admin:
            admin.create_topic(self.name)
            admin.alter_configs("group", self.name, {"share.auto.offset.reset": "earliest"})
        await_applied_at(server.port)

    def fill(self, batch_count: int, batch_records: int = 1) -> None:
        """Appends batches."""
        batch = record_batch(batch_records, VALUE)
        with Connection(self._port) as connection:
            for _ in range(batch_count):
                error = connection.produce(self.name, 0, batch)
                assert error == 0, f"Produce answered {error}"

    def worker(self) -> pabal.Queue:
        """Returns a new member of the group."""
        return pabal.Queue(
            self.address, self.name, group=self.name, retry_delay=0, dead_letters=False
        )

    @contextmanager
    def worked_on(self, functions: Sequence[Callable[[pabal.Job], object]]) -> Iterator[None]:
        """Runs a worker for each function."""
        with ExitStack() as stack:
            workers = [stack.enter_context(self.worker()) for _ in functions]
            threads = stack.enter_context(ThreadPoolExecutor(len(workers)))
            loops = list(map(partial(threads.submit, work), workers, functions, strict=False))
            for worker in workers:
                stack.callback(worker.stop)
            yield
        for loop in loops:
            loop.result()


def work(worker: pabal.Queue, function: Callable[[pabal.Job], object]) -> None:
    """Accepts one job after the other, until the worker is stopped."""
    for job in worker:
        function(job)
        job.accept()


def backlog(report: Report, server: Server, batch_count: int, size: int) -> None:
    """Measures the acknowledging of a backlog, from its first batch on."""
    jobs = Jobs(server)
    jobs.fill(1 + batch_count, size)
    settings = {"bootstrap.servers": jobs.address, "group.id": jobs.name, "max.poll.records": size}
    with ShareConsumer(settings | {"log_level": 3}) as consumer:
        consumer.subscribe([jobs.name])
        left = count = (1 + batch_count) * size - len(consumer.poll(TIMEOUT))
        before, began = cpu_seconds(server.pid) - compiler_seconds(server.pid), time.perf_counter()
        while left > 0:
            assert time.perf_counter() < began + TIMEOUT, f"{left} records did not arrive"
            left -= len(consumer.poll(1))
        assert not any(consumer.commit_sync().values())
        seconds = time.perf_counter() - began
        spent = cpu_seconds(server.pid) - compiler_seconds(server.pid) - before
    what = f"{size} records per fetch: acknowledged records"
    report.add(f"{what} per CPU second of the broker", server.name, count / spent, "5 times Kafka")
    report.add(f"{what} per second", server.name, count / seconds)


def hand_overs(jobs: Jobs, give_ups: Sequence[Callable[[], object]]) -> list[float]:
    """The ms from each call until a waiting worker has a job. During the first it still joins."""
    arrivals: queue.SimpleQueue[float] = queue.SimpleQueue()
    taken = []
    with jobs.worked_on([lambda _: arrivals.put(time.perf_counter())]):
        for give_up in give_ups:
            time.sleep(random.uniform(0.01, 0.03))  # Out of step with any timer.
            began = time.perf_counter()
            give_up()
            taken.append((arrivals.get(timeout=TIMEOUT) - began) * 1000)
    return taken[1:]


def releases(server: Server, count: int) -> list[float]:
    """The times for jobs that a worker releases."""
    jobs = Jobs(server)
    jobs.fill(1, 1 + count)
    with jobs.worker() as worker:
        held = worker.poll(TIMEOUT, 1 + count)
        return hand_overs(jobs, [job.release for job in held])


def kills(server: Server, count: int) -> list[float]:
    """The times for jobs whose workers get SIGKILL."""
    jobs = Jobs(server)
    jobs.fill(1 + count)
    command = [sys.executable, "-c", HOLDING_WORKER, jobs.address, jobs.name]
    with ExitStack() as stack:
        workers = []
        for _ in range(1 + count):
            worker = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            workers.append(stack.enter_context(worker))
            stack.callback(worker.kill)
        for worker in workers:
            assert worker.stdout and worker.stdout.readline(), "a worker has failed"
        return hand_overs(jobs, [worker.kill for worker in workers])


def evenness(report: Report, server: Server, worker_count: int, job_seconds: float) -> None:
    """Measures the shares of equally fast workers, for jobs that keep half of them busy."""
    jobs = Jobs(server)
    takers: list[int] = []

    def take(number: int, _job: pabal.Job) -> None:
        takers.append(number)
        time.sleep(job_seconds)

    def send() -> None:
        producer.send(jobs.name, VALUE)
        time.sleep(2 * job_seconds / worker_count)

    with (
        jobs.worked_on([partial(take, number) for number in range(worker_count)]),
        pabal.Producer(jobs.address, linger_ms=0) as producer,
    ):
        deadline = time.perf_counter() + TIMEOUT
        while len(set(takers)) < worker_count:
            assert time.perf_counter() < deadline, "some workers get no job"
            send()
        first, count = len(takers), worker_count * JOBS_PER_WORKER
        for _ in range(count):
            send()
        wait_until(lambda: len(takers) >= first + count, "the jobs are not done")
    counts = Counter(takers[first : first + count])
    shares = [counts[number] for number in range(worker_count)]
    what = f"{worker_count} workers with {JOBS_PER_WORKER} jobs on average"
    report.add(f"{what}: fewest jobs", server.name, min(shares))
    report.add(f"{what}: most jobs", server.name, max(shares))


def memory(report: Report, batch_count: int) -> None:
    """Measures a new server on which a backlog is written and acknowledged."""
    with closing(Pabal()) as server:
        backlog(Report("unused"), server, batch_count, FETCH_SIZES[0])
        what = f"peak memory for a backlog of {batch_count * FETCH_SIZES[0]:,} records, MB"
        report.add(what, server.name, peak_megabytes(server.pid))


def run(options: Options) -> None:
    """Prints the table."""
    record_count = options.records or (SHORT_RECORDS if options.short else RECORDS)
    batch_count = math.ceil(record_count / FETCH_SIZES[0])
    divisor = 10 if options.short else 1
    report = Report("Queues")
    for _ in range(options.runs):
        for make in makers(kafka=options.kafka):
            with closing(make(None)) as server:
                for each in [*[Report("warm-up")] * WARM_UP_ROUNDS, report]:
                    for size in FETCH_SIZES:
                        backlog(each, server, batch_count, size)
                for what, aim, taken in (
                    ("released job", "≤ 5", releases(server, RELEASES // divisor)),
                    ("killed worker's job", "≤ 50", kills(server, KILLS // divisor)),
                ):
                    what_arrives = f"{what} with another worker"
                    report.add(f"{what_arrives}, median ms", server.name, median(taken), aim)
                    report.add(f"{what_arrives}, longest ms", server.name, max(taken))
                evenness(report, server, WORKERS // divisor, options.seconds or JOB_SECONDS)
        for count in (math.ceil(batch_count / 10), batch_count):
            memory(report, count)
    report.print()
