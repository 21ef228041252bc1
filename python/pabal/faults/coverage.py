"""What the faults of a search have hit, and what they have left alone."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pabal.faults.roles import JOINS
from pabal.faults.scenarios import Mishap, is_gentle
from pabal.faults.steps import Step
from pabal.faults.traffic import Traffic, listed

__all__ = ["Coverage"]

# Clients send these by the clock or to set a connection up, so a round need not have any.
_OCCASIONAL = (*JOINS, "Heartbeat", "Metadata", "ApiVersions", "GetTelemetrySubscriptions")


def _name(fault: Step) -> str:
    """Such as ``expel at Produce``."""
    action = fault
    while action.option("do"):
        action = action.option("do")
    return f"{fault.option('error') or action.method} at {fault.arguments[0]}"


class Coverage:
    """Compares the faults that have fired with the traffic of a test."""

    def __init__(self, traffic: Sequence[Traffic], mishaps: Sequence[Mishap]) -> None:
        self._traffic = traffic
        self._aims = {one.aim for one in mishaps}
        self._mishaps = mishaps
        self._fired: set[Step] = set()
        self._tried: set[tuple[Step, ...]] = set()

    def add(self, steps: Sequence[Step], fired: Sequence[Step]) -> None:
        """Count the faults that have fired in a round."""
        self._fired.update(fired)
        if steps and steps[-1] in fired:
            self._tried.add(tuple(steps))

    def untried(self) -> str:
        """How many faults have not fired, counting each at each of its places; empty for none."""
        plans = {
            tuple(mishap.at(place))
            for mishap in self._mishaps
            if mishap.rank != "gentle"
            for place in range(mishap.places)
        }
        if not (left := plans - self._tried):
            return ""
        names = sorted(
            {_name(plan[-1]) for plan in left} - {_name(plan[-1]) for plan in self._tried}
        )
        never = f"\n    never tried: {', '.join(names)}" if names else ""
        return f"{len(left)} of {len(plans)} faults; rounds={len(plans) + 1} sets each{never}"

    def _hits(self, traffic: Traffic) -> list[Step]:
        return [one for one in self._fired if traffic.is_hit_by(one)]

    def __str__(self) -> str:
        hit = [
            one for one in self._traffic if self._hits(one) and one.activity.kind != "the client"
        ]
        text = (
            listed(one for one in hit if one in self._aims or one.role == "application")
            or "nothing"
        )
        others = listed(one for one in hit if one not in self._aims and one.role != "application")
        return f"The search disturbed: {text}{others and '; only by delays: '}{others}."

    def _reason(self, traffic: Traffic) -> str:
        """What a client that may be the test's was left out of, and how to change that."""
        if traffic.role == "spared":
            return "spared"
        kind, name = traffic.activity
        if kind == "the transactions of":
            return "they write the test's input"
        if (kind, traffic.role) == ("reading", "test"):  # Its group has the line with the argument.
            return "taken for the test's own"
        argument = f"{'spare' if kind == 'reading' else 'disturb'}=[{name!r}]"
        if traffic.role == "test":
            left_out = "taken for the test's own, so at most delayed briefly"
        elif traffic.role == "fragile":
            left_out = "role unclear, so no response was lost and no write failed for good"
        elif kind == "writing":
            left_out = "role unclear, so no write failed for good"
        else:
            left_out = "role unclear, so no long pause and no rebalance"
        return f"{left_out}; if it is the application's, pass {argument}"

    def gaps(self) -> Iterator[str]:
        """A line for each reason why something was not disturbed."""
        by_reason: dict[str, list[Traffic]] = {}
        missed: dict[str, list[str]] = {}
        for one in self._traffic:
            hits = [hit for hit in self._hits(one) if one not in self._aims or not is_gentle(hit)]
            if not one.is_selectable and one.role in ("application", "unclear"):
                by_reason.setdefault("give random names different prefixes", []).append(one)
            elif one.role != "application" and one.activity.kind != "the client":
                by_reason.setdefault(self._reason(one), []).append(one)
            elif one.request == "Fetch" and not one.has_records:
                by_reason.setdefault("it got no record in the body of the test", []).append(one)
            elif one.request == "ShareFetch":
                by_reason.setdefault("a share group, so only delayed briefly", []).append(one)
            elif not hits and one.request not in _OCCASIONAL:
                sender = f" by {one.client_id}" if one.client_id else ""
                missed.setdefault(f"{one.activity}{sender}", []).append(one.request)
        for reason, traffic in by_reason.items():
            yield f"{listed(traffic)} ({reason})"
        for activity, requests in missed.items():
            yield f"{activity}: {', '.join(requests)} (not reached in these rounds)"
