"""Works out what a broker's authorizer decides, from its rules and settings.

The protocol has no request for this, so the command line follows Kafka's StandardAuthorizer itself.
"""

from __future__ import annotations

import sys
import warnings
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import ip_address, ip_network

from pabal.acls import CLUSTER_NAME, Acl, AclFilter
from pabal.admin import Admin
from pabal.command.terminal import confirmed, printable
from pabal.errors import (
    ClusterAuthorizationFailedError,
    KafkaError,
    PabalError,
    SecurityDisabledError,
)

__all__ = ["Decision", "confirm", "explain", "warn_of_lockout"]

_EVERYBODY = "User:*"
_SUPER_USERS = "super.users"
_OPEN_BY_DEFAULT = "allow.everyone.if.no.acl.found"
# To allow one of the values allows the key, too. Denials imply nothing.
_IMPLIED_BY = {
    "describe": ("read", "write", "delete", "alter"),
    "describe_configs": ("alter_configs",),
}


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
    decision = _decide(action, rules, settings)
    if not decision.allowed and action.resource_type == "topic":
        decision = _by_the_cluster(admin, action, settings) or decision
    notes = []
    for host in sorted({rule.host for rule in rules}) if action.host == "*" else ():
        there = _decide(replace(action, host=host), rules, settings)
        if there.allowed != decision.allowed:
            notes += [
                f"it depends on the address: {rule}" for rule in there.rules if rule.host != "*"
            ]
    if not decision.allowed and settings.hidden:
        notes.append(f"the broker does not show {' or '.join(settings.hidden)}, which may allow it")
    return replace(decision, notes=tuple(notes))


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


def confirm() -> None:
    """On a terminal, end the command unless the user wants to go on after a warning."""
    if sys.stdin.isatty() and not confirmed("Continue?", sys.stderr):
        raise PabalError("nothing was changed")


def _decide(action: Acl, rules: Collection[Acl], settings: _Settings) -> Decision:
    """``rules`` are all that cover the action's resource."""
    if action.principal in settings.super_users:
        return Decision(True, f"the principal is one of the {_SUPER_USERS}")
    if not rules and settings.is_open_by_default:
        return Decision(True, f"the resource has no rules, and {_OPEN_BY_DEFAULT} is true")
    own = [
        rule
        for rule in rules
        if rule.principal in (action.principal, _EVERYBODY) and _holds_at(rule, action.host)
    ]
    named = ("all", action.operation)
    if denying := [one for one in own if one.permission == "deny" and one.operation in named]:
        return Decision(False, "a rule denies it", tuple(denying))
    implying = (*named, *_IMPLIED_BY.get(action.operation, ()))
    if allowing := [one for one in own if one.permission == "allow" and one.operation in implying]:
        return Decision(True, "a rule allows it", tuple(allowing))
    return Decision(False, "no rule allows it")


def _holds_at(rule: Acl, host: str) -> bool:
    if rule.host in ("*", host):
        return True
    with suppress(ValueError):
        return ip_address(host) in ip_network(rule.host, strict=False)
    return False


def _by_the_cluster(admin: Admin, action: Acl, settings: _Settings) -> Decision | None:
    """Brokers check the cluster first when a topic is created or deleted."""
    if action.operation not in ("create", "delete"):
        return None
    wider = replace(action, resource_type="cluster", name=CLUSTER_NAME)
    decision = _decide(wider, _covering(admin, "cluster", CLUSTER_NAME), settings)
    reason = f"the right on the cluster suffices to {action.operation} any topic"
    return replace(decision, reason=reason) if decision.allowed else None


def _administrators(rules: Collection[Acl], settings: _Settings) -> set[str]:
    candidates = {(_EVERYBODY, "*"), *((rule.principal, rule.host) for rule in rules)}
    return {
        name
        for name, host in candidates
        if _decide(Acl(name, "alter", "cluster", host=host), rules, settings).allowed
        and name not in settings.super_users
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
