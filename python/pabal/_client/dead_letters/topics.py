"""The topics for dead letters: their names, and the settings with which they keep every letter."""

import shlex
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from pabal import errors
from pabal._base.arguments import topic_name
from pabal._base.notices import log_once
from pabal._client.requests import configs, topics
from pabal._client.requests.client import Client
from pabal._client.requests.topic_policy import create_as_allowed, create_replicated

# Large enough that the topic's max.message.bytes decides, also for a dead letter with its headers.
MAX_RECORD_BYTES = 16 << 20
# The setting of a share group that names its topic.
GROUP_SETTING = "errors.deadletterqueue.topic.name"

_RECEIPTS = ".redriven"
_FOR_BROKERS = "errors.deadletterqueue.group.enable"
_FOREVER = {"retention.ms": "-1", "retention.bytes": "-1"}


def of_group(group: str) -> str:
    """Return the default topic of a service or a queue. Brokers insist on its prefix."""
    try:
        return topic_name(f"dlq.{group}")
    except errors.InvalidTopicError as error:
        raise ValueError(f'{error}; name a topic, as in dead_letters="dlq.jobs"') from None


def of_application(group: str) -> str:
    """Return the default topic of a program or a connector, whose topics share a prefix."""
    return topic_name(f"{group}-dead-letters")


def has_default_name(name: str) -> bool:
    """Return whether `of_group` or `of_application` gives this name to some group."""
    is_of_group = name.startswith("dlq.") and not name.endswith(_RECEIPTS)
    return is_of_group or name.endswith("-dead-letters")


def redrive_command(group: str, name: str) -> str:
    """Return the command that sends a group's letters in a topic back."""
    is_default = name in (f"dlq.{group}", f"{group}-dead-letters")
    option = [] if is_default else ["--dead-letters", name]
    return shlex.join(["pabal", "group", "redrive", group or "GROUP", *option])


def of_receipts(name: str) -> str:
    """Return the topic that says which letters of this one were sent back."""
    return name + _RECEIPTS


def with_letters(name: str) -> set[str]:
    """Return a topic's name, and for one of receipts also that of their dead letters.

    Links and backups choose a topic by either. Without the receipts, a redrive in the other cluster
    would send every letter again.
    """
    return {name, name.removesuffix(_RECEIPTS)}


def exists(client: Client, name: str) -> bool:
    """Return whether there is such a topic."""
    return bool(topics.describe_each(client, [name]).all(errors.UnknownTopicOrPartitionError))


def create(
    client: Client, name: str, config: Mapping[str, object], replicas: int | None = None
) -> None:
    """Create a topic of one partition, unless another client is faster."""

    def attempt(count: int, allowed: Mapping[str, object]) -> None:
        topics.create(client, name, 1, count, {key: str(one) for key, one in allowed.items()})

    def with_replicas(count: int) -> None:
        create_as_allowed(partial(attempt, count), name, config)

    try:
        create_replicated(with_replicas) if replicas is None else with_replicas(replicas)
    except errors.TopicAlreadyExistsError:
        topics.await_creation(client, name)


def prepare(
    client: Client, name: str, *, for_brokers: bool = False, replicas: int | None = None
) -> None:
    """Create a topic for dead letters, or keep the letters of an existing one from expiring.

    A retention that was set on the topic itself stays. With ``for_brokers``, the brokers may write
    to it too, as they do for a job that crashes its workers.

    Raises
    ------
    pabal.errors.InvalidConfigError
        If the topic cannot take letters.
    pabal.errors.TopicAuthorizationFailedError
        If the user may not see whether it exists.
    """
    needed = {_FOR_BROKERS: "true"} if for_brokers else {}
    is_missing = not exists(client, name)
    try:
        if is_missing:
            config = {"cleanup.policy": "delete", "max.message.bytes": MAX_RECORD_BYTES}
            create(client, name, {**config, **_FOREVER, **needed}, replicas)
        else:
            _adjust(client, name, needed)
    except (errors.TopicAuthorizationFailedError, errors.PolicyViolationError) as error:
        action = "create" if is_missing else "configure"
        raise errors.InvalidConfigError(
            f"cannot {action} the topic {name} for dead letters: {error}"
        ) from error


def _adjust(client: Client, name: str, needed: Mapping[str, str]) -> None:
    entries = {}
    # Then a user with more rights has created it, or another client just now.
    with suppress(errors.TopicAuthorizationFailedError, errors.UnknownTopicOrPartitionError):
        entries = configs.describe(client, "topic", name, [*_FOREVER, *needed], synonyms=False)
    wanted = {**_FOREVER, **needed}
    differing = {key: one.source for key, one in entries.items() if one.value != wanted[key]}
    if differing.keys() & needed.keys():
        configs.alter(client, "topic", name, needed)
    if inherited := [key for key in _FOREVER if differing.get(key, "topic") != "topic"]:
        try:
            configs.alter(client, "topic", name, {key: _FOREVER[key] for key in inherited})
        except (errors.TopicAuthorizationFailedError, errors.PolicyViolationError) as error:
            log_once(f"the dead letters in {name} expire until it has {inherited[0]}=-1: {error}")
