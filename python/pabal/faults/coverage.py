"""What the faults of a search have hit, and what they have left alone."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pabal.faults.scenarios import Mishap, is_gentle
from pabal.faults.steps import Step
from pabal.faults.traffic import Traffic, listed

__all__ = ["Coverage"]

_REASONS = {
    "spared": "spared",
    "test": "taken for the test's own, so at most delayed briefly",
    "unclear": "role unclear, so only delayed",
}
# Clients send these by the clock or to set a connection up, so a round need not have any.
_OCCASIONAL = ("Heartbeat", "Metadata", "ApiVersions", "GetTelemetrySubscriptions")


class Coverage:
    """Compares the faults that have fired with the traffic of a test."""

    def __init__(self, traffic: Sequence[Traffic], mishaps: Sequence[Mishap]) -> None:
        self._traffic = traffic
        self._aims = {one.aim for one in mishaps}
        self._fired: set[Step] = set()

    def add(self, fired: Iterable[Step]) -> None:
        """Count the faults that have fired in a round."""
        self._fired.update(fired)

    def _hits(self, traffic: Traffic) -> list[Step]:
        return [one for one in self._fired if traffic.is_hit_by(one)]

    def __str__(self) -> str:
        hit = [
            one for one in self._traffic if self._hits(one) and one.activity.kind != "the client"
        ]
        text = listed(one for one in hit if one.role == "application") or "nothing"
        others = listed(one for one in hit if one.role != "application")
        return f"The search disturbed: {text}{others and '; only by delays: '}{others}."

    def gaps(self) -> Iterator[str]:
        """A line for each reason why something was not disturbed."""
        by_reason: dict[str, list[Traffic]] = {}
        missed: dict[str, list[str]] = {}
        for one in self._traffic:
            hits = [hit for hit in self._hits(one) if one not in self._aims or not is_gentle(hit)]
            if not one.is_selectable and one.role in ("application", "unclear"):
                by_reason.setdefault("give random names different prefixes", []).append(one)
            elif one.role != "application" and one.activity.kind != "the client":
                by_reason.setdefault(_REASONS[one.role], []).append(one)
            elif one.request == "ShareFetch":
                by_reason.setdefault("a share group, so only delayed briefly", []).append(one)
            elif not hits and one.request not in _OCCASIONAL:
                sender = f" by {one.client_id}" if one.client_id else ""
                missed.setdefault(f"{one.activity}{sender}", []).append(one.request)
        for reason, traffic in by_reason.items():
            yield f"{listed(traffic)} ({reason})"
        for activity, requests in missed.items():
            yield f"{activity}: {', '.join(requests)} (not reached in these rounds)"
