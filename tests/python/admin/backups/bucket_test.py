"""Backups in SeaweedFS, which checks signatures. `make check-buckets` fetches it."""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import pabal
from pabal._cli.cli import main
from pabal._host.stores import S3Store
from pabal.admin._backups import BackupError
from python.admin.backups.contents import PATIENCE, records
from support.clients_world import eventually
from support.kafka import free_ports

WEED = os.environ.get("PABAL_WEED")
KEY, SECRET = "tester", "not-a-real-secret"

pytestmark = [pytest.mark.exhaustive, pytest.mark.skipif(not WEED, reason="needs PABAL_WEED")]


@pytest.fixture(scope="module")
def login(tmp_path_factory):
    """Runs a server on loopback. The first write creates its bucket."""
    home = tmp_path_factory.mktemp("weed")
    identity = {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}]}
    (home / "s3.json").write_text(json.dumps({"identities": [{**identity, "actions": ["Admin"]}]}))
    services = ("master", "volume", "filer", "s3")
    names = [f"{service}.port{kind}" for service in services for kind in ("", ".grpc")]
    ports = dict(zip(names, free_ports(len(names)), strict=True))
    command = [
        *(WEED, "server", "-s3", "-dir=.", "-s3.config=s3.json", "-s3.port.iceberg=0"),
        *("-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1"),
        *("-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32"),
        *(f"-{name}={port}" for name, port in ports.items()),
    ]
    settings = {
        "endpoint": f"http://127.0.0.1:{ports['s3.port']}",
        "region": "us-east-1",
        "access_key_id": KEY,
        "secret_access_key": SECRET,
    }

    def serves():
        try:
            return S3Store("s3://bucket", settings).create("ready", b"yes")
        except OSError:
            return False

    with subprocess.Popen(command, cwd=home) as server:
        try:
            eventually(serves, "SeaweedFS does not answer", PATIENCE)
            yield settings
        finally:
            server.kill()


def test_runs_at_once_are_pruned_verified_and_restored(shop, login):
    backups = pabal.Backups("s3://bucket/shop", **login)
    shop.topic("orders").write([os.urandom(500_000) for _ in range(30)])
    with ThreadPoolExecutor() as pool:
        numbers = set(pool.map(lambda _: pabal.backup(shop, backups).number, range(3)))
    assert backups.verify() == sorted(numbers)
    last = pabal.backup(shop, backups, full=True).number
    assert (backups.prune(keep=1), backups.verify()) == (sorted(numbers), [last])
    with pabal.Cluster(restore=backups) as restored:
        assert records(restored, "orders") == records(shop, "orders")
    store = S3Store("s3://bucket/shop", login)
    store.delete(f"data/{next(store.names('data'))}")
    with pytest.raises(BackupError, match=r"topic orders: s3://bucket/shop/data/\S+ is missing"):
        backups.verify()


def test_the_command_logs_in_by_the_environment(shop, login, monkeypatch, capsys):
    for name, value in login.items():
        monkeypatch.setenv("AWS_" + name.upper().replace("ENDPOINT", "ENDPOINT_URL"), value)
    place = ["s3://bucket/command", "--endpoint", login["endpoint"]]
    assert main(["backup", *place, "-b", shop.bootstrap_servers]) == 0
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "mistyped")
    assert main(["backup", "verify", *place]) == 1
    message = capsys.readouterr().err
    assert "refuses access (SignatureDoesNotMatch); check the access key, its secret" in message
    assert "mistyped" not in message
