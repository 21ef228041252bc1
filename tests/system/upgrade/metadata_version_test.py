"""A cluster of an earlier release keeps its ``metadata.version`` until that is raised."""

from __future__ import annotations

from pathlib import Path

from support.archives import unpack
from support.wire import Wire
from system.upgrade.listing import listing, opened

FORMAT_1 = Path(__file__).parent / "format_1"


def test_raising_metadata_version_enables_the_requests_of_kafka_4_4(tmp_path: Path) -> None:
    unpack(FORMAT_1 / "single-killed.tar.xz", tmp_path)
    directory = tmp_path / "single-killed"
    for level, error in ((30, "unsupported_version"), (33, "controller_id_not_registered")):
        with opened(directory) as cluster, cluster.admin() as admin:
            assert admin.describe_features().finalized["metadata.version"] == level
            assert listing(cluster) == (FORMAT_1 / "expected.txt").read_text(encoding="utf-8")
            with Wire(int(cluster.bootstrap_servers.rpartition(":")[2])) as wire:
                assert wire.ask("unregister_controller", 0, controller_id=7)["error_code"] == error
            admin.update_features({"metadata.version": 33})
