"""Fixtures: the generator's folder, and the program that prints encoded messages."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from support.built import BUILD

ROOT = Path(__file__).parents[4]
SCHEMA = ROOT / "cpp" / "schema"

sys.path.insert(0, str(SCHEMA / "gen"))


@pytest.fixture(scope="session")
def schema_dir() -> Path:
    return SCHEMA


@pytest.fixture(scope="session")
def wire_bridge() -> Path:
    program = BUILD / "tests/core/unit/wire/wire_bridge"
    assert program.exists(), f"{program} is missing; `make test-all` builds it"
    return program
