"""`Producer.send_arrow` with streams that need other threads, and with rows that are no records."""

from __future__ import annotations

import subprocess
import sys

import pyarrow
import pytest

import pabal

# Arrow's own threads read the batches, and need the interpreter lock to do so.
SCANNED = """
import pabal, pyarrow, pyarrow.dataset

batch = pyarrow.record_batch({"value": [b"tea"]})
scanner = pyarrow.dataset.Scanner.from_batches((batch for _ in range(200)), schema=batch.schema)
with pabal.Cluster() as cluster, cluster.producer() as producer:
    print(producer.send_arrow("orders", scanner.to_reader()).result(30))
"""


def test_a_stream_may_wait_for_other_python_threads() -> None:
    output = subprocess.check_output([sys.executable, "-c", SCANNED], timeout=60)
    assert output == b"200\n"


def test_a_null_row_is_refused_with_its_chunk(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    rows = pyarrow.StructArray.from_arrays(
        [[b"a", b"b", b"hidden", b"d"]], ["value"], mask=pyarrow.array([False, False, True, False])
    )
    chunks = pyarrow.chunked_array([rows[:2], rows[3:], rows[1:]])
    message = "row 4 is null.*rows from 3 on were not sent"
    with pabal_cluster.producer() as producer, pytest.raises(ValueError, match=message):
        producer.send_arrow(pabal_topic.name, chunks)
    assert pabal_topic.offsets() == ((0, 3),)


def test_seconds_that_overflow_as_milliseconds_are_refused(pabal_cluster: pabal.Cluster) -> None:
    times = pyarrow.array([1, 2**62], "timestamp[s]")
    with pabal_cluster.producer() as producer, pytest.raises(ValueError, match="row 1 has a time"):
        producer.send_arrow("orders", pyarrow.table({"value": [b"", b""], "timestamp": times}))


def test_a_stream_is_read_only_once(pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic) -> None:
    capsule = pyarrow.table({"value": [b"tea"]}).__arrow_c_stream__()

    class Stream:
        def __arrow_c_stream__(self, requested_schema: object = None) -> object:
            return capsule

    with pabal_cluster.producer() as producer:
        assert producer.send_arrow(pabal_topic.name, Stream()).result(30) == 1
        with pytest.raises(ValueError, match="already read"):
            producer.send_arrow(pabal_topic.name, Stream())
