"""The detailed page. Each section is a module with ``measure`` and ``describe``.

``measure`` yields its results whenever they have grown. They are saved as JSON, so an interrupted
run keeps them, and the page can be drawn again without measuring.
"""

from __future__ import annotations

import importlib
import json
import os
import platform
import re
import textwrap
import time
from dataclasses import replace
from pathlib import Path

import pabal
from benchmarks.options import Options
from benchmarks.raw import CORES
from support.kafka import VERSION

SHORT_SECTIONS = ("matrix", "shards", "request_cost", "soak")
SECTIONS = (*SHORT_SECTIONS, "offsets", "large_image")
INTRODUCTION = (
    "`make bench` measures these figures and writes this page. Servers and clients share one "
    "machine and talk over loopback. The load comes from a raw client, which sends prebuilt "
    "requests without idempotence, checks their error codes and discards fetched records. The "
    "*raw server* stands for the limit of the machine: it moves the same bytes through sockets "
    "and files, in large aligned writes, and does nothing else. Bytes are those of batches "
    "as sent. At a fixed rate, latency counts from the time at which a request was due until its "
    "acknowledgement. Unless noted, figures are medians of the runs. To bound the disk space, "
    "both brokers check retention four times a second and delete files promptly."
)


def processor() -> str:
    """The processor's model, or its architecture if the system does not name one."""
    model = re.search(
        r"^model name\s*: (.+)", Path("/proc/cpuinfo").read_text("utf-8"), re.MULTILINE
    )
    return model[1] if model else platform.machine()


def machine() -> str:
    """The cores and the memory."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return f"{len(CORES)} cores ({processor()}), {memory / 2**30:.0f} GiB"


def conditions(options: Options) -> str:
    """The versions, the machine, and how busy it is."""
    kafka = f", Kafka {VERSION}" if options.kafka else ""
    return (
        f"pabal {pabal.__version__}{kafka}; {machine()}; "
        f"load average {os.getloadavg()[0]:.1f} at the start"
    )


def measure(name: str, options: Options, folder: Path, *, resume: bool = False) -> None:
    """Measures a section, saves its figures and prints it."""
    folder.mkdir(parents=True, exist_ok=True)
    before, began = conditions(options), time.monotonic()
    path = folder / f"{name}.json"
    if resume and path.exists():
        earlier = json.loads(path.read_text(encoding="utf-8"))
        options = replace(options, resumed=earlier["results"])
        before = f"{earlier['conditions']}. Resumed with {before}"
        began -= earlier["seconds"]
    for results in importlib.import_module(f"benchmarks.{name}").measure(options):
        saved = {"conditions": before, "seconds": time.monotonic() - began, "results": results}
        # Six digits are plenty, and halve the size of the file.
        rounded = json.loads(json.dumps(saved), parse_float=lambda text: float(f"{float(text):g}"))
        path.write_text(json.dumps(rounded) + "\n", encoding="utf-8")
    print(markdown([text for text in section(name, folder) if not text.startswith("![")]))


def section(name: str, folder: Path) -> list[str]:
    """Draws the plots of a saved section, and returns its paragraphs."""
    saved = json.loads((folder / f"{name}.json").read_text(encoding="utf-8"))
    paragraphs = importlib.import_module(f"benchmarks.{name}").describe(saved["results"], folder)
    source = f"`python -m benchmarks {name}` took {saved['seconds']:,.0f} s"
    return [*paragraphs, f"*{source}: {saved['conditions']}.*"]


def markdown(paragraphs: list[str]) -> str:
    """Joins paragraphs, and wraps those that are prose."""
    wrapper = textwrap.TextWrapper(120, break_on_hyphens=False)
    return "\n\n".join(text if "\n" in text else wrapper.fill(text) for text in paragraphs) + "\n"


def draw(folder: Path) -> Path:
    """Writes ``FOLDER.md`` with all sections that are saved in the folder, and returns its path."""
    names = [name for name in SECTIONS if (folder / f"{name}.json").exists()]
    if not names:
        raise SystemExit(f"{folder} contains no results: run `make bench-short` first")
    paragraphs = [text for name in names for text in section(name, folder)]
    path = folder.with_name(f"{folder.name}.md")
    text = markdown(["# Performance in detail", INTRODUCTION, *paragraphs])
    path.write_text(text, encoding="utf-8")
    return path
