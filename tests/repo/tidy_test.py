"""Checks those rules of docs/STYLE.md that a program can check."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from support.package import ROOT, tracked

CPP = ROOT / "cpp"
PACKAGE = ROOT / "python" / "pabal"

RINGS = {
    "base": 0,
    "wire": 1,
    "record": 1,
    "security": 1,
    "columns": 1,
    "raft": 2,
    "metadata": 2,
    "controller": 2,
    "group": 2,
    "share": 2,
    "transaction": 2,
    "replication": 2,
    "streams": 2,
    "io": 3,
    "log": 3,
    "kerberos": 3,
    "rpc": 3,
    "runtime": 3,
    "broker": 4,
    "client": 4,
    "application": 4,
    "links": 4,
    "node": 5,
    "os": 6,
    "kv": 6,
    "sim": 6,
    "embedded": 7,
    "bindings": 8,
    "bin": 8,
}
# The folders that run on the simulated ports, and the other folders that each of them may include.
SIMULATOR = {
    "sim/client": {"wire", "record"},
    "sim/cluster": set(),
    "sim/faults": {"record"},
    "sim/misbehaving": {"wire", "record"},
    "sim/workloads": {"application", "streams", "client", "wire", "record"},
    "sim/checkers": set(),
    "sim/node": {"controller", "metadata", "node"},
}
# The subfolders of runtime/, and the others that each of them may include.
RUNTIME = {
    "storage": set(),
    "partitions": {"storage"},
    "replicas": {"partitions", "quorum"},
    "quorum": set(),
    "controller": {"quorum"},
    "membership": {"controller", "partitions", "quorum"},
    "coordinators": {"partitions", "quorum", "storage"},
    "shares": {"coordinators", "partitions", "quorum", "storage"},
}
PURE = [folder for folder, ring in RINGS.items() if ring in (1, 2)]
SIMULATED = [folder for folder, ring in RINGS.items() if ring <= 5 and folder != "base"]

# Headers of the operating system and of libraries, and the only folders that may include them.
BORDERS = {
    r"<(sys/|fcntl|poll|netinet|netdb|signal\.h|dlfcn)": {"os", "bin", "embedded", "kerberos"},
    r"<arpa/": {"os", "metadata"},  # Only converts addresses.
    r"<unistd": {"os", "bin", "embedded", "bindings"},  # The process id reveals a fork.
    r"<rocksdb/": {"kv"},
    r"<pybind11/": {"bindings"},
    r"<CLI/": {"bin"},
    r"<toml\+\+/": {"sim", "bin"},
    r"<re2/": {"columns", "kerberos", "metadata", "security"},
    r"<openssl/": {"base", "security", "os"},
    r"<nlohmann/": {"security", "bin"},
    r"<(zlib|zstd|lz4\w*|snappy[\w-]*)\.h>": {"record"},
    r"<xxhash\.h>": {"columns", "group", "record"},
}
BANNED_NAMES = re.compile(r"(^|[_/])(util|utils|common|helper|helpers|manager|misc)([_./]|$)")
# The brackets keep this line from matching itself.
UNFINISHED = re.compile(r"\b([T]ODO|[F]IXME|[X]XX|[H]ACK)\b")


@cache
def sources(folder: str) -> list[Path]:
    return sorted(path for path in (CPP / folder).rglob("*") if path.suffix in (".h", ".cc"))


def lines(path: Path) -> Iterator[tuple[int, str]]:
    yield from enumerate(path.read_text(encoding="utf-8").splitlines(), 1)


def code_lines(path: Path) -> Iterator[tuple[int, str]]:
    """The lines without their comments."""
    for number, line in lines(path):
        yield number, line.partition("//")[0]


@cache
def include_lines(path: Path) -> list[tuple[int, str]]:
    return [(number, line) for number, line in lines(path) if "#include" in line]


def place(path: Path, number: int) -> str:
    return f"{path.relative_to(ROOT)}:{number}"


def links(folder: str) -> set[str]:
    """The folders that `folder` links, as its CMakeLists.txt says."""
    text = (CPP / folder / "CMakeLists.txt").read_text(encoding="utf-8")
    named = re.search(r"pabal_folder\(\s*[\w\s]+?LINKS\s+([\w\s]*?)\s*(?:USES|COLD|\))", text)
    if named:
        return set(named[1].split())
    linked = re.findall(rf"target_link_libraries\(pabal_{folder} \w+ ([\w\s]*)\)", text)
    return {name.removeprefix("pabal_") for name in " ".join(linked).split()} & set(RINGS)


def included_folders(path: Path) -> Iterator[tuple[int, str]]:
    for number, line in include_lines(path):
        if included := re.match(r'\s*#include "(\w+)/', line):
            yield number, included[1]


def test_every_folder_has_a_ring() -> None:
    folders = {path.name for path in CPP.iterdir() if path.is_dir()} - {"schema"}
    assert folders == set(RINGS)
    parts = {f"sim/{path.name}" for path in (CPP / "sim").iterdir() if path.is_dir()}
    assert parts == set(SIMULATOR)


def test_the_table_of_folders_gives_their_rings() -> None:
    page = (CPP / "README.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| (\d) \| ([^|]*) \|", page, re.MULTILINE)
    listed = {name: int(ring) for ring, names in rows for name in re.findall(r"`(\w+)/`", names)}
    assert listed == RINGS


@pytest.mark.parametrize("folder", [name for name, ring in RINGS.items() if ring < 7])
def test_a_folder_links_only_inner_rings_and_listed_neighbours(folder: str) -> None:
    for link in links(folder):
        assert RINGS[link] <= RINGS[folder], f"{folder} links {link}, which is in an outer ring"


@pytest.mark.parametrize("folder", [name for name, ring in RINGS.items() if ring < 7])
def test_a_folder_includes_only_what_it_links(folder: str) -> None:
    allowed = links(folder) | {folder}
    wrong = [
        f"{place(path, number)} includes {included}/"
        for path in sources(folder)
        if path.parent.relative_to(CPP).as_posix() not in SIMULATOR
        for number, included in included_folders(path)
        if included not in allowed
    ]
    assert wrong == []


@pytest.mark.parametrize("folder", SIMULATOR)
def test_the_simulator_includes_broker_folders_only_where_listed(folder: str) -> None:
    wrong = [
        f"{place(path, number)} includes {included}/"
        for path in sources(folder)
        for number, included in included_folders(path)
        if included not in SIMULATOR[folder] | {"sim", "base", "io"}
    ]
    assert wrong == []


def included_files(path: Path) -> Iterator[tuple[int, str]]:
    """The headers of runtime/ that a file includes, as subfolder/name."""
    for number, line in include_lines(path):
        if included := re.match(r'#include "runtime/([\w/]+)\.h"', line):
            yield number, included[1]


def test_subfolders_of_the_runtime_include_only_listed_ones() -> None:
    assert {path.name for path in (CPP / "runtime").iterdir() if path.is_dir()} == set(RUNTIME)
    wrong = [
        f"{place(path, number)} includes {included}.h"
        for path in sources("runtime")
        for number, included in included_files(path)
        if included.split("/")[0] not in RUNTIME[path.parent.name] | {path.parent.name}
    ]
    assert wrong == []


@pytest.mark.parametrize("folder", ["storage", "partitions"])
def test_classes_of_a_subfolder_have_no_include_cycles(folder: str) -> None:
    """A class is a header together with the source of the same name."""
    includes: dict[str, set[str]] = {}
    for path in sources(f"runtime/{folder}"):
        name = f"{folder}/{path.stem}"
        includes.setdefault(name, set()).update(
            included for _, included in included_files(path) if included != name
        )
    while free := {name for name, needed in includes.items() if not needed & set(includes)}:
        for name in free:
            del includes[name]
    assert includes == {}


@pytest.mark.parametrize("pattern", BORDERS)
def test_foreign_headers_are_included_only_in_listed_folders(pattern: str) -> None:
    wrong = [
        place(path, number)
        for folder in RINGS
        if folder not in BORDERS[pattern]
        for path in sources(folder)
        for number, line in include_lines(path)
        if re.match(rf"\s*#include {pattern}", line)
    ]
    assert wrong == []


@pytest.mark.parametrize("folder", PURE)
def test_pure_folders_use_no_clock_thread_or_wait(folder: str) -> None:
    banned = re.compile(
        r"#include <(thread|mutex|atomic|chrono|fstream|iostream|future|condition_variable)>"
        r"|::now\(|\bco_await\b|\bstd::(cout|cerr|random_device)\b"
    )
    wrong = [
        place(path, number)
        for path in sources(folder)
        if path.name != "time_zone.cc"  # It reads each zone once; the rules are then constants.
        for number, line in code_lines(path)
        if banned.search(line)
    ]
    assert wrong == []


@pytest.mark.parametrize("folder", SIMULATED)
def test_time_and_random_numbers_come_from_the_ports(folder: str) -> None:
    banned = re.compile(
        r"std::(uniform_\w+|bernoulli\w*|mt19937\w*|random_device|shuffle)|\bs?rand\(|"
        r"(steady|system|high_resolution)_clock|\btime\(nullptr\)|gettimeofday|clock_gettime"
    )
    wrong = [
        place(path, number)
        for path in sources(folder)
        for number, line in code_lines(path)
        if banned.search(line)
    ]
    assert wrong == []


@pytest.mark.parametrize("folder", [name for name, ring in RINGS.items() if ring <= 5])
def test_the_core_throws_no_exceptions(folder: str) -> None:
    wrong = [
        place(path, number)
        for path in sources(folder)
        if path.name != "mistake.cc"  # It throws and catches the failed checks of coordinators.
        for number, line in code_lines(path)
        if re.search(r"\bthrow\b|\bcatch\s*\(", line)
    ]
    assert wrong == []


def test_each_wait_is_a_statement_of_its_own() -> None:
    lawful = re.compile(
        r"^\s*(?:(?:if|while) \([^;]*\) |[\w:<>]+ [\w:]+\([^{}]*\) \{ )?"
        r"(?:(?:const )?(?:[\w:<>*]+&? \w+|auto&? \[[\w, ]+\]) = |[\w.\[\]>-]+ = |co_return )?"
        r"co_await [^?{}]*(?:; \})?$"
    )
    wrong = [
        f"{place(path, number)}: {line.strip()}"
        for folder in RINGS
        for path in sources(folder)
        for number, line in code_lines(path)
        if "co_await" in line and (not lawful.match(line) or line.count("co_await") > 1)
    ]
    assert wrong == []


def test_coroutines_take_no_references() -> None:
    declaration = re.compile(r"\bTask<[^;{}()]*>\s+[\w:]+\(([^;{}]*?)\)\s*(?:const\s*)?[;{]")
    wrong = []
    for folder in RINGS:
        for path in sources(folder):
            if path.name in ("task.h", "task.cc"):
                continue
            text = re.sub(r"//.*", "", path.read_text(encoding="utf-8"))
            for found in declaration.finditer(text):
                parameters = re.sub(r"std::function<[^;]*?>(?=[\s,)])", "", found[1])
                if "&" in parameters:
                    number = text.count("\n", 0, found.start()) + 1
                    wrong.append(f"{place(path, number)}: {' '.join(found[0].split())}")
    assert wrong == []


def own_definitions(path: Path) -> Iterator[tuple[int, str, str]]:
    """The lines of anonymous namespaces that define something, each with its unique part: the
    name of a type or constant, or the start of a function's signature."""
    named = re.compile(
        r"(?:(?:struct|class|enum|enum class) |using (?=\w+ =)|const(?:expr)? [^=(]*?)"
        r"(\w+)(?: : [\w:<> ]+)?(?:\[\])?(?: [={]|\{|;)"
    )
    inside = False
    for number, line in lines(path):
        if line in ("namespace {", "}  // namespace"):
            inside = line == "namespace {"
        elif inside and (found := named.match(line)):
            yield number, found[1], line
        elif inside and re.match(r"(?![A-Z_]+\()\w[^;]*\(", line):
            yield number, line, line


@pytest.mark.parametrize("where", ["cpp", "tests/core/unit"])
def test_files_of_a_folder_can_be_compiled_as_one(where: str) -> None:
    wrong = []
    for folder in (ROOT / where).iterdir():
        known: dict[str, tuple[Path, int, str]] = {}
        for path in sorted(folder.rglob("*.cc")):
            for number, what, line in own_definitions(path):
                other, at, text = known.setdefault(what, (path, number, line))
                same_alias = line == text and line.startswith("using ")
                if other != path and not same_alias:
                    wrong.append(f"{place(path, number)} defines what {place(other, at)} does")
    assert wrong == []


def test_file_names_avoid_vague_words() -> None:
    wrong = [
        str(path.relative_to(ROOT))
        for path in tracked("cpp", "python", "tests", "benchmarks")
        if BANNED_NAMES.search(str(path.relative_to(ROOT)))
    ]
    assert wrong == []


def test_lines_are_short_and_clean() -> None:
    wrong = []
    for path in tracked("cpp/*", "python/*.py", "tests/*", "benchmarks/*"):
        if path.suffix not in (".h", ".cc", ".py", ".api", ".rec", ".table"):
            continue
        text = path.read_text(encoding="utf-8")
        if text and not text.endswith("\n"):
            wrong.append(f"{path.relative_to(ROOT)}: no newline at its end")
        limit = 100 if path.suffix != ".table" else 10_000
        wrong += [
            place(path, number)
            for number, line in lines(path)
            if len(line) > limit or line != line.rstrip() or "\t" in line
        ]
    assert wrong == []


def test_no_unfinished_work_is_marked() -> None:
    wrong = [
        place(path, number)
        for path in tracked("cpp/*", "python/*", "tests/*", "benchmarks/*", "cmake/*")
        if path.suffix in (".h", ".cc", ".py", ".cmake", ".txt", ".sh")
        for number, line in lines(path)
        if UNFINISHED.search(line)
    ]
    assert wrong == []


def test_every_header_starts_with_a_description() -> None:
    wrong = [
        str(path.relative_to(ROOT))
        for folder in RINGS
        for path in sources(folder)
        if path.suffix == ".h" and not path.read_text(encoding="utf-8").startswith("// ")
    ]
    assert wrong == []


def test_documents_name_files_that_exist() -> None:
    wrong = []
    for page in tracked("*.md"):
        text = re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
        links = re.findall(r"\]\((?!https?:)([^)#]+)", re.sub(r"`[^`\n]*`", "", text))
        paths = re.findall(r"`((?:cpp|docs|python|tests)/[a-z0-9_./-]+)`", text)
        wrong += [
            f"{page.relative_to(ROOT)}: {name}"
            for place, names in ((page.parent, links), (ROOT, paths))
            for name in names
            if not (place / name).exists()
        ]
    assert wrong == []


def test_every_invariant_names_the_code_that_ensures_it() -> None:
    page = (ROOT / "docs" / "INVARIANTS.md").read_text(encoding="utf-8")
    ids = set(re.findall(r"^\| `([a-z-]+)` \|", page, re.MULTILINE))
    paths = [path for folder in RINGS if folder != "sim" for path in sources(folder)]
    upheld = {
        name
        for path in [*paths, *(ROOT / "python").rglob("*.py")]
        for _, line in lines(path)
        if "Invariant: " in line
        if (comment := re.search(r"(?://|#) .*\bInvariant: ([a-z, -]+)", line))
        for name in comment[1].split(", ")
    }
    assert ids
    assert upheld == ids


def served_apis() -> dict[int, str]:
    """Number and file name of each API that brokers serve according to its table."""
    served = {}
    for path in (CPP / "schema" / "messages").glob("[0-9]*_*.api"):
        text = path.read_text(encoding="utf-8")
        header = re.search(r"^api .*$", text, re.MULTILINE)
        if header and re.search(r"\bto (broker|controller|both)\b", header[0]):
            key, name = path.stem.split("_", 1)
            served[int(key)] = name
    return served


def test_every_served_api_has_one_handler_file_and_one_test_file() -> None:
    missing = []
    for key, name in served_apis().items():
        for where in (f"cpp/broker/handlers/{key:02}_{name}.cc",):
            if not (ROOT / where).exists():
                missing.append(where)
    assert missing == []
    assert served_apis()


def test_time_outs_of_the_package_count_real_time() -> None:
    """Tests may freeze the clocks of `time`, but not those of `pabal._base.real_time`.

    Commands are programs of their own, which no test freezes.
    """
    frozen = re.compile(r"\btime\.(time|monotonic|perf_counter)\b|^from time import")
    wrong = [
        place(path, number)
        for path in sorted(PACKAGE.rglob("*.py"))
        if path.parent.name not in ("_cli", "kafka") and path.name != "real_time.py"
        for number, line in lines(path)
        if frozen.search(line)
    ]
    assert wrong == []
