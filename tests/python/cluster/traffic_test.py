"""The ledger of a timeline computes its figures from the steps that the brokers log."""

import random
import tracemalloc

import pytest

from pabal.cluster._traffic.ledger import Ledger
from pabal.cluster._traffic.members import Member

ORDERS = ("orders", 0)


def client(port, process=1, client_id="app"):
    return (0, 1, f"127.0.0.1:{port}"), process, client_id


def written(at, begin, end, *, epoch=0, start=0, sent=None):
    stamp = round((at if sent is None else sent) * 1000)
    return "written", at, at, ORDERS, epoch, start, begin, end, stamp, stamp


def assigned(at, member, sender, group="billing"):
    return "assigned", at, sender, group, member, ["orders"], [0]


def fetched(at, sender, begin, end):
    return "fetched", at, at, sender, ORDERS, begin, end, end


def committed(at, sender, offset, member="ann", transaction=""):
    return "committed", at, sender, "billing", member, transaction, ORDERS, offset


def measured(*steps, now=10.0, ledger=None):
    ledger = ledger or Ledger(0.0, 0.0, (), None)
    ledger.book(steps)
    return ledger.measure(now, {ORDERS: 0.0})


def test_a_crashed_member_has_read_until_it_hung_up():
    [row] = measured(
        assigned(0, "ann", client(1)),
        written(1, 0, 5),
        fetched(1, client(2), 0, 5),
        committed(2, client(1), 3),
        ("closed", 3, client(1)[0], True),
        assigned(7, "bob", client(3, process=2)),
        fetched(7, client(4, process=2), 3, 5),
    ).figures
    assert (row.no_reader_total, row.refetched, row.backlog_end) == (4, 2, 2)
    assert row.commit_delay_max == pytest.approx(9, abs=0.01)  # Two records still wait.


def test_a_delay_begins_at_the_producer_unless_the_timestamp_is_an_old_events():
    ann = assigned(0, "ann", client(1))
    for sent, delay in ((2, 7), (-86_400, 1)):
        [row] = measured(ann, written(8, 0, 1, sent=sent), fetched(9, client(2), 0, 1)).figures
        assert row.fetch_delay_max == pytest.approx(delay, abs=0.01)


def test_acknowledged_records_beyond_the_start_of_a_later_epoch_are_lost():
    [row] = measured(
        written(1, 0, 5),
        ("acknowledged", 1, ORDERS, 0, 0, 5),
        written(2, 5, 7),  # The producer sends these again.
        ("led", 3, ORDERS, 1, 3, 3),
        written(4, 7, 8),  # The old leader is cut off.
        ("acknowledged", 4, ORDERS, 0, 7, 8),
        written(5, 3, 5, epoch=1, start=3),
    ).figures
    assert (row.written, row.lost) == (8, 3)


def test_a_transaction_commits_at_its_end():
    [row] = measured(
        written(1, 0, 4),
        committed(2, client(1), 2, "", "t"),
        ("transaction_ended", 3, "t", True),
        committed(4, client(1), 4, "", "t"),
        ("transaction_ended", 5, "t", False),
    ).figures
    assert row.backlog_end == 2
    assert row.commit_delay_p50 == pytest.approx(2, rel=0.02)


def test_a_reader_without_a_group_repeats_nothing():
    [row] = measured(
        assigned(0, "ann", client(1)),
        written(1, 0, 5),
        fetched(1, client(2), 0, 5),
        fetched(2, client(3), 0, 5),
    ).figures
    assert row.refetched == 0


@pytest.mark.parametrize(("process", "delays"), [(1, [None, None]), (2, [2, 1])])
def test_groups_with_one_client_id_are_told_apart_by_their_processes(process, delays):
    ledger = Ledger(0.0, 0.0, (), None)
    for group in ("audit", "billing"):
        ledger.add_member(group, Member(group, "ann", "app"), [ORDERS])
    found = measured(
        written(1, 0, 5),
        fetched(2, client(1), 0, 5),
        fetched(3, client(2, process), 0, 5),
        ("heard", 4, client(3), "billing", "ann"),
        ("heard", 5, client(4, process), "audit", "ann"),
        ledger=ledger,
    )
    assert [row.fetch_delay_max for row in found.figures] == pytest.approx(delays, abs=0.01)
    assert len(found.notes) == delays.count(None)


def test_an_hour_takes_bounded_memory_and_gives_a_models_figures():
    choices, ledger = random.Random(1), Ledger(0.0, 0.0, (), None)
    ledger.book([assigned(0, "ann", client(1))])
    sent, delays, sizes = [], [], []

    def play(seconds):
        for second in seconds:
            for at in (second + quarter / 4 for quarter in range(4)):
                ledger.book([written(at, len(sent), len(sent) + 1)])
                sent.append(at)
            if not 1000 <= second < 1400:  # The backlog outgrows the exactly kept records.
                at = second + choices.uniform(0.8, 1)
                ledger.book([fetched(at, client(2), len(delays), len(sent))])
                ledger.book([committed(at, client(1), len(sent))])
                delays.extend(at - one for one in sent[len(delays) :])

    play(range(3000))
    tracemalloc.start()
    for seconds in (range(3000, 3300), range(3300, 3600)):
        play(seconds)
        own = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, "*/_traffic/*")])
        sizes.append(sum(trace.size for trace in own.traces))
    tracemalloc.stop()
    assert sizes[1] - sizes[0] < 100_000
    found = ledger.measure(3600, {ORDERS: 0.0})
    [row], ordered = found.figures, sorted(delays)
    expected = ordered[len(ordered) // 2], ordered[len(ordered) * 99 // 100], ordered[-1]
    assert row[7:10] == row[10:13] == pytest.approx(expected, rel=0.02)
    assert row.backlog_max == pytest.approx(1600, abs=8)
    assert len(found.samples) <= 4096
