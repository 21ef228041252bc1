"""Creates a topic that may exist already."""

import logging
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from pabal import errors
from pabal._base.notices import warn
from pabal._base.plurals import counted
from pabal._client.requests import topic_notices, topics
from pabal._client.requests.client import Client
from pabal._client.requests.sending import attempts
from pabal._protocol.partitions import TopicDescription
from pabal._protocol.properties import check_expiry, list_items
lazy from pabal._client.requests import configs, own_topics

__all__ = ["check_keeps", "check_retention", "create", "keeping_less"]

_POLICY = "cleanup.policy"
# The limits that apply with each cleanup policy. A higher value keeps more, and -1 keeps all.
_LIMITS = {
    "delete": ("retention.ms", "retention.bytes"),
    "compact": ("min.compaction.lag.ms", "delete.retention.ms"),
}

_log = logging.getLogger("pabal")


def create(
    client: Client,
    name: str,
    partitions: int,
    replication_factor: int,
    config: Mapping[str, str],
    *,
    replicas: Sequence[Sequence[int]] = (),
    validate_only: bool = False,
    exist_ok: bool = False,
    replace: bool = False,
    force: bool = False,
) -> str:
    """Like `topics.create`, but an existing topic may be kept, or be deleted first."""
    if replace and (exist_ok or validate_only):
        raise TypeError("replace=True cannot be combined with exist_ok or dry_run")
    new = partial(
        topics.create,
        client,
        partitions=partitions,
        replication_factor=replication_factor,
        config=config,
        replicas=replicas,
    )
    try:
        return new(name, validate_only=validate_only)
    except errors.TopicAlreadyExistsError as error:
        if not (exist_ok or replace):
            hint = "exist_ok=True keeps it, and replace=True deletes it first"
            raise type(error)(f"{str(error).rstrip('.')}; {hint}") from None
    except errors.TopicAuthorizationFailedError:
        # A user who may not create topics can still use one that exists.
        if not (exist_ok and topics.describe_each(client, [name]).found):
            raise
    if exist_ok:
        return _accept(client, name, partitions, replication_factor, config, replicas)
    own_topics.guard(client, "replace", [name], force)
    # The arguments are validated before the old topic is deleted, so that a mistake in them loses
    # no records. Brokers validate only a topic that does not exist yet, hence the other name.
    with suppress(errors.TopicAuthorizationFailedError, errors.TopicAlreadyExistsError):
        new(f"{name[:240]}-new", validate_only=True)
    for _ in attempts(client):
        old = topics.describe_each(client, [name]).found.get(name)
        with suppress(errors.UnknownTopicOrPartitionError):
            topics.delete(client, name)
        for _ in attempts(client):
            now = topics.describe_each(client, [name]).found.get(name)
            if not old or not now or now.id != old.id:
                break
        # A running producer brings the topic back when it asks for metadata.
        with suppress(errors.TopicAlreadyExistsError):
            return new(name)
    return new(name)


def check_retention(
    client: Client, name: str, config: Mapping[str, str], *, exist_ok: bool
) -> None:
    """Refuse the argument ``retention`` if the topic's cleanup policy would ignore it."""
    policy = config.get(_POLICY)
    if policy is None and exist_ok:
        policy = topic_notices.described(client, _POLICY, topic=name)
    check_expiry(topic_notices.described(client, f"log.{_POLICY}") if policy is None else policy)


def check_keeps(
    client: Client, topic: TopicDescription, replication_factor: int, config: Mapping[str, str]
) -> Mapping[str, str]:
    """Refuse an existing topic that keeps less than the arguments ask for; return its settings."""
    try:
        actual = configs.values(client, "topic", [topic.name]).one() if config else {}
    except errors.TopicAuthorizationFailedError as error:
        _log.info("topic %s exists, and its settings cannot be compared: %s", topic.name, error)
        actual = dict(config)
    less = [f"{one}={actual[one]}, not {config[one]}" for one in keeping_less(actual, config)]
    if (count := min(len(one.replicas) for one in topic.partitions)) < replication_factor:
        less.append(f"{counted(count, 'replica')}, not {replication_factor}")
    if less:
        raise errors.TopicAlreadyExistsError(
            f"topic {topic.name} exists, but keeps less than you ask for: it has "
            f"{'; '.join(less)}. Change the topic, or ask for what it has"
        )
    return actual


def keeping_less(actual: Mapping[str, str], wanted: Mapping[str, str]) -> Iterator[str]:
    """Yield the wanted settings under which a topic would keep more than it does."""
    policies = set(list_items(actual.get(_POLICY, "")))
    unwanted = policies - set(list_items(wanted[_POLICY])) if _POLICY in wanted else set()
    has_limit = any(_amount(actual.get(one, "-1")) < math.inf for one in _LIMITS["delete"])
    if "compact" in unwanted or ("delete" in unwanted and has_limit):
        yield _POLICY
    limits = [one for policy in sorted(policies - unwanted) for one in _LIMITS.get(policy, ())]
    for name in (*limits, "min.insync.replicas"):
        if name in wanted and name in actual and _amount(actual[name]) < _amount(wanted[name]):
            yield name


def _amount(limit: str) -> float:
    return int(limit) if limit.strip().isdecimal() and int(limit) < 2**63 - 1 else math.inf


def _accept(
    client: Client,
    name: str,
    partitions: int,
    replication_factor: int,
    config: Mapping[str, str],
    replicas: Sequence[Sequence[int]],
) -> str:
    """Return the id of the existing topic, after comparing it with the arguments.

    It is an error if it has too few partitions, or keeps less. Other differences only get a
    warning, because a later step of the same script may have caused them in an earlier run.
    """
    for _ in attempts(client):  # Another client may have created it a moment ago.
        if topics.describe_each(client, [name]).found:
            break
    topic = topics.describe(client, name)
    placed = [list(one.replicas) for one in topic.partitions]
    wanted = len(replicas) or partitions
    size = f"{counted(len(placed), 'partition')}, not {wanted}"
    if len(placed) < wanted:
        raise errors.TopicAlreadyExistsError(
            f"topic {name} exists with {size}: add partitions to it, or pass replace=True to "
            "delete it first"
        )
    differences = [size] if wanted not in (-1, len(placed)) else []
    if replication_factor not in (-1, len(placed[0])):
        differences.append(f"{counted(len(placed[0]), 'replica')}, not {replication_factor}")
    if placed[: len(replicas)] != [list(one) for one in replicas]:
        differences.append(f"the replicas {placed}")
    actual = check_keeps(
        client, topic, len(replicas[0]) if replicas else replication_factor, config
    )
    topic_notices.log_unused_retention(name, config, actual)
    differences += [
        f"{setting}={actual.get(setting)}, not {value}"
        for setting, value in config.items()
        if actual.get(setting, "").replace(" ", "") != value.replace(" ", "")
    ]
    if differences:
        warn(f"topic {name} exists and stays as it is, with {'; '.join(differences)}")
    return topic.id
