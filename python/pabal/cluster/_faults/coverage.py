"""Reports which requests the faults of a search have hit, and which they have not."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from pabal._base.plurals import counted
from pabal.cluster._faults.scenarios import Mishap, is_for_good, is_gentle
from pabal.cluster._faults.steps import Step
from pabal.cluster._faults.traffic import Traffic, groups_reading, listed

__all__ = ["Coverage"]

_Plan = tuple[Step, ...]  # The steps of a round. The last is its fault, which the others prepare.


@dataclass
class Coverage:
    """Compares the rounds of a search with the traffic of its test."""

    traffic: Sequence[Traffic]
    mishaps: Sequence[Mishap]
    marker: dict[str, Sequence[str]]  # Its arguments `spare` and `disturb`.
    fired: set[Step] = field(default_factory=set)
    tried: set[_Plan] = field(default_factory=set)
    unreached: set[_Plan] = field(default_factory=set)  # The test ended before their faults.
    skipped: set[_Plan] = field(default_factory=set)  # Each would have cost a time-out.
    abandoned: set[_Plan] = field(default_factory=set)  # Their sweeps could not be judged.

    def __str__(self) -> str:
        hit = [sent for sent in self.traffic if any(map(sent.is_hit_by, self.fired))]
        hit = [sent for sent in hit if sent.activity.kind != "the client"]
        disturbed = {sent.activity for sent in hit if self._is_disturbed(sent)}
        text = listed(sent for sent in hit if sent.activity in disturbed) or "nothing"
        if delayed := listed(sent for sent in hit if sent.activity not in disturbed):
            text += f"; only by delays: {delayed}"
        return f"The search disturbed: {text}."

    def end_sweep(self, plan: Sequence[Step]) -> None:
        """Skip the remaining rounds that try this plan's mishap at other requests.

        The round at the last request stays, because programs often behave differently there.
        """
        for mishap in self.mishaps:
            plans = [tuple(mishap.at(place)) for place in range(mishap.places)]
            if tuple(plan) in plans:
                self.abandoned |= set(plans[:-1]) - self.tried - self.unreached - self.skipped

    def untried(self) -> Iterator[str]:
        """Lines about the faults that have not fired. Each counts once for each of its requests."""
        mishaps = [mishap for mishap in self.mishaps if mishap.rank != "gentle"]
        plans = {tuple(mishap.at(place)) for mishap in mishaps for place in range(mishap.places)}
        rounds = 1 + len(plans)  # The first is the gentle one.
        if left := plans - self.tried - self.unreached - self.skipped - self.abandoned:
            yield f"not tried: {len(left)} of {len(plans)} faults; rounds={rounds} sets each"
            if kinds := _kinds(left) - _kinds(self.tried):
                yield f"  never tried: {', '.join(sorted(kinds))}"
        if skipped := plans & self.skipped:
            yield f"cut short: {counted(len(skipped), 'failed write')} left out to save time-outs"
        if self.abandoned:
            left_out = counted(len(self.abandoned), "round")
            yield f"cut short: {left_out} left out, since two like them could not be judged"
        if unreached := plans & self.unreached:
            yield (
                f"cut short: in {counted(len(unreached), 'round')} the test ended before the "
                f"fault, as it may on a busy machine ({', '.join(sorted(_kinds(unreached)))})"
            )
        errors = (fault for fault in self.fired if fault.method in ("fail", "lose_response"))
        failed = {"ApiVersions", *(fault.arguments[0] for fault in errors)}
        sent = {sent.request for sent in self.traffic if sent.role not in ("test", "spared")}
        if spared := sorted(sent - failed):
            yield f"never failed: {', '.join(spared)} (no round injected an error into them)"

    def gaps(self) -> Iterator[str]:
        """A line for each reason why requests got fewer faults than an application's should."""
        by_reason: dict[str, list[Traffic]] = defaultdict(list)
        missed: dict[str, list[str]] = defaultdict(list)  # The requests of each sender.
        aims = {mishap.aim for mishap in self.mishaps}
        for sent in self.traffic:
            if reason := self._reason(sent):
                by_reason[reason].append(sent)
            elif sent in aims and not self._is_disturbed(sent):
                client = f" by {sent.client_id}" if sent.client_id else ""
                missed[f"{sent.activity}{client}"].append(sent.request)
        for reason, traffic in by_reason.items():
            extent = "partly" if any(map(self._is_disturbed, traffic)) else "not"
            yield f"{extent} disturbed: {listed(traffic)} ({reason})"
        for sender, requests in missed.items():
            yield f"not disturbed: {sender}: {', '.join(requests)} (not reached in these rounds)"

    def _advice(self, sent: Traffic) -> str:
        """How to declare that requests are the application's; empty if the marker cannot say so."""
        option, name = "disturb", sent.activity.name
        if sent.activity.kind == "reading":
            if len(groups := groups_reading(name, self.traffic)) == 1 and "*" not in groups:
                (name,) = groups
            elif sent.role == "unclear":
                # In the marker, a topic's name selects its writer. Sparing that leaves the reader
                # as the application.
                option = "spare"
            else:
                return ""
        if name == "*":  # As an argument, it would select all topics and groups.
            return "; if it is the application's, give its random name a prefix"
        return f"; if it is the application's, pass {option}={[*self.marker[option], name]}"

    def _reason(self, sent: Traffic) -> str:
        """Why faults are withheld from these requests; empty if none are."""
        if sent.activity.kind == "the client":
            return ""
        if sent.role == "spared":
            return "spared"
        if not sent.is_selectable:
            return "give random names different prefixes"
        faults = [mishap.steps[-1] for mishap in self.mishaps if mishap.aim is sent]
        if sent.is_unclear and not any(map(is_for_good, faults)):  # With `fatal`, it gets all.
            return f"role unclear, so it gets only mild faults{self._advice(sent)}"
        if sent.role == "test" and sent.activity.kind == "the transactions of":
            return "they write the test's input"
        if sent.role == "test":
            return f"taken for the test's own{self._advice(sent)}"
        if sent.request == "Fetch" and not sent.has_records:
            return "it got no record in the body of the test"
        return "a share group, so only delayed briefly" if sent.request == "ShareFetch" else ""

    def _is_disturbed(self, sent: Traffic) -> bool:
        return any(sent.is_hit_by(fault) and not is_gentle(fault) for fault in self.fired)


def _kinds(plans: Iterable[_Plan]) -> set[str]:
    """The names of their faults, such as ``expel at Produce``."""
    faults = (plan[-1] for plan in plans)
    return {f"{fault.option('error') or fault.action} at {fault.arguments[0]}" for fault in faults}
