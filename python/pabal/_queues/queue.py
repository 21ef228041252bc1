"""The queue: workers take jobs from the same partitions, one by one."""

from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Self, Unpack

from pabal._base.arguments import Connected, GroupName, TopicName, either
from pabal._base.duration import Duration
from pabal._base.guesses import guiding
from pabal._base.local_clusters import Address
from pabal._host import ending
from pabal._queues.client import BRIEF_END, LONGEST_END, QueueClient
from pabal._queues.job import Job
from pabal._queues.work import POLL_SECONDS, run_in_threads
lazy from pabal._client.settings import QueueArguments

UNDECIDED = "the loop went on without a decision: use `with job:`, or call job.accept()"


@guiding()
class Queue(Connected):
    """A worker in a share group (KIP-932), on pabal or on Apache Kafka 4.2 and later.

    Each record of the topics is a `Job`, which goes to one worker of the group at a time, until one
    accepts it or it has used up its tries. There may be more workers than partitions. Several
    threads may use one queue.

    In a new group, a failed job waits 1, 2, 4 and 8 seconds for its next tries, and then goes to
    the topic ``dlq.GROUP``. The queue refuses to start if its group would skip or drop jobs.

    Parameters
    ----------
    bootstrap_servers : str, list of str or Cluster
        ``host:port`` of some brokers of the cluster.
    *topics : str
        The topics with the jobs.
    group : str
        The share group. Each group gets every job.
    **config
        ``tries``, ``retry_delay``, ``dead_letters``, ``job_timeout``, deserializers and Kafka's
        settings; `pabal.settings.QueueArguments` lists them all.

    Raises
    ------
    TypeError, ValueError
        If a setting is unknown or its value is invalid.
    pabal.errors.InvalidConfigError
        If an argument conflicts with a setting of the group, or the brokers refuse it.
    pabal.errors.GroupAuthorizationFailedError, pabal.errors.TopicAuthorizationFailedError
        If the user may not set up the group, or its topic for dead letters.
    pabal.errors.UnsupportedVersionError
        If the brokers lack a feature, as Apache Kafka 4.4 lacks ``retry_delay``.

    Examples
    --------
    >>> import pabal
    >>> producer.send_many("mails", [b"to ann", b"to bob"]).result()
    2
    >>> with pabal.Queue(cluster.bootstrap_servers, "mails", group="senders", tries=3) as queue:
    ...     queue.run(lambda job: print(job.value), until_empty=True)
    b'to ann'
    b'to bob'
    """

    def __init__(
        self,
        bootstrap_servers: Address,
        *topics: TopicName,
        group: GroupName,
        **config: Unpack[QueueArguments],
    ) -> None:
        self._client = QueueClient(bootstrap_servers, topics, group=group, **config)
        try:
            self._client.start()
        except BaseException:
            self._client.close(BRIEF_END)
            raise

    def __iter__(self) -> Iterator[Job]:
        """Yield jobs one by one, until the queue is stopped or closed.

        A job that is undecided when the loop asks for the next one is released. Leaving the loop
        decides nothing, so that ``next(iter(queue))`` returns a job that is still held.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders") as queue:
        ...     for job in queue:
        ...         with job:
        ...             print(job.value)
        ...         queue.stop()
        b'to ann'
        """
        self._client.check_open()
        while not self._client.is_stopped:
            for job in self._client.poll_one(POLL_SECONDS):
                yield job
                self._client.jobs.take_back(job, UNDECIDED)

    def poll(
        self, timeout: Duration = POLL_SECONDS, max_records: int = 10, *, limit: int | None = None
    ) -> list[Job]:
        """Return the next jobs, or an empty list if none arrive within ``timeout``.

        The queue holds each job until it is decided or ``job_timeout`` has passed, also across
        further polls. Set ``limit`` (or ``max_records``) to what you can finish in that time.

        Raises
        ------
        pabal.errors.KafkaError
            If the group cannot be joined, a topic cannot be read, or a dead letter cannot be
            written. Outages are retried, with a warning of the logger ``pabal``.

        Examples
        --------
        >>> producer.send_many("mails", [b"to ann", b"to bob"]).result()
        2
        >>> with cluster.queue("mails", group="senders", retry_delay=0) as queue:
        ...     first, second = queue.poll(timeout=10)
        ...     first.accept()
        ...     second.release()
        ...     [(job.value, job.delivery_count) for job in queue.poll(timeout=10)]
        [(b'to bob', 2)]
        """
        self._client.check_open()
        return self._client.poll(timeout, either(10, limit=limit, max_records=max_records))

    def run(
        self, function: Callable[[Job], object], *, concurrency: int = 1, until_empty: bool = False
    ) -> None:
        """Call ``function(job)`` within ``with job:`` for each job, on threads.

        It returns after `stop` or SIGTERM, and raises `KeyboardInterrupt` after Ctrl-C, in each
        case when the running jobs have ended. A second signal does not wait for them.

        Parameters
        ----------
        function : callable
            If the function returns, the job is accepted once the records that it has sent are
            delivered. If it raises an exception, the job is released. The function may also accept,
            release or reject the job itself. A thread that exceeds ``job_timeout`` keeps running,
            but no longer counts towards ``concurrency``.
        concurrency : int
            How many jobs run at a time. The queue also fetches those that it can finish within
            10 ms. A job's last tries run alone if its previous try may have crashed a worker.
        until_empty : bool
            Whether to return when the group has finished every job, including those that other
            workers hold and those that wait for their ``retry_delay``.

        Examples
        --------
        >>> producer.send_many("numbers", [b"1", b"2", b"3"]).result()
        3
        >>> seen = []
        >>> with cluster.queue("numbers", group="adders", value_deserializer=int) as queue:
        ...     queue.run(lambda job: seen.append(job.value), concurrency=16, until_empty=True)
        >>> sum(seen)
        6
        """
        run_in_threads(self._client, function, concurrency, until_empty)

    @property
    def is_stopped(self) -> bool:
        """Whether the queue was stopped or closed, after which `poll` returns nothing, at once."""
        return self._client.is_stopped

    def stop(self) -> None:
        """Stop taking jobs permanently, which ends loops and `run`. Signal handlers may call it."""
        self._client.is_stopped = True

    def flush(self, timeout: Duration | None = None) -> bool:
        """Wait for the brokers' answers to all decisions, and return whether they all took effect.

        The result covers the decisions since the last flush. One fails if the job's lock has ended,
        as after a change of leader. The result is also False if an answer was lost, although that
        decision may have taken effect. Both are logged, and another worker may run the job again.

        Raises
        ------
        TimeoutError
            If the answers take longer than ``timeout``, by default ``default_api_timeout_ms``.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders") as queue:
        ...     queue.poll(timeout=10)[0].accept()
        ...     queue.flush()
        True
        """
        return self._client.flush(timeout)

    def metrics(self) -> dict[str, float]:
        """Return how this worker's tries have ended, and how many jobs it holds.

        ``accepted``, ``released``, ``rejected`` and ``refused`` (decisions that came too late) each
        have a ``_total`` and a recent rate ``_per_second``. The others are ``held_jobs``,
        ``errors_total`` and ``reconnections_total``.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders") as queue:
        ...     queue.poll(timeout=10)[0].accept()
        ...     queue.metrics()["accepted_total"]
        1
        """
        return self._client.metrics()

    def redrive(self, *, all_groups: bool = False) -> int:
        """Send the group's dead letters back to their topics, each once, and return how many.

        See `pabal.Group.redrive`, which also explains ``all_groups``.

        Examples
        --------
        >>> _ = producer.send("mails", b"to ann").result()
        >>> with cluster.queue("mails", group="senders") as queue:
        ...     queue.poll(timeout=10)[0].reject("no such address")
        ...     queue.redrive(), queue.redrive()
        (1, 0)
        """
        return self._client.redrive(all_groups=all_groups)

    def close(self, timeout: Duration = LONGEST_END) -> None:
        """Send the remaining decisions, release undecided jobs, and leave the group.

        It waits for the brokers for ``timeout`` seconds at most. Closing it again has no effect.
        """
        self._client.close(timeout)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            self.close()
            return
        with ending.noted_in(error, "closing the queue"):
            self.close(ending.limit_after(error))

    def __repr__(self) -> str:
        return self._client.describe("pabal.Queue")
