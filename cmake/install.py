"""Install pabal into this environment and show how far the compiler is.

pip prints nothing while it builds a package. This script reads pip's verbose output, shows one line
of progress, and keeps the rest in install.log beside the build folder. The first argument is that
folder, and the others are passed on to pip.
"""

from __future__ import annotations

import queue
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

from extras import dependencies

PIP = [sys.executable, "-m", "pip", "install"]
# pabal's version is the same after an edit. Its dependencies need no second installation.
REINSTALL = ["--verbose", "--no-build-isolation", "--force-reinstall", "--no-deps"]
NINJA_STEP = re.compile(r"\s*\[(\d+)/(\d+)\] (?:Building|Linking)")


class Progress:
    """One line that is rewritten in a terminal, and repeated every 15 seconds in a log."""

    def __init__(self) -> None:
        self._rewrites = sys.stdout.isatty()
        self._started = self._shown = time.monotonic()
        self._done = self._total = 0
        self._is_configured = False

    def read(self, line: str) -> None:
        self._is_configured |= "Build files have been written" in line
        if step := NINJA_STEP.match(line):
            self._done, self._total = int(step[1]), int(step[2])

    def show(self) -> None:
        now = time.monotonic()
        if now - self._shown < (1 if self._rewrites else 15):
            return
        self._shown = now
        self._print(f"{self._state()}, {minutes(now - self._started)} elapsed{self._left(now)}")

    def finish(self, outcome: str) -> None:
        self._print(f"{outcome} after {minutes(time.monotonic() - self._started)}")
        if self._rewrites:
            print()

    def _state(self) -> str:
        if self._total == 0:  # Ninja reports a step when it has ended.
            return "Compiling pabal" if self._is_configured else "Configuring the build"
        return f"Compiling pabal: step {self._done} of {self._total}"

    def _left(self, now: float) -> str:
        if self._done < 10:  # The first steps are short.
            return ""
        left = (now - self._started) * (self._total - self._done) / self._done
        return f", about {minutes(left)} left"

    def _print(self, text: str) -> None:
        if self._rewrites:
            print(f"\r\x1b[K{text}", end="", flush=True)
        else:
            print(text, flush=True)


def minutes(seconds: float) -> str:
    """The duration as 1:05."""
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def main() -> int:
    build, *options = sys.argv[1:]
    log_path = Path(build).with_name("install.log")
    log_path.parent.mkdir(exist_ok=True)
    if status := subprocess.call([*PIP, "--quiet", *dependencies()]):
        return status
    progress = Progress()
    command = [*PIP, *REINSTALL, f"-Cbuild-dir={build}", *options, "."]
    output: list[str] = []
    with (
        log_path.open("w", encoding="utf-8") as log,
        subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
        ) as pip,
    ):
        for line in lines_and_pauses(pip):
            if line:
                log.write(line)
                output.append(line)
                progress.read(line)
            progress.show()
    if pip.returncode == 0:
        progress.finish("Installed pabal")
    else:
        progress.finish("The build failed")
        print("".join(errors(output)), f"The whole output is in {log_path}.", sep="")
    return pip.returncode


def lines_and_pauses(process: subprocess.Popen[str]):
    """Yield each line of the output, and an empty string for each second without one."""
    lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def read() -> None:
        assert process.stdout is not None
        for line in process.stdout:
            lines.put(line)
        lines.put(None)

    threading.Thread(target=read, daemon=True).start()
    while True:
        try:
            line = lines.get(timeout=1)
        except queue.Empty:
            line = ""
        if line is None:
            return
        yield line


def errors(output: list[str]) -> list[str]:
    """The output from the first failed compilation on, or else its end."""
    for number, line in enumerate(output):
        if line.lstrip().startswith("FAILED:"):
            return output[number : number + 60]
    return output[-60:]


if __name__ == "__main__":
    sys.exit(main())
