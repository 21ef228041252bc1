"""The live picture shows which keys fill the partitions, and plays the user's own rows."""

import random
import re
from collections import Counter
from datetime import date
from itertools import count, repeat

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import pabal
from pabal._console.live.loads import steady_order
from python.console.live.learners import PageLearner
from support.key_drawings import check_exact, rows_of
from support.seed import SEED

COUNTRIES = random.Random(SEED).choices(["US", "UK", "KR"], [18, 1, 1], k=600)
FILMS = [
    {"country": country, "title": f"film {number}", "day": date(2020, 1, 1 + number % 9)}
    for number, country in enumerate(COUNTRIES)
]


@pytest.fixture
def cluster():
    with pabal.Cluster() as cluster:
        yield cluster


def lags(learner):
    return {
        row.partition: int(row.texts[-1].removeprefix("lag ")) for row in rows_of(learner.tree())
    }


def test_the_fullest_of_many_partitions_are_drawn_with_their_keys(cluster):
    topic = cluster.create_topic("orders", 40)
    keys = ["eve"] * 900 + [f"guest {number}" for number in range(100)]
    topic.write(range(1000), keys=keys)
    learner, hot = PageLearner(topic.live()), topic.partition_for("eve")
    learner.sees(f"The hot key eve fills partition {hot} .* partition {hot} leader")
    check_exact(learner.tree(), Counter((row.partition, row.key) for row in topic.read()))
    topic.write(range(3000), keys=["민수"] * 3000)
    learner.sees("4,000 records in 40 partitions.* The hot key 민수 fills")
    check_exact(learner.tree(), Counter((row.partition, row.key) for row in topic.read()))
    topic.clear()
    cluster.wait_until(lambda: not rows_of(learner.tree()))


def test_rows_stay_where_they_are_while_partitions_grow_alike():
    dice, counts = random.Random(SEED), [0] * 6
    first = order = steady_order([], counts)
    for _ in range(5000):
        counts[dice.randrange(6)] += 1
        assert (order := steady_order(order, counts)) == first
    assert steady_order(order, [*counts, *[0] * 50, 10_000])[:7] == [56, *first]
    assert steady_order(range(30), [*[1000] * 20, 1500, *[1000] * 9])[0] == 20


@pytest.mark.slow
def test_lag_grows_behind_the_hot_key_and_shrinks_with_a_better_key(cluster):
    topic = cluster.create_topic("films", 6)
    learner, hot = PageLearner(topic.live(data=FILMS, key="country")), topic.partition_for("US")
    for _ in range(6):
        learner.click("Add a consumer to readers")
    learner.sees(r"consumer 6 has partition \d")
    learner.click("20/s", within="keep sending")
    cluster.wait_until(lambda: lags(learner)[hot] > 30, timeout=120)
    *_, second, first = sorted(lags(learner).values())
    assert first > 2 * second
    learner.click("title", within="key column")
    learner.sees("since the key was chosen")
    assert "US" not in learner.tree().find(".//*[@data-key='keys']").itertext()
    peak = lags(learner)[hot]
    cluster.wait_until(lambda: lags(learner)[hot] < peak - 5, timeout=120)


@pytest.mark.parametrize("form", [list, iter, pd.DataFrame, pl.DataFrame, "csv"])
def test_the_rows_are_sent_as_write_would_send_them(cluster, tmp_path, form):
    def data():
        return tmp_path / "films.csv" if form == "csv" else form(FILMS[:3])

    def records(topic):
        with cluster.consumer(topic) as consumer:
            return {(at.key, at.value, tuple(at.headers)) for at in consumer.read()}

    pl.DataFrame(FILMS[:3]).write_csv(tmp_path / "films.csv")
    played, written = cluster.create_topic("played"), cluster.create_topic("written")
    learner = PageLearner(played.live(data=data(), key=["country", "title"]))
    learner.click("20/s", within="keep sending")
    written.write(data(), key=["country", "title"])
    cluster.wait_until(lambda: records(played) == records(written))
    learner.click("day", within="key column")
    written.write(data(), key="day")
    cluster.wait_until(lambda: records(played) == records(written))
    exec(learner.tree().find(".//pre").text, {"pabal": pabal})


def test_an_endless_source_is_cut_and_wrong_rows_are_refused(cluster):
    topic = cluster.create_topic("films")
    PageLearner(topic.live(data=count())).sees("It sends the first 50,000 rows")
    batch = pa.record_batch({"id": range(30_000)})
    endless = pa.RecordBatchReader.from_batches(batch.schema, repeat(batch))
    PageLearner(topic.live(data=endless, key="id")).sees("It sends the first 50,000 rows")
    for arguments, message in [
        ({"data": FILMS, "key": "countri"}, "no field 'countri'"),
        ({"data": []}, "no rows"),
        ({"key": "country"}, "pass data="),
        ({"group": "readers"}, "groups"),
    ]:
        with pytest.raises((TypeError, ValueError), match=message):
            topic.live(**arguments)


def test_a_connected_cluster_gets_none_of_the_rows(cluster):
    cluster.create_topic("films", 6).write(FILMS, key="country")
    with pabal.Cluster.connect(cluster.bootstrap_servers) as connected:
        learner = PageLearner(connected.topic("films").live(data=FILMS, key="title"))
        assert re.search("It does not send your rows.* The hot key US fills", learner.text())
        assert [button.text for button in learner.tree().iter("button")] == ["Close"]
        assert not learner.session.act("set_rate", {"rate": "20"})["ok"]
    assert cluster.topic("films").count() == len(FILMS)
