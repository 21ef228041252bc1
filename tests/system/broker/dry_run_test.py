"""`pabal-server --dry-run` says what a start would do, and writes nothing."""

import os
import shutil
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

import pabal
from pabal.errors import PabalError
from support.dry_run import assert_agree, dry_run
from support.server_processes import CLUSTER_ID, Servers, start
from system.security.listeners import certificate_in, issue

LOGIN = {"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"}
TLS = {
    "listener.security.protocol.map": "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": "node.pem",
}
TRUSTING = TLS | {
    "ssl.client.auth": "required",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": "trusted.pem",
}
FILES = {
    "plain": ({}, None),
    "TLS": (TLS, None),
    "new folders": ({"log.dirs": "a/b,c", "metadata.log.dir": "d"}, None),
    "invalid value": ({"num.partitions": "many"}, "num.partitions"),
    "foreign class": ({"authorizer.class.name": "com.example.Ldap"}, "no Java classes"),
    "foreign provider": (
        {"config.providers": "k8s", "config.providers.k8s.class": "io.Secrets"}
        | {"ssl.key.password": "${k8s:ns/secret:key}"},
        "its provider must be",
    ),
    "no key store": (TLS | {"ssl.keystore.location": "missing.pem"}, "missing.pem"),
    "look-ahead": (TLS | {"ssl.principal.mapping.rules": "RULE:^CN=(?!x)(.*)$/$1/"}, "RE2"),
    "PLAIN without users": (LOGIN | {"sasl.enabled.mechanisms": "PLAIN"}, "PLAIN"),
    "OAuth without issuer": (
        LOGIN
        | {"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.expected.audience": "shop"}
        | {"sasl.oauthbearer.jwks.endpoint.url": "file:keys.json"},
        "oauthbearer",
    ),
    "file as folder": ({"log.dirs": "node.pem"}, "cannot be used"),
    "foreign folder": ({"log.dirs": "."}, "no meta.properties"),
    "folder twice": ({"log.dirs": "a,a"}, "listed twice"),
    "metrics without port": ({"pabal.metrics.listener": "localhost"}, "HOST:PORT"),
}


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("node.pem").write_text(issue("node", issue("authority", None)))
    with Servers(tmp_path) as servers:
        yield servers.cluster("broker,controller")[0]


def state_of(folder):
    paths = [folder, *folder.rglob("*")]
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in paths}


def warnings_in(done):
    assert done.returncode == 0, done.stderr
    return [line for line in done.stderr.splitlines() if "level=warn" in line]


@pytest.mark.parametrize("name", FILES)
def test_the_dry_run_and_the_start_agree(server, tmp_path, name):
    settings, reason = FILES[name]
    server.properties |= settings
    before = state_of(tmp_path)
    done = dry_run(server.properties, "--cluster-id", CLUSTER_ID)
    assert state_of(tmp_path) == before
    if reason is None:
        start(server)
        assert_agree(done, None)
        assert f"advertise PLAINTEXT://{server.address}\n" in done.stdout
    else:
        with pytest.raises(PabalError, match=reason):
            start(server)
        assert done.returncode != 0
        assert reason in done.stderr


def test_it_runs_beside_a_live_server_and_changes_nothing(server, tmp_path):
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        orders = cluster.create_topic("orders")
        orders.write(["tea"])
        server.process.pause()
        before = state_of(tmp_path)
        done = dry_run(server.properties)
        assert state_of(tmp_path) == before
        server.process.resume()
        assert warnings_in(done) == []
        assert done.stdout.endswith("This node would start. Nothing was written.\n")
        assert orders.read().values == ["tea"]
    refused = dry_run(server.properties | {"node.id": "5", "controller.quorum.voters": ""})
    assert "belongs to node.id 0" in refused.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up its rights")
def test_a_folder_that_the_user_may_not_write_is_refused(server, tmp_path):
    (tmp_path / "0").mkdir(mode=0o555)
    launcher = ["setpriv", "--inh-caps=-all", "--bounding-set=-dac_override"]
    done = dry_run(server.properties, launcher=launcher)
    assert "permission denied" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up its rights")
def test_metadata_that_the_user_may_not_read_is_refused(server, tmp_path):
    start(server)
    server.stop()
    next(tmp_path.glob("0/__cluster_metadata-0/*.log")).chmod(0)
    launcher = ["setpriv", "--inh-caps=-all", "--bounding-set=-dac_override,-dac_read_search"]
    assert "would not start" in dry_run(server.properties, launcher=launcher).stderr


def test_a_file_as_a_folder_is_refused_in_the_words_of_the_start(server):
    server.properties["log.dirs"] = "node.pem"
    with pytest.raises(PabalError) as failure:
        start(server)
    assert_agree(dry_run(server.properties), failure.value)


def test_partitions_without_metadata_get_a_warning_if_others_vote(server, tmp_path):
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        cluster.create_topic("orders").write(["tea"])
    server.stop()
    shutil.rmtree(tmp_path / "0" / "__cluster_metadata-0")
    with socket.create_server(("127.0.0.1", 0)) as other:
        server.properties["controller.quorum.voters"] += f",1@127.0.0.1:{other.getsockname()[1]}"
        assert "partitions but no metadata" in "".join(warnings_in(dry_run(server.properties)))
        other.setblocking(False)
        with pytest.raises(BlockingIOError):
            other.accept()


def test_a_certificate_for_another_host_gets_a_warning(server):
    server.properties |= TLS
    assert warnings_in(dry_run(server.properties)) == []
    server.properties["advertised.listeners"] = "PLAINTEXT://localhost:9092"
    (warning,) = warnings_in(dry_run(server.properties))
    assert "does not cover the advertised host" in warning
    start(server)
    assert "does not cover the advertised host" in server.process.log_tail()


def test_it_says_that_the_node_would_format_and_found_a_cluster(server, tmp_path):
    said = dry_run(server.properties).stdout
    assert f"would format the empty directory {tmp_path / '0'}\n" in said
    assert "would found a new cluster" in said
    start(server)
    said = dry_run(server.properties).stdout
    assert "would format" not in said
    assert "would found" not in said
    assert f"Another process listens at {server.address}" in said


def test_a_disk_that_is_not_mounted_gets_a_warning(server, tmp_path):
    server.properties["log.dirs"] += f",{tmp_path / 'second'}"
    start(server)
    with pabal.Cluster.connect(server.address) as cluster:
        cluster.create_topic("orders", partitions=32)  # Each gets a random disk.
    server.stop()
    assert warnings_in(dry_run(server.properties)) == []
    (tmp_path / "second").rename(tmp_path / "away")
    (warning,) = warnings_in(dry_run(server.properties))
    assert "is absent" in warning
    assert f"replicas={len([*tmp_path.glob('away/orders-*')])}" in warning


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "0.0.0.0"])
def test_two_equal_ports_are_refused_even_while_the_server_runs(server, host):
    port = server.address.rpartition(":")[2]
    mistaken = server.properties | {"pabal.metrics.listener": f"{host}:{port}"}
    start(server)
    with suppress(OSError), socket.create_server((host, int(port))):
        pytest.skip("this kernel lets both listeners have the port, as gVisor does")
    beside = dry_run(mistaken)
    assert f"listener PLAINTEXT has port {port} too" in beside.stderr
    server.stop()
    server.properties = mistaken
    with pytest.raises(PabalError) as failure:
        start(server)
    for done in (beside, dry_run(mistaken)):
        assert done.returncode == 1
        assert_agree(done, failure.value)


@pytest.mark.skipif(sys.platform != "linux", reason="needs a second loopback address")
def test_equal_ports_on_different_addresses_pass(server):
    server.properties["pabal.metrics.listener"] = server.address.replace(".1:", ".2:")
    start(server)
    assert warnings_in(dry_run(server.properties)) == []


@pytest.mark.parametrize(
    ("usage", "trusted", "reason"),
    [
        ("serverAuth,clientAuth", "node.pem", None),
        ("serverAuth", "node.pem", "purpose"),
        ("serverAuth,clientAuth", "stranger.pem", "self-signed"),
    ],
)
def test_a_certificate_that_other_nodes_would_refuse_gets_a_warning(server, usage, trusted, reason):
    Path("stranger.pem").write_text(issue("stranger", None))
    command = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node -keyout - -addext"
    extensions = [f"extendedKeyUsage={usage}", "-addext", "subjectAltName=IP:127.0.0.1"]
    made = subprocess.run([*command.split(), *extensions], capture_output=True, check=True)
    Path("node.pem").write_bytes(made.stdout)
    Path("trusted.pem").write_text(certificate_in(Path(trusted).read_text()))
    server.properties |= TRUSTING
    assert warnings_in(dry_run(server.properties)) == [], "a single node has no peers"
    server.properties["controller.quorum.voters"] += ",1@127.0.0.1:1"
    warnings = warnings_in(dry_run(server.properties, "--cluster-id", CLUSTER_ID))
    assert [reason in warning for warning in warnings] == ([True] if reason else [])


@pytest.mark.parametrize(
    "words", ["--clusterid x", "--log-level warn", "--standalone --no-initial-controllers"]
)
def test_an_invalid_command_line_exits_with_2(server, words):
    assert dry_run(server.properties, *words.split()).returncode == 2


def self_signed(*options):
    command = ["openssl", "req", "-x509", "-subj", "/CN=old", "-nodes", "-keyout", os.devnull]
    return subprocess.run([*command, *options], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (lambda: issue("old", None, days=(-9, -1)), "has expired"),
        (lambda: issue("old", None) + issue("old", None), "the same name"),
        (lambda: issue("old", issue("root", None)), "not marked as an authority"),
        (lambda: self_signed("-newkey", "rsa:512"), "too short"),
        (lambda: self_signed("-newkey", "rsa:2048", "-sha1"), "SHA-1"),
    ],
    ids=["expired", "namesakes", "no authority", "short key", "weak hash"],
)
def test_an_authority_that_only_java_accepts_gets_a_warning(server, make, words):
    server.properties |= TRUSTING
    sound = certificate_in(issue("sound", None))
    Path("trusted.pem").write_text(sound)
    assert warnings_in(dry_run(server.properties)) == []
    Path("trusted.pem").write_text(sound + make())
    warnings = warnings_in(dry_run(server.properties))
    assert warnings
    assert all(words in line and "CN=old" in line for line in warnings)
