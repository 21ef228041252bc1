"""Samples of the applications' format 7: collations of columns, and the claim of a new key."""

from contextlib import closing

import pytest

import pabal
from pabal._rows import announced_columns
from pabal.admin._internal_topics.clients import Clients
from pabal.connect._repair.new_keys import NewKeys
from pabal.connect._repair.table_topics import Origin

BEFORE = '{"columns":{"id":"int64","shop":"string"},"key":["id"],"format":"json"}'
WITH_COLLATIONS = BEFORE[:-1] + ',"collations":{"shop":"loose"}}'


@pytest.fixture
def cluster():
    with pabal.Cluster() as started:
        yield started


def test_announcements_are_read_with_and_without_collations(cluster):
    cluster.create_topic(announced_columns.TOPIC, partitions=1, compact=True)
    with cluster.producer() as producer:
        producer.send(announced_columns.TOPIC, BEFORE, key="db.old")
        producer.send(announced_columns.TOPIC, WITH_COLLATIONS, key="db.new")
    with closing(Clients(cluster.bootstrap_servers, {}, 60)) as clients:
        old, new = (announced_columns.read(clients, topic) for topic in ("db.old", "db.new"))
    assert (old.key, old.collations) == (["id"], {})
    assert (new.key, new.collations) == (["id"], {"shop": "loose"})


def test_the_claim_of_a_new_key_is_understood():
    claims = {"rekeyed db.sales sales"}
    new_keys = NewKeys(claims)
    assert Origin("stock", "db.stock") not in new_keys
    new_keys.discard(Origin("sales", "db.sales"))
    assert not claims
