"""The wheel of `make wheel` runs a cluster with only the dependencies that lie beside it."""

from __future__ import annotations

import email
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import venv
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from changes import git
from support.manual import blocks, read_page

ROOT = Path(__file__).parents[2]

# The libraries that manylinux expects on every system, and OpenSSL.
EVERYWHERE = re.compile(r"(ld-linux.*|lib(c|crypto|dl|gcc_s|m|pthread|rt|ssl|stdc\+\+|z))[.-].*")

# Runs with an empty environment: no PATH, no HOME.
PROGRAM = """
import asyncio, bz2, ctypes, json, lzma, pathlib, ssl, uuid
import compression.zstd

def mapped(pid="self"):
    lines = pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines()
    found = {line.split()[5] for line in lines if ".so" in line}
    return {path for path in found if "/lib-dynload/" not in path}  # Python's own.

before = mapped()
import pabal
names = []
for isolation in ("thread", "process"):
    with pabal.Cluster(isolation=isolation) as cluster:
        cluster.create_topic("orders", partitions=3)
        cluster.broker(0).kill()
        cluster.broker(0).restart()
        names += list(cluster.topics())
        if isolation == "process":
            server = mapped(cluster.broker(0).pid)
from pabal._cli.cli import main
assert main(["--version"]) == 0
print(json.dumps({"topics": names, "ours": sorted(mapped() - before), "server": sorted(server)}))
"""


@pytest.fixture(scope="module")
def wheel() -> Path:
    wheels = sorted((ROOT / "dist").glob("pabal-*-cp{}{}-*.whl".format(*sys.version_info)))
    if not wheels:
        pytest.skip("WHEEL NOT TESTED: there is none in dist/; run `make wheel` to build one")
    return wheels[-1]


@pytest.fixture(scope="module")
def bare(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """An environment that contains only the wheel and its dependencies."""
    directory = tmp_path_factory.mktemp("bare")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(directory)], check=True)
    python = directory / "bin" / "python"
    subprocess.run(
        [
            *(sys.executable, "-m", "pip", "--python", str(python), "install", "--quiet"),
            *("--no-index", "--no-compile", "--find-links", str(wheel.parent), str(wheel)),
        ],
        check=True,
    )
    yield directory


@pytest.mark.skipif(sys.platform != "linux", reason="the wheel is for Linux")
def test_the_wheel_runs_without_other_packages(bare: Path) -> None:
    done = subprocess.run(
        [str(bare / "bin" / "python"), "-I", "-W", "error", "-c", PROGRAM],
        env={},
        cwd=bare,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout.splitlines()[-1])
    assert result["topics"] == ["orders", "orders"]
    for library in (*result["ours"], *result["server"]):
        assert library.startswith(str(bare.resolve())) or EVERYWHERE.fullmatch(
            Path(library).name
        ), library
    for loaded in (result["ours"], result["server"]):
        assert str(bare.resolve()) in next(each for each in loaded if "/libpabal.so" in each)
        assert any("librocksdb" in library for library in loaded)
    assert not list(bare.rglob("libssl*")), "OpenSSL must get the updates of the system"


def test_the_programs_in_the_wheel_run(bare: Path) -> None:
    for program in ("pabal", "pabal-server", "pabal-sim"):
        done = subprocess.run(
            [str(bare / "bin" / program), "--version"],
            env={},
            capture_output=True,
            text=True,
            check=True,
            timeout=60,
        )
        assert re.fullmatch(rf"{program} \d+\.\d+\.\d+ \(commit \S+\)\n", done.stdout)


def test_the_guides_recipe_for_ci_builds_the_wheel_once(wheel: Path, tmp_path: Path) -> None:
    (recipe,) = (code for code in blocks(read_page("CONTRIBUTING"), "sh") if "PABAL_URL" in code)
    # In this repository, `make wheel` copies what the real one has built.
    origin = tmp_path / "origin"
    git(tmp_path, "init", "--initial-branch=pinned", str(origin))
    (origin / "Makefile").write_text(f"wheel:\n\tmkdir dist && cp '{wheel.parent}'/*.whl dist\n")
    git(origin, "add", ".")
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    git(origin, *author, "commit", "--no-gpg-sign", "--message=Build")

    def install_on(machine: Path) -> None:
        venv.create(machine, symlinks=True)
        variables = {
            "HOME": tmp_path,
            "TMPDIR": tmp_path,
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PIP_PYTHON": machine,
            "PIP_COMPILE": "no",
            "PABAL_URL": origin,
            "PABAL_COMMIT": "pinned",
        }
        subprocess.run(["sh", "-c", recipe], cwd=machine, env=variables, check=True)
        version = subprocess.check_output([machine / "bin" / "pabal-server", "--version"], env={})
        assert version.decode().split()[1] == wheel.name.split("-")[1]

    install_on(tmp_path / "first")
    shutil.rmtree(origin)
    install_on(tmp_path / "second")


def test_the_wheel_has_the_notebooks(bare: Path, tmp_path: Path) -> None:
    command = [str(bare / "bin" / "pabal"), "lab", "--copy-only", str(tmp_path)]
    subprocess.run(command, env={}, check=True, timeout=60)
    names = {path.name for path in ROOT.glob("notebooks/*.ipynb")}
    assert {path.name for path in tmp_path.iterdir()} == names


def test_the_wheel_is_small_and_supports_manylinux(wheel: Path) -> None:
    assert wheel.stat().st_size <= 25_000_000
    with zipfile.ZipFile(wheel) as archive:
        size = {each.filename.rpartition("/")[2]: each.file_size for each in archive.infolist()}
    # The package has one copy of the core; only the simulator contains another, built with probes.
    assert size["pabal-server"] < size["libpabal.so"] / 8
    extension = next(name for name in size if name.startswith("_core."))
    assert size[extension] < size["libpabal.so"] / 2
    assert re.search(r"-manylinux_2_\d+_(x86_64|aarch64)\.whl$", wheel.name)


def test_a_wheel_from_debian_12_runs_on_glibc_2_34(wheel: Path) -> None:
    if platform.libc_ver() != ("glibc", "2.36"):
        pytest.skip("a wheel from another system may need a newer C library")
    assert "-manylinux_2_34_" in wheel.name


def test_the_wheel_contains_the_licences_of_bundled_libraries(wheel: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        names = [name for name in archive.namelist() if not name.endswith("/")]
        (metadata,) = (name for name in names if name.endswith(".dist-info/METADATA"))
        head = email.message_from_bytes(archive.read(metadata))
        folder = metadata.removesuffix("METADATA") + "licenses/"
        licences = {
            name.removeprefix(folder): archive.read(name).decode()
            for name in names
            if name.startswith(folder)
        }
    assert sorted(licences) == sorted(head.get_all("License-File", []))
    bundled = [
        re.sub(r"-[0-9a-f]{8}\.so.*", "", Path(name).name)
        for name in names
        if name.startswith("pabal.libs/")
    ]
    assert len(bundled) >= 6
    for library in [*bundled, "libcli11", "libtomlplusplus", "libxxhash", "pybind11"]:
        (text,) = (text for name, text in licences.items() if name.startswith(f"bundled/{library}"))
        assert "copyright" in text.lower()
        # Debian's licence files are missing on other systems, so their text must be included.
        for referred in re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", text):
            assert f"---- {referred} ----" in text
