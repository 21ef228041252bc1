"""Backups and sinks reach the named bucket with the given keys, or give up in time."""

import base64
import hashlib
import os
import threading
from contextlib import suppress

import pytest

import pabal
from pabal.admin._backups import BackupError
from pabal.connect import DeltaSink, JsonLinesSink
from pabal.connect._sinks.stores import S3Store
from support.bucket import PATH, Bucket

CHECKSUM = "x-amz-checksum-sha256"


@pytest.fixture
def puts(bucket):
    """The headers of each PUT request."""
    seen = []

    class Recording(bucket.RequestHandlerClass):
        def do_PUT(self):
            seen.append(self.headers)
            super().do_PUT()

    bucket.RequestHandlerClass = Recording
    return seen


@pytest.fixture(params=["backup", "files", "delta"])
def write(request, bucket, shop, monkeypatch):
    """Writes something with the bucket's own endpoint and keys."""
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")

    def create_table():
        delta = pytest.importorskip("deltalake")
        options = DeltaSink(PATH, **bucket.login)._storage_options()
        schema = delta.Schema([delta.Field("id", "long")])
        bucket.fault = lambda request: 403 if request.method == "PUT" else None
        with suppress(OSError):  # This bucket is too simple to hold a table.
            delta.DeltaTable.create(PATH, schema, storage_options=options)

    sink = JsonLinesSink(PATH, **bucket.login)
    return {
        "backup": lambda: pabal.backup(shop, bucket.backups),
        "files": lambda: S3Store(sink).create("orders/0.jsonl", b"{}"),
        "delta": create_table,
    }[request.param]


def test_arguments_beat_the_environment(write, puts, monkeypatch):
    with Bucket() as other:
        for name in ("ENDPOINT", "ENDPOINT_URL", "ENDPOINT_URL_S3"):
            monkeypatch.setenv(f"AWS_{name}", other.login["endpoint"])
        for name in ("ACCESS_KEY_ID", "SESSION_TOKEN", "REGION", "DEFAULT_REGION", "BUCKET"):
            monkeypatch.setenv(f"AWS_{name}", "other")
        write()
        assert other.requests == []
    assert puts
    assert not [headers for headers in puts if "other" in str(headers)]


def test_the_token_of_the_given_keys_is_sent(write, puts, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "own")
    write()
    assert {headers["x-amz-security-token"] for headers in puts} == {"own"}


def test_amazons_temporary_keys_always_get_the_token(shop, bucket, puts, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "own")
    pabal.backup(shop, pabal.Backups(PATH, **bucket.login | {"access_key_id": "ASIA-dummy"}))
    assert {headers["x-amz-security-token"] for headers in puts} == {"own"}


@pytest.mark.parametrize(
    ("needed", "refusal"), [("own", 400), ("own", 401), ("own", 403), (None, 403)]
)
def test_a_token_without_keys_is_sent_if_the_store_needs_it(
    shop, bucket, monkeypatch, needed, refusal
):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "own")
    tokens = {}  # By the thread that serves the request.

    class Recording(bucket.RequestHandlerClass):
        def parse_request(self):
            is_valid = super().parse_request()
            tokens[threading.get_ident()] = self.headers["x-amz-security-token"]
            return is_valid

    bucket.RequestHandlerClass = Recording
    bucket.fault = lambda _: None if tokens[threading.get_ident()] == needed else refusal
    assert pabal.backup(shop, bucket.backups).number == 1
    assert S3Store(JsonLinesSink(PATH, **bucket.login)).create("orders/0.jsonl", b"{}")


def test_each_object_is_put_with_its_checksum(shop, bucket, puts):
    pabal.backup(shop, bucket.backups)
    digests = {hashlib.sha256(content).digest() for content in bucket.objects.values()}
    assert {base64.b64decode(headers[CHECKSUM]) for headers in puts} == digests


@pytest.mark.parametrize("status", [400, 501])
def test_a_store_that_lacks_checksums_gets_none(shop, bucket, puts, status):
    bucket.fault = lambda request: (
        status if request.method == "PUT" and CHECKSUM in puts[-1] else None
    )
    pabal.backup(shop, bucket.backups)
    assert bucket.backups.verify() == [1]


def add_photos(cluster, size_bytes):
    topic = cluster.create_topic("photos", 15)
    for partition in range(15):
        topic.write([os.urandom(size_bytes)], partition=partition)


@pytest.mark.parametrize(
    "size_bytes", [pytest.param(10_000, marks=pytest.mark.exhaustive), 900_000]
)
def test_a_silent_store_is_not_awaited_for_each_object(shop, bucket, size_bytes):
    add_photos(shop, size_bytes)
    bucket.fault = lambda request: "hang" if request.method == "PUT" else None
    with pytest.raises(BackupError, match="cannot write"):
        pabal.backup(shop, bucket.backups, timeout=3)
    assert sum(request.method == "PUT" for request in bucket.requests) < 2 * 15
