"""The time to live of aggregates and tables."""

from random import Random

import pytest

from pabal.streams import Streams, TestDriver, col, record

TTL = 10


def pings(seed):
    draw, second = Random(seed), 0
    return [(second := second + draw.choice((1, 1, 2, 7)), draw.choice("abcd")) for _ in range(120)]


def counts_at(events, now):
    """The number of each key's pings since it has last been silent for the time to live."""
    counts, last = {}, {}
    for second, key in (event for event in events if event[0] <= now):
        counts[key] = 1 + (counts[key] if second < last.get(key, -99) + TTL else 0)
        last[key] = second
    return {key: count for key, count in counts.items() if now < last[key] + TTL}


def append(test, topic, events):
    test._driver.append(topic, [(key.encode(), b"%d" % s, (), s * 1000, -1) for s, key in events])


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("is_joined", [False, True])
def test_a_silent_key_is_deleted_and_starts_anew(is_joined, seed):
    events, program = pings(seed), Streams("pings")
    counts = program.stream("pings", int).group_by(record.key).agg(n=col("value").len(), ttl=TTL)
    counts.table("counts").to("out")
    latest = program.table("pings", int, ttl=TTL)
    asked = program.stream("questions", int)
    if is_joined:
        asked.join(counts).join(latest).select("value", "n", last="value_right").to("answers")
    test = TestDriver(program, seed=seed, crashes=True)
    questions = [(second, key) for second in range(events[-1][0] + 20) for key in "ab"]
    append(test, "pings", events)
    if is_joined:
        append(test, "questions", questions)
    test.finish()

    expected = counts_at(events, events[-1][0])
    written = {record.key: record.value for record in test.read_records("out")}
    assert {key: row["n"] for key, row in written.items() if row} == expected
    assert {row["key"] for row in test.table("pings").scan().to_pylist()} == expected.keys()
    if is_joined:
        answers = [
            (now, counts[key], max(s for s, one in events if one == key and s <= now))
            for now, key in questions
            if key in (counts := counts_at(events, now))
        ]
        assert [tuple(row.values()) for row in test.read("answers")] == answers


def test_keys_from_before_the_time_to_live_expire_too():
    def version(ttl):
        program = Streams("pings")
        program.stream("pings", str).group_by("value").agg(n=col("value").len(), ttl=ttl).table("n")
        return program

    test = TestDriver(version(None))
    test.send("pings", "old", at=0)
    test.upgrade(version(60))
    test.send("pings", "new", at=30_000)
    assert "old" in test.table("n")
    test.upgrade(version(20))
    test.send("pings", "new", at=31_000)
    assert test.table("n").scan().to_pylist() == [{"value": "new", "n": 2}]


def test_where_a_time_to_live_makes_no_sense():
    program = Streams("wrong")
    with pytest.raises(ValueError, match="give ttl= to the table"):
        program.table("a", int).group_by("value").agg(n=col("value").len(), ttl=5)
    program.table("b", int, everywhere=True, ttl=5)
    with pytest.raises(ValueError, match="takes no ttl="):
        program.plan()


def test_a_row_that_is_older_than_the_time_to_live_is_late():
    program = Streams("old")
    program.stream("in", str).group_by("value").agg(n=col("value").len(), ttl=TTL).table("counts")
    test = TestDriver(program)
    for second, name in (0, "ann"), (100, "bob"), (3, "ann"), (3, "bob"):
        test.send("in", name, at=second * 1000)
    assert test.table("counts").scan().to_pylist() == [{"value": "bob", "n": 2}]
    assert test.dropped().total("late") == 1


def test_a_look_up_that_could_find_expired_rows_is_refused():
    program = Streams("stale")
    counts = program.table("pings", int, ttl=TTL).group_by(record.key).agg(n=col("value").len())
    questions = program.stream("questions", int)
    with pytest.raises(ValueError, match="history=None"):
        questions.join(counts)
    assert "n" in questions.join(counts.table("newest", history=None)).schema
