"""A server with Kerberos, and a client for single messages that shares no code with pabal's."""

import ctypes
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pabal
from support.kdc import SERVICE
from system.security.listeners import serving

JAAS = "listener.name.client.gssapi.sasl.jaas.config"
RULES = "sasl.kerberos.principal.to.local.rules"
# Only the listener without logins may do anything.
ACLS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
# The owner of a new delegation token tells a test who has logged in.
TOKENS = {"delegation.token.secret.key": "secret"}
FROM_KINIT = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "GSSAPI"}
MODULE = "com.sun.security.auth.module.Krb5LoginModule required"
NO_PROTECTION = b"\1\0\0\0"
_MUTUAL, _INTEGRITY = 2, 32


@contextmanager
def serving_kerberos(realm, parent, config=None, protocol="SASL_PLAINTEXT"):
    directory = Path(tempfile.mkdtemp(dir=parent))
    with serving(directory, protocol, {JAAS: realm.jaas(SERVICE), **(config or {})}) as server:
        yield server


class _Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.c_void_p))


class Initiator:
    """The client's side of one handshake, with the ticket that kinit has left."""

    def __init__(self, *, is_mutual=True, service=SERVICE):
        self._library = ctypes.CDLL("libgssapi_krb5.so.2")
        self._flags = _INTEGRITY | (_MUTUAL if is_mutual else 0)
        self._context, self._service = ctypes.c_void_p(), ctypes.c_void_p()
        name = service.encode()  # A buffer does not keep its content alive.
        self._call("gss_import_name", _buffer(name), None, ctypes.byref(self._service))

    def step(self, token=b""):
        before = (None, ctypes.byref(self._context), self._service, None, self._flags, 0, None)
        return self._filled("gss_init_sec_context", (*before, _buffer(token), None), (None, None))

    def sign(self, message):
        return self._filled("gss_wrap", (self._context, 0, 0, _buffer(message), None), ())

    def _filled(self, function, before, after):
        out = _Buffer()
        self._call(function, *before, ctypes.byref(out), *after)
        return ctypes.string_at(out.value, out.length)

    def _call(self, function, *arguments):
        cause = ctypes.c_int32()
        status = getattr(self._library, function)(ctypes.byref(cause), *arguments)
        assert status in (0, 1), (function, status, cause)


def _buffer(content):
    return ctypes.byref(_Buffer(len(content), ctypes.cast(content, ctypes.c_void_p)))


def messages_of_login(choice=NO_PROTECTION, service=SERVICE):
    """Returns the two messages of a login in which the server need not prove who it is."""
    initiator = Initiator(is_mutual=False, service=service)
    return [initiator.step(), initiator.sign(choice)]


def refusal_of(wire, messages):
    """Sends the messages of a login. Returns the server's error message, or None."""
    wire.ask("sasl_handshake", 1, mechanism="GSSAPI")
    for message in messages:
        answer = wire.ask("sasl_authenticate", 2, auth_bytes=message)
        if answer["error_code"] != "none":
            assert answer["error_code"] == "sasl_authentication_failed"
            return answer["error_message"]
    return None


def user_at(address, **settings):
    """Logs in with pabal's client. Needs a server with `TOKENS`."""
    with pabal.Admin(address, **settings) as admin:
        return admin.create_delegation_token().owner.removeprefix("User:")


def user_of(wire):
    """Needs a server with `TOKENS`."""
    return wire.ask("create_delegation_token", 3, max_lifetime=-1)["principal_name"]
