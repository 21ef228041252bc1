"""Hosts made of Linux namespaces: each has its own network, mounts, processes and shell.

They are connected only to each other, and vanish with all their processes when their shell ends.
"""

import os
import select
import shlex
import subprocess
import sysconfig
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

UNSHARE = ("unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child")
PATIENCE = 120


def may_make_hosts() -> bool:
    """Returns whether this user may create namespaces, and bridges in them."""
    command = [*UNSHARE, "ip", "link", "add", "switch", "type", "bridge"]
    try:
        return subprocess.run(command, capture_output=True, check=False).returncode == 0
    except FileNotFoundError:
        return False


class Host:
    """A shell in new namespaces, which keeps its variables and directory between commands."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir()
        path = f"{sysconfig.get_path('scripts')}{os.pathsep}{os.environ['PATH']}"
        self._shell = subprocess.Popen(
            [*UNSHARE, "bash", "-e", "-o", "pipefail"],
            cwd=folder,
            env={"PATH": path},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
        )
        self.pid = self._shell.pid

    def run(self, commands: str, *, typed: str = "") -> str:
        """Returns what the commands print, given this input. Fails if one of them does."""
        assert self._shell.stdin is not None
        assert self._shell.stdout is not None
        output = self.folder.with_suffix(".out")
        line = "eval {} > {} 2>&1 <<< {}; echo\n".format(
            *map(shlex.quote, (commands, str(output), typed))
        )
        self._shell.stdin.write(line.encode())
        has_ended, _, _ = select.select([self._shell.stdout], [], [], PATIENCE)
        has_succeeded = has_ended and self._shell.stdout.readline()
        printed = output.read_text(encoding="utf-8")
        assert has_succeeded, f"on {self.folder.name}:\n{commands}\n{printed}"
        return printed

    def close(self) -> None:
        with self._shell:
            self._shell.kill()


@contextmanager
def network(folder: Path, names: Sequence[str]) -> Iterator[list[Host]]:
    """Yields a host for each name. They know each other by these names."""
    addresses = [f"192.0.2.{number + 1}" for number in range(len(names))]
    table = folder / "hosts"
    lines = zip(["127.0.0.1", *addresses], ["localhost", *names], strict=True)
    table.write_text("".join(f"{address} {name}\n" for address, name in lines), encoding="utf-8")
    with ExitStack() as stack:

        def started(name: str) -> Host:
            host = Host(folder / name.partition(".")[0])
            stack.callback(host.close)
            host.run(f"ip link set lo up; mount --bind {shlex.quote(str(table))} /etc/hosts")
            return host

        switch = started("switch")
        switch.run("ip link add switch up type bridge")
        hosts = [started(name) for name in names]
        for number, (host, address) in enumerate(zip(hosts, addresses, strict=True)):
            cable = f"port{number} netns {switch.pid} type veth peer eth0 netns {host.pid}"
            inside = ["nsenter", f"--net=/proc/{switch.pid}/ns/net"]
            subprocess.run([*inside, "ip", "link", "add", *cable.split()], check=True)
            switch.run(f"ip link set port{number} master switch up")
            host.run(f"ip address add {address}/24 dev eth0; ip link set eth0 up")
        yield hosts
