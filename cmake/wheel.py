"""Make dist/pabal-*.whl, and put its dependencies beside it, so that installing needs no index.

pip builds a wheel for this machine; auditwheel copies the libraries that others may lack into it;
then the licence of each bundled library is added. Libraries come from Debian's packages, and so do
the texts of their licences.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from extras import dependencies
from older_libstdcxx import ask_for_older_wait

ROOT = Path(__file__).parent.parent
BUILD = ROOT / "build" / "release"
DIST = ROOT / "dist"
# Compiled in, so auditwheel cannot see them: Debian's packages of headers.
HEADERS = (
    "libcli11-dev",
    "libtomlplusplus-dev",
    "libxxhash-dev",
    "nlohmann-json3-dev",
)
# See docs/decisions/0024-tls-comes-from-the-system.md.
FROM_THE_SYSTEM = ("--exclude=libssl.so.3", "--exclude=libcrypto.so.3")
LIMIT_BYTES = 25_000_000


def main() -> None:
    if not shutil.which("dpkg-query") or (ROOT / "build" / "conda").exists():
        raise SystemExit(
            "this wheel bundles Debian's libraries with their licences, so it needs a build from "
            "Debian's packages; elsewhere, and with conda, use `pip install .`"
        )
    with tempfile.TemporaryDirectory(prefix="pabal-wheel-") as name:
        work = Path(name)
        run(
            *("pip", "wheel", "--quiet", "--no-build-isolation", "--no-deps", "."),
            *(f"-Cbuild-dir={BUILD}", "--wheel-dir", str(work / "built")),
        )
        DIST.mkdir(exist_ok=True)
        for old in DIST.glob("*.whl"):
            old.unlink()
        finish(only_wheel(work / "built"), work / "finished")
    run("pip", "download", "--quiet", "--only-binary=:all:", "--dest", str(DIST), *dependencies())


def finish(built: Path, work: Path) -> None:
    """Bundle the libraries and their licences, and put the result into dist/."""
    unpacked = unpack(repair(built, work / "bundled"), work)
    add_licences(unpacked)
    for path in filter(Path.is_file, unpacked.rglob("*")):
        ask_for_older_wait(path)
    run("wheel", "pack", "--dest-dir", str(work), str(unpacked))
    # The second repair finds the oldest system on which the wheel runs now.
    run("wheel", "tags", "--remove", f"--platform-tag={platform_of(built)}", str(only_wheel(work)))
    wheel = Path(shutil.move(repair(only_wheel(work), work / "tagged"), DIST))
    size = wheel.stat().st_size
    print(f"{wheel.relative_to(ROOT)}: {size / 1e6:.1f} MB", flush=True)
    if size > LIMIT_BYTES:
        raise SystemExit(f"that is more than {LIMIT_BYTES / 1e6:.0f} MB")


def repair(wheel: Path, folder: Path) -> Path:
    run("auditwheel", "repair", *FROM_THE_SYSTEM, str(wheel), "--wheel-dir", str(folder))
    return only_wheel(folder)


def only_wheel(folder: Path) -> Path:
    (wheel,) = folder.glob("*.whl")
    return wheel


def platform_of(wheel: Path) -> str:
    return wheel.stem.rpartition("-")[2]


def unpack(wheel: Path, work: Path) -> Path:
    run("wheel", "unpack", "--dest", str(work), str(wheel))
    (unpacked,) = (path for path in work.glob("pabal-*") if path.is_dir())
    return unpacked


def run(tool: str, *words: str) -> None:
    """Run a module of this environment, which finds the programs of this environment first."""
    command = [sys.executable, "-m", tool, *words]
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", "")])
    done = subprocess.run(
        command,
        cwd=ROOT,
        env={**os.environ, "PATH": path},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    if done.returncode:
        raise SystemExit(f"{shlex.join(command)} ended with {done.returncode}\n{done.stdout}")


def add_licences(unpacked: Path) -> None:
    """Put the licence of everything bundled beside our own, and name it in the metadata."""
    (info,) = unpacked.glob("*.dist-info")
    folder = info / "licenses" / "bundled"
    folder.mkdir(parents=True)
    for name, text in licences(sorted((unpacked / "pabal.libs").iterdir())):
        (folder / f"{name}.txt").write_text(text, encoding="utf-8")
    files = "".join(f"License-File: bundled/{path.name}\n" for path in sorted(folder.iterdir()))
    metadata = info / "METADATA"
    text = metadata.read_text(encoding="utf-8")
    ours = re.search(r"^License-File: .*\n", text, re.MULTILINE)
    if ours is None:
        raise SystemExit("the wheel's metadata names no licence of ours")
    metadata.write_text(text[: ours.end()] + files + text[ours.end() :], encoding="utf-8")


def licences(libraries: list[Path]) -> Iterator[tuple[str, str]]:
    """For each package that is bundled: its name and what its authors ask to be told."""
    packages = dict.fromkeys(package_of(library) for library in libraries)
    for package in sorted([*packages, *HEADERS]):
        yield package, debian_copyright(package)
    import pybind11

    path = Path(pybind11.__file__).parent.parent
    (licence,) = path.glob("pybind11-*.dist-info/licenses/LICENSE")
    yield "pybind11", licence.read_text(encoding="utf-8")


def package_of(library: Path) -> str:
    """The Debian package of a library, which auditwheel has renamed: libz-0123abcd.so.1.2."""
    original = re.sub(r"-[0-9a-f]{8}(?=\.so)", "", library.name)
    found = subprocess.run(
        ["dpkg-query", "--search", f"*/{original}"], capture_output=True, text=True, check=False
    )
    packages = {line.split(":")[0] for line in found.stdout.splitlines()}
    if len(packages) != 1:
        raise SystemExit(f"which package is {original} of? {sorted(packages) or 'of none'}")
    return packages.pop()


def debian_copyright(package: str) -> str:
    """The package's copyright file, with the licences that it only refers to."""
    text = Path(f"/usr/share/doc/{package}/copyright").read_text(encoding="utf-8")
    common = sorted(set(re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", text)))
    for name in common:
        licence = Path("/usr/share/common-licenses", name).read_text(encoding="utf-8")
        text += f"\n\n---- {name} ----\n\n{licence}"
    return text


if __name__ == "__main__":
    main()
