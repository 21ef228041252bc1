"""A virtual network: one network namespace per host, and one for the switch between them.

It is invisible from outside and is removed with its namespaces. Hosts reach each other by hardware
address. A cut replaces that address with an unused one, so that frames are lost without an error,
as with an unplugged cable.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

__all__ = ["Network", "NetworkMissing"]

_NOBODY = "02:00:00:00:00:fe"
_PREFIX = "pabal-chaos"


class NetworkMissing(Exception):
    """Network namespaces are unavailable on this machine or for this user."""


def _ip(*words: str) -> None:
    done = subprocess.run(["ip", *words], capture_output=True, text=True, check=False)
    if done.returncode:
        raise NetworkMissing(f"ip {' '.join(words)}: {done.stderr.strip()}")


def _remove_left_behind() -> None:
    """Removes the namespaces of earlier runs that were killed before their cleanup."""
    listed = subprocess.run(["ip", "netns", "list"], capture_output=True, text=True, check=False)
    for name, pid in re.findall(rf"^({_PREFIX}-(\d+)-\S+)", listed.stdout, re.MULTILINE):
        if not Path(f"/proc/{pid}").exists():
            _ip("netns", "del", name)


class Network:
    """Hosts 0 to ``count - 1``, all connected; closing the network removes them."""

    def __init__(self, count: int) -> None:
        if shutil.which("ip") is None:
            raise NetworkMissing("the command `ip` is missing; install Debian's package iproute2")
        if os.geteuid() != 0:
            raise NetworkMissing("network namespaces need root")
        _remove_left_behind()
        self._count = count
        self._made: list[str] = []
        try:
            self._build()
        except BaseException:
            self.close()
            raise

    def _build(self) -> None:
        switch = self._make("switch")
        _ip("-n", switch, "link", "add", "bridge", "type", "bridge")
        _ip("-n", switch, "link", "set", "bridge", "up")
        for host in range(self._count):
            space, port = self._make(str(host)), f"port{host}"
            peer = ("peer", "name", "eth0", "netns", space, "address", _hardware(host))
            _ip("-n", switch, "link", "add", port, "type", "veth", *peer)
            _ip("-n", switch, "link", "set", port, "master", "bridge", "up")
            _ip("-n", space, "address", "add", f"{self.address(host)}/24", "dev", "eth0")
            _ip("-n", space, "link", "set", "lo", "up")
            _ip("-n", space, "link", "set", "eth0", "up")
        self.heal()
        tried = subprocess.run(self.command(0, "true"), capture_output=True, text=True, check=False)
        if tried.returncode:
            raise NetworkMissing(f"network namespaces are unusable: {tried.stderr.strip()}")

    def _make(self, name: str) -> str:
        space = self._space(name)
        _ip("netns", "add", space)
        self._made.append(space)
        return space

    def _space(self, name: str) -> str:
        return f"{_PREFIX}-{os.getpid()}-{name}"

    def namespace(self, host: int) -> Path:
        """Returns the file by which a process can join a host."""
        return Path("/run/netns", self._space(str(host)))

    def address(self, host: int) -> str:
        """Returns the host's address, which is valid inside this network only."""
        return f"10.77.0.{host + 1}"

    def command(self, host: int, *words: str) -> list[str]:
        """Returns the command line that runs ``words`` on a host, without a process in between."""
        return ["ip", "netns", "exec", self._space(str(host)), *words]

    def cut(self, sender: int, receiver: int) -> None:
        """Drops what ``sender`` sends to ``receiver``, but not the other direction."""
        self._send_to(sender, receiver, _NOBODY)

    def unplug(self, host: int) -> None:
        """Disconnects the host from the switch."""
        _ip("-n", self._space("switch"), "link", "set", f"port{host}", "down")

    def heal(self) -> None:
        """Undoes every cut and reconnects all hosts."""
        for host in range(self._count):
            _ip("-n", self._space("switch"), "link", "set", f"port{host}", "up")
            for other in range(self._count):
                if other != host:
                    self._send_to(host, other, _hardware(other))

    def _send_to(self, sender: int, receiver: int, hardware: str) -> None:
        place = ("to", self.address(receiver), "dev", "eth0", "lladdr", hardware)
        _ip("-n", self._space(str(sender)), "neigh", "replace", *place, "nud", "permanent")

    def close(self) -> None:
        """Removes all namespaces. A process that still runs in one keeps it until it ends."""
        while self._made:
            _ip("netns", "del", self._made.pop())


def _hardware(host: int) -> str:
    return f"02:00:00:00:00:{host + 1:02x}"
