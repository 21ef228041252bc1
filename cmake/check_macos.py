"""Compile every source of cpp/ for macOS on arm64, with the clang and the headers of ``ziglang``.

The batches and their flags are those of a build for this machine, whose folder is the argument.
Nothing is linked, because the libraries are not at hand for macOS; their headers are Debian's. zig
keeps the objects, so a second run compiles only what has changed.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).parent.parent
FLAGS = (
    *("-target", "aarch64-macos.26.0", "-O0", "-g0", "-fno-sanitize=all"),
    # zig links a libc++ of its own. With this, its headers refuse what that of macOS lacks.
    "-U_LIBCPP_HAS_VENDOR_AVAILABILITY_ANNOTATIONS",
    "-D_LIBCPP_HAS_VENDOR_AVAILABILITY_ANNOTATIONS=1",
    "-Werror=unguarded-availability-new",
)
PORTABLE_FLAG = re.compile(r"-[DI].*|-std=.*|-fno-exceptions")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    work = options.build.absolute().with_name("macos")
    link_headers(work / "include")

    def compiles(entry: dict[str, str]) -> bool:
        words = shlex.split(entry["command"])
        flags = [word for word in words if PORTABLE_FLAG.fullmatch(word)]
        if "pabal_sim_cluster" in entry["command"]:
            flags += ["-include", "float.h"]  # For toml++: after zig's math.h, float.h is empty.
        errors = errors_of(Path(entry["file"]), flags, work)
        name = os.path.relpath(entry["file"], options.build)
        print(f"FAILED {name}\n{errors}" if errors else f"ok {name}", flush=True)
        return not errors

    entries = json.loads((options.build / "compile_commands.json").read_text(encoding="utf-8"))
    entries = [entry for entry in entries if " -o cpp/" in entry["command"]]
    check_coverage([Path(entry["file"]) for entry in entries])
    with ThreadPoolExecutor(options.jobs) as pool:
        if failed_count := list(pool.map(compiles, entries)).count(False):
            raise SystemExit(f"{failed_count} of {len(entries)} batches do not compile for macOS")


def check_coverage(batches: list[Path]) -> None:
    """Stop if the build leaves out a source, as that of `make demo` does."""
    named = "".join(f"{batch}\n{batch.read_text(encoding='utf-8')}" for batch in batches)
    for source in ROOT.glob("cpp/**/*.cc"):
        if (name := str(source.relative_to(ROOT))) not in named:
            raise SystemExit(f"the build lacks {name}; run `make build`")


def link_headers(folder: Path) -> None:
    """Collect the libraries' headers, so that those of Linux stay out of reach."""
    rows = [line.split() for line in (ROOT / "cmake/packages.txt").read_text("utf-8").splitlines()]
    packages = [row[2] for row in rows if row and row[0] in ("core", "streams", "simulator")]
    listing = subprocess.run(
        ["dpkg-query", "--listfiles", "libabsl-dev", *packages],  # Only newer RE2 has Abseil.
        capture_output=True,
        text=True,
        check=False,
    )
    system, python = Path("/usr/include"), Path(sysconfig.get_path("include"))
    machine = system / sysconfig.get_config_var("MULTIARCH")
    pybind11 = Path(sysconfig.get_path("purelib"), "pybind11", "include")
    # Debian's pyconfig.h only chooses among those of its machines, so that of this one comes first.
    roots = [machine / python.name, python, pybind11]
    headers = [(root, path) for root in roots for path in root.rglob("*.h")]
    for path in map(Path, listing.stdout.splitlines()):
        if path.is_relative_to(system) and path.is_file():
            headers.append((machine if path.is_relative_to(machine) else system, path))
    for root, path in headers:
        link = folder / path.relative_to(root)
        if not link.exists():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.unlink(missing_ok=True)
            link.symlink_to(path)


def errors_of(source: Path, flags: list[str], work: Path) -> str:
    """Compile a file, and return the compiler's output if that fails."""
    cache = str(work / "cache")
    output = work / "objects" / (str(source).replace("/", "_")[-200:] + ".o")
    output.parent.mkdir(exist_ok=True)
    done = subprocess.run(
        [
            *(sys.executable, "-m", "ziglang", "c++", *FLAGS, *flags),
            *("-isystem", str(work / "include"), "-c", str(source), "-o", str(output)),
        ],
        env=os.environ | {"ZIG_GLOBAL_CACHE_DIR": cache, "ZIG_LOCAL_CACHE_DIR": cache},
        capture_output=True,
        text=True,
        check=False,
    )
    return (done.stderr or f"zig ended with {done.returncode}") if done.returncode else ""


if __name__ == "__main__":
    main()
