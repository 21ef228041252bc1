"""The administrator's client: topics, settings, records, groups, security and the cluster.

>>> import pabal
>>> with pabal.Cluster() as cluster, cluster.admin() as admin:
...     admin.create_topic("orders", partitions=2, config={"retention.ms": 60_000})
...     admin.describe_configs("topic", "orders")["retention.ms"].value
'60000'
"""

from pabal._base.lazy import names_of_stub

__getattr__, __dir__, __all__ = names_of_stub(__name__, __file__)
