"""A running instance: its tables, its time, its HTTP interface and its failures."""

from __future__ import annotations

import _thread
import json
import pickle
import threading
from datetime import datetime, timedelta, timezone
from operator import itemgetter

import pytest

import pabal
from pabal.streams import StreamsError, _queries, col
from python.streams.live import MINUTE, START, Topics, eventually, http, metric
from python.streams.live_programs import Customer, Entry, balances, entries, new_ledger, windowed


def moment(milliseconds: int) -> datetime:
    return datetime.fromtimestamp(milliseconds / 1000, timezone.utc)


def test_keys_are_texts_numbers_or_tuples(topics: Topics) -> None:
    shop = pabal.Streams("shop")
    booked = shop.stream("entries", Entry)
    booked.group_by("amount").agg(n=col("id").count()).table("by-amount")
    booked.group_by("account", "amount").agg(n=col("id").count()).table("by-both")
    topics.send("entries", entries(0, 14, accounts=1))
    with shop.start(topics.servers) as running:
        running.wait_until_caught_up()
        by_amount, by_both = running.table("by-amount"), running.table("by-both")
        assert by_amount[3] == by_amount[b"3"] == by_both["a0", 3] == {"n": 2}
        assert 3 in by_amount and 7 not in by_amount and None not in by_amount
        assert by_both.get(("a1", 3), "nothing") == "nothing"
        assert len(by_both.scan(limit=5)) == 5
        assert repr(by_both) == "<table by-both: account: str, amount: int, n: int>"
        assert http(f"{running.url}/tables/by-both/%5B%22a0%22,3%5D") == (200, {"n": 2})
        with pytest.raises(KeyError, match="7"):
            by_amount[7]
        with pytest.raises(TypeError, match=r"by-both is \(account: str, amount: int\), not 'a0'"):
            by_both["a0"]
        with pytest.raises(ValueError, match="no table 'both'; its tables are by-amount, by-both"):
            running.table("both")
        with pytest.raises(TypeError, match="cannot be pickled"):
            pickle.dumps(running)
    with pytest.raises(StreamsError, match="shop has stopped; start it again"):
        by_amount[3]


@pytest.mark.parametrize("everywhere", [False, True])
def test_a_source_table_may_have_another_hash(
    topics: Topics, everywhere: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_queries, "PAGE_ROWS", 2)
    topics.create("accounts")
    names = [f"a{n}" for n in range(20)]
    rows = [{"name": name} for name in names]
    Topics(topics.servers, "consistent").send("accounts", rows, key=itemgetter("name"))
    shop = pabal.Streams("shop")
    shop.table("accounts", Customer, everywhere=everywhere)
    with shop.start(topics.servers) as running:
        running.wait_until_caught_up()
        table = running.table("accounts")
        assert [table[name] for name in names] == rows
        assert sorted(table.scan().column("key")) == sorted(names)
        assert set(running.lag().values()) == {0}


def test_queries_see_committed_rows_only(topics: Topics) -> None:
    topics.send("entries", entries(1, 1), key=itemgetter("account"))
    shop = pabal.Streams("shop")
    shop.table("entries", Entry)
    settings = {"commit_interval_ms": 600_000, "transaction_timeout_ms": 900_000}
    with shop.start(topics.servers, **settings) as running:
        running.wait_until_caught_up()  # The first commit does not wait.
        topics.send("entries", entries(21, 1), key=itemgetter("account"))
        eventually(lambda: metric(running.metrics(), "kafka_streams_thread_process_total") == 2)
        assert running.table("entries")["a1"]["id"] == 1
        with pytest.raises(TimeoutError, match=r"within 0 s: entries-\d is at offset 1 of 2$"):
            running.wait_until_caught_up(0)


def test_the_http_interface(topics: Topics) -> None:
    topics.send("entries", [*entries(0, 30), "no JSON"])
    with new_ledger().start(topics.servers) as running:
        running.wait_until_caught_up()
        url, expected = running.url, balances(entries(0, 30))
        assert url.startswith("http://127.0.0.1:")
        assert http(f"{url}/health") == (200, {"status": "healthy", "state": "running"})
        assert http(f"{url}/tables") == (200, ["balances"])
        assert http(f"{url}/tables/balances/a1") == (200, {"total": 1, "count": 2})
        assert {row["account"]: row for row in http(f"{url}/tables/balances")[1]} == expected
        assert len(http(f"{url}/tables/balances?limit=3")[1]) == 3
        assert http(f"{url}/pause?step=balances", "POST") == (200, {"paused": ["entries"]})
        assert http(f"{url}/resume", "POST") == (200, {"paused": []})
        for path, status, message in (
            ("tables/balances/b", 404, "the table balances has no key 'b'"),
            ("tables/sums/a1", 404, "the program has no table 'sums'"),
            ("tables/balances?limit=0", 400, "limit must be a number from 1 to 1000000, not '0'"),
            (
                "partitions/ledger/balances/3",
                400,
                "partition must be a number from 0 to 2, not '3'",
            ),
            ("partitions/ledger/balances/0?key=z", 400, "hexadecimal"),
            ("partitions/shop/balances/0", 404, "runs ledger, not shop"),
        ):
            refusal = http(f"{url}/{path}")
            assert refusal[0] == status and message in refusal[1]["message"]
        assert http(f"{url}/pause?step=x", "POST")[1]["message"].startswith(
            "ledger has no source, sink or state 'x'; it has balances, copies, entries"
        )
        text = http(f"{url}/metrics")[1]
        assert 'kafka_streams_state{application_id="ledger",state="running"} 1' in text
        assert metric(text, "kafka_streams_task_dropped_records_total") == 1
        assert metric(text, "kafka_streams_thread_process_total") >= 31
        # The tasks report their state every 100 ms, so they may still appear as paused.
        eventually(lambda: "<td>0_2</td><td>active</td><td>entries</td>" in running._repr_html_())
        assert repr(running) == f"<pabal.streams.Running ledger: running, {url}>"
        with pytest.raises(TimeoutError, match="ledger is still running after 0 s"):
            running.wait(0)


def test_a_part_of_a_program_can_be_paused(topics: Topics) -> None:
    topics.create("others")
    shop = new_ledger()
    shop.stream("others", Entry).to("other-copies")
    with shop.start(topics.servers) as running:
        running.pause("balances")
        for topic in ("entries", "others"):
            topics.send(topic, entries(0, 4), partition=0)
        eventually(lambda: running.lag()["others", 0] == 0)
        assert (running.lag()["entries", 0], running.paused) == (4, ["entries"])
        with pytest.raises(TimeoutError, match="entries-0 is at offset 0 of 4, and is paused"):
            running.wait_until_caught_up(0)
        running.resume()
        running.wait_until_caught_up()
    assert topics.values("copies") == entries(0, 4)


def test_time_names_the_partition_that_holds_a_window_open(topics: Topics) -> None:
    for partition, at in enumerate((START + 2 * MINUTE, START + 5000, START + 3 * MINUTE)):
        topics.send("entries", entries(0, 1), partition=partition, at=lambda _, at=at: at)
    with windowed(idle=3600).start(topics.servers) as running:
        running.wait_until_caught_up()
        times = running.time()
    assert [one.time - moment(START) for one in times.partitions] == [
        timedelta(seconds=seconds) for seconds in (120, 5, 180)
    ]
    (window,) = times.windows
    assert (window.step, window.closes_at) == ("minutes", moment(START + MINUTE))
    assert window.held_by == times.partitions[1]
    assert f"closes at {window.closes_at:%F %T} UTC; waits for entries-1" in repr(times)
    assert "<td>entries-1</td></tr></table>" in times._repr_html_()


def test_a_window_closes_without_a_record_after_a_pause_and_a_restart(topics: Topics) -> None:
    # Two partitions never get a record.
    topics.send("entries", entries(0, 2, accounts=1), partition=0, at=lambda _: START + 59_500)
    with windowed(idle=3600).start(topics.servers) as running:
        running.wait_until_caught_up()
        running.pause()
        eventually(lambda: "which is paused" in repr(running.time()))
    assert topics.values("counts") == []
    with windowed(idle=0.05).start(topics.servers):
        eventually(lambda: topics.values("counts"))
    assert [row["n"] for row in topics.values("counts")] == [2]


def test_a_failure_is_raised_logged_and_served(
    topics: Topics, caplog: pytest.LogCaptureFixture
) -> None:
    shop = pabal.Streams("shop", on_error="stop")
    shop.stream("entries", Entry).select("amount").to("amounts")
    topics.send(
        "entries", [json.dumps({"id": 1, "account": "a", "amount": "3 euros"})], partition=1
    )
    message = "shop has failed: .*entries-1 at offset 0: field 'amount'"
    with pytest.raises(StreamsError, match=message), shop.start(topics.servers) as running:
        with pytest.raises(StreamsError, match=message):
            running.wait()
        status, health = http(f"{running.url}/health")
        assert (status, health["state"]) == (503, "failed")
        eventually(lambda: "shop has failed" in caplog.text)
    with pytest.raises(StreamsError, match=message):
        shop.run(topics.servers)


def test_a_topic_that_is_deleted_underneath_is_named(
    cluster: pabal.Cluster, topics: Topics
) -> None:
    topics.create("others")
    instances = {}
    for name, source, deleted in (
        ("a", "others", "others"),
        ("b", "entries", "b-newest-changelog"),
        ("c", "entries", "c-copies"),
    ):
        shop = pabal.Streams(name)
        shop.table(source, Entry, name="newest").to(f"{name}-copies")
        instances[deleted] = shop.start(cluster)
    for deleted, running in instances.items():
        running.wait_until_caught_up()
        cluster.topic(deleted).delete(force=True)
    topics.send("entries", entries(0, 3), key=itemgetter("account"))
    for deleted, running in instances.items():
        with pytest.raises(StreamsError, match=f"has failed: .*{deleted}"):
            running.wait(90)


def test_a_function_that_never_returns_is_reported_with_its_line(
    topics: Topics, caplog: pytest.LogCaptureFixture
) -> None:
    released = threading.Event()

    def stubborn(entry: Entry) -> Entry:
        released.wait()
        return entry

    shop = pabal.Streams("shop")
    shop.stream("entries", Entry).map(stubborn).to("copies")
    topics.send("entries", entries(0, 1))
    place = f"in stubborn at {__file__}:{stubborn.__code__.co_firstlineno + 1}"
    running = shop.start(topics.servers, session_timeout_ms=1000)
    try:
        _thread.start_new_thread(lambda: released.wait(), ())  # As execnet does; not to blame.
        eventually(lambda: place in caplog.text)
        status, health = http(f"{running.url}/health")
        assert status == 503 and health["message"].endswith(place)
        with pytest.raises(
            TimeoutError, match="shop did not stop cleanly within 0.1 s: .* stubborn"
        ):
            running.stop(0.1)
    finally:
        released.set()
    shop.run(topics.servers, until="end")
    assert topics.values("copies") == entries(0, 1)
