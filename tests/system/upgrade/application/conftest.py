"""Gives each test its own copy of the stored application."""

from pathlib import Path

import pytest

from support.archives import unpack
from system.upgrade.application.stored import ARCHIVES, name_of

# A test of what the formats in between have changed asks for them, by parametrizing `unpacked`.
OLDEST_AND_NEWEST = [
    pytest.param(path, marks=pytest.mark.exhaustive if path in ARCHIVES[1:-2] else ())
    for path in ARCHIVES
]


@pytest.fixture(autouse=True, params=OLDEST_AND_NEWEST, ids=name_of)
def unpacked(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Unpacks an archive into the working directory."""
    unpack(request.param, tmp_path)
    monkeypatch.chdir(tmp_path)
