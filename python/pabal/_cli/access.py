"""Works out what a broker's authorizer decides, from its rules and settings.

The protocol has no request for this, so the command line runs the core's authorizer itself.
"""

from __future__ import annotations

import warnings
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from pabal import _core
from pabal._cli.terminal import confirm, printable
from pabal._client.requests.security import acl_fields
from pabal._protocol.acls import CLUSTER_NAME, Acl, AclFilter
from pabal.admin._admin import Admin
from pabal.errors import ClusterAuthorizationFailedError, KafkaError, SecurityDisabledError

__all__ = ["Decision", "confirm", "explain", "warn_of_lockout"]

_EVERYBODY = "User:*"
_SUPER_USERS = "super.users"
_OPEN_BY_DEFAULT = "allow.everyone.if.no.acl.found"


@dataclass(frozen=True)
class Decision:
    """Whether an action is allowed, why, by which rules, and what else may change that."""

    allowed: bool
    reason: str
    rules: tuple[Acl, ...] = ()
    notes: tuple[str, ...] = ()


@dataclass(frozen=True)
class _Settings:
    super_users: Collection[str]
    is_open_by_default: bool
    hidden: Collection[str]  # The names of the settings that could not be read.


def explain(admin: Admin, action: Acl) -> Decision:
    """Decide on the action that this rule would allow; the host ``*`` is one that no rule names."""
    rules = _covering(admin, action.resource_type, action.name)
    settings = _settings_of(admin)
    hosts = sorted({rule.host for rule in rules}) if action.host == "*" else []
    actions = [action, *(replace(action, host=host) for host in hosts)]
    decision, *elsewhere = _decide(actions, rules, settings)
    if not decision.allowed and action.resource_type == "topic":
        decision = _by_the_cluster(admin, action, settings) or decision
    notes = []
    if "/" in action.host:
        notes.append(f"this holds for the address {_address_in(action.host)}")
    for there in elsewhere:
        if there.allowed != decision.allowed:
            notes += [
                f"it depends on the address: {rule}" for rule in there.rules if rule.host != "*"
            ]
    if not decision.allowed and settings.hidden:
        notes.append(f"the broker does not show {' or '.join(settings.hidden)}, which may allow it")
    return replace(decision, notes=tuple(dict.fromkeys(notes)))


def warn_of_lockout(
    admin: Admin,
    *,
    added: Iterable[Acl] = (),
    removed: Iterable[Acl] = (),
    deleted_users: Collection[str] = (),
) -> bool:
    """Warn, and return True, if a change leaves no principal whom the ACLs allow to change them."""
    new, gone = (
        {one for one in rules if one.resource_type == "cluster"} for rules in (added, removed)
    )
    if not (new or gone or deleted_users):
        return False
    try:
        rules = set(_covering(admin, "cluster", CLUSTER_NAME))
    except (ClusterAuthorizationFailedError, SecurityDisabledError):
        return False  # The change itself reports this, if it matters.
    settings = _settings_of(admin)
    deleted = {f"User:{name}" for name in deleted_users}
    before = _administrators(rules, settings) | deleted.intersection(settings.super_users)
    if not before or _administrators(rules - gone | new, settings) - deleted:
        return False
    others = ", ".join(name for name in settings.super_users if name not in deleted)
    message = (
        f"this removes the last administrator ({', '.join(sorted(before))}): afterwards only "
        f"{_SUPER_USERS}{f' ({others})' if others else ''} can change ACLs and users"
    )
    warnings.warn(printable(message), RuntimeWarning, stacklevel=2)
    return True


def _decide(actions: Sequence[Acl], rules: Sequence[Acl], settings: _Settings) -> list[Decision]:
    """``rules`` are all that cover the resource of the actions."""
    decisions = []
    for is_allowed, is_super_user, positions in _core.decide_access(
        [acl_fields(rule) for rule in rules],
        ";".join(settings.super_users),
        settings.is_open_by_default,
        [acl_fields(replace(action, host=_address_in(action.host))) for action in actions],
    ):
        if is_super_user:
            reason = f"the principal is one of the {_SUPER_USERS}"
        elif positions:
            reason = "a rule allows it" if is_allowed else "a rule denies it"
        elif is_allowed:
            reason = f"the resource has no rules, and {_OPEN_BY_DEFAULT} is true"
        else:
            reason = "no rule allows it"
        decisions.append(Decision(is_allowed, reason, tuple(rules[at] for at in positions)))
    return decisions


def _address_in(host: str) -> str:
    """The address that stands for a subnet: a client has only one."""
    return host.partition("/")[0]


def _by_the_cluster(admin: Admin, action: Acl, settings: _Settings) -> Decision | None:
    """Brokers check the cluster first when a topic is created or deleted."""
    if action.operation not in ("create", "delete"):
        return None
    wider = replace(action, resource_type="cluster", name=CLUSTER_NAME)
    (decision,) = _decide([wider], _covering(admin, "cluster", CLUSTER_NAME), settings)
    reason = f"the right on the cluster suffices to {action.operation} any topic"
    return replace(decision, reason=reason) if decision.allowed else None


def _administrators(rules: Collection[Acl], settings: _Settings) -> set[str]:
    candidates = {(_EVERYBODY, "*"), *((rule.principal, rule.host) for rule in rules)}
    actions = [Acl(name, "alter", "cluster", host=host) for name, host in candidates]
    return {
        action.principal
        for action, decision in zip(actions, _decide(actions, list(rules), settings), strict=True)
        if decision.allowed and action.principal not in settings.super_users
    }


def _covering(admin: Admin, resource_type: str, name: str) -> list[Acl]:
    return admin.describe_acls(AclFilter(resource_type=resource_type, name=name, pattern="match"))


def _settings_of(admin: Admin) -> _Settings:
    """Reading them takes a right of its own, and Apache Kafka hides their values."""
    values: dict[str, str | None] = dict.fromkeys((_SUPER_USERS, _OPEN_BY_DEFAULT))
    with suppress(KafkaError):
        for broker in admin.describe_cluster().brokers[:1]:
            configs = admin.describe_configs("broker", broker.id)
            values = {name: configs[name].value if name in configs else "" for name in values}
    return _Settings(
        [name.strip() for name in (values[_SUPER_USERS] or "").split(";") if name.strip()],
        (values[_OPEN_BY_DEFAULT] or "").strip().lower() == "true",
        [name for name, value in values.items() if value is None],
    )
