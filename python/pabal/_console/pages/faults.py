"""The buttons and panels for faults, if the cluster belongs to the console's process."""

from typing import Any

from pabal._console.actions import faults
from pabal._console.fault_recorder import Clicks
from pabal._console.local_cluster import CUT_OFF, can_join, outages_of
from pabal._console.markup.elements import Child, tag
from pabal._console.markup.forms import button, choice, copy_button, field, folded, form
from pabal._console.markup.parts import empty, notice
from pabal._console.page_request import Visit
from pabal._console.readings import subjects

__all__ = ["active_faults", "broker_buttons", "fault_panels", "outages"]


def outages(visit: Visit) -> dict[int, str]:
    """Return the brokers that this process knows to serve no clients."""
    out = outages_of(visit.source.cluster) if visit.source.cluster else {}
    return {broker: outage for broker, outage in out.items() if outage != CUT_OFF}


def broker_buttons(visit: Visit, broker: int) -> Child:
    """Return what can be done to a broker in its present state."""
    cluster = visit.source.cluster
    if cluster is None or cluster.is_closed or not faults.kill.is_allowed(visit.source):
        return None
    if broker not in [one.id for one in cluster.brokers]:  # It was removed.
        return None
    out = outages_of(cluster)
    running = {"Kill": faults.kill, "Stop": faults.stop, "Pause": faults.pause}
    actions = {
        None: running | ({"Cut": faults.cut} if len(cluster.brokers) > 1 else {}),
        CUT_OFF: running,
        "paused": {"Resume": faults.resume_broker, "Kill": faults.kill},
        "down": {"Start": faults.start},
    }[out.get(broker)]
    buttons = [button(visit, label, action, broker=broker) for label, action in actions.items()]
    down = [one for one in out if out[one] == "down"]
    if broker in down and not can_join(cluster, broker) and can_join(cluster, *down):
        buttons = [button(visit, "Start all", faults.start_all)]
    return tag("div", buttons, class_="controls", role="group", aria_label=f"Broker {broker}")


def active_faults(visit: Visit) -> Child:
    """Return the cuts, delays and other faults that are in effect, with a button to end them."""
    cluster = visit.source.cluster
    if cluster is None or cluster.is_closed or not (active := cluster.faults()):
        return None
    texts = tag("code", "; ".join(map(str, active)))
    heal = button(visit, "Heal", faults.heal)
    return tag("div", tag("span", "In effect: ", texts), heal, class_="notice warn row faults")


def fault_panels(visit: Visit) -> Child:
    """Return the faults of the whole cluster, and the test that the clicks have written."""
    cluster = visit.source.cluster
    if cluster is None or cluster.is_closed or not faults.kill.is_allowed(visit.source):
        return None
    return [
        visit.panel("Your clicks as a test", lambda: _test(visit), kind="main"),
        visit.panel("More faults", lambda: _faults(visit), kind="side"),
    ]


def _faults(visit: Visit) -> Child:
    cluster = visit.source.cluster
    assert cluster is not None
    racks = {name: name for name in cluster.racks}
    number: dict[str, Any] = {"type": "number", "min": 0, "step": "any", "required": True}
    minutes = field("Minutes", "minutes", 60, max=faults.MOST_MINUTES, **number)
    return [
        folded(
            "Delay the network",
            form(visit, "Delay", faults.delay, field("Seconds", "seconds", 0.2, **number)),
        ),
        folded("Advance the clock", form(visit, "Advance", faults.advance_clock, minutes)),
        folded(
            "Add a broker",
            form(visit, "Add", faults.add_broker, choice("Rack", "rack", racks) if racks else None),
        ),
    ]


def _test(visit: Visit) -> Child:
    seen = visit.peek(subjects.layout)
    clicks = visit.source.kept(Clicks)
    test = clicks.test(None if seen.error else seen.value)
    if not test:
        return empty("Kill, pause or cut a broker. A pytest function that does it appears here.")
    buttons = copy_button("Copy as test", test), button(visit, "Begin anew", faults.forget_clicks)
    return [
        clicks.has_ended
        and notice(
            "info", "Something else has changed the cluster. The next click begins a new test."
        ),
        tag("div", buttons, class_="row"),
        tag("pre", test, class_="test", tabindex=0),
    ]
