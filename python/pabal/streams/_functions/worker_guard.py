"""Keeps a worker process from running the program of the script that it imports."""

from __future__ import annotations

__all__ = ["mark_as_worker", "refuse_in_worker"]

_is_worker = False


def mark_as_worker() -> None:
    """Note that this process is a worker."""
    global _is_worker
    _is_worker = True


def refuse_in_worker() -> None:
    """Raise RuntimeError in a worker."""
    if _is_worker:
        raise RuntimeError(
            "with processes=, workers import the script: start the application under "
            "'if __name__ == \"__main__\":'"
        )
