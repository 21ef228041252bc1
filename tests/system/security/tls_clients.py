"""An authority, a broker's certificate from it, and clients that connect with TLS."""

import socket
import ssl
from typing import Any

import pabal
from system.security.listeners import Server, certificate_in, issue, key_in

AUTHORITY = issue("authority", None)
BROKER = issue("broker", AUTHORITY)
TRUSTED = certificate_in(AUTHORITY)
INLINE = {
    "ssl.keystore.key": key_in(BROKER),
    "ssl.keystore.certificate.chain": certificate_in(BROKER),
}
MUTUAL = INLINE | {
    "ssl.truststore.certificates": TRUSTED,
    "ssl.client.auth": "required",
    "delegation.token.secret.key": "key",
}


def connect(server: Server, context: ssl.SSLContext | None = None) -> ssl.SSLSocket:
    context = context or ssl.create_default_context(cadata=TRUSTED)
    with socket.create_connection(("127.0.0.1", server.port), 30) as plain:
        return context.wrap_socket(plain, server_hostname="127.0.0.1")


def shown_name(server: Server) -> str:
    with connect(server) as connection:
        certificate: Any = connection.getpeercert()
    return str(certificate["subject"][0][0][1])


def client(pem: str | None = None) -> dict[str, Any]:
    settings = {"security_protocol": "SSL", "ssl_truststore_certificates": TRUSTED}
    if pem:
        settings |= {
            "ssl_keystore_key": key_in(pem),
            "ssl_keystore_certificate_chain": certificate_in(pem),
        }
    return settings


def principal(server: Server, pem: str | None) -> str:
    with pabal.Admin(server.address, **client(pem)) as admin:
        return admin.create_delegation_token().owner
