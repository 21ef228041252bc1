"""Damaged backups: a verification names the damage, and a restore leaves nothing behind."""

import json

import pytest

import pabal
from pabal.admin._backups import BackupError
from pabal.admin._backups.manifest import decoded, encoded


def flipped(content, position):
    return content[:position] + bytes([content[position] ^ 1]) + content[position + 1 :]


@pytest.fixture
def manifest(shop, folder):
    pabal.backup(shop, folder)
    return folder / "backups" / "00000001.json"


def assert_refused(folder, empty, reason):
    with pytest.raises(BackupError, match=reason):
        pabal.Backups(folder).verify()
    with pytest.raises(BackupError, match=reason):
        pabal.restore(folder, empty)
    assert empty.topics() == {}


def test_a_flipped_bit_is_found_in_every_byte(manifest, folder):
    for path in (manifest, *(folder / "data").iterdir()):
        content = path.read_bytes()
        with path.open("r+b", buffering=0) as file:
            for position in range(len(content)):
                file.seek(0), file.write(flipped(content, position))
                with pytest.raises(BackupError, match=f"{path.name} is damaged"):
                    pabal.Backups(folder).verify()
        path.write_bytes(content)


def test_damaged_and_missing_chunks_are_named_and_replaced(shop, manifest, empty, folder):
    (chunk,) = (folder / "data").iterdir()
    chunk.write_bytes(chunk.read_bytes()[:9])
    assert_refused(folder, empty, f"{chunk.name} is damaged: it has 9 bytes")
    chunk.unlink()
    assert_refused(folder, empty, f"{chunk.name} is missing")
    with pytest.raises(BackupError, match="nothing is pruned"):
        pabal.Backups(folder).prune(keep=1)
    pabal.backup(shop, folder)
    assert pabal.Backups(folder).verify(2) == [2]


def test_a_damaged_manifest_blocks_no_other_backup(shop, manifest, folder):
    manifest.write_text("")
    assert pabal.backup(shop, folder).notes == ("the manifest of backup 1 is damaged",)
    with pytest.warns(RuntimeWarning, match="is damaged: it is not JSON"):
        assert [report.number for report in pabal.Backups(folder).list()] == [2]
    assert pabal.Backups(folder).prune(older_than="0s") == [1]


def test_a_missing_manifest_is_named(shop, folder):
    for _ in range(3):
        pabal.backup(shop, folder)
    (folder / "backups" / "00000002.json").unlink()
    with pytest.raises(BackupError, match=r"^backup 2 cannot .*00000002.json is missing"):
        pabal.Backups(folder).verify()


def test_a_newer_format_is_neither_read_nor_pruned(manifest, empty, folder):
    manifest.write_text(json.dumps({"format": 2}))
    assert_refused(folder, empty, "has format 2, .*: upgrade pabal")
    with pytest.raises(BackupError, match="upgrade pabal"):
        pabal.Backups(folder).prune(keep=1)
    with pytest.raises(BackupError, match="upgrade pabal"):
        pabal.backup(empty, folder, full=True)
    assert any((folder / "data").iterdir())


def test_a_manifest_with_a_right_checksum_is_checked_too(manifest, empty, folder):
    saved = decoded(manifest.read_bytes())
    topic = saved.topics["orders"]
    for name, changed, reason in (
        ("../orders", topic, "invalid topic name"),
        ("__consumer_offsets", topic, "belongs to the brokers"),
        ("orders", topic._replace(id="../" * 7 + "x"), "invalid id"),
        ("orders", topic._replace(leader_epoch="0"), "fields of a manifest"),
        ("orders", topic._replace(partitions=[topic.partitions[0]._replace(end=9)]), "not cover"),
    ):
        manifest.write_bytes(encoded(saved._replace(topics={name: changed})))
        assert_refused(folder, empty, reason)


def test_a_wrong_path_is_not_an_empty_backup(folder):
    with pytest.raises(BackupError, match="there is no backup in"):
        pabal.Cluster(restore=folder)
    with pytest.raises(ValueError, match="expected a folder or s3://"):
        pabal.Backups("gs://shop")
    assert not folder.exists()
