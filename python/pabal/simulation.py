"""Runs whole clusters in a simulated world. The same seed always gives the same run.

The brokers are real; time, network and disks are simulated. Brokers crash while they write, links
are cut, disks fill up and lose unsynced data, while clients write and read and every invariant is
checked. Each run is a process of its own, ``pabal-sim``, so a crash there does no harm here.
"""

from pabal._testing.simulation import (
    HistoryEvent,
    InvariantViolated,
    Progress,
    Simulation,
    SimulationResult,
    sabotages,
    scenario_text,
    scenarios,
)

__all__ = [
    "HistoryEvent",
    "InvariantViolated",
    "Progress",
    "Simulation",
    "SimulationResult",
    "sabotages",
    "scenario_text",
    "scenarios",
]
