"""Fixed seeds: ``make test`` runs the first ones, and ``make check-exhaustive`` the rest."""

from __future__ import annotations

import pytest


def seeds(usual: int, *, of: int, first: int = 0) -> list[object]:
    """Parameters for ``of`` seeds from ``first`` on. All after the ``usual`` are exhaustive."""
    return [
        pytest.param(first + index, marks=() if index < usual else pytest.mark.exhaustive)
        for index in range(of)
    ]
