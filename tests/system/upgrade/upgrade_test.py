"""Checks that data directories of every released format can be read and written."""

from __future__ import annotations

from pathlib import Path

import pytest

from support.archives import unpack
from system.upgrade.listing import listing, opened

ARCHIVES = sorted(Path(__file__).parent.glob("format_*/*.tar.xz"))
# The other two of each format already cover one and several brokers, killed and stopped.
FURTHER = ("cluster-stopped.tar.xz", "single-killed.tar.xz")
CASES = [
    pytest.param(path, marks=pytest.mark.exhaustive if path.name in FURTHER else ())
    for path in ARCHIVES
]


@pytest.mark.parametrize("archive", CASES, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_a_directory_of_an_earlier_release_is_read_and_written(
    archive: Path, tmp_path: Path
) -> None:
    name = archive.name.removesuffix(".tar.xz")
    unpack(archive, tmp_path)
    expected = archive.with_name("expected.txt").read_text(encoding="utf-8")
    with opened(tmp_path / name) as cluster:
        assert listing(cluster) == expected
        with cluster.producer() as producer:
            sent = producer.send("orders", b"after the upgrade", partition=0).result(30)
    with opened(tmp_path / name) as cluster:
        changed = set(listing(cluster).splitlines()) ^ set(expected.splitlines())
    assert changed == {f"    0:{sent.offset} {sent.timestamp} None b'after the upgrade'"}
