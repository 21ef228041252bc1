"""The part of `pabal.Cluster` that gives clients their addresses, certificates and passwords."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from pabal._base.arguments import text
from pabal.cluster._layout import protocol_of
from pabal.cluster._security import OWN_USER
lazy from pabal._client.client_config import SECURITY
lazy from pabal._client.client_security import with_defaults
lazy from pabal.cluster._broker import Broker
lazy from pabal.cluster._client_settings import Library, Login, settings_for
lazy from pabal.cluster._keyring import Keyring

__all__ = ["Logins"]


class Logins:
    """How clients reach the brokers. A cluster without security has no keyring."""

    def __init__(self, brokers: Callable[[], Sequence[Broker]], keyring: Keyring | None) -> None:
        self._brokers = brokers
        self._keyring = keyring

    @property
    def listeners(self) -> dict[str, str]:
        return {
            name: ",".join(broker.listeners[name] for broker in self._brokers())
            for name in self._brokers()[0].listeners
        }

    def client_settings(
        self, user: str | None = None, library: Library = "pabal", listener: str | None = None
    ) -> dict[str, Any]:
        if user is None and self._keyring is None:
            return settings_for(library, self._login(None, listener))
        name = OWN_USER if user is None else text(user, "user")
        return settings_for(library, self._login(name, listener))

    def _login(self, user: str | None, listener: str | None) -> Login:
        listeners = self.listeners
        name = next(iter(listeners)) if listener is None else text(listener, "listener")
        if name not in listeners:
            raise ValueError(
                f"the cluster has no listener {name!r}, only {', '.join(listeners)}; "
                "Security(listeners=[...]) adds others"
            )
        if user is None and self._keyring is None:
            return Login(listeners[name], protocol_of(name, self._brokers()[0]._config))
        return self.secured().login(listeners[name], user, name)

    def arguments(
        self, user: str | None, config: Mapping[str, object], listener: str | None = None
    ) -> dict[str, Any]:
        """All arguments of one of pabal's clients."""
        has_own_login = _has_login(config)
        if user is not None or self._keyring is None or (listener and not has_own_login):
            return with_defaults(config, self.client_settings(user, listener=listener))
        if has_own_login:
            login = self._login(None, listener)
        else:
            login = self._keyring.own_login(self.internal_servers())
        return with_defaults(config, settings_for("pabal", login))

    def may_do_everything(self, user: str | None, config: Mapping[str, object]) -> bool:
        """Whether a client with these `arguments` is known to be bound by no ACL."""
        if self._keyring is None or not self._keyring.security._acls:
            return True
        unbound = (None, OWN_USER, *self._keyring.security._super_users)
        return user in unbound and not _has_login(config)

    def internal_servers(self) -> str:
        # Brokers that can answer come first.
        brokers = sorted(self._brokers(), key=lambda one: one.is_paused or not one.is_running)
        return ",".join(broker._internal_address for broker in brokers)

    def secured(self) -> Keyring:
        if self._keyring is None:
            raise RuntimeError(
                "the cluster has no users, ACLs or certificates: "
                "start it with security=pabal.Security(...)"
            )
        return self._keyring


def _has_login(config: Mapping[str, object]) -> bool:
    return bool(config.keys() & (SECURITY.keys() - {"read_only"}))
