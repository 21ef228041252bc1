"""The seeds of random tests: one that ``make check-seeds`` varies, and series of fixed ones."""

import os

import pytest

SEED = int(os.environ.get("PABAL_SEED", "1"))


def seeds(usual: int, *, of: int, first: int = 0) -> list[object]:
    """Parameters for ``of`` seeds from ``first`` on. All after the ``usual`` are exhaustive."""
    return [
        pytest.param(first + index, marks=() if index < usual else pytest.mark.exhaustive)
        for index in range(of)
    ]
