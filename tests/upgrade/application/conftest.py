"""Gives each test its own copy of the stored application."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

from upgrade.application.stored import ARCHIVES


@pytest.fixture(autouse=True, params=ARCHIVES, ids=lambda path: path.name.partition(".")[0])
def unpacked(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Unpacks an archive into the working directory."""
    with tarfile.open(request.param) as archive:
        archive.extractall(tmp_path, filter="data")
    monkeypatch.chdir(tmp_path)
