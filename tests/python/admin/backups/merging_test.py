"""The cost of a backup follows its data, not the number of runs."""

import threading

import pytest

import pabal
from pabal.admin._backups.manifest import Chunk
from pabal.admin._backups.merging import CHUNK_BYTES, chunks_to_merge
from python.admin.backups.contents import PATIENCE, records


@pytest.mark.parametrize("nightly_bytes", [100, 10_000, 300_000, 3_000_000])
def test_a_year_leaves_few_chunks_and_stores_each_byte_a_few_times(nightly_bytes):
    chunks, written = [], 0
    for night in range(1, 366):
        merged = chunks_to_merge(chunks, nightly_bytes, night)
        size = nightly_bytes + sum(chunk.size_bytes for chunk in merged)
        chunks[len(chunks) - len(merged) :] = [Chunk(night, 0, 0, size, *[0] * 6)]
        written += size
        assert len(chunks) <= 2 + 2 * night * nightly_bytes / CHUNK_BYTES
    assert written <= 365 * min(20 * nightly_bytes, nightly_bytes + CHUNK_BYTES / 4)


def test_merged_objects_lose_only_their_expired_records(shop, empty, bucket):
    size = pabal.backup(shop, bucket.backups).size_bytes
    for night in range(12):
        shop.topic("orders").write([b"cake"])
        report = pabal.backup(shop, bucket.backups)
        if night < 5:
            assert report.new_bytes == report.size_bytes - size
        else:
            with shop.admin() as admin:
                admin.delete_records({("orders", 0): 4})
        size = report.size_bytes
    bucket.backups.prune(keep=1)
    assert len(bucket.chunks()) <= 2
    assert b"soup" not in b"".join(map(bucket.objects.get, bucket.chunks()))
    pabal.restore(bucket.backups, empty)
    assert records(empty, "orders") == records(shop, "orders")


@pytest.mark.parametrize("is_archived", [False, True])
def test_an_object_that_cannot_be_merged_does_not_stop_a_run(shop, empty, bucket, is_archived):
    def refuse(request):
        return 403 if request.method == "GET" and "/data/" in request.key else None

    for night in range(3):
        if is_archived:
            bucket.fault = refuse
        elif night == 2:
            bucket.rot(bucket.chunks()[-1])
        shop.topic("orders").write([b"cake"])
        pabal.backup(shop, bucket.backups)
    bucket.fault = lambda _: None
    pabal.restore(bucket.backups, empty)
    assert records(empty, "orders") == records(shop, "orders")


def test_several_requests_are_in_flight(shop, empty, bucket):
    together = threading.Barrier(8, timeout=PATIENCE)

    def meet(request):
        if "/data/" in request.key:
            together.wait()

    shop.create_topic("wide", 7)
    with shop.producer() as producer:
        for index in range(7):
            producer.send("wide", b"tea", partition=index)
    bucket.fault = meet
    (
        pabal.backup(shop, bucket.backups),
        bucket.backups.verify(),
        pabal.restore(bucket.backups, empty),
    )
    assert sum("/data/" in request.key for request in bucket.requests) == 3 * 8
