"""The programs of `shop.py` and of `Shop.java`, in Kafka Streams, give the same final tables.

The two differ by design in these points, which the input or the Java program makes up for:

- Kafka Streams has one time for a task, so that records from a slower partition become late, and a
  join behind a repartition topic depends on timing. Here each topic has one partition, is in the
  order of time, and is keyed as Java's joins need it. Java's table of customers keeps versions.
- Its windows send updates, and deletions when sessions merge; pabal's send one final result. Only
  the last update of each window is compared.
- Its time stands still without records, so a last click and view end its left join.
- A key's first version does not count for its earlier rows, so the tables begin with all keys.
- It has no `unique`; a processor does that.
"""

from __future__ import annotations

import json
import random
import subprocess
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal._base.real_time import attempts, monotonic
from pabal._host import watchdog
from python.streams.live import BROKERS, PATIENCE, Topics
from python.streams.shop import shop
from support.kafka import KafkaMissing
from system.ecosystem.programs import kafka_streams_command

pytestmark = pytest.mark.reference

SOURCES = ("lines", "orders", "customers", "clicks", "views", "payments", "movements")
TABLES = ("word-counts", "revenue", "visits")
STREAMS = (
    *("orders-by-country", "attributed-clicks", "payments-once", "to-review", "invoices"),
    *("shop-dead", "orders-with-stock"),
)
START = (datetime.now(timezone.utc) - timedelta(days=4)).replace(minute=0, second=0, microsecond=0)


def inputs() -> Iterator[tuple[str, str, Any, datetime]]:
    """Yields the topic, key, value and time of each record. No two have the same time."""
    draw = random.Random(1)

    def pick(letters: str = "abcdef") -> str:
        return draw.choice(letters)

    def click(ad: str, at: datetime) -> dict[str, object]:
        text = at.strftime("%Y-%m-%dT%H:%M:%SZ")
        return {"at": text, "visitor": pick("uvw"), "page": pick(), "ad": ad, "items": 1}

    for number, key in enumerate("abcdef"):
        at = START - timedelta(minutes=9 - number)
        yield "customers", key, {"name": key, "country": "DE"}, at
        yield "movements", key, {"item": key, "quantity": 0}, at + timedelta(seconds=1)
    for number in range(700):
        at, key, topic = START + number * timedelta(seconds=30), pick(), draw.choice(SOURCES)
        amount = draw.choice([0, 1, 7, 50, 999, 1000])
        order = {"shop": pick("xy"), "amount": amount, "id": number, "customer": pick()}
        values = {
            "lines": f"{pick('tT')}ea, {pick()} and {pick()}!",
            "orders": order | {"item": key, "country": draw.choice(["DE", "FR"])},
            "customers": draw.choice([{"name": key, "country": "DE"}, None]),
            "clicks": click(key, at),
            "views": {"ad": key, "site": pick()},
            "payments": {"payment_id": key, "cents": number},
            "movements": {"item": key, "quantity": draw.randrange(-5, 9)},
        }
        # The payments take three days, so that some of them pass again.
        yield topic, key, values[topic], START + (at - START) * 12 if topic == "payments" else at
    end = START + timedelta(hours=8)
    yield "views", "z", {"ad": "z", "site": "z"}, end - timedelta(seconds=1)
    yield "clicks", "z", click("z", end), end


def has_read(admin: pabal.Admin, topics: list[str]) -> bool:
    """Returns whether the Java program has committed the ends of these topics."""
    ends = {at: end for topic in topics for at, end in admin.list_offsets(topic).items()}
    return ends.items() <= admin.list_group_offsets("java").items()


def final_rows(cluster: pabal.Cluster, topic: str, *, are_updates: bool) -> list[str]:
    """Returns the rows of a topic as sorted texts; of updates, the last of each key."""
    records = Topics(cluster.bootstrap_servers).records(topic)
    values = {one.key() if are_updates else one.offset(): one.value() for one in records}.values()
    return sorted(json.dumps(json.loads(value), sort_keys=True) for value in values if value)


def test_the_eight_programs_give_the_same_results(tmp_path: Path) -> None:
    try:
        command = [*kafka_streams_command(), str(Path(__file__).with_name("Shop.java"))]
    except KafkaMissing as missing:
        pytest.skip(f"NOT COMPARED WITH KAFKA STREAMS: {missing}")
    with pabal.Cluster(config=BROKERS) as cluster, cluster.admin() as admin:
        for topic in *SOURCES, *(f"java-{name}" for name in TABLES + STREAMS):
            admin.create_topic(topic, partitions=1)
        with cluster.producer() as producer:
            for topic, key, value, at in inputs():
                text = json.dumps(value) if isinstance(value, dict) else value
                producer.send(topic, text, key=key, timestamp=int(at.timestamp()) * 1000)

        def java_has_ended() -> bool:
            assert java.poll() is None, "the Java program has failed"
            names = [name for name in admin.list_topics() if name.startswith("java-")]
            repartitions = [name for name in names if name.endswith("-repartition")]
            return has_read(admin, [*SOURCES]) and has_read(admin, repartitions)

        with subprocess.Popen([*command, cluster.bootstrap_servers, str(tmp_path)]) as java:
            watchdog.watch_process(java.pid)
            try:
                with pytest.raises(pabal.streams.FailedRecordError, match="ZeroDivisionError"):
                    shop.run(cluster, until="end")
                assert any(java_has_ended() for _ in attempts(monotonic() + PATIENCE, longest=0.5))
            finally:
                java.kill()

        for topic in TABLES + STREAMS:
            ours = final_rows(cluster, topic, are_updates=topic == "word-counts")
            assert len(ours) > 5, topic
            assert ours == final_rows(cluster, f"java-{topic}", are_updates=topic in TABLES), topic
