"""Gives each test its own copy of the stored application."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from upgrade.application.stored import ARCHIVES, name_of

# A test of what the formats in between have changed asks for them, by parametrizing `unpacked`.
OLDEST_AND_NEWEST = [
    pytest.param(path, marks=pytest.mark.exhaustive if path in ARCHIVES[1:-1] else ())
    for path in ARCHIVES
]


@pytest.fixture(autouse=True, params=OLDEST_AND_NEWEST, ids=name_of)
def unpacked(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Unpacks an archive into the working directory."""
    with tarfile.open(request.param) as archive:
        # Other filters would resolve each of the 800 paths, which doubles the time.
        archive.extractall(tmp_path, filter="fully_trusted")
    monkeypatch.chdir(tmp_path)
