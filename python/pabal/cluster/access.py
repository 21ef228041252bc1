"""The part of `pabal.Cluster` that changes users, ACLs, quotas and certificates.

Each change returns when every broker has applied it, except for brokers that are down or paused.
While the network is cut, brokers are waited for at most three seconds.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, TypedDict

from pabal.arguments import INT32, items, text
from pabal.cluster.certificates import NEVER
from pabal.cluster.logins import ClusterLogins
from pabal.cluster.security import OWN_USER
from pabal.cluster.waiting import wait_for_brokers
from pabal.duration import Duration, seconds
from pabal.faults.target import OWN_CLIENT_ID
from pabal.real_time import monotonic, since_1970, time_until

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from pabal.acls import Acl
    from pabal.admin import Admin
    from pabal.cluster.broker import Broker
    from pabal.cluster.clock import Clock
    from pabal.cluster.network import BrokerNetwork

__all__ = ["ClusterAccess"]

_ITERATIONS = 4096  # The fewest that SCRAM allows.
_DAY = 86_400


class Resources(TypedDict, total=False):
    """What an ACL applies to; see `Cluster.allow`."""

    topic: str | Sequence[str]
    group: str | Sequence[str]
    transactional_id: str | Sequence[str]
    cluster: bool
    prefixed: bool
    host: str


class ClusterAccess(ClusterLogins):
    """A base of `pabal.Cluster`, which starts the brokers."""

    _clock: Clock
    _network: BrokerNetwork

    def allow(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that allow operations, and return them when all brokers apply them.

        Parameters
        ----------
        user : str
            A user's name, or ``"*"`` for all users.
        *operations : str
            Kafka's operations, such as ``"read"``, ``"write"``, ``"describe"`` or ``"all"``; or
            ``"produce"`` and ``"consume"`` for all that such a client needs.
        **resources
            ``topic``, ``group`` and ``transactional_id``, each a name, a list or ``"*"``, and
            ``cluster=True``. With ``prefixed=True`` the names are prefixes; ``host`` limits the
            ACLs to one IP address.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     _ = cluster.allow("alice", "produce", topic="orders")
        ...     with cluster.producer(user="alice") as producer:
        ...         producer.send("orders", b"tea").result().offset
        0
        """
        return self._add_acls(_rules("allow", user, operations, resources), _deadline(timeout))

    def deny(
        self, user: str, *operations: str, timeout: Duration = 30.0, **resources: Unpack[Resources]
    ) -> list[Acl]:
        """Add ACLs that deny operations, with the arguments of `allow`. A denial always wins.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     cluster.deny("alice", "read", topic="salaries")[0].permission
        'deny'
        """
        return self._add_acls(_rules("deny", user, operations, resources), _deadline(timeout))

    def revoke(self, acls: Iterable[Acl], *, timeout: Duration = 30.0) -> None:
        """Remove ACLs that `allow` or `deny` returned, and return when no broker applies them.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     reading = cluster.allow("alice", "read", topic="orders")
        ...     cluster.revoke(reading)
        """
        if isinstance(acls, str):
            raise TypeError("revoke() takes what allow() returned; for a user, call revoke_user()")
        deadline = _deadline(timeout)
        self._check_acls()
        with self._own_admin(deadline) as admin:
            removed = set(admin.delete_acls(items(acls, "acls")))
        self._await("the ACLs", lambda admin: removed.isdisjoint(admin.describe_acls()), deadline)

    def add_user(self, user: str, password: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Add a user, change a password or undo `revoke_user`; return when the login works.

        Without ``password``, a user keeps the previous one or gets a random one.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security()) as cluster:
        ...     cluster.add_user("bob", "secret")
        ...     cluster.client_settings("bob")["sasl_plain_password"]
        'secret'
        """
        self._secured().security._check_user(user, password)
        self._add_users({user: password}, _deadline(timeout))

    def revoke_user(self, user: str, *, timeout: Duration = 30.0) -> None:
        """Shut a user out, and return when all brokers do. The user's ACLs stay.

        A password becomes invalid, and the user's connections end. A user whose certificate
        is enough to connect is denied every operation, because brokers read no revocation lists.
        `client_settings` still returns the old login, so that a test can try it.

        Raises
        ------
        pabal.errors.ResourceNotFoundError
            If no such user has a password.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"])) as cluster:
        ...     cluster.revoke_user("alice")
        """
        keyring, deadline = self._secured(), _deadline(timeout)
        keyring.security._check_user(user, None)
        if keyring.security._certificate_suffices:
            if f"User:{user}" in map(str.strip, self._brokers[0]._config["super.users"].split(";")):
                raise ValueError(
                    f"cannot revoke {user}: no ACL stops a super user with a certificate"
                )
            keyring.check_known(user)
            self._add_acls(_ban(user), deadline)
        if keyring.security._mechanism:
            with self._own_admin(deadline) as admin:
                admin.delete_user(user)
            self._await("the users", lambda admin: user not in admin.describe_users(), deadline)

    def set_quota(
        self,
        user: str | None = None,
        *,
        client_id: str | None = None,
        timeout: Duration = 30.0,
        **limits: float | None,
    ) -> None:
        """Limit a user, a client id or their pair, and return when all brokers apply the limits.

        Parameters
        ----------
        user, client_id : str, optional
            A name, or ``"*"`` for each one that has no quota of its own.
        **limits : float or None
            For each broker: ``producer_byte_rate``, ``consumer_byte_rate``,
            ``request_percentage`` and ``controller_mutation_rate``. None removes a limit.

        Examples
        --------
        >>> cluster.set_quota(client_id="import", producer_byte_rate=1_000_000)
        """
        entity = {
            kind: None if text(name, kind.replace("-", "_")) == "*" else name
            for kind, name in (("user", user), ("client-id", client_id))
            if name is not None
        }
        if not entity or not limits:
            raise TypeError("set_quota() needs a user or client_id, and a limit")
        deadline = _deadline(timeout)
        with self._own_admin(deadline) as admin:
            admin.alter_quotas(entity, limits)

        def is_applied(admin: Admin) -> bool:
            found = next(
                (one.limits for one in admin.describe_quotas() if one.entity == entity), {}
            )
            return all(found.get(name) == limit for name, limit in limits.items())

        self._await("the quota", is_applied, deadline)

    def renew_certificate(
        self,
        user: str | None = None,
        *,
        valid_for: Duration | None = None,
        timeout: Duration = 30.0,
    ) -> None:
        """Replace the brokers' certificate, or a user's. Open connections are not affected.

        Parameters
        ----------
        user : str, optional
            With ``mutual_tls``: the user whose file is replaced. Running clients use it for new
            connections, unless it has expired. Without a user, the call returns when all brokers
            present the new certificate.
        valid_for : timedelta or float, optional
            By default the certificate never expires. `Clock.advance` ages the certificates of
            users; clients check that of the brokers against the real time.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security(users=["alice"], mutual_tls=True)) as cluster:
        ...     cluster.renew_certificate("alice", valid_for=3600)
        """
        now = since_1970() if user is None else self._clock._now()
        expires = NEVER if valid_for is None else now + seconds(valid_for, "valid_for")
        self._replace_certificate(user, expires, _deadline(timeout))

    def expire_certificate(self, user: str | None = None, *, timeout: Duration = 30.0) -> None:
        """Like `renew_certificate`, with a certificate that expired yesterday.

        Examples
        --------
        >>> from pabal import Cluster, Security
        >>> with Cluster(security=Security()) as cluster:
        ...     cluster.expire_certificate()
        """
        self._replace_certificate(user, since_1970() - _DAY, _deadline(timeout))

    def _replace_certificate(self, user: str | None, expires: float, deadline: float) -> None:
        self._check_open()
        keyring = self._secured()
        if not keyring.security._tls:
            raise RuntimeError("the cluster has no certificates: start it with Security(tls=True)")
        if user is not None:
            if not keyring.security._mutual_tls:
                raise RuntimeError("users have certificates only with Security(mutual_tls=True)")
            keyring.check_known(text(user, "user"))
        keyring.issue(user, expires)
        if user is None:
            wait_for_brokers(self._brokers, keyring.is_presented_by, "the certificate", deadline)

    def _add_first_users(self, deadline: float) -> None:
        if self._keyring is not None:
            self._add_users({OWN_USER: None, **self._keyring.security._users}, deadline)

    def _add_users(self, users: Mapping[str, str | None], deadline: float) -> None:
        self._check_open()
        keyring = self._secured()
        security = keyring.security
        if security._mechanism:
            users = passwords = {
                user: password or keyring.passwords.get(user) or secrets.token_hex(16)
                for user, password in users.items()
            }
            self._set_passwords(passwords, deadline)
        if security._certificate_suffices and security._acls:
            self._lift_bans(users, deadline)
        if security._mutual_tls:
            for user in users:
                keyring.issue(user)
        keyring.passwords.update(users)

    def _set_passwords(self, passwords: Mapping[str, str], deadline: float) -> None:
        # Brokers reveal only the iterations of a password, so each change takes another number.
        with self._own_admin(deadline) as admin:
            before = admin.describe_users()
            counts = {
                user: _ITERATIONS + (_ITERATIONS in before.get(user, {}).values())
                for user in passwords
            }
            for user, password in passwords.items():
                admin.set_user(user, password, iterations=counts[user])

        def is_applied(admin: Admin) -> bool:
            found = admin.describe_users()
            return all(
                list(found.get(user, {}).values()) == [count, count]
                for user, count in counts.items()
            )

        self._await("the users", is_applied, deadline)

    def _lift_bans(self, users: Iterable[str], deadline: float) -> None:
        with self._own_admin(deadline) as admin:
            acls = set(admin.describe_acls())
        if bans := [acl for ban in map(_ban, users) if acls.issuperset(ban) for acl in ban]:
            self.revoke(bans, timeout=time_until(deadline))

    def _add_acls(self, acls: list[Acl], deadline: float) -> list[Acl]:
        self._check_acls()
        with self._own_admin(deadline) as admin:
            admin.create_acls(acls)
        self._await("the ACLs", lambda admin: set(acls) <= set(admin.describe_acls()), deadline)
        return acls

    def _check_acls(self) -> None:
        if not self._secured().security._acls:
            raise RuntimeError("the cluster has no ACLs: start it with Security(acls=True)")

    def _own_admin(self, deadline: float, broker: Broker | None = None) -> Admin:
        """A new admin client. Its first request goes to ``broker``."""
        from pabal.admin import Admin

        self._check_open()
        brokers = [broker] if broker else self._network.best_connected()
        settings = {
            "bootstrap_servers": [one._internal_address for one in brokers],
            "client_id": OWN_CLIENT_ID,
            "default_api_timeout_ms": min(max(1, time_until(deadline) * 1000), INT32),
        }
        return Admin(**self._arguments(None, settings))

    def _await(self, what: str, is_applied: Callable[[Admin], bool], deadline: float) -> None:
        def is_applied_by(broker: Broker, limit: float) -> bool:
            with self._own_admin(limit, broker) as admin:
                return is_applied(admin)

        brokers = self._network.best_connected()
        wait_for_brokers(brokers, is_applied_by, what, deadline, is_cut=self._network.is_cut)


def _deadline(timeout: Duration) -> float:
    return monotonic() + seconds(timeout, "timeout")


def _rules(
    permission: str, user: str, operations: Iterable[str], resources: Resources
) -> list[Acl]:
    from pabal.acls import rules

    if unknown := resources.keys() - Resources.__optional_keys__:
        known = ", ".join(Resources.__annotations__)
        raise TypeError(f"{permission}() has no argument {min(unknown)!r}; it takes {known}")
    principal = f"User:{text(user, 'user').removeprefix('User:')}"
    return rules(permission, principal, operations, **resources)


def _ban(user: str) -> list[Acl]:
    """The ACLs that deny a user everything."""
    from pabal.acls import rules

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
