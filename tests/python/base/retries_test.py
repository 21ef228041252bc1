"""The pauses between attempts, and what a time-out says."""

import random
from types import SimpleNamespace

import pytest

from pabal._base import real_time
from pabal._base.real_time import attempts, backoff, retry


@pytest.fixture
def pauses(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The pauses so far. They alone move the clock, which starts at 0."""
    slept: list[float] = []
    monkeypatch.setattr(real_time, "monotonic", lambda: sum(slept))
    monkeypatch.setattr(real_time, "time", SimpleNamespace(sleep=slept.append))
    return slept


@pytest.mark.parametrize(("failures", "full"), [(1, 1), (2, 2), (5, 16), (6, 30), (10**6, 30)])
def test_pauses_double_up_to_the_longest(failures: int, full: float) -> None:
    drawn = {backoff(failures, 1, 30) for _ in range(20)}
    assert 0.8 * full <= min(drawn) < max(drawn) <= full


def test_a_seeded_program_keeps_its_random_numbers() -> None:
    before = random.getstate()
    backoff(1, 1, 1)
    assert random.getstate() == before


def test_the_last_attempt_is_at_the_deadline(pauses: list[float]) -> None:
    limits = list(attempts(10, first=1, longest=60))
    assert sum(pauses) == pytest.approx(10)
    assert (limits[0], limits[-1]) == (10, 0.05)


def test_a_time_out_names_the_last_error_that_had_time(pauses: list[float]) -> None:
    def refuse(left: float) -> None:
        raise ConnectionError(f"refusal {len(pauses)}" if left > 0.05 else "too late")

    with pytest.raises(TimeoutError, match=r"no tea within 3 s: refusal \d\d") as raised:
        retry(refuse, ConnectionError, "no tea", 3)
    assert isinstance(raised.value.__cause__, ConnectionError)


def test_only_passing_errors_are_retried(pauses: list[float]) -> None:
    assert retry(lambda _: 6 // len(pauses), ZeroDivisionError, "no result", 3) == 6
    with pytest.raises(ValueError, match="tea"):
        retry(lambda _: int("tea"), ZeroDivisionError, "no result", 3)
    assert len(pauses) == 1
