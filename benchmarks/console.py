"""The console's first pages of a large cluster, and what it costs to show a quiet small one.

The console runs in a process of its own, which is polled as its script does. Each group of the
large cluster reads a topic of ten partitions, and is behind in all of them.
"""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pabal
from benchmarks.options import Options
from benchmarks.report import Report
from benchmarks.servers import Pabal, cpu_seconds, peak_megabytes

GROUPS, SHORT_GROUPS, SMALL_GROUPS = 1000, 100, 5
PARTITIONS = 10  # Of each topic.
SECONDS = 60.0
PAGES = {"overview": "#/", "groups": "#/groups"}
CONSOLE = """
import sys, pabal
with pabal.Console(sys.argv[1]) as console:
    print(console.url, flush=True)
    sys.stdin.read()
"""


class Tab:
    """What a browser does with a console."""

    def __init__(self, url: str, pid: int) -> None:
        parts = urlsplit(url)
        self.pid = pid
        self.connection = HTTPConnection(parts.netloc)
        token = parts.fragment.removeprefix("token=")
        self._headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self._version = ""
        self._picture_at: float | None = None

    def poll(self, address: str) -> float:
        """Returns the seconds until the next poll, which are short while a panel is missing."""
        body = json.dumps({"address": address, "version": self._version})
        self.connection.request("POST", "/page", body, self._headers)
        message = json.load(self.connection.getresponse())
        self._version = message["version"]
        if self._picture_at is None and 'class="picture"' in message.get("html", ""):
            self._picture_at = time.perf_counter()
        return float(message["interval"])

    def load(self, address: str) -> dict[str, float]:
        """Returns the seconds until the picture appears, if it does, and the page is complete."""
        began = time.perf_counter()
        while (interval := self.poll(address)) < 1:
            time.sleep(interval)
        picture = {} if self._picture_at is None else {"first picture": self._picture_at - began}
        return picture | {"first complete page": time.perf_counter() - began}

    def show(self, address: str, seconds: float) -> float:
        """Returns the console's share of a core, in per cent, while the page is open."""
        before, began = cpu_seconds(self.pid), time.perf_counter()
        while time.perf_counter() < began + seconds:
            time.sleep(self.poll(address))
        return 100 * (cpu_seconds(self.pid) - before) / (time.perf_counter() - began)


@contextmanager
def opened(servers: str) -> Iterator[Tab]:
    """Starts a console."""
    command = [sys.executable, "-c", CONSOLE, servers]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        assert run.stdout
        tab = Tab(run.stdout.readline().strip(), run.pid)
        with closing(tab.connection):
            yield tab


def fill(servers: str, count: int) -> None:
    """Creates so many topics, each with a group that has read one of two records."""
    names = [f"orders-{number}" for number in range(count)]

    def create(own: list[str]) -> None:
        with pabal.Admin(servers) as admin, pabal.Producer(servers) as producer:
            for name in own:
                admin.create_topic(name, PARTITIONS)
                admin.alter_group_offsets(name, {(name, at): 1 for at in range(PARTITIONS)})
                for partition in range(PARTITIONS):
                    producer.send_many(name, [b"x" * 100] * 2, partition=partition)

    with ThreadPoolExecutor(4) as threads:
        list(threads.map(create, [names[first::4] for first in range(4)]))


def run(options: Options) -> None:
    """Prints the table."""
    count = options.records or (SHORT_GROUPS if options.short else GROUPS)
    seconds = options.seconds or SECONDS / (6 if options.short else 1)
    report = Report("The console")
    for groups in (count, SMALL_GROUPS):
        size = f"{groups * PARTITIONS:,} partitions and {groups:,} groups"
        is_small = groups == SMALL_GROUPS
        with closing(Pabal()) as server:
            servers = f"127.0.0.1:{server.port}"
            fill(servers, groups)
            for page, address in list(PAGES.items()) * options.runs:
                with opened(servers) as tab:
                    what = f"{size}, {page}: "
                    for moment, wait in tab.load(address).items():
                        report.add(f"{what}{moment}, s", "pabal", wait, "≤ 1")
                    share = tab.show(address, seconds)
                    report.add(what + "% of a core", "pabal", share, "≤ 1" if is_small else "")
                    report.add(what + "MB", "pabal", peak_megabytes(tab.pid))
    report.print()
