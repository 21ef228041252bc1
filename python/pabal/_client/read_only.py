"""The refusals of ``read_only=True``.

The core enforces that setting where requests leave (``cpp/rpc/read_only.h``). A call that would
meet this only in the background, or after much work, is refused at its start.
"""

from collections.abc import Mapping

from pabal.errors import PolicyViolationError

__all__ = ["check_may_change", "refusal"]


def refusal(action: str) -> PolicyViolationError:
    """Return the error for an action that a read-only connection does not allow."""
    return PolicyViolationError(f"{action} is refused: the connection is read-only")


def check_may_change(settings: Mapping[str, object], action: str) -> None:
    """Refuse the action if these settings of a client have ``read_only``."""
    if settings.get("read_only"):
        raise refusal(action)
