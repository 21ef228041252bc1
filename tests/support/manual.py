"""Runs the examples of a page of the manual. docs/internals/manual.md has the rules."""

import doctest
import io
import os
import re
import subprocess
import sys
import sysconfig
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
_BLOCK = re.compile(
    r"^(?P<excuse><!-- not run: [^\n]+ -->\n+)?"
    r'```(?P<language>\w*)(?: title="(?P<file>[^"]+)")?\n(?P<text>.*?)^```$'
    r"(?:\n\n```text\n(?P<printed>.*?)^```$)?",
    re.MULTILINE | re.DOTALL,
)


def read_page(name: str) -> str:
    """Return the text of a page, named like ``guides/streams``."""
    # tests/system/upgrade/examples_test.py puts a page of the last release in the place of today's.
    other = Path(os.environ.get("PABAL_OTHER_PAGES", ROOT / "docs"), f"{name}.md")
    path = other if other.exists() else ROOT / "docs" / f"{name}.md"
    return path.read_text(encoding="utf-8")


def blocks(page: str, language: str) -> list[str]:
    """Return the code blocks of one language."""
    return [block["text"] for block in _BLOCK.finditer(page) if block["language"] == language]


def script_of(page: str) -> str:
    """Return the examples as one script, whose line numbers are those of the page."""
    script = ""
    for block in _BLOCK.finditer(page):
        if block["excuse"]:
            continue
        line = page.count("\n", 0, block.start("text"))
        if block["file"]:
            code = f"_manual.save({block['file']!r}, {block['text']!r})\n"
        elif block["language"] == "console":
            code = f"_manual.run_commands({block['text']!r}, globals().get('cluster'))\n"
        elif block["language"] == "python" and block["printed"]:
            line -= 1  # The added statements take the lines of the block's fences.
            code = f"_manual.capture()\n{block['text']}_manual.expect({block['printed']!r})\n"
        elif block["language"] == "python":
            code = block["text"]
        else:
            continue
        script += "\n" * (line - script.count("\n")) + code
    return script and "import support.manual as _manual" + script


def run_page(page: str, folder: Path, **variables: str) -> str:
    """Run the examples in an empty folder, with pytest if they have tests; return the output."""
    script = script_of(page)
    save(folder / "page.py", script)
    save(folder / "pytest.ini", "\n".join(blocks(page, "ini")))
    tests = re.findall(r"^(?:async )?def (test_\w+)", script, re.MULTILINE)
    assert len(set(tests)) == len(tests), "two tests of the page have the same name"
    variables = {
        "PATH": f"{sysconfig.get_path('scripts')}{os.pathsep}{os.environ['PATH']}",
        "PYTHONPATH": str(ROOT / "tests"),
        "XDG_STATE_HOME": str(folder / ".state"),
        "MPLBACKEND": "agg",
        "PABAL_BOOTSTRAP_SERVER": "",
        **variables,
    }
    # kafka-python calls deprecated functions of importlib.resources when it is imported.
    ignored = [f"-Wignore:{name} is deprecated" for name in ("read_text", "open_text")]
    options = ["-m", "pytest", "-q"] if tests else ["-W", "error", *ignored]
    printed = _output([sys.executable, *options, "page.py"], folder, variables)
    assert not tests or "skipped" not in printed.splitlines()[-1], printed
    return printed


def save(path: str | Path, text: str) -> None:
    """Write a file that the page shows."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text, encoding="utf-8")


def capture() -> None:
    """Collect what the next example prints."""
    sys.stdout = io.StringIO()


def expect(shown: str) -> None:
    """Compare what was printed since `capture` with the output that the page shows."""
    captured, sys.stdout = sys.stdout, sys.__stdout__
    assert isinstance(captured, io.StringIO)
    _compare(shown, captured.getvalue(), "the example")


def run_commands(session: str, cluster: Any) -> None:
    """Run the commands behind ``$`` on the page's cluster, and compare any output shown."""
    address = cluster.bootstrap_servers if cluster else os.environ["PABAL_BOOTSTRAP_SERVER"]
    assert address, "commands need an earlier example that leaves `cluster` running"
    variables = {"PABAL_BOOTSTRAP_SERVER": address}
    for step in re.split(r"^\$ ", session.replace("\\\n", ""), flags=re.MULTILINE)[1:]:
        command, _, shown = step.partition("\n")
        printed = _output(["bash", "-eo", "pipefail", "-c", command], Path(), variables)
        _compare(shown, printed, command)


def _compare(shown: str, printed: str, source: str) -> None:
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    matches = doctest.OutputChecker().check_output(shown.strip() or "...", printed, flags)
    assert matches, f"{source} printed:\n{printed}"
    print(printed, end="")


def _output(command: list[str], folder: Path, variables: dict[str, str]) -> str:
    done = subprocess.run(
        command,
        cwd=folder,
        env=os.environ | variables,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        check=False,
        timeout=240,
    )
    assert done.returncode == 0, f"{command[-1]} failed:\n{done.stdout}{done.stderr}"
    return done.stdout


def matches(shown, printed):
    """Whether a command has printed what a page shows, in which `...` stands for any text."""
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    return doctest.OutputChecker().check_output(shown or "...", printed, flags)
