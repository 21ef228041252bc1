"""The description of a secured cluster: encryption, users and access control."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Literal, NamedTuple, get_args

from pabal._base.arguments import flag, items, secret, text

__all__ = ["MECHANISMS", "OWN_USER", "PROTOCOLS", "Security"]

Mechanism = Literal["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]
MECHANISMS: tuple[str, ...] = get_args(Mechanism)
OWN_USER = "pabal"  # The super user that the brokers and the cluster's own clients are.
# A common name that needs no escapes in a subject, so that the principal is the name itself.
_COMMON_NAME = re.compile(r'(?! )[^,+"\\<>;=#]{1,64}(?<! )')

Protocol = Literal["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
PROTOCOLS: tuple[str, ...] = get_args(Protocol)


class Listener(NamedTuple):
    """A listener for clients: its name in broker properties, and what it asks of clients."""

    name: str
    protocol: str
    needs_certificate: bool

    @property
    def has_tls(self) -> bool:
        """Whether its connections are encrypted."""
        return self.protocol.endswith("SSL")

    @property
    def needs_password(self) -> bool:
        """Whether clients log in by SASL."""
        return self.protocol.startswith("SASL")

    @property
    def needs_login(self) -> bool:
        """Whether clients need a password or a certificate."""
        return self.needs_password or self.needs_certificate


class Security:
    """How a `Cluster` is secured. The cluster makes the certificates that it needs.

    Parameters
    ----------
    tls : bool
        Whether the connections of clients are encrypted.
    users : mapping of str to str, or iterable of str
        Names with their passwords. Names alone get random passwords.
    mechanism : {"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN", None}
        The SASL mechanism in `Cluster.client_settings`; the brokers accept all three. With None,
        clients do not log in, and are the user ``ANONYMOUS``.
    mutual_tls : bool
        Whether each user has a certificate. It replaces the password, unless ``users`` has
        passwords: then clients need both.
    acls : bool
        Whether users may only do what `Cluster.allow` permits.
    super_users : iterable of str
        The users who may do everything.
    listeners : list of {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, optional
        Several protocols at once, each on a port of its own; the first is the default. Then
        ``mutual_tls`` applies to ``SSL``, or without that to ``SASL_SSL``. Clients that present
        neither a password nor a certificate are the user ``ANONYMOUS``.

    Raises
    ------
    TypeError, ValueError
        If a name or password is invalid, or the arguments contradict each other.

    Examples
    --------
    >>> Security(users={"alice": "secret"})
    <pabal.Security SASL_SSL, ACLs, users ['alice']>
    >>> Security(users=["alice"], mutual_tls=True).protocol
    'SSL'
    >>> Security(users=["alice"], listeners=["SASL_SSL", "PLAINTEXT"])
    <pabal.Security SASL_SSL, PLAINTEXT, ACLs, users ['alice']>
    """

    def __init__(
        self,
        *,
        tls: bool = True,
        users: Mapping[str, str] | Iterable[str] = (),
        mechanism: Mechanism | None = "SCRAM-SHA-512",
        mutual_tls: bool = False,
        acls: bool = True,
        super_users: Iterable[str] = (),
        listeners: Iterable[Protocol] | None = None,
    ) -> None:
        flag(tls, "tls")
        self._mutual_tls = flag(mutual_tls, "mutual_tls")
        self._acls = flag(acls, "acls")
        if mutual_tls and not tls:
            raise ValueError("mutual_tls needs tls=True")
        if mechanism is not None and mechanism not in MECHANISMS:
            raise ValueError(
                f"mechanism must be one of {', '.join(MECHANISMS)} or None, not {mechanism!r}"
            )
        if isinstance(users, str | bytes) or not isinstance(users, Iterable):
            raise TypeError(f"users must be a dict or a list of names, not {type(users).__name__}")
        if listeners is None:
            has_passwords = mechanism and (isinstance(users, Mapping) or not mutual_tls)
            protocol = ("SASL_" if has_passwords else "") + ("SSL" if tls else "PLAINTEXT")
            self._listeners = [Listener("CLIENT", protocol, mutual_tls)]
        else:
            self._listeners = _listeners(items(listeners, "listeners"), tls, mechanism, mutual_tls)
        self._tls = any(one.has_tls for one in self._listeners)
        self._mechanism = mechanism if any(one.needs_password for one in self._listeners) else None
        self._users: dict[str, str | None] = {}
        for name in users:
            password = users[name] if isinstance(users, Mapping) else None
            self._check_user(name, password)
            self._users[name] = password
        self._super_users = [text(one, "a super user") for one in items(super_users, "super_users")]
        for name in self._super_users:
            if ";" in name or name != name.strip():
                raise ValueError(f"super user {name!r} has a semicolon, or a space at one end")

    @property
    def protocol(self) -> str:
        """The ``security.protocol`` of clients; with several listeners, that of the first."""
        return self._listeners[0].protocol

    @property
    def _certificate_suffices(self) -> bool:
        """Whether users can connect without their password."""
        return any(one.needs_certificate and not one.needs_password for one in self._listeners)

    def _check_user(self, name: str, password: str | None) -> None:
        # A wrong value may be a pair with the password, so it is not shown.
        if not secret(name, "a user's name") or not name.isprintable() or name == "*":
            raise ValueError(f"invalid user name {name!r}: expected printable characters, not '*'")
        if name == OWN_USER:
            raise ValueError(f"{name} is the cluster's own user; choose another name")
        if self._mutual_tls and not _COMMON_NAME.fullmatch(name):
            raise ValueError(
                f"invalid user name {name!r} for a certificate: use at most 64 characters, "
                'without ,+"\\<>;=# and without a space at either end'
            )
        if not self._mechanism and not self._mutual_tls:
            raise ValueError(f"user {name} cannot log in: choose a mechanism or mutual_tls=True")
        if password is not None and not self._mechanism:
            raise ValueError(f"user {name} logs in with a certificate: leave out the password")
        if password is not None and not secret(password, f"the password of {name}"):
            raise ValueError(f"the password of {name} must not be empty")

    def __repr__(self) -> str:
        features = ", mutual TLS" * self._mutual_tls + ", ACLs" * self._acls
        protocols = ", ".join(one.protocol for one in self._listeners)
        return f"<pabal.Security {protocols}{features}, users {list(self._users)}>"


def _listeners(
    protocols: list[str], tls: bool, mechanism: str | None, mutual_tls: bool
) -> list[Listener]:
    """One listener for each protocol, named after it."""
    if not protocols or any(one not in PROTOCOLS or protocols.count(one) > 1 for one in protocols):
        raise ValueError(
            f"listeners must have one or more of {', '.join(PROTOCOLS)}, each once, "
            f"not {protocols!r}"
        )
    certified = "SSL" if "SSL" in protocols else "SASL_SSL"
    if mutual_tls and certified not in protocols:
        raise ValueError("mutual_tls needs SSL or SASL_SSL in listeners")
    listeners = [Listener(one, one, mutual_tls and one == certified) for one in protocols]
    for listener in listeners:
        if listener.has_tls and not tls:
            raise ValueError(f"the listener {listener.name} needs tls=True")
        if listener.needs_password and not mechanism:
            raise ValueError(f"the listener {listener.name} needs a mechanism")
    return listeners
