"""All settings of clients: their types, defaults and limits, and what they do.

A setting has Kafka's name with underscores: ``linger_ms`` is Kafka's ``linger.ms``. Times are
milliseconds, a `timedelta` or a text with a unit. Names may leave out ``_ms``, as in
``linger="5ms"``; ``compression`` and ``group`` are short for ``compression_type`` and ``group_id``.

>>> from pabal.settings import ConsumerArguments
>>> reading: ConsumerArguments = {"group_id": "kitchen", "auto_offset_reset": "earliest"}
"""

from pabal._client.settings import (
    AdminSettings,
    ClientSettings,
    ConsumerArguments,
    ConsumerSettings,
    ProducerArguments,
    ProducerSettings,
    QueueArguments,
    QueueSettings,
    SecuritySettings,
)
from pabal._http.settings import HttpSettings

__all__ = [
    "AdminSettings",
    "ClientSettings",
    "ConsumerArguments",
    "ConsumerSettings",
    "HttpSettings",
    "ProducerArguments",
    "ProducerSettings",
    "QueueArguments",
    "QueueSettings",
    "SecuritySettings",
]
