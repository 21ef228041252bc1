"""pabal: Kafka as a Python import.

A cluster is an object; any Kafka client may connect to it:

>>> import pabal
>>> with pabal.Cluster() as cluster:
...     orders = cluster.create_topic("orders", partitions=6)
...     orders.partitions
6

The other examples of this reference start with ``cluster = pabal.Cluster()``,
``admin = cluster.admin()`` and ``producer = cluster.producer()``.

.. PYTEST_DONT_REWRITE: without this word, pytest warns if it starts after ``import pabal``.
"""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
