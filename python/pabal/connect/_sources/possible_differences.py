"""Why a table's copies may differ although it was repaired as far as possible.

A source keeps such a doubt in its offset, and shows it as a problem until a request ends it.
"""

from pabal.connect._repair.table_topics import SnapshotRequest

REMEDY = "run pabal connect verify --repair"


def of_deletes(reason: str, cause: str) -> str:
    """Return the doubt after a repair that may not have found all rows that are gone."""
    return f"it {reason}, and {cause}, so deletes may be missing: {REMEDY}"


def without_key(reason: str) -> str:
    """Return the doubt about a table that cannot be repaired."""
    return (
        f"it {reason}, has no key, and its topic has lost records: "
        "empty its copies and run pabal connect snapshot"
    )


def as_problem(doubt: str) -> str:
    """Return the text for the status."""
    return f"its changes are sent, but its copies may differ: {doubt}"


def is_ended_by(request: SnapshotRequest) -> bool:
    """Return whether a request is for all rows, or says that all copies were found equal."""
    return request.keys is None or (request.is_verified and not request.keys)
