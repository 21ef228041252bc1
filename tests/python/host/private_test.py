"""What pabal stores is private to its user."""

import os
import stat

import pytest

from pabal._host.private import make_private_folder, write_private
from pabal._host.state import make_state_directory


@pytest.fixture(autouse=True)
def usual_umask():
    earlier = os.umask(0o022)
    yield
    os.umask(earlier)


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_only_the_new_folders_are_private(tmp_path):
    shared = tmp_path / "shared"
    shared.mkdir()
    make_private_folder(shared)
    make_private_folder(shared / "a" / "b")
    assert [mode(shared / name) for name in ("", "a", "a/b")] == [0o755, 0o700, 0o700]


def test_a_secret_replaces_a_readable_file_by_a_private_one(tmp_path):
    (tmp_path / "key").write_text("old")
    path = write_private(tmp_path / "key", "new")
    assert (path.read_text(), mode(path)) == ("new", 0o600)


@pytest.mark.parametrize(("before", "after"), [(0o755, 0o700), (0o770, 0o770)])
def test_the_state_directory_is_closed_to_strangers(tmp_path, monkeypatch, before, after):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "pabal").mkdir()
    (tmp_path / "pabal").chmod(before)
    make_state_directory("streams")
    assert mode(tmp_path / "pabal") == after


def test_state_below_a_relative_folder_is_found(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", "state")
    assert make_state_directory("streams").samefile(tmp_path / "state" / "pabal" / "streams")


def test_a_file_is_synced_before_it_gets_its_name_and_its_folder_after(tmp_path, monkeypatch):
    synced = []

    def note(descriptor):
        status = os.fstat(descriptor)
        what = "folder" if stat.S_ISDIR(status.st_mode) else status.st_size
        synced.append((what, (tmp_path / "key").exists()))

    monkeypatch.setattr("pabal._host.private.sync_file", note)
    monkeypatch.setattr("pabal._host.durability.sync_file", note)
    write_private(tmp_path / "key", "new")
    assert synced == [(3, False), ("folder", True)]
