"""Unpacks the archives in which the tests keep what earlier releases wrote."""

import tarfile
from pathlib import Path


def unpack(archive: Path, directory: Path) -> Path:
    """Extracts the archive into the directory, and returns the directory."""
    with tarfile.open(archive) as packed:
        # The archives are our own, and other filters would double the time.
        packed.extractall(directory, filter="fully_trusted")
    return directory
