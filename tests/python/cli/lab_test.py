"""``pabal lab`` copies the notebooks, keeps the user's files, and hands over to JupyterLab."""

import json
import os
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from nbformat.sign import NotebookNotary

from pabal._cli.cli import main

ROOT = Path(__file__).parents[3]
NAMES = sorted(path.name for path in ROOT.glob("notebooks/*.ipynb"))


def test_only_missing_notebooks_are_copied(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = tmp_path / "수업 1" / "copies"
    assert main(["lab", "--copy-only", str(folder)]) == 0
    for name in NAMES:
        nbformat.validate(nbformat.read(folder / name, as_version=4))
        assert "](../" not in (folder / name).read_text("utf-8")
    (folder / NAMES[0]).write_text("edited")
    (folder / NAMES[1]).unlink()
    assert main(["lab", "--copy-only", str(folder)]) == 0
    assert (folder / NAMES[0]).read_text() == "edited"
    assert sorted(os.listdir(folder)) == NAMES
    assert f"copied 1 notebook to {folder}\nkept your {len(NAMES) - 1}" in capsys.readouterr().out
    assert main(["lab", "--copy-only", str(folder / NAMES[0])]) == 1
    assert "is a file" in capsys.readouterr().err


def test_without_jupyterlab_the_libraries_are_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "jupyterlab", None)
    assert main(["lab", str(tmp_path)]) == 1
    assert "pip install jupyterlab " in capsys.readouterr().err
    assert os.listdir(tmp_path) == []


def test_jupyterlab_gets_the_folder_and_trusts_only_new_copies(tmp_path: Path) -> None:
    # The tests do not install JupyterLab. This module takes its place, and prints its arguments.
    (tmp_path / "jupyterlab.py").write_text("import json, sys; print(json.dumps(sys.argv))")
    folder = tmp_path / "pabal-notebooks"
    folder.mkdir()
    nbformat.write(nbformat.v4.new_notebook(), folder / NAMES[-1])
    printed = subprocess.check_output(
        [sys.executable, "-m", "pabal", "lab", "--no-browser"],
        cwd=tmp_path,
        env={**os.environ, "JUPYTER_DATA_DIR": str(tmp_path)},
        timeout=120,
    )
    words = set(json.loads(printed.splitlines()[-1]))
    assert {f"--ServerApp.root_dir={folder}", "--ip=127.0.0.1", "--no-browser"} <= words
    notary = NotebookNotary(data_dir=str(tmp_path))
    trusted = [one for one in NAMES if notary.check_signature(nbformat.read(folder / one, 4))]
    notary.store.close()
    assert trusted == NAMES[:-1]
