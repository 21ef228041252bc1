"""Adds the likely cause to errors for which Kafka's protocol has only a code."""

from pabal.errors import OffsetNotAvailableError

__all__ = ["with_cause"]


_TOO_FEW_IN_SYNC = (
    "A new leader finds the end of the committed records only when enough replicas are in sync: "
    "start the broker that is down, or lower min.insync.replicas on the topic"
)


def with_cause[E: Exception](error: E) -> E:
    """Return the error of a request for offsets, with the remedy if a new leader has refused it."""
    if isinstance(error, OffsetNotAvailableError):
        error.args = (f"{str(error).rstrip('.')}. {_TOO_FEW_IN_SYNC}",)
    return error
