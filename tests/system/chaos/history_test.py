"""Tests that the checker of histories finds every kind of violation."""

from __future__ import annotations

import pytest

from system.chaos.history import History


def whole() -> History:
    """A valid history of two producers and two partitions."""
    history = History()
    for partition in (0, 1):
        for offset in range(4):
            value = f"writer{offset % 2}-{10 * partition + offset}"
            history.sent.append((partition, value))
            history.acknowledged.append((partition, offset, value))
            history.read.append((partition, offset, value))
            history.final.append((partition, offset, value))
    return history


def test_a_valid_history_has_no_complaint() -> None:
    assert whole().complaints() == []


def test_an_unacknowledged_record_may_be_stored_or_missing() -> None:
    history = whole()
    history.sent += [(0, "writer0-30"), (0, "writer0-31")]
    history.final.append((0, 4, "writer0-31"))
    assert history.complaints() == []


def test_a_record_that_was_acknowledged_without_an_offset_must_be_in_its_partition() -> None:
    history = whole()
    history.sent.append((0, "writer0-30"))
    history.acknowledged.append((0, None, "writer0-30"))
    assert history.complaints() == ["writer0-30 was acknowledged, but is not in partition 0"]
    history.final.append((0, 4, "writer0-30"))
    assert history.complaints() == []


@pytest.mark.parametrize(
    ("broken", "complaint"),
    [
        ("lost", "was acknowledged at offset 3 of partition 1, but the log has nothing"),
        ("replaced", "was acknowledged at offset 3 of partition 1, but the log has writer0-99"),
        ("unread", "was read at offset 3 of partition 1, but the log has nothing"),
        ("gap", "the log: offset 5 of partition 1 is after a gap, expected 4"),
        ("skipped", "the consumer: offset 5 of partition 1 is after a gap, expected 4"),
        ("strange", "no producer sent writer0-99"),
        ("repeated", "duplicate writer1-13: at (1, 3) and at (1, 4)"),
        ("disordered", "partition 1 has writer1-11 at 4, after writer1-13"),
    ],
)
def test_each_violation_is_reported(broken: str, complaint: str) -> None:
    history = whole()
    if broken in ("lost", "unread"):
        del history.final[-1]
    elif broken == "replaced":
        history.sent.append((1, "writer0-99"))
        history.final[-1] = (1, 3, "writer0-99")
    elif broken == "gap":
        history.sent.append((1, "writer1-15"))
        history.final.append((1, 5, "writer1-15"))
    elif broken == "skipped":
        history.read.append((1, 5, "writer1-15"))
    elif broken == "strange":
        history.final.append((1, 4, "writer0-99"))
    elif broken == "repeated":
        history.final.append((1, 4, "writer1-13"))
    else:
        history.final.append((1, 4, "writer1-11"))
    assert complaint in "\n".join(history.complaints())
