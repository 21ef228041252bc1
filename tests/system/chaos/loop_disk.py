"""ext4 on a loop device, and copies of it as a loss of power would leave them. It needs root.

The image of such a disk is a file in a second file system, the shelf. To copy the image, only the
shelf is frozen. The disk's own file system is neither synced nor frozen: it keeps its unwritten
pages in memory, and its device just stops completing writes. So the copy has what had reached the
device at one instant. A drive that also loses its cache is not modelled.
"""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

# Thaws the shelf when its input ends, and so also if the test is killed.
FREEZE = 'fsfreeze --freeze "$0" && { echo frozen; read -r _; fsfreeze --unfreeze "$0"; }'


def _run(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command[0]} failed: {done.stderr.strip()}"


def formatted(image: Path, size_bytes: int) -> Path:
    """Makes a sparse image of an empty file system."""
    image.touch(exist_ok=False)
    _run("mkfs.ext4", "-q", "-b", "4096", image, f"{size_bytes >> 10}k")
    return image


@contextmanager
def mounted(image: Path, folder: Path) -> Iterator[Path]:
    """Mounts an image on a new folder. The kernel frees the loop device after the block."""
    folder.mkdir()
    _run("mount", "-o", "loop", image, folder)
    try:
        yield folder
    finally:
        # A shelf stays busy for a moment, until the loop device of its disk is freed.
        _run("umount", "--lazy", folder)


class LoopDisk:
    """A file system that is mounted on ``folder``."""

    def __init__(self, image: Path, folder: Path) -> None:
        self._image = image
        self.folder = folder

    @contextmanager
    def cut_off(self, copy: Path) -> Iterator[None]:
        """Stops the device, and copies its image. No write completes until the block ends."""
        command, pipe = ["sh", "-c", FREEZE, self._image.parent], subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, start_new_session=True) as freezer:
            assert freezer.stdout is not None
            assert freezer.stdout.readline(), "fsfreeze failed"
            changed = self._image.stat().st_mtime_ns
            _run("cp", "--sparse=always", self._image, copy)
            yield
            assert self._image.stat().st_mtime_ns == changed, "the image changed during its copy"


@contextmanager
def loop_disk(root: Path, size_bytes: int) -> Iterator[LoopDisk]:
    """Gives an empty disk. Its files are below ``root``, and are removed afterwards."""
    shelf_image = formatted(root / "shelf.img", 2 * size_bytes)
    try:
        with mounted(shelf_image, root / "shelf") as shelf:
            image = formatted(shelf / "disk.img", size_bytes)
            with mounted(image, root / "disk") as folder:
                yield LoopDisk(image, folder)
    finally:
        shelf_image.unlink()
