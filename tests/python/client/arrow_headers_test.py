"""`send_arrow` sends the headers of its rows, and names the columns that it does not send."""

import polars as pl
import pyarrow as pa
import pytest

import pabal


def test_a_copy_keeps_its_headers(cluster: pabal.Cluster) -> None:
    headers = [[("a", b"1"), ("a", None), ("길", b"")][: n % 4] for n in range(300)]
    with cluster.producer() as producer, cluster.consumer("source") as consumer:
        for own in headers:
            producer.send("source", b"x", headers=own, partition=0)
        producer.flush()
        consumer.seek_to_beginning()
        table = pa.table(consumer.poll_arrow(timeout=10))
        while len(table) < len(headers):
            table = pa.concat_tables([table, pa.table(consumer.poll_arrow(timeout=10))])
        as_map = table.set_column(6, "headers", pa.array(headers, pa.map_("string", "binary")))
        for data in (table, pl.DataFrame(table), as_map):
            producer.send_arrow("copy", data[3:], partition=0).result()
    assert [row.headers for row in cluster.topic("copy")] == headers[3:] * 3


def test_other_columns_are_named(cluster: pabal.Cluster) -> None:
    frame = pl.DataFrame({"sensor": ["door"], "partition": [1], "value": ["open"]})
    with cluster.producer() as producer:
        with pytest.raises(TypeError, match=r"sensor, partition; .*Topic\.write"):
            producer.send_arrow("readings", frame)
        with pytest.raises(TypeError, match=r"Topic\.write"):
            producer.send_arrow("readings", frame.drop("value"))
