"""The figures of a timeline, from the traffic that the brokers log (``broker::Traffic``).

`recorder` reads that log in a thread, and passes each step to a `ledger`. The other modules are
pure. Their times are seconds since the beginning of the timeline.
"""
