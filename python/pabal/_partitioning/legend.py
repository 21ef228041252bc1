"""What the marks on records mean, for the still picture and the live one."""

from pabal._partitioning.lanes import Mark

__all__ = ["MEANINGS"]

MEANINGS: dict[Mark, str] = {
    "uncommitted": "not committed yet",
    "unconfirmed": "not confirmed by a leader",
    "open": "in an open transaction",
    "aborted": "aborted",
    "diverged": "missing on the leader (it will be dropped)",
    "marker": "the marker that ends a transaction",
    "tombstone": "a tombstone, which deletes its key",
}
