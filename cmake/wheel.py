"""Make dist/pabal-*.whl, and put its dependencies beside it, so that installing needs no index.

pip builds a wheel for this machine; auditwheel copies the libraries that others may lack into it;
then the licence of each bundled library is added. Libraries come from Debian's packages, and so do
the texts of their licences.

The wheel is for the running Python, unless versions are named. With --every-python, there is one
for each version that it finds. They differ only in the extension, so the core is compiled once.
"""

from __future__ import annotations

import argparse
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
from pythons import RUNNING, VERSIONS, Python, other_pythons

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
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--every-python", action="store_true")
    parser.add_argument("versions", nargs="*", default=[RUNNING], metavar="VERSION")
    options = parser.parse_args()
    known = sorted({*VERSIONS, RUNNING})
    versions = known if options.every_python else sorted(set(options.versions))
    if unknown := [version for version in versions if version not in known]:
        parser.error(f"there is no wheel for Python {unknown[0]}: choose from {', '.join(known)}")
    if not shutil.which("dpkg-query") or (ROOT / "build" / "conda").exists():
        raise SystemExit(
            "this wheel bundles Debian's libraries with their licences, so it needs a build from "
            "Debian's packages; elsewhere, and with conda, use `pip install .`"
        )
    others = other_pythons(versions, ROOT / "build" / "pythons")
    if not options.every_python and len(others) < len(set(versions) - {RUNNING}):
        raise SystemExit("no wheel was made, because a Python that you named is missing")
    with tempfile.TemporaryDirectory(prefix="pabal-wheel-") as name:
        work = Path(name)
        run(
            *("pip", "wheel", "--quiet", "--no-build-isolation", "--no-deps", "."),
            *(f"-Cbuild-dir={BUILD}", "--wheel-dir", str(work / "built")),
        )
        built = only_wheel(work / "built")
        compile_extensions(others)
        DIST.mkdir(exist_ok=True)
        for old in DIST.glob("*.whl"):
            old.unlink()
        if RUNNING in versions:
            finish(built, work / "own")
            download_dependencies("cp" + RUNNING.replace(".", ""))
        for python in others:
            finish(with_extension_for(python, built, work / "other"), work / python.tag)
            download_dependencies(python.tag)


def download_dependencies(tag: str) -> None:
    """Put the dependencies for a Python, such as cp314, into dist/."""
    options = ("--quiet", "--only-binary=:all:", f"--python-version={tag.removeprefix('cp')}")
    run("pip", "download", *options, "--dest", str(DIST), *dependencies())


def compile_extensions(pythons: list[Python]) -> None:
    if not pythons:
        return
    entries = ";".join(f"{one.tag};{one.headers};{one.suffix}" for one in pythons)
    cmake(str(BUILD), f"-DPABAL_OTHER_PYTHONS={entries}")
    print(f"Compiling the extension for {', '.join(one.tag for one in pythons)}", flush=True)
    cmake("--build", str(BUILD), "--target", *(f"_core_{one.tag}" for one in pythons))


def with_extension_for(python: Python, wheel: Path, work: Path) -> Path:
    """A copy of the wheel with the extension module and the tags of another Python."""
    shutil.rmtree(work, ignore_errors=True)
    unpacked = unpack(wheel, work)
    (extension,) = unpacked.glob("pabal/_core.*.so")
    extension.unlink()
    cmake("--install", str(BUILD), "--component", python.tag, "--strip", "--prefix", str(unpacked))
    run("wheel", "pack", "--dest-dir", str(work), str(unpacked))
    tags = (f"--python-tag={python.tag}", f"--abi-tag={python.tag}")
    run("wheel", "tags", "--remove", *tags, str(work / wheel.name))
    return only_wheel(work)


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
    """Run a module of this environment."""
    execute(sys.executable, "-m", tool, *words)


def cmake(*words: str) -> None:
    execute("cmake", *words)


def execute(*command: str) -> None:
    """Run a command, which finds the programs of this environment first."""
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
