"""The settings that tests can change in a running cluster: how to read them and set them back."""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from pabal import errors
from pabal._client import requests
from pabal._protocol.properties import CONFIG_RESOURCES, ConfigOperation
from pabal._queues import defaults
from pabal._queues.setting_names import DEFAULTS
from pabal._testing.journal import listed
from pabal._testing.state import Key, State
from pabal.admin._admin import Admin, client_of

__all__ = ["describe_undoing", "queue_defaults", "read_settings", "set_back"]

_HIDDEN = sentinel("_HIDDEN")  # The value of a password, which brokers do not reveal.


def read_settings(admin: Admin, broker_id: int, named: Iterable[tuple[str, str]]) -> State:
    """The settings as one broker knows them: the cluster's, its own, and those of some resources.

    ``named`` has the kind and name of each topic, group or subscription to client metrics.
    """
    resources = [("broker", "", "brokers"), ("broker", str(broker_id), "broker")]
    resources += [(kind, name, kind) for kind, name in named]
    state = {key: value for resource in resources for key, value in _configs(admin, *resource)}
    for quota in admin.describe_quotas():
        entity = tuple(sorted(quota.entity.items()))
        state.update({Key("quota", entity, name): limit for name, limit in quota.limits.items()})
    with suppress(errors.UnsupportedVersionError):  # The cluster may answer as an older Kafka.
        for user, mechanisms in admin.describe_users().items():
            state.update({Key("user", user, name): count for name, count in mechanisms.items()})
    for name, level in admin.describe_features().finalized.items():
        if name != "kraft.version":  # Changing the voters raises it, and it cannot be lowered.
            state[Key("feature", name)] = level
    with suppress(errors.SecurityDisabledError):
        state.update({Key("acl", acl): True for acl in admin.describe_acls()})
    return state


def _configs(admin: Admin, resource: str, name: str, source: str) -> Iterator[tuple[Key, object]]:
    with suppress(errors.UnknownTopicOrPartitionError):
        entries = requests.configs.describe(client_of(admin), resource, name, synonyms=False)
        for setting, entry in entries.items():
            if entry.source == source:
                yield Key(resource, name, setting), _HIDDEN if entry.sensitive else entry.value


def queue_defaults(admin: Admin, settings: State) -> State:
    """Return the default settings for each existing group that a queue has set up.

    A queue gives its defaults only to a new group. If they were removed while the group stays, the
    next test's queue would skip the jobs that were written before its first worker started.
    """
    of_queues = {key.subject for key in settings if key.name == DEFAULTS}
    if not of_queues:
        return {}
    has_dead_letters = admin.describe_features().finalized.get("share.version", 0) >= 2
    return {
        Key("group", group, setting): value
        for group in of_queues
        if _exists(admin, group)
        for setting, value in defaults.of_group(group, has_dead_letters=has_dead_letters).items()
    }


def _exists(admin: Admin, group: str) -> bool:
    with suppress(errors.GroupIdNotFoundError):
        requests.groups.describe(client_of(admin), group)
        return True
    return False


def describe_undoing(changes: State) -> Iterator[str]:
    """Say what `set_back` does with these settings, without their values, which may be secret."""
    names: dict[str, list[str]] = {}
    for key, value in changes.items():
        if key.kind == "acl":
            yield f"{'restored' if value else 'deleted'} the ACL {key.subject}"
        elif key.kind == "feature":
            yield f"reset the feature {key.subject}"
        elif key.kind == "quota":
            entity = ", ".join(f"{kind} {name or '(default)'}" for kind, name in key.subject)
            yield f"{'reset' if value else 'removed'} the quota {key.name} of {entity}"
        elif key.kind == "user":
            yield f"deleted the user {key.subject}"
        else:
            owner = f"{key.kind} {key.subject}" if key.subject else "all brokers"
            names.setdefault(owner, []).append(key.name)
    yield from (f"reset {listed(own)} of {owner}" for owner, own in names.items())


def set_back(admin: Admin, changes: State) -> None:
    """Give these settings their values. Raises `PabalError` if one cannot have it again."""
    configs: dict[tuple[str, str], list[tuple[str, int, str | None]]] = {}
    for key, value in changes.items():
        if value is _HIDDEN or (key.kind == "user" and value):
            what = " ".join(filter(None, key))
            raise errors.PabalError(f"the secret of {what} is unknown")
        if key.kind in CONFIG_RESOURCES:
            # Together, because settings may be valid only with each other.
            configs.setdefault(key[:2], []).append(ConfigOperation.change(key.name, value))
        elif key.kind == "quota":
            admin.alter_quotas(dict(key.subject), {key.name: value})
        elif key.kind == "user":
            with suppress(errors.ResourceNotFoundError):
                admin.delete_user(key.subject, mechanisms=[key.name])
        elif key.kind == "acl":
            (admin.create_acls if value else admin.delete_acls)(key.subject)
        else:
            is_lower = (value or 0) < admin.describe_features().finalized.get(key.subject, 0)
            admin.update_features(
                {key.subject: value or 0}, downgrade="unsafe" if is_lower else None
            )
    for (resource, name), altered in configs.items():
        requests.configs.alter(client_of(admin), resource, name, altered)
