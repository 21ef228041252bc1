"""The buttons and panels for faults, if the cluster belongs to the console's process."""

from __future__ import annotations

from typing import Any

from pabal.console.actions import faults
from pabal.console.clicks import Clicks
from pabal.console.markup.elements import Child, tag
from pabal.console.markup.forms import button, choice, copy_button, field, folded, form
from pabal.console.markup.parts import empty
from pabal.console.readings import subjects
from pabal.console.visit import Visit

__all__ = ["active_faults", "broker_buttons", "fault_panels", "outages"]


def outages(visit: Visit) -> dict[int, str]:
    """Return the brokers that this process knows to be out, sooner than the cluster can."""
    cluster = visit.source.cluster
    return {
        broker.id: "paused" if broker.is_paused else "down"
        for broker in (cluster.brokers if cluster else ())
        if broker.is_paused or not broker.is_running
    }


def broker_buttons(visit: Visit, broker: int) -> Child:
    """Return what can be done to a broker in its present state."""
    cluster = visit.source.cluster
    if cluster is None or not faults.kill.is_allowed(visit.source):
        return None
    actions = {
        None: {"Kill": faults.kill, "Stop": faults.stop, "Pause": faults.pause},
        "paused": {"Resume": faults.resume_broker, "Kill": faults.kill},
        "down": {"Start": faults.start},
    }[outages(visit).get(broker)]
    if "Pause" in actions and len(cluster.brokers) > 1:
        actions["Cut"] = faults.cut
    buttons = (button(visit, label, action, broker=broker) for label, action in actions.items())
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
    return [
        folded(
            "Delay the network",
            form(visit, "Delay", faults.delay, field("Seconds", "seconds", 0.2, **number)),
        ),
        folded(
            "Advance the clock",
            form(visit, "Advance", faults.advance_clock, field("Minutes", "minutes", 60, **number)),
        ),
        folded(
            "Add a broker",
            form(visit, "Add", faults.add_broker, choice("Rack", "rack", racks) if racks else None),
        ),
    ]


def _test(visit: Visit) -> Child:
    seen = visit.peek(subjects.layout)
    test = visit.source.kept(Clicks).test(None if seen.error else seen.value)
    if not test:
        return empty("Kill, pause or cut a broker. A pytest function that does it appears here.")
    buttons = copy_button("Copy as test", test), button(visit, "Begin anew", faults.forget_clicks)
    return [tag("div", buttons, class_="row"), tag("pre", test, class_="test", tabindex=0)]
