"""A raw connection with TLS and SCRAM, whose steps can alternate with those of other ones."""

from __future__ import annotations

import hashlib
import hmac
import os
import ssl
import struct
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import suppress
from functools import cache

from benchmarks.wire import Connection, text

SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 17, 18, 36
MECHANISM = "SCRAM-SHA-256"
PASSWORD = "benchmark"


class SecureConnection(Connection):
    """A connection that is ready for requests when its `steps` are done."""

    def steps(self, tls: ssl.SSLContext | None, user: str | None) -> Iterator[str]:
        """Shakes hands and logs in. Yields the name of each step before it waits for the server."""
        if tls is not None:
            timeout = self._socket.gettimeout()
            self._socket = secured = tls.wrap_socket(
                self._socket, server_hostname="localhost", do_handshake_on_connect=False
            )
            secured.setblocking(False)
            with suppress(ssl.SSLWantReadError):
                secured.do_handshake()
            yield "TLS"
            secured.settimeout(timeout)
            secured.do_handshake()
        self.send(API_VERSIONS, 0, b"")
        yield "versions"
        self.receive()
        if user is not None:
            yield from self._log_in(user)

    def _log_in(self, user: str) -> Iterator[str]:
        self.send(SASL_HANDSHAKE, 1, text(MECHANISM))
        yield "mechanism"
        self.receive()
        first = f"n={user},r={os.urandom(12).hex()}"
        self._send_message(f"n,,{first}")
        yield "challenge"
        challenge = self._receive_message()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        final = f"c=biws,r={fields['r']}"
        key = _client_key(fields["s"], int(fields["i"]))
        signed = f"{first},{challenge},{final}".encode()
        signature = hmac.digest(hashlib.sha256(key).digest(), signed, "sha256")
        proof = bytes(one ^ other for one, other in zip(key, signature, strict=True))
        self._send_message(f"{final},p={b64encode(proof).decode()}")
        yield "proof"
        self._receive_message()

    def _send_message(self, message: str) -> None:
        self.send(SASL_AUTHENTICATE, 0, struct.pack(">i", len(message)) + message.encode())

    def _receive_message(self) -> str:
        response = bytes(self.receive())
        error, error_bytes = struct.unpack_from(">hh", response)
        assert error == 0, f"the login failed: {response!r}"
        return response[8 + max(0, error_bytes) :].decode()


def connect(port: int, tls: ssl.SSLContext | None = None, user: str | None = None) -> Connection:
    """Returns a connection that is ready for requests."""
    connection = SecureConnection(port)
    list(connection.steps(tls, user))
    return connection


@cache
def _client_key(salt: str, iterations: int) -> bytes:
    salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), b64decode(salt), iterations)
    return hmac.digest(salted, b"Client Key", "sha256")
