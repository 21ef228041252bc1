"""A cluster as an object: its brokers, topics and clock.

Users hold a `Cluster`, which starts brokers, or a `ConnectedCluster`; both are a `BaseCluster`.
Each keeps its state in a `Backend`: a `LocalBackend` or a `RemoteBackend`.
"""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
