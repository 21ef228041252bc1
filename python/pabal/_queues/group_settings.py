"""The settings that all workers of a share group have in common, which the brokers keep.

A queue adds the ones that the group lacks. It never changes one that was set, because two versions
of a program would then overrule each other at each start. The exceptions are the defaults that it
gives a group, which nobody has chosen.
"""

import logging
import shlex
from collections.abc import Collection, Mapping
from contextlib import closing, suppress
from typing import NamedTuple

from pabal import errors
from pabal._base.arguments import INT32, address_text, text, topic_name, whole
from pabal._base.duration import Duration
from pabal._base.real_time import retry
from pabal._client.client_config import CONSUMER, bootstrap_protocol, checked_value
from pabal._client.dead_letters.topics import of_group as letter_topic_of
from pabal._client.requests.group_offsets import create_share_group
from pabal._client.requests.kafka_nodes import lacking_group_setting
from pabal._client.requests.shares import require_queues
from pabal._protocol.descriptions import ConfigEntry
from pabal._queues import dead_letters, defaults
from pabal._queues.deleted_jobs import warn_of_deleted_jobs
from pabal._queues.features import check_share_version
from pabal._queues.job import delay_milliseconds
from pabal._queues.setting_names import (
    BACKOFF,
    COPIES,
    DEAD_LETTER_TOPIC,
    DEFAULTS,
    DELAY,
    ISOLATION,
    RENEWALS,
    RETRIES,
    START,
    TRIES,
    is_pabals,
)
from pabal.admin._admin import client_of
from pabal.admin._internal_topics.clients import Clients

_OFF = ("", "none")  # Values that ask for nothing, and that brokers without the setting fulfil.
_KAFKAS_OWN = (*_OFF, "latest", "read_uncommitted")  # A group has them without any setting.
_BROKER_SECONDS = 5.0  # For one broker, which may have died since it was listed.

_log = logging.getLogger("pabal")


class Wish(NamedTuple):
    """The value for a setting of the group, and the argument that asks for it."""

    value: str
    argument: str


def wishes_of(
    group: str,
    tries: int | None,
    retry_delay: Duration | None,
    max_retry_delay: Duration | None,
    dead_letters: bool | str | None,
    auto_offset_reset: str | None,
    isolation_level: str | None,
) -> dict[str, Wish]:
    """Check the arguments of a queue, and return the settings that they stand for."""
    wishes = _delay_wishes(retry_delay, max_retry_delay) | _letter_wishes(group, dead_letters)
    if tries is not None:
        count = whole(tries, "tries", 1, INT32)
        name, value = (RETRIES, "false") if count == 1 else (TRIES, str(count))
        wishes[name] = Wish(value, f"tries={tries}")
    if auto_offset_reset is not None:
        if text(auto_offset_reset, "auto_offset_reset") not in ("earliest", "latest"):
            raise ValueError(
                f"auto_offset_reset must be one of earliest, latest, not {auto_offset_reset!r}"
            )
        wishes[START] = Wish(auto_offset_reset, f"auto_offset_reset={auto_offset_reset!r}")
    if isolation_level is not None:
        level = checked_value("isolation_level", CONSUMER["isolation_level"], isolation_level)
        wishes[ISOLATION] = Wish(str(level), f"isolation_level={level!r}")
    return wishes


def _delay_wishes(first: Duration | None, longest: Duration | None) -> dict[str, Wish]:
    first_ms = None if first is None else delay_milliseconds(first, "retry_delay")
    if not first_ms:
        if longest is not None:
            raise ValueError("max_retry_delay needs a retry_delay of more than 0")
        return {} if first_ms is None else {DELAY: Wish("none", "retry_delay=0")}
    argument = f"retry_delay={first_ms / 1000:g}"
    values: dict[str, object] = {"mode": "fixed", "ms": first_ms}
    if longest is not None:
        longest_ms = delay_milliseconds(longest, "max_retry_delay")
        if longest_ms < first_ms:
            raise ValueError(f"max_retry_delay must be at least retry_delay, {first_ms / 1000:g} s")
        argument += f" with max_retry_delay={longest_ms / 1000:g}"
        values |= {"mode": "exponential", "max.ms": longest_ms}
    return {BACKOFF + name: Wish(str(value), argument) for name, value in values.items()}


def _letter_wishes(group: str, given: bool | str | None) -> dict[str, Wish]:
    argument = f"dead_letters={given!r}"
    if given is None or given is False:
        return {} if given is None else {DEAD_LETTER_TOPIC: Wish("", argument)}
    if given is True:
        given = letter_topic_of(group)
    if not isinstance(given, str):
        raise TypeError(f"dead_letters must be True, False or a topic, not {type(given).__name__}")
    return {DEAD_LETTER_TOPIC: Wish(topic_name(given), argument), COPIES: Wish("true", argument)}


def agree(
    clients: Clients, group: str, topics: Collection[str], wishes: Mapping[str, Wish]
) -> dict[str, str]:
    """Give the group the wanted settings, and return all its settings, if the user may see them.

    Raises
    ------
    pabal.errors.InvalidConfigError
        If the group has another value, or the brokers refuse one.
    pabal.errors.UnsupportedVersionError
        If the brokers lack share groups, or a feature that was asked for.
    pabal.errors.GroupAuthorizationFailedError, pabal.errors.TopicAuthorizationFailedError
        If the group would skip or drop jobs, and the user may not set it up.
    """
    _check_version(clients, wishes)
    is_new = _is_new(clients, group)
    try:
        entries = clients.admin.describe_configs("group", group)
    except errors.GroupAuthorizationFailedError as error:
        _check_unseen(group, wishes, is_new, error)
        return {}
    values = {name: entry.value or "" for name, entry in entries.items()}
    _check_tries(group, wishes, entries)
    missing = _missing(group, wishes, entries)
    kafka = _kafka_node(clients, group, entries, missing, is_new)
    in_use = values.get(DEAD_LETTER_TOPIC, "")
    if topic := wishes.get(DEAD_LETTER_TOPIC, Wish(in_use, "")).value:
        dead_letters.prepare_topic(clients, topic, is_in_use=topic == in_use)
    changes = {name: wish for name, wish in missing.items() if wish.value != values[name]}
    if (by_default := defaults.names_in(entries)) & missing.keys():
        kept = {name: values[name] for name in by_default - missing.keys()}
        missing[DEFAULTS] = Wish(defaults.listing(kept), "")
    if missing and _alter(clients, group, missing, is_needed=bool(changes.keys() & wishes.keys())):
        values |= {name: wish.value for name, wish in missing.items()}
        for name, wish in () if is_new else changes.items():
            _log.warning(
                "%s sets %s=%s for all workers of %s", wish.argument, name, wish.value, group
            )
    known = None if is_new or missing else entries
    found = defaults.give(
        clients, group, topics, wishes, known, is_new=is_new, is_mixed=bool(kafka)
    )
    given = {name: value for name, value in found.items() if value != values[name]}
    values |= given
    if is_new or changes or given:
        _await_brokers(
            clients,
            group,
            {name: values[name] for name in (START, *changes, *given) if name != DEFAULTS},
        )
    if is_new:
        # From its existence, a worker that may not read the settings knows that they are there.
        with suppress(errors.KafkaError):
            create_share_group(client_of(clients.admin), group)
    if not is_new and RETRIES not in entries:  # Brokers with that setting tell the workers.
        warn_of_deleted_jobs(clients, group)
    if values.get(RENEWALS) == "false":
        _log.warning("group %s has %s=false, so a long job runs again elsewhere", group, RENEWALS)
    return values


def has_retries(values: Mapping[str, str]) -> bool:
    """Return whether a group with these settings has more than one try."""
    return values.get(RETRIES, "").lower() != "false"


def _check_version(clients: Clients, wishes: Mapping[str, Wish]) -> None:
    if wishes.get(DEAD_LETTER_TOPIC, Wish("", "")).value:
        dead_letters.check_brokers(clients)
    else:
        check_share_version(clients, "queues", 1, "4.2")
        require_queues(client_of(clients.admin))


def _check_unseen(
    group: str, wishes: Mapping[str, Wish], is_new: bool, error: errors.KafkaError
) -> None:
    """Let a worker that may not read the group's settings rely on a user who has set them."""
    accepted = {name for name, wish in wishes.items() if wish.value in _KAFKAS_OWN}
    if wishes.keys() - accepted:
        raise error
    if is_new:
        defaults.check_waived(group, {START, ISOLATION, DELAY} - accepted, error)
    if DEAD_LETTER_TOPIC in accepted:
        return
    if is_new:
        raise defaults.dropping(group, error) from None
    _log.warning("%s: the worker leaves dead letters to the brokers, without their reasons", error)


def _is_new(clients: Clients, group: str) -> bool:
    try:
        kind = clients.admin.describe_group(group).type
    except errors.GroupIdNotFoundError:
        return True
    if kind != "share":
        raise errors.InvalidGroupIdError(
            f"group {group} is a {kind} group, but a queue needs a share group: use another name"
        )
    return False


def _kafka_node(
    clients: Clients,
    group: str,
    entries: Mapping[str, ConfigEntry],
    missing: Mapping[str, Wish],
    is_new: bool,
) -> str | None:
    """Names a node that would ignore pabal's own settings, and refuses the arguments for them."""
    own = [wish for name, wish in missing.items() if is_pabals(name)]
    if DEFAULTS not in entries or not (own or is_new):
        return None
    node = lacking_group_setting(client_of(clients.admin), group, DEFAULTS)
    if node and own:
        raise errors.UnsupportedVersionError(
            f"{own[0].argument} needs all nodes to be pabal, but Apache Kafka runs on {node}: "
            "leave the argument out, or finish the replacement first"
        )
    return node


def _is_set(entry: ConfigEntry) -> bool:
    return entry.source == "group"


def _check_tries(
    group: str, wishes: Mapping[str, Wish], entries: Mapping[str, ConfigEntry]
) -> None:
    """Two settings stand for the tries, so an argument may also conflict with the other one."""
    if RETRIES not in entries:
        return
    is_single = not has_retries({RETRIES: entries[RETRIES].value or ""})
    if is_single and (wish := wishes.get(TRIES)):
        change = f"{RETRIES}=true", f"{TRIES}={wish.value}"
        raise _conflict(group, RETRIES, "false", wish, *change)
    if not is_single and (wish := wishes.get(RETRIES)) and _is_set(entries[TRIES]):
        raise _conflict(group, TRIES, entries[TRIES].value, wish, f"{RETRIES}=false")


def _missing(
    group: str, wishes: Mapping[str, Wish], entries: Mapping[str, ConfigEntry]
) -> dict[str, Wish]:
    """The wishes for settings that the group does not have yet, or has only by default."""
    missing = {}
    by_default = defaults.names_in(entries)
    for name, wish in wishes.items():
        entry = entries.get(name)
        if name in by_default:
            missing[name] = wish
        elif name == DEAD_LETTER_TOPIC and entry is not None and not entry.value:
            if wish.value or not _is_set(entry):
                missing[name] = wish
        elif entry is not None and _is_set(entry):
            if (entry.value or "").lower() != wish.value.lower():
                raise _conflict(group, name, entry.value, wish)
        elif wish.value not in _OFF:
            if entry is None:
                raise errors.UnsupportedVersionError(
                    f"{wish.argument} needs the group setting {name}, which these brokers lack: "
                    "leave the argument out, or use brokers of pabal"
                    + (" or of Apache Kafka 4.3" if name == TRIES else "")
                )
            missing[name] = wish
    return missing


def _conflict(
    group: str, name: str, value: str | None, wish: Wish, *change: str
) -> errors.InvalidConfigError:
    change = change or (f"{name}={wish.value}",)
    command = shlex.join(["pabal", "config", "set", "group", group, *change])
    return errors.InvalidConfigError(
        f"{wish.argument} conflicts with {name}={value} of group {group}: leave the argument out, "
        f"or change the setting for all workers with {command}"
    )


def _alter(clients: Clients, group: str, wishes: Mapping[str, Wish], is_needed: bool) -> bool:
    """Returns False if the user may not set them, and no argument depends on it."""
    values = {name: None if one.value == "none" else one.value for name, one in wishes.items()}
    try:
        clients.admin.alter_configs("group", group, values)
    except errors.GroupAuthorizationFailedError:
        if is_needed:
            raise
        return False
    except (errors.InvalidConfigError, errors.InvalidRequestError) as error:
        given = ", ".join(
            dict.fromkeys(wishes[name].argument for name in wishes if name != DEFAULTS)
        )
        raise errors.InvalidConfigError(f"the brokers refuse {given}: {error}") from None
    return True


def _await_brokers(clients: Clients, group: str, values: Mapping[str, str]) -> None:
    """A leader that does not have the settings yet would start at the end of the log."""
    protocol = bootstrap_protocol(clients.servers)

    def check(left: float) -> None:
        for broker in clients.admin.describe_cluster(timeout=left).brokers:
            if broker.is_fenced:
                continue
            address = (f"{protocol}://" if protocol else "") + address_text(
                broker.host, broker.port
            )
            with closing(Clients(address, clients.client_settings, clients.timeout)) as direct:
                limit = min(left, _BROKER_SECONDS)
                entries = direct.admin.describe_configs("group", group, timeout=limit)
            for name, value in values.items():
                if entries[name].value == value:
                    continue
                if _is_set(entries[name]) and name not in defaults.names_in(entries):
                    raise _conflict(
                        group, name, entries[name].value, Wish(value, f"{name}={value}")
                    )
                raise TimeoutError(f"broker {broker.id} lacks {name}={value}")

    passing = (TimeoutError, errors.BrokerNotAvailableError, errors.RequestTimedOutError)
    retry(check, passing, f"the settings of group {group} did not arrive", clients.timeout)
