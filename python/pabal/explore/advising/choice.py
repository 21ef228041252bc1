"""Chooses a number of partitions for each key, and then the key."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from pabal.explore.advising.model import SECOND, Keyed, Model, np
from pabal.explore.advising.results import Columns, Option

_NO_GAIN = 1.1  # A wait within this factor of the shortest is as good.
_DOMINANT = 0.8  # A key is the limit if it alone causes this part of the shortest wait.
_FEWEST_HOT = 10  # Records in one queue; fewer may meet by chance.
_MOST_NULLS = 0.05
# The partitions of a key count so many times if it keeps no order, or has a hot key.
_WITHOUT_ORDER, _WITH_HEAT = 2, 1.5
_AS_ID = 0.6  # A lucky hash must not put another column before an id that repeats.


class Heat(NamedTuple):
    """The key that limits a candidate."""

    record: int  # The index of one of its records.
    share: float
    wait: float  # Seconds after the growth, in a partition of its own.


@dataclass(frozen=True)
class Candidate:
    """A key with each number of partitions."""

    keyed: Keyed
    options: tuple[Option, ...]
    limit: Option  # More partitions hardly shorten its wait.
    pick: Option  # The first that is enough, or else the limit.
    heat: Heat | None


def candidate_of(model: Model, keyed: Keyed, counts: Sequence[int], fewest: int = 1) -> Candidate:
    """Try rising numbers of partitions, and pick one of ``fewest`` or more."""
    options = tuple(model.option(keyed, count) for count in counts)
    allowed = [option for option in options if option.partitions >= fewest]
    pick = _pick(allowed)
    limit = _limit([option for option in allowed if option.partitions >= pick.partitions])
    return Candidate(keyed, options, limit, pick, _heat(model, keyed, _quickest(options)))


def ranked(
    candidates: Sequence[Candidate],
    ids: Collection[Columns],
    doubtful: Collection[Columns],
    present: Columns | None,
) -> list[Candidate]:
    """Return the best first. ``doubtful`` keys may be measurements, and a topic has ``present``."""

    def tier(candidate: Candidate) -> tuple[bool, ...]:
        keyed, is_enough = candidate.keyed, candidate.pick.is_enough
        is_sparse = keyed.null_count > _MOST_NULLS * len(keyed.hashes)
        stays = is_enough and keyed.columns == present
        return keyed.breaks_order, not stays, not is_enough, keyed.columns in doubtful, is_sparse

    def cost(candidate: Candidate) -> tuple[float, float]:
        pick, factor = candidate.pick, _WITH_HEAT if candidate.heat else 1
        if not candidate.keyed.repeats:
            factor = _WITHOUT_ORDER
        elif candidate.keyed.columns in ids:
            factor *= _AS_ID
        price = pick.partitions if pick.is_enough else pick.grown_wait
        room = max(option.busy for option in candidate.options)
        return factor * price, -room * candidate.keyed.repeats

    return sorted(candidates, key=lambda candidate: (tier(candidate), cost(candidate)))


def split_parts(model: Model, candidate: Candidate, heat: Heat) -> int:
    """Return into how many keys to split a hot key, so that each leaves room for others."""
    own = model.only(_records_like(candidate.keyed, heat.record))
    parts, most = 2, candidate.options[-1].partitions
    while parts < most and _strain(model, own.only(np.s_[::parts])) > 1 / 2:
        parts *= 2
    return parts


def split(model: Model, candidate: Candidate, heat: Heat, new_hashes: Any) -> Option:
    """Return the option to choose if the records of the hot key take these hashes in turn."""
    keyed = candidate.keyed
    hashes, is_own = keyed.hashes.copy(), _records_like(keyed, heat.record)
    hashes[is_own] = np.tile(new_hashes, is_own.sum() // len(new_hashes) + 1)[: is_own.sum()]
    keyed = replace(keyed, hashes=hashes, scattered=keyed.scattered[~is_own[keyed.scattered]])
    options = [model.option(keyed, option.partitions) for option in candidate.options]
    return _limit(options) if candidate.pick.is_enough else _pick(options)


def _strain(model: Model, part: Model) -> float:
    """Return how much of a consumer some records take: with more than 1, they miss the goal."""
    load = len(part.times) * model.goal.grown_work / max(model.duration, 1)
    return max(load, part.together.grown_wait / model.goal.max_wait)


def _quickest(options: Sequence[Option]) -> Option:
    return min(options, key=lambda option: option.grown_wait)


def _limit(options: Sequence[Option]) -> Option:
    good = _NO_GAIN * _quickest(options).grown_wait
    return next(option for option in options if option.grown_wait <= good)


def _pick(options: Sequence[Option]) -> Option:
    return next((option for option in options if option.is_enough), _limit(options))


def _heat(model: Model, keyed: Keyed, best: Option) -> Heat | None:
    peak, partition = model.peak(keyed.hashes, best.partitions, model.goal.grown_work)
    hashes = keyed.hashes[peak]
    queued, counts = np.unique(hashes[hashes % best.partitions == partition], return_counts=True)
    record = peak.start + int((hashes == queued[counts.argmax()]).argmax())
    own = model.only(np.flatnonzero(keyed.hashes == keyed.hashes[record]))
    wait = own.together.grown_wait
    is_dominant = wait >= max(
        _DOMINANT * best.grown_wait * SECOND, _FEWEST_HOT * model.goal.grown_work
    )
    if is_dominant or (model.span and _strain(model, own) > 1 and counts.max() > counts.sum() / 2):
        return Heat(
            record,
            int(np.count_nonzero(_records_like(keyed, record))) / len(model.times),
            wait / SECOND,
        )
    return None


def _records_like(keyed: Keyed, record: int) -> Any:
    """Return which records have the same key."""
    is_like = keyed.hashes == keyed.hashes[record]
    is_like[keyed.scattered] = record in keyed.scattered
    return is_like
