"""Checks that a program and a file source keep the spelling and the hash that 0.8.0 has followed.

``python tests/system/upgrade/followed_keys_test.py`` wrote the archive, with ``PYTHONPATH=tests``
and the wheel of 0.8.0.
"""

import contextlib
import json
import tempfile
from pathlib import Path
from unittest import mock

import pytest

import pabal
from pabal.connect import CsvSource
from pabal.explore import partition_for
from pabal.streams import col
from support.archives import unpack
from system.upgrade.application.write import HERE, SMALL, pack

ARCHIVE = Path(__file__).parent / "application" / "followed_keys_9.tar.xz"
PARTITIONS = 4
LEAST_CENTS = 0


def spelled(number):
    return json.dumps({"id": number}).encode()  # With a space, unlike pabal's own keys.


def is_paid(sale: dict) -> bool:
    return sale["cents"] > LEAST_CENTS


def count_sales(cluster, numbers):
    cluster.topic("sales").write([{"id": number, "cents": 5} for number in numbers])
    shop = cluster.streams("shop", application_server="off", state_dir=HERE / "state")
    shop.stream("sales").filter(is_paid).group_by("id").agg(n=col("id").len()).to("counts")
    shop.run(until="end")


def import_prices(cluster, numbers):
    with Path("prices.csv").open("a", encoding="utf-8") as file:
        file.writelines(f"{number},5\n" for number in numbers)
    with cluster.worker() as worker:
        worker.create("prices", CsvSource(HERE / "prices.csv", "prices", key=["id"]))
        worker.wait_until_caught_up(retries=0)


WRITERS = {"counts": count_sales, "prices": import_prices}


def write():
    """Each writer has followed another client's keys, which are now deleted."""
    Path("prices.csv").write_text("id,cents\n", encoding="utf-8")
    with pabal.Cluster(data_dir=HERE / "cluster", config=SMALL) as cluster:
        cluster.create_topic("sales")
        for name, write_rows in WRITERS.items():
            topic = cluster.create_topic(name, PARTITIONS)
            with cluster.producer(partitioner="librdkafka") as producer:
                for number in range(100, 150):
                    producer.send(name, {"id": number}, key=spelled(number))
            write_rows(cluster, range(20))
            topic.clear()


@pytest.mark.parametrize("name", WRITERS)
def test_a_writer_keeps_the_keys_that_it_has_followed(tmp_path, name):
    with (
        contextlib.chdir(unpack(ARCHIVE, tmp_path)),
        pabal.Cluster(data_dir=HERE / "cluster", config=SMALL) as cluster,
    ):
        with cluster.producer() as producer:  # A new writer would not follow these.
            for number in range(50):
                producer.send(name, "ping", key=f"check-{number}")
        WRITERS[name](cluster, range(10, 30))
        with cluster.consumer(name, group="reader") as consumer:
            rows = [record for record in consumer.read() if record.value != b"ping"]
    keys = [spelled(number) for number in range(10, 30)]
    assert {record.key: record.partition for record in rows} == {
        key: partition_for(key, PARTITIONS, partitioner="librdkafka") for key in keys
    }
    if name == "counts":
        counts = {record.key: json.loads(record.value)["n"] for record in rows}
        assert [counts[key] for key in keys] == [2] * 10 + [1] * 10


if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as scratch,
        mock.patch("socket.gethostname", return_value="example"),
        contextlib.chdir(scratch),
    ):
        write()
        pack(ARCHIVE)
