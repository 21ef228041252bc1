"""Faults between an application and its brokers, and the log of the application's requests.

The calls that set faults are methods of `pabal.Cluster`, such as `pabal.Cluster.fail`.

In the search of the marker ``pabal_faults``, `roles` tells the application's clients from the
test's, `scenarios` chooses their faults, and `search` orders the rounds.
`pabal._testing.fault_verdict` runs the rounds, and confirms a failure before it is reported.
"""

lazy from pabal.cluster._faults.application import Application
lazy from pabal.cluster._faults.fault import Fault, NeverFiredError
lazy from pabal.cluster._faults.requests import Request, Requests
lazy from pabal.cluster._faults.supervisor import ApplicationError

__all__ = ["Application", "ApplicationError", "Fault", "NeverFiredError", "Request", "Requests"]
