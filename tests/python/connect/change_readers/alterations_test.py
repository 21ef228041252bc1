"""After ALTER TABLE, the latest rows equal PostgreSQL's table, or one line says what may not.

`PABAL_REWRITE=1 pytest -m exhaustive` on this file stores new records of Debezium.
"""

import os
import re
import time

import pytest

import pabal
from pabal._base.notices import log_once
from python.connect.change_readers import alterations
from python.connect.change_readers.alterations import MODES, VERSIONS, topic_of
from python.connect.samples import QUICK_BROKERS
from support.kafka import KafkaMissing
from support.seed import SEED

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")

LIVE = [pytest.param(version, marks=pytest.mark.exhaustive) for version in VERSIONS]
LATEST = {"latest": True, "unwrap": True}
TYPED_MODES = [mode for mode in MODES if mode.has_schemas]


def for_modes(modes):
    return pytest.mark.parametrize("mode", modes, ids=lambda mode: mode.name)


@pytest.fixture(scope="module", params=["stored", *LIVE])
def captured(request, tmp_path_factory):
    if request.param == "stored":
        return alterations.stored()
    with pabal.Cluster(config=QUICK_BROKERS) as cluster:
        folder = tmp_path_factory.mktemp("debezium")
        try:
            result = alterations.run_debezium(cluster, folder, SEED, request.param)
        except KafkaMissing as missing:
            pytest.skip(f"NOT TESTED WITH DEBEZIUM: {missing}")
    if os.environ.get("PABAL_REWRITE") and request.param == VERSIONS[-1]:
        alterations.store(*result)
    return result


@pytest.fixture
def replayed(cluster, captured):
    """Fills a topic of three partitions, in which a key of another type goes to another one."""
    summaries, records = captured
    log_once.cache_clear()

    def replay(mode, table):
        topic = cluster.create_topic("changes", partitions=3, replace=True)
        changes = records[topic_of(mode, table)]
        start = int(time.time() * 1000) - len(changes)
        with cluster.producer(linger_ms=0) as producer:
            for timestamp, (key, value, headers) in enumerate(changes, start):
                producer.send(topic, value, key=key, headers=headers, timestamp=timestamp)
        return topic, summaries.get(table)

    return replay


def named_columns(caplog):
    lines = re.findall(r"only some current rows of changes have (.*?)\. ", caplog.text)
    assert len(lines) <= 1
    return sorted(re.findall(r"'(\w+)'", "".join(lines)))


def assert_like_the_table(topic, summary, caplog):
    known = [name for name in summary["rows"][0] if name not in summary["uneven"]]
    frame = topic.to_polars(**LATEST).sort("number")
    assert frame[known].rows() == [tuple(row[name] for name in known) for row in summary["rows"]]
    assert named_columns(caplog) == summary["uneven"]
    assert topic.count(latest=True) == len(summary["rows"])
    assert "the keys of" not in caplog.text


@for_modes(MODES)
@pytest.mark.parametrize("table", ["same_key", "refreshed", "bigint_key"])
def test_each_column_is_right_or_named(replayed, mode, table, caplog):
    topic, summary = replayed(mode, table)
    assert bool(summary["uneven"]) == (table != "refreshed")
    assert_like_the_table(topic, summary, caplog)


@for_modes([mode for mode in TYPED_MODES if mode.decimals in ("precise", "numeric")])
@pytest.mark.parametrize("table", ["numeric_key", "timestamp_key"])
def test_schemas_let_decimals_and_times_be_compared_by_value(replayed, mode, table, caplog):
    topic, summary = replayed(mode, table)
    assert sorted(row["number"] for row in topic.read(**LATEST)) == [
        row["number"] for row in summary["rows"]
    ]
    assert "the keys of" not in caplog.text


@for_modes([MODES[0], MODES[-1]])
@pytest.mark.parametrize(
    ("table", "columns"),
    [("renamed_key", "(day, id) and (day, order_id)"), ("shorter_key", "(day, id) and (id)")],
)
def test_a_key_with_other_columns_is_refused(replayed, mode, table, columns):
    topic = replayed(mode, table)[0]
    with pytest.raises(pabal.errors.PabalError, match=re.escape(f"different columns: {columns}.")):
        topic.count(**LATEST)
    assert topic.count(**LATEST, key_deserializer="bytes") > 0


def test_a_key_that_is_not_only_wider_is_refused(replayed):
    with pytest.raises(pabal.errors.PabalError, match="types of 'day': timestamp and timestamptz"):
        replayed(MODES[0], "zoned_key")[0].count(latest=True)


@pytest.mark.parametrize(
    "read",
    [
        lambda topic: topic.read(**LATEST),
        lambda topic: topic.read(latest=True),
        lambda topic: topic.scan_polars(**LATEST).collect(),
    ],
    ids=["rows", "envelopes", "lazy"],
)
def test_every_reader_names_the_columns(replayed, read, caplog):
    topic, summary = replayed(MODES[0], "same_key")
    read(topic)
    assert named_columns(caplog) == summary["uneven"]


def test_only_columns_that_are_used_are_named(replayed, caplog):
    topic, summary = replayed(MODES[0], "same_key")
    topic.count(**LATEST)
    topic.to_polars(columns=["number"], **LATEST)
    topic.to_polars(unwrap=True)
    assert named_columns(caplog) == []
    topic.count(f"{summary['uneven'][0]} is not null or number > 0", **LATEST)
    assert named_columns(caplog) == summary["uneven"][:1]


@for_modes(TYPED_MODES)
def test_infinite_times_of_a_snapshot_and_of_the_log(replayed, mode):
    topic, _ = replayed(mode, "ends")
    found = {row.value.pop("number"): set(row.value.values()) for row in topic.read(**LATEST)}
    assert found == {1: {"infinity"}, 2: {"-infinity"}, 3: {"infinity"}, 4: {"-infinity"}}
