"""Where a client's security settings come from, which are refused, and how tokens are renewed."""

from __future__ import annotations

import base64
import threading
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal import errors
from pabal._client import client_tokens

PASSWORD = "20417736"


@pytest.fixture(scope="module")
def cluster() -> Iterator[pabal.Cluster]:
    """Each user sees only the topic with the same name."""
    users = dict.fromkeys(("keyword", "file", "variable", "default"), PASSWORD)
    with pabal.Cluster(security=pabal.Security(users=users)) as running:
        for user in users:
            running.create_topic(user)
            running.allow(user, "describe", topic=user)
        yield running


def user_of(servers: str, **settings: Any) -> str:
    with pabal.Admin(servers, **settings) as admin:
        return ",".join(admin.list_topics())


def test_the_first_source_wins(cluster: pabal.Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    servers, file = cluster.bootstrap_servers, cluster.client_properties("file")
    monkeypatch.setenv("PABAL_SECURITY_FILE", str(cluster.client_properties("default")))
    assert user_of(servers) == "default"
    monkeypatch.setenv("PABAL_SASL_USERNAME", "variable")
    monkeypatch.setenv("PABAL_SASL_PASSWORD", PASSWORD)
    assert user_of(servers) == "variable"
    assert user_of(servers, security_file=file) == "file"
    assert user_of(servers, security_file=file, username="keyword") == "keyword"
    with pabal.Cluster() as plain, plain.admin() as admin, cluster.admin() as own:
        assert admin.list_topics() == []
        assert len(own.list_topics()) == 4


def test_a_login_is_encrypted_by_default(cluster: pabal.Cluster) -> None:
    login = {"username": "keyword", "password": PASSWORD}
    login["ssl_ca_location"] = cluster.client_settings()["ssl_cafile"]
    assert user_of(cluster.bootstrap_servers, **login) == "keyword"
    with pytest.raises(errors.SaslAuthenticationFailedError, match="TLS"):
        user_of(f"SASL_PLAINTEXT://{cluster.bootstrap_servers}", **login)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"username": "a", "password": int(PASSWORD)}, "password must be a str, not int"),
        ({"username": "a", "password": f"{PASSWORD}\ud800"}, "UTF-8"),
        ({"password": PASSWORD}, "username"),
        ({"password": PASSWORD, "sasl_plain_password": PASSWORD}, "exclude each other"),
        ({"sasl_jaas_config": f'ScramLoginModule required password="{PASSWORD}'}, "(?i)jaas"),
        ({"sasl_jaas_config": "com.sun.security.auth.module.Krb5LoginModule required;"}, "GSSAPI"),
        ({"security_protocol": "SASL_SSL", "sasl_mechanism": "OAUTHBEARER"}, "token_callback"),
        ({"token_callback": PASSWORD}, "must be a callable"),
        ({"token_callback": PASSWORD.encode}, "must return a str"),
        ({"token_callback": lambda: ("token", PASSWORD)}, "expiry"),
        ({"token_callback": lambda: int("offline")}, "offline"),
        ({"ssl_keyfile": f"-----BEGIN {PASSWORD}"}, "path of a file"),
        ({"ssl_key_pem": PASSWORD, "ssl_certificate_pem": PASSWORD}, "key"),
        ({"ssl_keyfile": "missing.pem"}, "missing.pem"),
        ({"ssl_cafile": "missing.pem"}, "missing.pem"),
        ({"security_file": "missing.properties"}, "missing.properties"),
        ({"ssl_context": object()}, "give ssl_cafile"),
    ],
)
def test_errors_show_no_secret(cluster: pabal.Cluster, settings: Any, message: str) -> None:
    for client in (pabal.Producer, pabal.Consumer, pabal.Admin):
        with pytest.raises(
            (TypeError, ValueError, errors.InvalidConfigError), match=message
        ) as bad:
            client(bootstrap_servers=cluster.bootstrap_servers, **settings)
        assert PASSWORD not in "".join(traceback.format_exception(bad.value))


@pytest.mark.parametrize("name", ["security.protocol", "ssl.crl.location"])
def test_an_error_names_its_file(cluster: pabal.Cluster, tmp_path: Path, name: str) -> None:
    file = tmp_path / "client.properties"
    file.write_text(f"acks=all\n{name}=TLS\n")
    with pytest.raises(ValueError, match=f"client.properties: {name} "):
        user_of(cluster.bootstrap_servers, security_file=file)


@pytest.mark.parametrize("client", [pabal.Producer, pabal.Consumer, pabal.Admin])
def test_tokens_are_renewed_until_the_client_closes(
    cluster: pabal.Cluster,
    client: Any,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(client_tokens, "since_1970", lambda: 999.9)
    monkeypatch.setattr(client_tokens, "_PAUSE_AFTER_FAILURE", 0.01)
    claims = base64.urlsafe_b64encode(b'{"exp": 1000}').decode().rstrip("=")
    callers: list[threading.Thread] = []

    def callback() -> str:
        callers.append(threading.current_thread())
        if len(callers) in (2, 3):
            raise OSError(PASSWORD)
        return f"header.{claims}.signature"

    with client(bootstrap_servers=cluster.bootstrap_servers, token_callback=callback) as opened:
        cluster.wait_until(lambda: len(callers) > 3)
        assert claims not in repr(opened)
    cluster.wait_until(lambda: not callers[0].is_alive())
    assert caplog.messages == ["the token callback raised OSError; retrying"]
