"""Links, which copy topics and group offsets from another cluster, and the ways to move over.

`pabal.Cluster.link`, `pabal.Admin.create_link` and ``pabal link`` return or use a `Link`.
"""

from typing import TYPE_CHECKING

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

if TYPE_CHECKING:
    from pabal.admin._links.link import Link
else:

    def __getattr__(name: str) -> object:
        """Import `Link` on first use, because stream programs need only `commit_log`."""
        if name != "Link":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from pabal.admin._links.link import Link

        return Link

    def __dir__() -> list[str]:
        return [*globals(), "Link"]


__all__ = [
    "AbortedTransaction",
    "FailOver",
    "Lag",
    "Link",
    "LinkError",
    "LinkStatus",
    "LostRecords",
    "PartitionLag",
    "Verification",
]
