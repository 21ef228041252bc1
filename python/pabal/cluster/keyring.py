"""The certificates and passwords of a secured cluster, and the broker properties that use them.

Applications connect to the listener CLIENT. The brokers and the cluster's own clients use INTERNAL
and CONTROLLER, with mutual TLS under a second authority. Users therefore cannot connect there, and
a test that removes users or lets certificates expire does not lose control of its cluster.
"""

from __future__ import annotations

import hashlib
import secrets
import socket
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from pabal import _core
from pabal.cluster.broker import Broker
from pabal.cluster.certificates import LOOPBACK, NEVER, CertificateAuthority, write_private
from pabal.cluster.client_settings import Login, settings_for
from pabal.cluster.security import MECHANISMS, OWN_USER, Security
from pabal.real_time import time_until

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
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._authority = CertificateAuthority(directory, "ca")
        self._node_authority = CertificateAuthority(directory, "node-ca")
        self._node_store = self._node_authority.issue(directory / "node.pem", OWN_USER, LOOPBACK)
        self.issue(None)
        self._token_key = directory / "delegation-token-key"
        if not self._token_key.exists():
            write_private(self._token_key, secrets.token_hex())
        own = settings_for("java", self.own_login(""))
        del own["bootstrap.servers"]
        self.own_credentials = _core.Credentials(own)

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
        protocols = f"CLIENT:{security.protocol},INTERNAL:SSL,CONTROLLER:SSL"
        client = "listener.name.client."
        properties = {
            "listener.security.protocol.map": protocols,
            "inter.broker.listener.name": "INTERNAL",
            "ssl.keystore.type": "PEM",
            "ssl.truststore.type": "PEM",
            "ssl.keystore.location": str(self._node_store),
            "ssl.truststore.location": str(self._node_authority.certificate),
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/,DEFAULT",
            f"{client}ssl.keystore.location": str(self._key_store(None)),
            f"{client}ssl.truststore.location": str(self._authority.certificate),
            f"{client}ssl.client.auth": "required" if security._mutual_tls else "none",
            "sasl.enabled.mechanisms": ",".join(MECHANISMS),
            "delegation.token.secret.key": self._token_key.read_text(encoding="ascii"),
            "pabal.sasl.plain.scram.users": "true",
            "pabal.sasl.disconnect.removed.users": "true",
            "pabal.security.reload.ms": "100",
        }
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
        import ssl

        # The certificate is compared instead of verified, because it may have expired.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.security._mutual_tls:
            context.load_cert_chain(self._key_store(OWN_USER))
        address = ("127.0.0.1", broker._port.number)
        with (
            socket.create_connection(address, time_until(deadline) or 0.001) as plain,
            context.wrap_socket(plain) as connection,
        ):
            presented = ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")
        return presented in self._key_store(None).read_text(encoding="ascii")

    def own_login(self, servers: str) -> Login:
        """The login at the listener INTERNAL."""
        return Login(servers, "SSL", self._node_authority.certificate, self._node_store)

    def login(self, servers: str, user: str | None) -> Login:
        """The login of a user at the listener CLIENT; for None, only protocol and authority."""
        security = self.security
        login = Login(
            servers, security.protocol, self._authority.certificate if security._tls else None
        )
        if user is None:
            return login
        self.check_known(user)
        if security._mutual_tls:
            login = replace(login, key_store=self._key_store(user))
        if (password := self.passwords[user]) is not None:
            login = replace(login, mechanism=security._mechanism, user=user, password=password)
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
