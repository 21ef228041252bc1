"""A user who is deleted on a server with default settings loses every way in."""

from base64 import b64encode
from contextlib import ExitStack

import pytest

import pabal
from support.clients_world import eventually
from support.logins import log_in_scram
from support.wire import Closed, Wire

CONFIG = {
    "sasl.enabled.mechanisms": "SCRAM-SHA-256",
    "sasl.jaas.config": "Module required;",
    "delegation.token.secret.key": "0123456789abcdef",
}


def logs_in(server, name, password, is_token):
    with Wire(server.port) as wire:
        return log_in_scram(wire, name, password, is_token=is_token)


def logins_of(server, user, *other_owners):
    """Creates a user, and returns its password and tokens as arguments of `logs_in`."""
    server.admin.set_user(user, "s3cret")
    login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "SCRAM-SHA-256"}
    with pabal.Admin(server.address, username=user, password="s3cret", **login) as admin:
        tokens = [admin.create_delegation_token(owner=owner) for owner in (None, *other_owners)]
    secrets = [
        one.hmac if isinstance(one.hmac, str) else b64encode(one.hmac).decode() for one in tokens
    ]
    by_token = [(token.id, secret, True) for token, secret in zip(tokens, secrets, strict=True)]
    return [(user, "s3cret", False), *by_token]


def connected(stack, server, logins):
    wires = [stack.enter_context(Wire(server.port)) for _ in logins]
    for wire, (name, password, is_token) in zip(wires, logins, strict=True):
        assert log_in_scram(wire, name, password, is_token=is_token)
    return wires


def is_served(wire):
    return bool(wire.ask("metadata", 12, topics=[])["brokers"])


def test_connections_end_and_tokens_stop_working(serve):
    server = serve("SASL_PLAINTEXT", CONFIG)
    anns, bos = logins_of(server, "ann", "User:bo"), logins_of(server, "bo")
    with ExitStack() as stack:
        revoked, others = connected(stack, server, anns), connected(stack, server, bos)
        server.admin.delete_user("ann")
        for wire in revoked:
            with pytest.raises((Closed, ConnectionError)):
                wire.receive_frame()  # Without a further request.
        assert all(map(is_served, others))
    eventually(lambda: not any(logs_in(server, *login) for login in anns))
    server.admin.set_user("ann", "another")
    assert not any(logs_in(server, *login) for login in anns)
    assert all(logs_in(server, *login) for login in bos)


def test_a_new_password_or_a_dropped_mechanism_ends_nothing(serve):
    server = serve("SASL_PLAINTEXT", CONFIG)
    logins = logins_of(server, "ann")
    with ExitStack() as stack:
        wires = connected(stack, server, logins)
        server.admin.set_user("ann", "another")
        server.admin.delete_user("ann", mechanisms=["SCRAM-SHA-512"])
        assert all(map(is_served, wires))
    assert logs_in(server, *logins[1])


def test_a_setting_leaves_both_as_kafka_does(serve):
    server = serve("SASL_PLAINTEXT", CONFIG | {"pabal.sasl.disconnect.removed.users": "false"})
    logins = logins_of(server, "ann")
    with ExitStack() as stack:
        wires = connected(stack, server, logins)
        server.admin.delete_user("ann")
        assert all(map(is_served, wires))
    assert logs_in(server, *logins[1])
