"""What queues add to the dead letters of services: brokers write some of them (KIP-1191)."""

from collections.abc import Sequence

from pabal import errors
from pabal._client.dead_letters import topics
from pabal._client.dead_letters.headers import Origin
from pabal._client.dead_letters.writer import LetterWriter
from pabal._client.requests import configs
from pabal._core import Sends
from pabal._queues.features import check_share_version
from pabal._queues.job import Job
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients

_PREFIX = "errors.deadletterqueue.topic.name.prefix"
_WAIT_SECONDS = 1.0
_NO_CONTENT = (None, None, ())


def check_brokers(clients: Clients) -> None:
    """Raise an error if the brokers have no dead letters."""
    check_share_version(clients, "dead letters", 2, "4.4")


def prepare_topic(clients: Clients, name: str, *, is_in_use: bool) -> None:
    """Raise an error unless the topic can take the letters of workers and brokers."""
    _check_prefix(clients, name)
    try:
        topics.prepare(client_of(clients.admin).patient(clients.timeout), name, for_brokers=True)
    except errors.TopicAuthorizationFailedError:
        if not is_in_use:  # Otherwise a user with more rights has set the group up.
            raise


def _check_prefix(clients: Clients, name: str) -> None:
    """Brokers take any name as a setting, but drop the letters for a topic without their prefix."""
    broker = clients.admin.describe_cluster().brokers[0].id
    client = client_of(clients.admin).patient(clients.timeout)
    try:
        prefix = configs.describe(client, "broker", str(broker), [_PREFIX])[_PREFIX].value or ""
    except errors.ClusterAuthorizationFailedError:
        return
    if not name.startswith(prefix):
        raise errors.InvalidConfigError(
            f"the topic for dead letters must begin with {prefix!r}, the brokers' {_PREFIX}: "
            f'use a name such as dead_letters="{prefix}{name}"'
        )


def write(
    writer: LetterWriter, letters: Sequence[tuple[Job, str]], *, copies: bool
) -> list[Exception | None]:
    """Write a letter for each job and reason, and return the error of each that failed.

    With ``copies``, a letter has the key, the value and the headers of its job.
    """
    try:
        writer.prepare()  # If the topic was deleted meanwhile, the brokers would drop the jobs.
    except Exception as error:
        return [error] * len(letters)
    sent: list[Sends | Exception] = []
    for job, reason in letters:
        origin = Origin(job.topic, job.partition, job.offset)
        content = (job._sent_key, job._sent_value, job._sent_headers) if copies else _NO_CONTENT
        try:
            sent.append(writer.send(origin, content, job.delivery_count, reason))
        except Exception as error:
            sent.append(error)
    return [one if isinstance(one, Exception) else _error_of(one) for one in sent]


def _error_of(sends: Sends) -> Exception | None:
    while not sends.wait(_WAIT_SECONDS):
        pass  # The producer's delivery_timeout_ms ends it.
    return sends.take_error()


def stop_after(error: Exception, job: Job, topic: str) -> errors.KafkaError | None:
    """Return why the queue has to stop, or None if the brokers can write the letter instead."""
    if not isinstance(error, errors.MessageTooLargeError | errors.InvalidConfigError):
        return None
    way_out = f"; raise max.message.bytes of {topic}"
    return type(error)(
        f"the queue stops, because {job._name()} cannot become a dead letter: {error}"
        + (way_out if isinstance(error, errors.MessageTooLargeError) else "")
    )
