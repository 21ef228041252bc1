"""The one admin client. `pabal.Admin`, the commands and all features ask a cluster through it.

A request is a function in the module of its subject, and takes a `Client`::

    requests.topics.describe(client.within(5), "orders")

These functions declare an `Api` and leave the rest to `sending`, which finds the right broker,
chooses the version, names errors and retries. A function for many subjects returns `Results`.
"""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
