"""The growing delay and the dead letters that a new group gets unless it asks otherwise.

With Kafka's own defaults, a short outage of a service uses up all tries at once, and the jobs are
dropped. The group's ``pabal.queue.defaults`` lists what it got, as ``NAME=VALUE,...``, so that an
argument can replace a default without a conflict.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Mapping
from contextlib import suppress

from pabal import errors
from pabal.descriptions import ConfigEntry
from pabal.internal_topics.clients import Clients
from pabal.queues import dead_letters
from pabal.queues.setting_names import COPIES, DEAD_LETTER_TOPIC, DEFAULTS, DELAY, START, is_pabals

_GROWING = "exponential"  # From a second to a minute, unless the group has other limits.
# The listing without any default. Unlike an empty value, it shows that a queue has set the group
# up.
_NOTHING = "nothing"
_NO_DELAY = "retries failed jobs at once, without a delay"
_NO_LETTERS = "has no dead letters, so it drops the jobs that keep failing"

_log = logging.getLogger("pabal")


def names_in(entries: Mapping[str, ConfigEntry]) -> set[str]:
    """Return the settings of a group that still have the value of a default."""
    listed = (entries[DEFAULTS].value or "").split(",") if DEFAULTS in entries else []
    return {name for name, entry in entries.items() if f"{name}={entry.value}" in listed}


def listing(values: Mapping[str, str]) -> str:
    """Return ``pabal.queue.defaults`` for these defaults."""
    return ",".join(f"{name}={value}" for name, value in sorted(values.items())) or _NOTHING


def of_group(group: str, *, has_dead_letters: bool) -> dict[str, str]:
    """Return the settings that a queue without arguments gives a new group on pabal's brokers."""
    values = {START: "earliest", DELAY: _GROWING}
    if has_dead_letters:
        with suppress(ValueError):  # The group's name is not valid in the name of a topic.
            values[DEAD_LETTER_TOPIC] = dead_letters.topic_of(group)
    copies = {COPIES: "true"} if DEAD_LETTER_TOPIC in values else {}
    return {**values, **copies, DEFAULTS: listing(values)}


def give(
    clients: Clients,
    group: str,
    topics: Collection[str],
    chosen: Collection[str],
    *,
    is_mixed: bool = False,
) -> dict[str, str]:
    """Give a new group the defaults for what is not ``chosen``, and return the changed settings.

    A default that the brokers or the user's rights do not allow is left out with a warning.
    While some nodes run Kafka, the group gets only Kafka's settings.
    """

    def describe() -> dict[str, ConfigEntry]:
        found = clients.admin.describe_configs("group", group)
        return {name: found[name] for name in found if not (is_mixed and is_pabals(name))}

    entries = describe()
    if DEFAULTS in entries and entries[DEFAULTS].value:
        return {}
    lacks = {DELAY: _NO_DELAY, DEAD_LETTER_TOPIC: _NO_LETTERS}
    lacks = {
        name: lack for name, lack in lacks.items() if name not in chosen and _is_free(entries, name)
    }
    try:
        values = _possible(clients, group, topics, entries, lacks)
        if DEAD_LETTER_TOPIC in values:  # Another worker may have set the group up meanwhile.
            entries = describe()
            values = {name: value for name, value in values.items() if _is_free(entries, name)}
        if DEFAULTS in entries and _is_free(entries, DEFAULTS):
            values[DEFAULTS] = listing(values)
        if DEAD_LETTER_TOPIC in values and _is_free(entries, COPIES):
            values[COPIES] = "true"
        if values:
            clients.admin.alter_configs("group", group, values)
    except errors.GroupAuthorizationFailedError as error:
        if lacks:
            _log.warning("the new group %s %s: %s", group, ", and ".join(lacks.values()), error)
        return {}
    return values


def _is_free(entries: Mapping[str, ConfigEntry], name: str) -> bool:
    return name not in entries or entries[name].source != "group"


def _possible(
    clients: Clients,
    group: str,
    topics: Collection[str],
    entries: Mapping[str, ConfigEntry],
    wanted: Collection[str],
) -> dict[str, str]:
    values = {}
    if DELAY in wanted and DELAY in entries:
        values[DELAY] = _GROWING
    elif DELAY in wanted:
        _log.warning(
            "the new group %s %s: only pabal's brokers have delays; retry_delay=0 accepts that",
            *(group, _NO_DELAY),
        )
    if DEAD_LETTER_TOPIC in wanted:
        try:
            values[DEAD_LETTER_TOPIC] = _prepared_topic(clients, group, topics)
        except errors.GroupAuthorizationFailedError:
            raise
        except (errors.KafkaError, ValueError) as error:
            if isinstance(error, errors.RetriableError):
                raise
            _log.warning("the new group %s %s: %s", group, _NO_LETTERS, error)
    return values


def _prepared_topic(clients: Clients, group: str, topics: Collection[str]) -> str:
    dead_letters.check_brokers(clients)
    if (topic := dead_letters.topic_of(group)) in topics:
        raise ValueError(f"{topic} is one of its own topics; name another with dead_letters=")
    # A user who cannot set the group up leaves no topic behind.
    clients.admin.alter_configs("group", group, {DEAD_LETTER_TOPIC: topic}, dry_run=True)
    dead_letters.prepare_topic(clients, topic)
    return topic
