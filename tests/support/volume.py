"""Small file systems that a test can fill."""

import subprocess
from contextlib import contextmanager, suppress

import pytest


@contextmanager
def small_volume(path, megabytes):
    """Mounts an empty volume on ``path``. Skips the test if this user may not."""
    path.mkdir(exist_ok=True)
    command = ["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", str(path)]
    mounted = subprocess.run(command, capture_output=True, text=True, check=False)
    if mounted.returncode:
        pytest.skip(f"NO FULL DISK: {mounted.stderr.strip()}")
    try:
        yield path
    finally:
        subprocess.run(["umount", "--lazy", str(path)], check=False)


def take_the_last_bytes(path):
    """Appends to the file ``path`` until its volume is full."""
    with path.open("ab", buffering=0) as file, suppress(OSError):
        while True:
            file.write(bytes(1 << 16))
