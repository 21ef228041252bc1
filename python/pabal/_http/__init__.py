"""HTTP for the schema registry, the workers of connectors, and stream programs.

``server`` serves JSON, and ``client`` requests it. Both are protected by the same ``settings``,
from which ``logins`` and ``tls`` are made. ``properties`` translates Kafka's and Confluent's names
for them, and ``monitoring`` serves metrics on a port without controls.
"""

from pabal._http.settings import HttpSettings

__all__ = ["HttpSettings"]
