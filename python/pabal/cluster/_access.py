"""Changes the users, ACLs, quotas and certificates of a cluster, as `pabal.Cluster` documents.

Each change returns when every broker has applied it, except for brokers that are down or paused.
While the network is cut, brokers are waited for at most three seconds.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TypedDict
lazy import secrets

from pabal._base.arguments import GroupName, TopicName, items, text
from pabal._base.duration import Duration, seconds
from pabal._base.real_time import since_1970
from pabal.cluster._security import OWN_USER
lazy from pabal._protocol.acls import Acl, rules
lazy from pabal.admin._admin import Admin
lazy from pabal.cluster._backend import Backend
lazy from pabal.cluster._certificates import NEVER
lazy from pabal.cluster._local_backend import LocalBackend
lazy from pabal.cluster._waiting import wait_for_brokers

_ITERATIONS = 4096  # The fewest that SCRAM allows.
_MOST_ITERATIONS = 16_384
_DAY = 86_400


class Resources(TypedDict, total=False):
    """What an ACL applies to; see `Cluster.allow`."""

    topic: TopicName | Sequence[TopicName]
    group: GroupName | Sequence[GroupName]
    transactional_id: str | Sequence[str]
    cluster: bool
    prefixed: bool
    host: str


def add_rules(
    backend: Backend,
    permission: str,
    user: str,
    operations: Iterable[str],
    resources: Resources,
    deadline: float,
) -> list[Acl]:
    if unknown := resources.keys() - Resources.__optional_keys__:
        known = ", ".join(Resources.__annotations__)
        raise TypeError(f"{permission}() has no argument {min(unknown)!r}; it takes {known}")
    principal = f"User:{text(user, 'user').removeprefix('User:')}"
    return _add_acls(backend, rules(permission, principal, operations, **resources), deadline)


def revoke(backend: Backend, acls: Iterable[Acl], deadline: float) -> None:
    if isinstance(acls, str):
        raise TypeError("revoke() takes what allow() returned; for a user, call revoke_user()")
    backend.check_acls()
    with backend.new_admin(deadline) as admin:
        removed = set(admin.delete_acls(items(acls, "acls")))
    backend.await_change(
        "the ACLs", lambda admin: removed.isdisjoint(admin.describe_acls()), deadline
    )


def add_user(backend: LocalBackend, user: str, password: str | None, deadline: float) -> None:
    backend.logins.secured().security._check_user(user, password)
    _add_users(backend, {user: password}, deadline)


def revoke_user(backend: LocalBackend, user: str, deadline: float) -> None:
    keyring = backend.logins.secured()
    keyring.security._check_user(user, None)
    if keyring.security._certificate_suffices:
        if f"User:{user}" in map(str.strip, backend.brokers[0]._config["super.users"].split(";")):
            raise ValueError(f"cannot revoke {user}: no ACL stops a super user with a certificate")
        keyring.check_known(user)
        _add_acls(backend, _ban(user), deadline)
    if keyring.security._mechanism:
        delete_password(backend, user, deadline)


def delete_password(backend: Backend, user: str, deadline: float) -> None:
    with backend.new_admin(deadline) as admin:
        admin.delete_user(user)
    backend.await_change("the users", lambda admin: user not in admin.describe_users(), deadline)


def set_quota(
    backend: Backend,
    user: str | None,
    client_id: str | None,
    limits: Mapping[str, float | None],
    deadline: float,
) -> None:
    entity = {
        kind: None if text(name, kind.replace("-", "_")) == "*" else name
        for kind, name in (("user", user), ("client-id", client_id))
        if name is not None
    }
    if not entity or not limits:
        raise TypeError("set_quota() needs a user or client_id, and a limit")
    with backend.new_admin(deadline) as admin:
        admin.alter_quotas(entity, limits)

    def is_applied(admin: Admin) -> bool:
        found = next((one.limits for one in admin.describe_quotas() if one.entity == entity), {})
        return all(found.get(name) == limit for name, limit in limits.items())

    backend.await_change("the quota", is_applied, deadline)


def renew_certificate(
    backend: LocalBackend, user: str | None, valid_for: Duration | None, deadline: float
) -> None:
    now = since_1970() if user is None else backend.clock._now()
    expires = NEVER if valid_for is None else now + seconds(valid_for, "valid_for")
    _replace_certificate(backend, user, expires, deadline)


def expire_certificate(backend: LocalBackend, user: str | None, deadline: float) -> None:
    _replace_certificate(backend, user, since_1970() - _DAY, deadline)


def _replace_certificate(
    backend: LocalBackend, user: str | None, expires: float, deadline: float
) -> None:
    backend.check_open()
    keyring = backend.logins.secured()
    if not keyring.security._tls:
        raise RuntimeError("the cluster has no certificates: start it with Security(tls=True)")
    if user is not None:
        if not keyring.security._mutual_tls:
            raise RuntimeError("users have certificates only with Security(mutual_tls=True)")
        keyring.check_known(text(user, "user"))
    keyring.issue(user, expires)
    if user is None:
        wait_for_brokers(backend.brokers, keyring.is_presented_by, "the certificate", deadline)


def add_first_users(backend: LocalBackend, deadline: float) -> None:
    if backend.keyring is not None:
        _add_users(backend, {OWN_USER: None, **backend.keyring.security._users}, deadline)


def _add_users(backend: LocalBackend, users: Mapping[str, str | None], deadline: float) -> None:
    backend.check_open()
    keyring = backend.logins.secured()
    security = keyring.security
    if security._mechanism:
        users = passwords = {
            user: password or keyring.passwords.get(user) or secrets.token_hex(16)
            for user, password in users.items()
        }
        set_passwords(backend, passwords, deadline)
    if security._certificate_suffices and security._acls:
        _lift_bans(backend, users, deadline)
    if security._mutual_tls:
        for user in users:
            keyring.issue(user)
    keyring.passwords.update(users)


def set_passwords(backend: Backend, passwords: Mapping[str, str], deadline: float) -> None:
    # Brokers reveal only the iterations of a password, so each change takes another number.
    with backend.new_admin(deadline) as admin:
        before = admin.describe_users()
        counts = {user: _other_count(before.get(user, {}).values()) for user in passwords}
        for user, password in passwords.items():
            admin.set_user(user, password, iterations=counts[user])

    def is_applied(admin: Admin) -> bool:
        found = admin.describe_users()
        return all(
            list(found.get(user, {}).values()) == [count, count] for user, count in counts.items()
        )

    backend.await_change("the users", is_applied, deadline)


def _other_count(iterations: Collection[int]) -> int:
    """A neighbour of the present number, so that a strong hash stays strong."""
    return min(max(iterations) ^ 1, _MOST_ITERATIONS - 1) if iterations else _ITERATIONS


def _lift_bans(backend: LocalBackend, users: Iterable[str], deadline: float) -> None:
    with backend.new_admin(deadline) as admin:
        acls = set(admin.describe_acls())
    if bans := [acl for ban in map(_ban, users) if acls.issuperset(ban) for acl in ban]:
        revoke(backend, bans, deadline)


def _add_acls(backend: Backend, acls: list[Acl], deadline: float) -> list[Acl]:
    backend.check_acls()
    with backend.new_admin(deadline) as admin:
        admin.create_acls(acls)
    backend.await_change(
        "the ACLs", lambda admin: set(acls) <= set(admin.describe_acls()), deadline
    )
    return acls


def _ban(user: str) -> list[Acl]:
    """The ACLs that deny a user everything."""
    return rules(
        "deny",
        f"User:{user}",
        ["all"],
        cluster=True,
        topic="*",
        group="*",
        transactional_id="*",
        delegation_token="*",
        user="*",
    )
