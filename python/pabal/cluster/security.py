"""The description of a secured cluster: encryption, users and access control."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Literal, get_args

from pabal.arguments import flag, items, secret, text

__all__ = ["MECHANISMS", "OWN_USER", "Security"]

Mechanism = Literal["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]
MECHANISMS: tuple[str, ...] = get_args(Mechanism)
OWN_USER = "pabal"  # The super user that the brokers and the cluster's own clients are.
# A common name that needs no escapes in a subject, so that the principal is the name itself.
_COMMON_NAME = re.compile(r'(?! )[^,+"\\<>;=#]{1,64}(?<! )')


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
    ) -> None:
        self._tls = flag(tls, "tls")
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
        self._mechanism = None if mutual_tls and not isinstance(users, Mapping) else mechanism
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
        """The ``security.protocol`` of clients."""
        return ("SASL_" if self._mechanism else "") + ("SSL" if self._tls else "PLAINTEXT")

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
        return f"<pabal.Security {self.protocol}{features}, users {list(self._users)}>"
