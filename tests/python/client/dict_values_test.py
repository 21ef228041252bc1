"""A dict that a producer sends may hold what a row of `Topic.write` may hold."""

import collections
import types
import uuid
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal

import pytest

from pabal.serializers import json_serializer
from support import random_rows
from support.random_rows import Model, Order, Pair, Size

VALUES = [
    *(uuid.UUID(int=2**127 + 5), Decimal("9.50"), Decimal("1E+3"), Decimal("NaN"), b"\xff", *Size),
    *(timedelta(microseconds=1), timedelta(days=10**8, microseconds=1), date.min, time(9, 30)),
    *(Model(id=uuid.UUID(int=1), at=[Decimal(1)]), Order(Size.SMALL, {"photo": bytearray(b"1")})),
    *(types.MappingProxyType({"a": 1}), collections.ChainMap({"a": 1}), {date.min: 1, (1, 2): 2}),
]


def test_send_writes_the_bytes_of_write(cluster):
    written, sent = (cluster.create_topic(name, 1) for name in ("written", "sent"))
    rows = [{"value": value, "nested": [{"value": value}]} for value in VALUES]
    written.write(rows)
    with cluster.producer() as producer:
        for row in rows:
            producer.send(sent, row)
        producer.send_many(sent, rows)
    with cluster.consumer(written) as first, cluster.consumer(sent) as second:
        assert [at.value for at in second.read()] == [at.value for at in first.read()] * 2


def test_a_frozendict_is_sent_like_a_dict(cluster):
    topic = cluster.create_topic("frozen", 1)
    with cluster.producer() as producer:
        for kind in (dict, frozendict):
            producer.send(topic, kind(cups=2), key=kind(id=1), headers=kind(by="ann"))
            producer.send_many(topic, [kind(cups=2)], keys=[kind(id=1)], headers=kind(by="ann"))
    with cluster.consumer(topic) as consumer:
        sent = [(at.key, at.value, list(at.headers)) for at in consumer.read()]
    assert sent == [(b'{"id":1}', b'{"cups":2}', [("by", b"ann")])] * 4


def test_what_it_accepted_before_keeps_its_own_spelling():
    noon = datetime(2026, 1, 1, 12, tzinfo=timezone(timedelta(hours=9)))
    row = {"at": noon, "pair": Pair(1, 2), "tea": random_rows.Labelled.TEA, "sum": Decimal("1E+1")}
    expected = b'{"at":"2026-01-01T12:00:00+09:00","pair":[1,2],"tea":"tea","sum":"10"}'
    assert json_serializer(row) == expected


@pytest.mark.parametrize("value", [{1}, 1j, Order], ids=str)
def test_other_values_are_refused_with_their_path(cluster, value):
    with cluster.producer() as producer, pytest.raises(TypeError, match=r"\$\.order\.at has the"):
        producer.send("orders", {"order": Model(id=1, at=value)})
