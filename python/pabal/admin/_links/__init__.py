"""Links, which copy topics and group offsets from another cluster, and the ways to move over.

`pabal.Cluster.link`, `pabal.Admin.create_link` and ``pabal link`` return or use a `Link`.
"""

from pabal.admin._links.reports import (
    AbortedTransaction,
    FailOver,
    Lag,
    LinkStatus,
    LostRecords,
    PartitionLag,
    Verification,
)
from pabal.admin._links.session import LinkError

__all__ = [
    "AbortedTransaction",
    "FailOver",
    "Lag",
    "LinkError",
    "LinkStatus",
    "LostRecords",
    "PartitionLag",
    "Verification",
]
