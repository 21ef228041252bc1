"""Logs in on a `Wire`, independently of pabal's own clients."""

from __future__ import annotations

import hashlib
import hmac
from base64 import b64decode, b64encode

from support.wire import Wire


def log_in_plain(wire: Wire, user: str, password: str) -> bool:
    """Returns whether the broker accepts the login."""
    wire.ask("sasl_handshake", 1, mechanism="PLAIN")
    return _exchange(wire, f"\0{user}\0{password}") is not None


def log_in_scram(wire: Wire, user: str, password: str, *, is_token: bool = False) -> bool:
    """Returns whether the broker accepts the login with SCRAM-SHA-256."""
    wire.ask("sasl_handshake", 1, mechanism="SCRAM-SHA-256")
    first = f"n={user},r=nonce" + (",tokenauth=true" if is_token else "")
    challenge = _exchange(wire, f"n,,{first}")
    if challenge is None:
        return False
    fields = dict(each.split("=", 1) for each in challenge.split(","))
    salt, iterations = b64decode(fields["s"]), int(fields["i"])
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    key = hmac.digest(salted, b"Client Key", "sha256")
    final = f"c=biws,r={fields['r']}"
    signed = f"{first},{challenge},{final}".encode()
    signature = hmac.digest(hashlib.sha256(key).digest(), signed, "sha256")
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    return _exchange(wire, f"{final},p={b64encode(proof).decode()}") is not None


def _exchange(wire: Wire, message: str) -> str | None:
    answer = wire.ask("sasl_authenticate", 2, auth_bytes=message.encode())
    return answer["auth_bytes"].decode() if answer["error_code"] == "none" else None
