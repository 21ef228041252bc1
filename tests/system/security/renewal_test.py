"""Running brokers and clients take over renewed certificates, unless those would lock them out."""

import contextlib
import os
import tempfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12

import pabal
from pabal.cluster._process import ServerProcess
from pabal.errors import SaslAuthenticationFailedError
from support.clients_world import eventually
from support.kafka import CLUSTER_ID, free_ports
from support.logins import log_in_plain
from support.wire import Wire
from system.security.listeners import Serve, Server, certificate_in, issue, key_in, serving
from system.security.tls_clients import AUTHORITY, BROKER, MUTUAL, TRUSTED, principal, shown_name

OTHER_AUTHORITY = issue("other authority", None)
KEPT = "keeping the previous security settings"
PROVIDER = "org.apache.kafka.common.config.provider.DirectoryConfigProvider"


class Secret:
    """Files that are replaced as Kubernetes does it: all at once, by turning a link."""

    def __init__(self, folder: Path, pem: str, trusted: str = TRUSTED) -> None:
        self.folder = folder
        self.renew(pem, trusted)
        for file in (folder / "..data").iterdir():
            (folder / file.name).symlink_to(f"..data/{file.name}")

    def renew(self, pem: str, trusted: str = TRUSTED) -> None:
        version = Path(tempfile.mkdtemp(dir=self.folder))
        (version / "tls.key").write_text(key_in(pem))
        (version / "tls.crt").write_text(certificate_in(pem))
        (version / "both.pem").write_text(pem)
        (version / "ca.crt").write_text(trusted)
        (version / "authorities").mkdir()
        (version / "authorities" / "ca.crt").write_text(trusted)
        key: Any = serialization.load_pem_private_key(pem.encode(), None)
        certificate = x509.load_pem_x509_certificate(pem.encode())
        plain = serialization.NoEncryption()
        store = pkcs12.serialize_key_and_certificates(b"own", key, certificate, None, plain)
        (version / "both.p12").write_bytes(store)
        (self.folder / "..next").symlink_to(version.name)
        (self.folder / "..next").replace(self.folder / "..data")

    def provided(self) -> dict[str, str]:
        """The properties that name the files through a config provider."""
        return {
            "config.providers": "dir",
            "config.providers.dir.class": PROVIDER,
            "listener.name.CLIENT.ssl.keystore.key": f"${{dir:{self.folder}:tls.key}}",
            "ssl.keystore.certificate.chain": f"${{dir:{self.folder}:tls.crt}}",
            "ssl.truststore.certificates": f"${{dir:{self.folder}:ca.crt}}",
        }

    def named(self, store: str = "both.pem") -> dict[str, str]:
        """The properties that name the files themselves."""
        return {
            "ssl.keystore.location": str(self.folder / store),
            "ssl.truststore.location": str(self.folder / "ca.crt"),
        }


WITH_CERTIFICATES = {"ssl.client.auth": "required", "delegation.token.secret.key": "key"}
BETWEEN_NODES = WITH_CERTIFICATES | {"inter.broker.listener.name": "CLIENT"}


def is_admitted(server: Server, pem: str) -> bool:
    with contextlib.suppress(SaslAuthenticationFailedError):
        return bool(principal(server, pem))
    return False


def test_a_broker_follows_its_config_provider(serve: Serve, tmp_path: Path) -> None:
    secret = Secret(tmp_path, BROKER)
    server = serve("SSL", secret.provided())
    secret.renew(issue("second", AUTHORITY))
    eventually(lambda: shown_name(server) == "second")

    third = issue("third", AUTHORITY)
    (tmp_path / "tls.key").write_text("")
    server.await_log("ssl.keystore.key is empty")
    (tmp_path / "tls.key").write_text(key_in(third))
    server.await_log("does not belong to the certificate CN=second")
    assert shown_name(server) == "second"
    (tmp_path / "tls.crt").write_text(certificate_in(third))
    eventually(lambda: shown_name(server) == "third")


def test_a_password_from_a_provider_is_renewed(serve: Serve, tmp_path: Path) -> None:
    (tmp_path / "password").write_text("old")
    config = {
        "config.providers": "dir",
        "config.providers.dir.class": PROVIDER,
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.jaas.config": f'Module required user_ann="${{dir:{tmp_path}:password}}";',
    }
    server = serve("SASL_PLAINTEXT", config)

    def logs_in(password: str) -> bool:
        with Wire(server.port) as wire:
            return log_in_plain(wire, "ann", password)

    (tmp_path / "password").unlink()
    server.await_log("keeping the previous values of the config providers")
    assert logs_in("old")
    (tmp_path / "password").write_text("new")
    eventually(lambda: logs_in("new"))
    assert not logs_in("old")


@pytest.mark.parametrize("settings", [Secret.provided, Secret.named])
def test_a_refused_certificate_does_not_hold_up_the_trust_store(
    serve: Serve, tmp_path: Path, settings: Callable[[Secret], Mapping[str, str]]
) -> None:
    secret = Secret(tmp_path, BROKER)
    server = serve("SSL", {**settings(secret), **WITH_CERTIFICATES})
    secret.renew(issue("expired", AUTHORITY, (-2, -1)), certificate_in(OTHER_AUTHORITY))
    eventually(lambda: is_admitted(server, issue("bo", OTHER_AUTHORITY)))
    assert not is_admitted(server, issue("ann", AUTHORITY))
    server.await_log("CN=expired has expired")


def test_a_certificate_that_would_lock_clients_out_is_not_served(
    serve: Serve, tmp_path: Path
) -> None:
    hosts = ["127.0.0.1", "::1", "a.shop.test"]
    secret = Secret(tmp_path, issue("first", AUTHORITY, hosts=hosts))
    server = serve("SSL", secret.named("both.p12"))
    for pem, reason in [
        (issue("a", AUTHORITY, hosts=hosts[1:]), "CN=a is not valid for the host 127.0.0.1"),
        (issue("b", AUTHORITY, hosts=hosts[::2]), "CN=b is not valid for the host 0:0:0:0:0:0:0:1"),
        (issue("c", AUTHORITY, hosts=hosts[:2]), "CN=c is not valid for the host a.shop.test"),
        (issue("d", AUTHORITY, (-2, -1), hosts), "CN=d has expired"),
        (issue("e", AUTHORITY, (1, 2), hosts), "CN=e is not valid yet"),
    ]:
        secret.renew(pem)
        server.await_log(reason)
        assert shown_name(server) == "first"
    secret.renew(issue("wider", AUTHORITY, hosts=[*hosts[:2], "*.shop.test"]))
    eventually(lambda: shown_name(server) == "wider")


@pytest.mark.parametrize(
    ("hosts", "config", "renewed", "reason"),
    [
        ([], {}, issue("node-2", AUTHORITY, hosts=[]), "not valid for the host node-1"),
        (["127.0.0.1"], {"ssl.allow.dn.changes": "false"}, BROKER, "instead of CN=node-1"),
        (["127.0.0.1"], BETWEEN_NODES, issue("node-1", OTHER_AUTHORITY), "same trust store"),
        (["127.0.0.1"], BETWEEN_NODES | {"super.users": "User:CN=node-1"}, BROKER, "super.users"),
    ],
    ids=["common name", "subject", "authority", "rights"],
)
def test_a_node_keeps_its_identity(
    serve: Serve,
    tmp_path: Path,
    hosts: list[str],
    config: dict[str, str],
    renewed: str,
    reason: str,
) -> None:
    secret = Secret(tmp_path, issue("node-1", AUTHORITY, hosts=hosts))
    server = serve("SSL", secret.named() | config)
    secret.renew(renewed)
    server.await_log(reason)
    assert KEPT in server.log
    assert "loaded new security settings" not in server.log


@pytest.mark.parametrize(
    ("days", "config"), [((-1, 1), {"ssl.allow.san.changes": "true"}), ((-2, -1), {})]
)
def test_a_host_may_be_lost_on_purpose_or_after_the_expiry(
    serve: Serve, tmp_path: Path, days: tuple[int, int], config: dict[str, str]
) -> None:
    secret = Secret(tmp_path, issue("first", AUTHORITY, days, ["127.0.0.1", "old.test"]))
    server = serve("SSL", secret.named() | config)
    secret.renew(BROKER)
    server.await_log("loaded new security settings")
    assert shown_name(server) == "broker"
    assert "does not support" not in server.log


def test_a_dynamic_store_is_checked_once(tmp_path: Path) -> None:
    secret = Secret(tmp_path, BROKER)
    dynamic = tmp_path / "dynamic.pem"
    setting = {"name": "listener.name.client.ssl.keystore.location", "value": str(dynamic)}
    change = {"resource_type": 4, "resource_name": "1", "configs": [setting]}
    with serving(tmp_path, "SSL", secret.named()) as server, Wire(server.process.port) as wire:

        def refusal(pem: str) -> str | None:
            dynamic.write_text(pem)
            answer = wire.ask("incremental_alter_configs", 1, resources=[change])
            return answer["responses"][0]["error_message"] or None

        assert "host 127.0.0.1" in str(refusal(issue("dynamic", AUTHORITY, hosts=["other.test"])))
        assert refusal(issue("dynamic", AUTHORITY)) is None
    secret.renew(issue("static", AUTHORITY, hosts=["127.0.0.1", "never-served.test"]))
    with serving(tmp_path, "SSL", secret.named()) as server:
        assert shown_name(server) == "dynamic"


def test_nodes_connect_to_each_other_with_their_renewed_files(tmp_path: Path) -> None:
    secret = Secret(tmp_path, BROKER)
    ports = free_ports(2)
    shared = secret.provided() | {
        "ssl.keystore.key": f"${{dir:{tmp_path}:tls.key}}",
        "ssl.client.auth": "required",
        "controller.quorum.voters": f"0@127.0.0.1:{ports[0]}",
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
        "pabal.security.reload.ms": "20",
    }
    with contextlib.ExitStack() as stack:

        def start(node: int, role: str, listener: str) -> ServerProcess:
            own = {
                "node.id": str(node),
                "process.roles": role,
                "listeners": f"{listener}://127.0.0.1:{ports[node]}",
                "log.dirs": str(tmp_path / str(node)),
            }
            process = ServerProcess(shared | own, CLUSTER_ID)
            stack.callback(process.kill)
            process.wait(60)
            return process

        controller, broker = start(0, "controller", "CONTROLLER"), start(1, "broker", "PLAINTEXT")
        secret.renew(issue("broker", OTHER_AUTHORITY), certificate_in(OTHER_AUTHORITY))
        eventually(lambda: "loaded new security settings" in broker.log_tail(1 << 20))
        controller.stop(60)
        start(0, "controller", "CONTROLLER")
        with pabal.Admin(f"127.0.0.1:{ports[1]}") as admin:
            admin.create_topic("orders")
            assert admin.list_topics() == ["orders"]


@pytest.fixture(scope="module")
def mutual(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with serving(tmp_path_factory.mktemp("mutual"), "SSL", MUTUAL) as server:
        yield server


FILES = {
    "pair": {"ssl_keyfile": "tls.key", "ssl_certfile": "tls.crt", "ssl_cafile": "ca.crt"},
    "one file": {"ssl_certificate_location": "both.pem", "ssl_ca_location": "authorities"},
    "PKCS12": {"ssl_keystore_location": "both.p12", "ssl_truststore_location": "ca.crt"},
}


def admin_with(server: Server, folder: Path, files: Mapping[str, str]) -> pabal.Admin:
    settings: dict[str, Any] = {name: folder / file for name, file in files.items()}
    return pabal.Admin(server.address, **settings)


@pytest.mark.parametrize("files", FILES.values(), ids=FILES)
def test_a_client_reads_its_files_for_each_connection(
    mutual: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, files: dict[str, str]
) -> None:
    expired = issue("ann", AUTHORITY, (-2, -1))
    secret = Secret(tmp_path, expired, certificate_in(OTHER_AUTHORITY))
    monkeypatch.chdir(tmp_path)
    with admin_with(mutual, Path(), files) as admin:
        monkeypatch.chdir(tmp_path.parent)
        with pytest.raises(SaslAuthenticationFailedError, match="not in the trust store"):
            admin.list_topics()
        secret.renew(expired)
        with pytest.raises(SaslAuthenticationFailedError, match="certificate expired"):
            admin.list_topics()
        secret.renew(issue("bo", AUTHORITY))
        assert admin.create_delegation_token().owner == "User:CN=bo"


@pytest.mark.parametrize(
    ("file", "content", "problem"),
    [
        ("tls.key", key_in(BROKER), "does not belong to the certificate"),
        ("tls.crt", certificate_in(BROKER)[:300], "truncated"),
        ("tls.crt", "", "tls.crt is empty"),
        ("ca.crt", "", "ca.crt: the content is not PEM"),
        ("tls.key", None, "not a regular file"),
    ],
    ids=["half a pair", "half a file", "empty", "empty trust store", "pipe"],
)
def test_a_client_keeps_its_certificate_while_the_files_are_unusable(
    mutual: Server, tmp_path: Path, file: str, content: str | None, problem: str
) -> None:
    secret = Secret(tmp_path, issue("expired", AUTHORITY, (-2, -1)))
    with admin_with(mutual, tmp_path, FILES["pair"]) as refused:
        secret.renew(issue("ann", AUTHORITY))
        with admin_with(mutual, tmp_path, FILES["pair"]) as admin:
            (tmp_path / file).unlink()
            if content is None:
                os.mkfifo(tmp_path / file)
            else:
                (tmp_path / file).write_text(content)
            assert admin.create_delegation_token().owner == "User:CN=ann"
        with pytest.raises(
            SaslAuthenticationFailedError, match=f"previous certificates.*{problem}"
        ):
            refused.list_topics()


def test_a_client_does_not_give_up_a_valid_certificate(mutual: Server, tmp_path: Path) -> None:
    secret = Secret(tmp_path, issue("ann", AUTHORITY))
    with admin_with(mutual, tmp_path, FILES["pair"]) as admin:
        secret.renew(issue("early", AUTHORITY, (1, 2)))
        assert admin.create_delegation_token().owner == "User:CN=ann"


def test_a_producer_outlives_its_first_certificate() -> None:
    security = pabal.Security(users=["ann"], mutual_tls=True, acls=False)
    with pabal.Cluster(security=security) as cluster:
        cluster.renew_certificate("ann", valid_for=3600)
        with cluster.producer(user="ann") as producer:
            producer.send("orders", b"tea").result(30)
            cluster.renew_certificate("ann")
            cluster.clock.advance(hours=2)
            cluster.brokers[0].restart()
            assert producer.send("orders", b"tea").result(30).offset == 1
