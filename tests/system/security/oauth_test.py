"""OAUTHBEARER with tokens of PyJWT, and an identity provider on loopback."""

from __future__ import annotations

import base64
import json
import ssl
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

import pabal
from pabal.errors import PabalError
from support.clients_world import eventually
from support.wire import Wire
from system.security.listeners import Serve, Server, issue, serving

KEY_SET = "listener.name.client.oauthbearer.sasl.oauthbearer.jwks.endpoint.url"
CONFIG = {
    "sasl.enabled.mechanisms": "OAUTHBEARER",
    "sasl.oauthbearer.expected.audience": "kafka, events",
    "sasl.oauthbearer.expected.issuer": "shop",
    "pabal.sasl.oauthbearer.required.scopes": "orders",
    "delegation.token.secret.key": "key",
}
KEYS: dict[str, Any] = {
    **dict.fromkeys(["RS256", "RS512", "PS384"], rsa.generate_private_key(65537, 2048)),
    "ES256": ec.generate_private_key(ec.SECP256R1()),
    "ES512": ec.generate_private_key(ec.SECP521R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate(),
}


def key_set(*algorithms: str) -> str:
    keys = [
        jwt.get_algorithm_by_name(each).to_jwk(KEYS[each].public_key(), as_dict=True)
        | {"kid": each}
        for each in algorithms
    ]
    return json.dumps({"keys": keys})


def token(algorithm: str = "ES256", key: Any = None, kid: str = "", **changes: Any) -> str:
    claims = {"sub": "ann", "iss": "shop", "aud": ["web", "events"], "scope": "mail orders"}
    claims |= {"exp": time.time() + 3600, **changes}
    return jwt.encode(claims, key or KEYS.get(algorithm), algorithm, {"kid": kid or algorithm})


def refusal(server: Server, text: str) -> str | None:
    with Wire(server.port) as wire:
        wire.ask("sasl_handshake", 1, mechanism="OAUTHBEARER")
        answer = wire.ask(
            "sasl_authenticate", 2, auth_bytes=f"n,,\1auth=Bearer {text}\1\1".encode()
        )
        if answer["auth_bytes"]:
            return str(wire.ask("sasl_authenticate", 2, auth_bytes=b"\1")["error_message"])
        assert 0 < answer["session_lifetime"] <= 3_600_001
        return None


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    file = tmp_path_factory.mktemp("oauth") / "key set.json"
    file.write_text(key_set(*KEYS), encoding="utf-8-sig")
    with serving(file.parent, "SASL_PLAINTEXT", CONFIG | {KEY_SET: file.as_uri()}) as started:
        yield started


@pytest.mark.parametrize("algorithm", KEYS)
def test_a_token_is_accepted_only_with_its_own_signature(server: Server, algorithm: str) -> None:
    assert refusal(server, token(algorithm)) is None
    changed = [*token(algorithm, sub="root").split(".")[:2], token(algorithm).split(".")[2]]
    assert "signature of the token is wrong" in str(refusal(server, ".".join(changed)))


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"exp": 1}, "has expired"),
        ({"exp": None}, "no claim exp"),
        ({"exp": "never"}, "claim exp of the token is not a number"),
        ({"nbf": "9999999999"}, "claim nbf of the token is not a number"),
        ({"nbf": True}, "claim nbf of the token is not a number"),
        ({"iat": [1]}, "claim iat of the token is not a number"),
        ({"sub": 7}, "claim sub of the token is not a string"),
        ({"jti": {}}, "claim jti of the token is not a string"),
        ({"aud": ["events", 7]}, "claim aud of the token is not a string or an array"),
        ({"scope": ["orders", None]}, "claim scope of the token is not a string or an array"),
        ({"nbf": 1e300}, "not valid yet"),
        ({"iss": "bank"}, "another issuer"),
        ({"aud": None}, "another audience"),
        ({"sub": ""}, "no claim sub"),
        ({"scope": "mail"}, "insufficient_scope"),
        ({"kid": "RS256"}, "unknown key"),
        ({"algorithm": "none"}, "not signed"),
        ({"algorithm": "HS256", "key": "k" * 32, "kid": "RS256"}, "not signed"),
    ],
)
def test_a_bad_token_is_refused_with_the_reason(
    server: Server, changes: dict[str, Any], problem: str
) -> None:
    text = token(**changes)
    assert problem in str(refusal(server, text))
    server.await_log(problem)
    assert text not in server.log


def test_a_client_that_ignores_the_refusal_gets_an_error(server: Server) -> None:
    with Wire(server.port) as wire:  # As kafkajs does.
        wire.ask("sasl_handshake", 1, mechanism="OAUTHBEARER")
        wire.ask("sasl_authenticate", 2, auth_bytes=b"n,,\1auth=Bearer x\1\1")
        answer = wire.ask("metadata", 6, topics=[{"name": "orders"}])
        assert answer["topics"][0]["error_code"] == "illegal_sasl_state"
        server.await_log("the client's token was refused")


@pytest.mark.parametrize(
    ("header", "problem"),
    [({"crit": "b64"}, "critical"), ({"crit": [7]}, "critical"), ({"kid": 7}, "not a string")],
)
def test_a_header_of_the_wrong_type_is_refused(
    server: Server, header: dict[str, object], problem: str
) -> None:
    first = base64.urlsafe_b64encode(json.dumps({"alg": "ES256", **header}).encode()).decode()
    assert problem in str(refusal(server, ".".join([first, *token().split(".")[1:]])))


def test_garbage_is_no_token(server: Server) -> None:
    nested = base64.b64encode(b"[" * 40_000).decode()
    for text in ("", "..", "a.b.c.d", f"{nested}.e30."):
        assert "not a JSON Web Token" in str(refusal(server, text))


@pytest.mark.parametrize(
    ("content", "changes", "problem"),
    [
        ("<html>", {}, "not a JSON object"),
        ('{"keys": [{"kty": "RSA", "n": 1}, {"crv": "P-256"}, 7]}', {}, "no usable key"),
        ("", {"sasl.oauthbearer.expected.issuer": ""}, "needs sasl.oauthbearer.expected.issuer"),
        ("", {KEY_SET: ""}, "to accept unsigned tokens"),
    ],
)
def test_a_bad_setting_stops_the_start(
    serve: Serve, tmp_path: Path, content: str, changes: dict[str, str], problem: str
) -> None:
    (tmp_path / "keys").write_text(content)
    with pytest.raises(PabalError, match=problem):
        serve("SASL_PLAINTEXT", CONFIG | {KEY_SET: f"file:{tmp_path}/keys"} | changes)


class Provider(ThreadingHTTPServer):
    keys = ""
    url = ""
    jaas = ""  # Trusts the provider's certificate.
    lifetime: Mapping[str, object] = {}  # What it says about a token besides the claims.
    token_seconds = 3600.0
    outage: int | None = None  # The status instead of a token; 0 for no answer at all.
    failure_count = 0


class Routes(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        self.send_response(200 if self.server.keys else 503)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for chunk in (self.server.keys[:20], self.server.keys[20:], "") if self.server.keys else ():
            self.wfile.write(f"{len(chunk):x}\r\n{chunk}\r\n".encode())

    def do_POST(self) -> None:
        form = self.rfile.read(int(self.headers["Content-Length"]))
        if self.server.outage is not None:
            self.server.failure_count += 1
            if self.server.outage:
                self.send_error(self.server.outage)
            else:
                with suppress(OSError):
                    self.rfile.read()
            return
        login = base64.b64decode(self.headers["Authorization"].removeprefix("Basic "))
        is_right = (login, form) == (b"till:s3cret", b"grant_type=client_credentials&scope=a%20b")
        self.send_response(200 if is_right else 401)
        self.end_headers()
        if is_right:
            text = token(sub="till", exp=time.time() + self.server.token_seconds)
            self.wfile.write(json.dumps({"access_token": text, **self.server.lifetime}).encode())


@pytest.fixture
def provider(tmp_path: Path) -> Iterator[Provider]:
    pem = tmp_path / "provider.pem"
    pem.write_text(issue("provider", None))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    with Provider(("127.0.0.1", 0), Routes) as started:
        started.socket = context.wrap_socket(started.socket, server_side=True)
        started.url = f"https://127.0.0.1:{started.server_port}/oauth"
        started.jaas = f'OAuthBearerLoginModule required ssl.truststore.location="{pem}";'
        threading.Thread(target=started.serve_forever, args=(0.01,)).start()
        yield started
        started.shutdown()


def test_keys_are_fetched_after_an_outage_and_a_rotation(provider: Provider, serve: Serve) -> None:
    server = serve(
        "SASL_PLAINTEXT", CONFIG | {KEY_SET: provider.url, "sasl.jaas.config": provider.jaas}
    )
    server.await_log("HTTP status 503")
    provider.keys = key_set("ES256")
    eventually(lambda: refusal(server, token("ES256")) is None)
    provider.keys = key_set("RS256")
    eventually(lambda: refusal(server, token("RS256")) is None)
    assert "unknown key" in str(refusal(server, token("ES256")))


def login_at(provider: Provider, secret: str = "s3cret") -> dict[str, Any]:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "OAUTHBEARER",
        "sasl_jaas_config": provider.jaas,
        "sasl_oauthbearer_token_endpoint_url": provider.url,
        "sasl_oauthbearer_client_credentials_client_id": "till",
        "sasl_oauthbearer_client_credentials_client_secret": secret,
        "sasl_oauthbearer_scope": "a b",
    }


@pytest.fixture(scope="module")
def brief(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """A server at which clients have to log in again and again."""
    file = tmp_path_factory.mktemp("brief") / "keys.json"
    file.write_text(key_set("ES256"))
    config = CONFIG | {KEY_SET: file.as_uri(), "connections.max.reauth.ms": 300}
    with serving(file.parent, "SASL_PLAINTEXT", config) as started:
        yield started


@pytest.mark.parametrize(
    ("lifetime", "outage", "cause"),
    [({"expires_in": 2}, 503, "status 503"), ({"expires_in": "2"}, 0, None), ({}, 401, "401")],
)
def test_a_token_is_used_until_it_expires_while_the_provider_is_down(
    provider: Provider, brief: Server, lifetime: dict[str, object], outage: int, cause: str | None
) -> None:
    provider.lifetime, provider.token_seconds = lifetime, 3600 if lifetime else 2
    with pabal.Admin(brief.address, **login_at(provider)) as admin:
        admin.list_topics()
        provider.outage = outage
        eventually(lambda: admin.list_topics() == [] and provider.failure_count)
        if cause:
            with pytest.raises((PabalError, TimeoutError), match=f"cannot get a token.*{cause}"):
                eventually(lambda: admin.list_topics(timeout=0.5))


def test_a_token_file_may_be_empty_while_it_is_rewritten(brief: Server, tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text(token())
    with pabal.Admin(
        brief.address,
        security_protocol="SASL_PLAINTEXT",
        sasl_oauthbearer_token_endpoint_url=file.as_uri(),
    ) as admin:
        admin.list_topics()
        file.write_text("")
        end = time.monotonic() + 0.6  # Two sessions.
        eventually(lambda: admin.list_topics() == [] and time.monotonic() > end)


def test_a_client_gets_its_token_from_the_provider(provider: Provider, server: Server) -> None:
    def user(secret: str) -> str:
        with pabal.Admin(server.address, **login_at(provider, secret)) as admin:
            return admin.create_delegation_token().owner

    assert user("s3cret") == "User:till"
    with pytest.raises(pabal.errors.SaslAuthenticationFailedError, match="HTTP status 401"):
        user("wrong")
