"""HTML tables of partitions and record batches, for notebooks."""

from __future__ import annotations

import pabal


def test_a_batch_is_shown_with_its_first_records(
    pabal_cluster: pabal.Cluster, pabal_topic: pabal.Topic
) -> None:
    with pabal_cluster.producer() as producer:
        producer.send(pabal_topic.name, b"<b>tea</b>", key=b"\xff", timestamp=0)
        producer.send(pabal_topic.name, None, key=None, timestamp=2000)
        producer.send_many(pabal_topic.name, [b"x" * 10_000] * 20)
        producer.flush()
    with pabal_cluster.consumer(pabal_topic.name, auto_offset_reset="earliest") as consumer:
        batch = consumer.poll_arrow(timeout=10)
        while len(batch) < 22:
            consumer.seek_to_beginning((pabal_topic.name, 0))
            batch = consumer.poll_arrow(timeout=10)
    assert repr(batch) == "<pabal.ArrowBatch of 22 records>"
    name = pabal_topic.name
    assert batch.head(2) == [
        (name, 0, 0, 0, b"\xff", b"<b>tea</b>"),
        (name, 0, 1, 2000, None, None),
    ]
    assert len(batch.head(100)) == 22
    assert batch.head(0) == batch.head(-1) == []
    shown = batch._repr_html_()
    assert shown.startswith("<b>22 records</b>")
    assert "<td>1970-01-01 00:00:00.000Z</td><td>\ufffd</td><td>&lt;b&gt;tea" in shown
    assert "<td>1970-01-01 00:00:02.000Z</td><td>–</td><td>–</td>" in shown
    assert "<td>" + "x" * 60 + "…</td>" in shown
    assert "and 12 more" in shown


def test_a_partition_is_shown(pabal_topic: pabal.Topic) -> None:
    shown = pabal_topic.partition(0)._repr_html_()
    assert "<b>partition 0</b>" in shown
    assert "<th>in sync</th></tr><tr><td>0</td>" in shown
