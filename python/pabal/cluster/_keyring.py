"""The certificates and passwords of a secured cluster, and the broker properties that use them.

Applications connect to the listener CLIENT, or to several that are named after their protocols. The
brokers and the cluster's own clients use INTERNAL and CONTROLLER, with mutual TLS under a second
authority. Users therefore cannot connect there, and a test that removes users or lets certificates
expire does not lose control of its cluster.
"""

from __future__ import annotations

import hashlib
import secrets
import socket
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
lazy import ssl

from pabal import _core
from pabal._base.real_time import time_until
from pabal._host.private import make_private_folder, write_private
from pabal.cluster._broker import Broker
from pabal.cluster._certificates import LOOPBACK, NEVER, CertificateAuthority
from pabal.cluster._client_settings import Login, settings_for
from pabal.cluster._security import MECHANISMS, OWN_USER, Security

__all__ = ["Keyring"]

# The properties that the listeners depend on, by the start of their names.
_RESERVED = (
    *("listeners", "advertised.listeners", "listener.security.protocol.map"),
    *("inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names"),
    *("ssl.key", "ssl.truststore", "ssl.client.auth", "ssl.principal.mapping.rules"),
)


class Keyring:
    """The secrets of a cluster: keys and certificates in ``directory``, passwords in memory.

    Attributes
    ----------
    passwords : dict
        The users that the cluster has added, with None for those without a password.
    own_credentials : Credentials
        For connections to the listener INTERNAL.
    """

    def __init__(self, security: Security, directory: Path) -> None:
        self.security = security
        self.passwords: dict[str, str | None] = {}
        self._directory = directory
        make_private_folder(directory)
        self._authority = CertificateAuthority(directory, "ca")
        self._node_authority = CertificateAuthority(directory, "node-ca")
        self._node_store = self._node_authority.issue(directory / "node.pem", OWN_USER, LOOPBACK)
        self.issue(None)
        self._token_key = directory / "delegation-token-key"
        if not self._token_key.exists():
            write_private(self._token_key, secrets.token_hex())
        self.own_settings = settings_for("java", self.own_login(""))
        del self.own_settings["bootstrap.servers"]
        self.own_credentials = _core.Credentials(self.own_settings)

    @staticmethod
    def check_arguments(security: object, config: Mapping[str, str]) -> None:
        """Refuse broker properties that would open or break the listeners."""
        if not isinstance(security, Security):
            raise TypeError(f"security must be a pabal.Security, got {type(security).__name__}")
        for name in config:
            if name.startswith(_RESERVED):
                raise ValueError(f"config cannot have {name}, because security= decides it")

    def broker_properties(self, config: Mapping[str, str]) -> dict[str, str]:
        """Return ``config`` with the properties that secure a broker, except ``listeners``."""
        security = self.security
        protocols = ",".join(f"{one.name}:{one.protocol}" for one in security._listeners)
        properties = {
            "listener.security.protocol.map": f"{protocols},INTERNAL:SSL,CONTROLLER:SSL",
            "inter.broker.listener.name": "INTERNAL",
            "ssl.keystore.type": "PEM",
            "ssl.truststore.type": "PEM",
            "ssl.keystore.location": str(self._node_store),
            "ssl.truststore.location": str(self._node_authority.certificate),
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/,DEFAULT",
            "sasl.enabled.mechanisms": ",".join(MECHANISMS),
            "delegation.token.secret.key": self._token_key.read_text(encoding="ascii"),
            "pabal.sasl.plain.scram.users": "true",
            "pabal.security.reload.ms": "100",
            # Together they let a test give the brokers any certificate, also an expired one.
            "ssl.allow.dn.changes": "true",
            "ssl.allow.san.changes": "true",
        }
        for listener in security._listeners:
            ssl = f"listener.name.{listener.name.lower()}.ssl."
            properties[f"{ssl}keystore.location"] = str(self._key_store(None))
            properties[f"{ssl}truststore.location"] = str(self._authority.certificate)
            properties[f"{ssl}client.auth"] = "required" if listener.needs_certificate else "none"
        if security._acls:
            authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
            properties["authorizer.class.name"] = authorizer
        super_users = [f"User:{name}" for name in (OWN_USER, *security._super_users)]
        super_users += filter(None, [config.get("super.users")])
        return {**properties, **config, "super.users": ";".join(super_users)}

    def issue(self, user: str | None, expires: float = NEVER) -> None:
        """Replace the certificate of a user, or for None the one that brokers show to clients."""
        hosts = LOOPBACK if user is None else ()
        self._authority.issue(self._key_store(user), user or "localhost", hosts, expires=expires)

    def is_presented_by(self, broker: Broker, deadline: float) -> bool:
        """Whether a broker shows the latest certificate to new clients."""
        ports = broker._listeners.clients
        encrypted = [ports[one.protocol] for one in self.security._listeners if one.has_tls]
        latest = self._key_store(None).read_text(encoding="ascii")
        return all(self._presented_at(port.number, deadline) in latest for port in encrypted)

    def _presented_at(self, port: int, deadline: float) -> str:
        # The certificate is compared instead of verified, because it may have expired.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.security._mutual_tls:
            context.load_cert_chain(self._key_store(OWN_USER))
        address = ("127.0.0.1", port)
        with (
            socket.create_connection(address, time_until(deadline) or 0.001) as plain,
            context.wrap_socket(plain) as connection,
        ):
            return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")

    def own_login(self, servers: str) -> Login:
        """The login at the listener INTERNAL."""
        return Login(servers, "SSL", self._node_authority.certificate, self._node_store)

    def login(self, servers: str, user: str | None, protocol: str) -> Login:
        """The login of a user at a listener for clients; for None, only protocol and authority."""
        security = self.security
        listener = next(one for one in security._listeners if one.protocol == protocol)
        login = Login(servers, protocol, self._authority.certificate if listener.has_tls else None)
        if user is None:
            return login
        self.check_known(user)
        if listener.needs_certificate:
            login = replace(login, key_store=self._key_store(user))
        if listener.needs_password:
            password = self.passwords[user]
            login = replace(login, mechanism=security._mechanism, user=user, password=password)
        elif not listener.needs_certificate and user != OWN_USER:
            raise ValueError(
                f"user {user} cannot log in at the listener {protocol}, where all clients are "
                "ANONYMOUS: leave out the user, or choose another listener"
                + ", or use Security(mutual_tls=True)" * listener.has_tls
            )
        return login

    def check_known(self, user: str) -> None:
        """Refuse a user that the cluster has not added since it was opened."""
        if user not in self.passwords:
            raise ValueError(
                f"the cluster has no login for user {user!r}: "
                "list the user in Security(users=...), or call add_user()"
            )

    def _key_store(self, user: str | None) -> Path:
        if user is None:
            return self._directory / "broker.pem"
        # A user's name may have slashes, or be too long for a file.
        return self._directory / f"user-{hashlib.sha256(user.encode()).hexdigest()[:32]}.pem"
