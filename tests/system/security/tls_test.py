"""The server's side of TLS: stores, certificates of clients, and renewal."""

from __future__ import annotations

import os
import random
import shutil
import socket
import ssl
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

import pabal
from pabal import _core
from pabal.errors import PabalError
from support.clients_world import eventually, read
from support.kafka import QUICK_START
from support.wire import Wire
from system.security.listeners import Serve, certificate_in, issue, key_in
from system.security.tls_clients import (
    AUTHORITY,
    BROKER,
    INLINE,
    MUTUAL,
    TRUSTED,
    client,
    connect,
    principal,
    shown_name,
)

PASSWORD = "store-secret"


@pytest.fixture(scope="module")
def stores(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The broker's key and the authority, as openssl and keytool write them."""
    if not (shutil.which("keytool") and shutil.which("openssl")):
        pytest.skip("KEY STORES NOT TESTED: keytool or openssl is missing")
    folder = tmp_path_factory.mktemp("stores")
    (folder / "key.pem").write_text(BROKER)
    (folder / "windows.pem").write_text(BROKER, encoding="utf-8-sig", newline="\r\n")
    (folder / "trust.pem").write_text(TRUSTED)
    from_key = f"-in key.pem -passout pass:{PASSWORD}"
    keytool = " -J".join(["keytool", *QUICK_START])
    trust = f"{keytool} -importcert -noprompt -file trust.pem -storepass {PASSWORD}"
    to_jks = (
        f"{keytool} -importkeystore -srckeystore key.p12 -srcstorepass {PASSWORD} -srcalias 1 "
        f"-destkeystore key.jks -deststoretype JKS -deststorepass {PASSWORD} -destkeypass another"
    )
    for command in (
        f"openssl pkcs12 -export {from_key} -certfile trust.pem -out key.p12",
        f"openssl pkcs12 -export {from_key} -legacy -out java8.p12",
        f"openssl pkcs8 -topk8 {from_key} -out encrypted.pem",
        f"openssl ec -aes128 {from_key} -out traditional.pem",
        f"{trust} -storetype JKS -keystore trust.jks",
        f"{trust} -storetype PKCS12 -keystore trust.p12",
        to_jks,
        f"openssl pkcs12 -export {from_key} -nomac -certpbe NONE -out open.p12",
        f"openssl pkcs12 -export -nokeys -in trust.pem -passout pass:{PASSWORD} -out "
        "openssl-trust.p12",
        "cp key.p12 both.p12",
        f"{trust} -keystore both.p12",
    ):
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    for path in (folder / "encrypted.pem", folder / "traditional.pem"):
        path.write_text(certificate_in(BROKER) + path.read_text())
    for name in ("key.jks", "key.p12", "key.pem"):
        (folder / f"half-{name}").write_bytes((folder / name).read_bytes()[:400])
    return folder


@pytest.mark.parametrize(
    ("key", "trust"),
    [
        ("key.jks", "trust.jks"),
        ("key.p12", "trust.p12"),
        ("java8.p12", "openssl-trust.p12"),
        ("open.p12", "both.p12"),
        ("windows.pem", "trust.pem"),
        ("encrypted.pem", "trust.pem"),
        ("traditional.pem", "trust.pem"),
    ],
)
def test_every_kind_of_store_is_read(serve: Serve, stores: Path, key: str, trust: str) -> None:
    config = {
        "listener.name.client.ssl.keystore.location": stores / key,
        "ssl.keystore.location": "/unused",
        "ssl.keystore.password": PASSWORD,
        "ssl.key.password": "another" if key == "key.jks" else PASSWORD,
        "ssl.truststore.location": stores / trust,
        "ssl.truststore.password": PASSWORD,
        "ssl.client.auth": "required",
        "delegation.token.secret.key": "key",
    }
    assert principal(serve("SSL", config), issue("ann", AUTHORITY)) == "User:CN=ann"


@pytest.mark.parametrize("name", ["key.p12", "key.jks"])
def test_a_key_store_as_trust_store_trusts_no_issuer(serve: Serve, stores: Path, name: str) -> None:
    trust = {"ssl.truststore.location": stores / name, "ssl.truststore.password": PASSWORD}
    server = serve("SSL", MUTUAL | trust | {"ssl.truststore.certificates": ""})
    assert principal(server, BROKER) == "User:CN=broker"
    with pytest.raises(pabal.errors.SaslAuthenticationFailedError, match="CN=ann"):
        principal(server, issue("ann", AUTHORITY))


@pytest.mark.parametrize(
    "name", ["pem_key", "pkcs12_certificates", "pkcs12_checksum", "pkcs12_key"]
)
def test_a_store_cannot_ask_for_endless_hashing(name: str) -> None:
    store = Path(__file__).parents[2] / "core" / "fuzz" / "corpus" / "key_store" / f"slow_{name}"
    with pytest.raises(pabal.errors.InvalidConfigError, match="iteration count"):
        _core.Credentials({"security.protocol": "SSL", "ssl.keystore.location": str(store)})


@pytest.mark.parametrize(
    ("name", "password", "problem"),
    [
        ("key.jks", "mistyped", "password of the store is wrong"),
        ("key.p12", "mistyped", "password of the store is wrong"),
        ("key.jks", PASSWORD, "check ssl.key.password"),
        ("encrypted.pem", "mistyped", "check ssl.key.password"),
        ("trust.jks", PASSWORD, "no private key"),
        ("half-key.jks", PASSWORD, "damaged"),
        ("half-key.p12", PASSWORD, "truncated"),
        ("half-key.pem", PASSWORD, "truncated"),
        ("missing.pem", PASSWORD, "[Nn]o such file"),
    ],
)
def test_a_bad_store_is_named(
    serve: Serve, stores: Path, name: str, password: str, problem: str
) -> None:
    with pytest.raises(
        PabalError, match=f"CLIENT: ssl.keystore.location.*{name}.*{problem}"
    ) as error:
        serve("SSL", {"ssl.keystore.location": stores / name, "ssl.keystore.password": password})
    assert password not in str(error.value)


@pytest.mark.parametrize(
    ("name", "value", "problem"),
    [
        pytest.param(
            "ssl.keystore.key",
            key_in(AUTHORITY),
            "does not belong to the certificate CN=broker",
            id="key",
        ),
        ("ssl.keystore.type", "PKCS11", "expected PEM, PKCS12 or JKS"),
        ("ssl.enabled.protocols", "TLSv1.1", "must contain TLSv1.2 or TLSv1.3"),
        ("ssl.cipher.suites", "ROT13", "has no suite"),
        ("ssl.principal.mapping.rules", "DEFAULT,RULE:x", "rule 2 is malformed"),
        ("listener.name.client.principal.builder.class", "com.shop.Names", "runs no Java classes"),
        ("authorizer.class.name", "com.shop.Rights", "runs no Java classes"),
    ],
)
def test_a_bad_setting_stops_the_start(serve: Serve, name: str, value: str, problem: str) -> None:
    with pytest.raises(PabalError, match=problem):
        serve("SSL", INLINE | {name: value})


def test_inline_pem_needs_no_line_ends(serve: Serve) -> None:
    config = {name: text.replace("\n", " ") for name, text in INLINE.items()}
    assert shown_name(serve("SSL", config)) == "broker"


@pytest.mark.parametrize(
    ("suite", "chosen"),
    [
        ("TLS_CHACHA20_POLY1305_SHA256", ("TLS_CHACHA20_POLY1305_SHA256", "TLSv1.3", 256)),
        (
            "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
            ("ECDHE-ECDSA-AES128-GCM-SHA256", "TLSv1.2", 128),
        ),
    ],
)
def test_cipher_suites_have_javas_names(serve: Serve, suite: str, chosen: object) -> None:
    with connect(serve("SSL", INLINE | {"ssl.cipher.suites": suite})) as connection:
        assert connection.cipher() == chosen


def test_each_bad_client_certificate_has_its_own_reason(serve: Serve) -> None:
    server = serve("SSL", MUTUAL)
    for pem, reason in [
        (None, "has no certificate"),
        (issue("old", AUTHORITY, (-2, -1)), "CN=old has expired"),
        (issue("early", AUTHORITY, (1, 2)), "CN=early is not valid yet"),
        (issue("alone", None), "CN=alone is self-signed"),
        (issue("foreign", issue("other", None)), "CN=foreign is from an authority that is not"),
    ]:
        with pytest.raises(pabal.errors.SaslAuthenticationFailedError, match="certificate"):
            principal(server, pem)
        server.await_log(reason)


def test_a_requested_certificate_is_optional(serve: Serve) -> None:
    server = serve("SSL", MUTUAL | {"ssl.client.auth": "requested"})
    with pabal.Admin(server.address, **client()) as admin:
        admin.create_topic("orders")
    assert principal(server, issue("ann", AUTHORITY)) == "User:CN=ann"


def test_subjects_are_written_and_mapped_as_in_kafka(serve: Serve) -> None:
    rules = r"RULE:^CN=(.*?),OU=(Shop|Bank)$/$1@$2/L, RULE:(.*C=DE.*)/$1/"
    server = serve("SSL", MUTUAL | {"ssl.principal.mapping.rules": rules})
    assert principal(server, issue("Ann", AUTHORITY, OU="Shop")) == "User:ann@shop"
    odd = issue("Müller, Jo", AUTHORITY, C="DE", emailAddress="a@b")
    assert principal(server, odd) == r"User:CN=Müller\, Jo,1.2.840.113549.1.9.1=#1603614062,C=DE"
    with (
        pabal.Admin(server.address, **client(issue("Bo", AUTHORITY))) as admin,
        pytest.raises((PabalError, TimeoutError)),
    ):
        admin.create_delegation_token(timeout=1)
    server.await_log("no rule of ssl.principal.mapping.rules matches")


def test_a_replaced_file_is_loaded_unless_it_is_broken(serve: Serve, tmp_path: Path) -> None:
    store = tmp_path / "key.pem"
    store.write_text(BROKER)
    server = serve("SSL", {"ssl.keystore.location": store})
    store.write_text(key_in(BROKER))
    server.await_log("keeping the previous security settings")
    assert shown_name(server) == "broker"
    store.write_text(issue("renewed", AUTHORITY))
    eventually(lambda: shown_name(server) == "renewed")


def test_a_dynamic_store_is_checked_applied_and_kept_secret(serve: Serve) -> None:
    server = serve("SSL", INLINE | {"pabal.security.reload.ms": 3_600_000})
    renewed = issue("renewed", AUTHORITY)
    key, chain = (f"listener.name.client.{name}" for name in INLINE)
    broker = {"resource_type": 4, "resource_name": "1"}
    with Wire(server.process.port) as wire:

        def alter(changes: dict[str, str]) -> str | None:
            configs = [{"name": name, "value": value} for name, value in changes.items()]
            answer = wire.ask(
                "incremental_alter_configs", 1, resources=[broker | {"configs": configs}]
            )
            return answer["responses"][0]["error_message"] or None

        assert "does not belong" in str(alter({key: key_in(renewed)}))
        assert alter({key: key_in(renewed), chain: certificate_in(renewed)}) is None
        eventually(lambda: shown_name(server) == "renewed")
        shown = str(wire.ask("describe_configs", 4, resources=[broker], include_synonyms=True))
    assert key in shown
    assert "PRIVATE KEY" not in shown + server.log


def test_records_of_all_sizes_arrive_also_from_the_disk(serve: Serve, tmp_path: Path) -> None:
    server = serve("SSL", INLINE)
    server.admin.create_topic("orders", partitions=2)
    draw = random.Random(1)
    values = [draw.randbytes(int(2 ** draw.uniform(0, 19.8))) for _ in range(300)]
    with pabal.Producer(server.address, **client()) as producer:
        # Each half makes the connection move to the shard of its partition.
        for index, value in enumerate(values):
            producer.send("orders", value, partition=index // 150).result()
    for segment in tmp_path.glob("data/orders-*/*.log"):
        with segment.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    with pabal.Consumer(
        bootstrap_servers=server.address, auto_offset_reset="earliest", **client()
    ) as consumer:
        consumer.assign([("orders", 0), ("orders", 1)])
        records = read(consumer, len(values))
    assert [each.value for each in sorted(records, key=lambda each: each.partition)] == values


def test_plain_text_at_a_tls_port_gets_an_alert(serve: Serve) -> None:
    server = serve("SSL", INLINE)
    with socket.create_connection(("127.0.0.1", server.port), 30) as plain:
        plain.sendall(bytes(20))
        assert plain.recv(2) == b"\x15\x03"
    server.await_log("sent plain text to a listener with TLS")


def test_tls_at_a_plain_port_fails_at_once(serve: Serve) -> None:
    server = serve("PLAINTEXT", {})
    with pytest.raises(ssl.SSLError, match=r"WRONG_VERSION_NUMBER|RECORD_LAYER_FAILURE"):
        connect(server)
    server.await_log("the client uses TLS, but the listener does not")


def test_an_unfinished_handshake_is_ended(serve: Serve) -> None:
    server = serve("SSL", INLINE | {"pabal.login.timeout.ms": 100})
    with Wire(server.port) as wire:
        wire.send(b"\x16\x03\x01")
        server.await_log("did not log in within pabal.login.timeout.ms")


@pytest.mark.skipif(
    not shutil.which("openssl"), reason="KEY UPDATES NOT TESTED: openssl is missing"
)
def test_a_client_cannot_keep_a_shard_busy_with_key_updates(serve: Serve) -> None:
    command = ["openssl", "s_client", "-connect", serve("SSL", INLINE).address]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as tool:

        def update_keys() -> bool:
            assert tool.stdin
            with suppress(BrokenPipeError):
                tool.stdin.write(b"k\n")
            return tool.poll() is not None

        eventually(update_keys)
