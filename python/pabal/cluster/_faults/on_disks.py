"""Faults that slow and stall disks. `pabal.Cluster` documents them under the same names."""

import math

from pabal._base.arguments import BrokerId
from pabal._base.duration import Duration, seconds
from pabal.cluster._faults.fault import Fault, call_text
from pabal.cluster._faults.target import FaultTarget, known_broker

__all__ = ["delay_disk", "stall_disk"]


def stall_disk(target: FaultTarget, broker: BrokerId | None = None) -> Fault:
    """Let the syncs of one broker or all hang."""
    return _delay_syncs(target, call_text("stall_disk", broker=broker), math.inf, broker)


def delay_disk(target: FaultTarget, duration: Duration, broker: BrokerId | None = None) -> Fault:
    """Delay the syncs of one broker or all by ``duration`` seconds."""
    delay = seconds(duration, "duration")
    return _delay_syncs(target, call_text("delay_disk", delay, broker=broker), delay, broker)


def _delay_syncs(target: FaultTarget, text: str, delay: float, broker: BrokerId | None) -> Fault:
    selected = None if broker is None else known_broker(target, broker)
    fault = target.fault_table.add("delay_disk", text, {"delay": delay, "broker": selected})
    fault._slow_disks += [each.id for each in target.brokers if selected in (None, each.id)]
    return fault
