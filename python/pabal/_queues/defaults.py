"""The settings that a queue gives its group unless an argument or the group says otherwise.

With Kafka's own defaults, a group skips the jobs before its first worker, runs aborted ones, uses
up all tries in a short outage, and then drops the jobs. The group's ``pabal.queue.defaults`` lists
what it got, as ``NAME=VALUE,...``, so that an argument can replace a default without a conflict.
"""

import logging
from collections.abc import Collection, Mapping
from contextlib import suppress

from pabal import errors
from pabal._client.dead_letters.topics import of_group as letter_topic_of
from pabal._protocol.descriptions import ConfigEntry
from pabal._queues import dead_letters
from pabal._queues.setting_names import (
    COPIES,
    DEAD_LETTER_TOPIC,
    DEFAULTS,
    DELAY,
    ISOLATION,
    START,
    is_pabals,
)
from pabal.admin._internal_topics.clients import Clients

# Without these, a group skips jobs or runs aborted ones, also if a reset or another client made it.
_FOR_ALL_GROUPS = {START: "earliest", ISOLATION: "read_committed"}
# This would change the work of a group that exists. The delay grows from a second to a minute.
_FOR_NEW_GROUPS = {DELAY: "exponential"}
# What a group does without a default, and the argument that accepts it.
_RISKS = {
    START: ("skip the jobs that wait for it", 'auto_offset_reset="latest"'),
    ISOLATION: ("run the jobs of aborted transactions", 'isolation_level="read_uncommitted"'),
    DELAY: ("retry failed jobs at once", "retry_delay=0"),
}
# The listing without any default. Unlike an empty value, it shows that a queue has set the group
# up.
_NOTHING = "nothing"

_log = logging.getLogger("pabal")


def names_in(entries: Mapping[str, ConfigEntry]) -> set[str]:
    """Return the settings of a group that still have the value of a default."""
    listed = (entries[DEFAULTS].value or "").split(",") if DEFAULTS in entries else []
    return {name for name, entry in entries.items() if f"{name}={entry.value}" in listed}


def listing(values: Mapping[str, str]) -> str:
    """Return ``pabal.queue.defaults`` for these defaults."""
    listed = sorted(values.keys() - {COPIES})
    return ",".join(f"{name}={values[name]}" for name in listed) or _NOTHING


def of_group(group: str, *, has_dead_letters: bool) -> dict[str, str]:
    """Return the settings that a queue without arguments gives a new group on pabal's brokers."""
    values = _FOR_ALL_GROUPS | _FOR_NEW_GROUPS
    if has_dead_letters:
        with suppress(ValueError):  # The group's name is not valid in the name of a topic.
            values |= {DEAD_LETTER_TOPIC: letter_topic_of(group), COPIES: "true"}
    return {**values, DEFAULTS: listing(values)}


def give(
    clients: Clients,
    group: str,
    topics: Collection[str],
    chosen: Collection[str],
    known: Mapping[str, ConfigEntry] | None,
    *,
    is_new: bool,
    is_mixed: bool,
) -> dict[str, str]:
    """Give a group the defaults for what is neither ``chosen`` nor set.

    ``known`` has the group's settings, if they have just been read and not changed.

    It returns all that is set and not ``chosen``, also by a worker that starts at the same time.
    While some nodes run Kafka, the group gets only Kafka's settings. It raises an error if the
    group would skip, drop or run the wrong jobs, because a default cannot be stored.
    """

    def describe(known: Mapping[str, ConfigEntry] | None = None) -> dict[str, ConfigEntry]:
        found = known or clients.admin.describe_configs("group", group)
        return {name: found[name] for name in found if not (is_mixed and is_pabals(name))}

    def is_free(name: str) -> bool:
        return name not in chosen and (name not in entries or entries[name].source != "group")

    entries = describe(known)
    wanted = dict(_FOR_ALL_GROUPS)
    if is_free(DEAD_LETTER_TOPIC):
        wanted |= {DEAD_LETTER_TOPIC: _prepared_topic(clients, group, topics), COPIES: "true"}
        entries = describe()  # Another worker may have set the group up meanwhile.
    elif DEAD_LETTER_TOPIC in entries and entries[DEAD_LETTER_TOPIC].value:
        wanted[COPIES] = "true"
    if is_new and not (DEFAULTS in entries and entries[DEFAULTS].value):
        wanted |= _FOR_NEW_GROUPS
        if is_free(DELAY) and DELAY not in entries:
            _log.warning(
                "the new group %s retries failed jobs at once, without a delay: only pabal's "
                "brokers have delays; retry_delay=0 accepts that",
                group,
            )
    values = {name: one for name, one in wanted.items() if name in entries and is_free(name)}
    if DEFAULTS in entries and (DELAY in wanted or values.keys() & {ISOLATION, DEAD_LETTER_TOPIC}):
        earlier = {name: entries[name].value or "" for name in names_in(entries)}
        # Another start position comes too late once the group has begun, so it is a conflict.
        values[DEFAULTS] = listing(earlier | {key: values[key] for key in values.keys() - {START}})
    try:
        if values:
            clients.admin.alter_configs("group", group, values)
    except errors.GroupAuthorizationFailedError as error:
        check_waived(group, values, error)
        values = {}
    found = (name for name in entries if name not in chosen and not is_free(name))
    return {name: entries[name].value or "" for name in found} | values


def check_waived(group: str, lacking: Collection[str], error: errors.KafkaError) -> None:
    """Refuse a worker that may not store these defaults, if jobs would be at risk without them."""
    if risks := [risk for name, risk in _RISKS.items() if name in lacking]:
        harms, waivers = zip(*risks, strict=True)
        raise type(error)(
            f"group {group} would {', and '.join(harms)}: {error}; grant that right, or start the "
            f"group's first worker as a user who has it. To accept that, pass {', '.join(waivers)}"
        ) from None


def dropping(group: str, error: Exception) -> Exception:
    """Return the error for a worker that cannot give its group dead letters."""
    return type(error)(
        f"group {group} would drop the jobs that keep failing: {error}. To accept that, pass "
        "dead_letters=False"
    )


def _prepared_topic(clients: Clients, group: str, topics: Collection[str]) -> str:
    try:
        dead_letters.check_brokers(clients)
        if (topic := letter_topic_of(group)) in topics:
            raise ValueError(f"{topic} is one of its own topics; name another with dead_letters=")
        # A user who cannot set the group up leaves no topic behind.
        clients.admin.alter_configs("group", group, {DEAD_LETTER_TOPIC: topic}, dry_run=True)
        dead_letters.prepare_topic(clients, topic, is_in_use=False)
    except (errors.KafkaError, ValueError) as error:
        if isinstance(error, errors.RetriableError):
            raise
        raise dropping(group, error) from None
    return topic
