"""Three servers with default timeouts on hosts of their own, and ways to make one of them sick."""

import json
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

from pabal.cluster._process import ServerProcess
from support.server_processes import launcher_of
from system.chaos.network import Network
from system.chaos.servers import CLUSTER_ID, PORT
from system.chaos.slow_disk import SlowDisk
from system.chaos.traffic import Traffic

__all__ = ["PATIENCE_SECONDS", "SERVERS", "SICKNESSES", "Hosts"]

SERVERS = range(3)
PATIENCE_SECONDS = 120.0
_CLIENT = 3
_FLAP_SECONDS = 4.0


class Hosts:
    """The hosts of the servers and of their clients, until ``stack`` is closed."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self.network = stack.enter_context(closing(Network(_CLIENT + 1)))
        self.disk = SlowDisk(directory)
        self._directory = directory
        self._stack = stack
        servers = ",".join(map(self._address, SERVERS))
        self.traffic = Traffic(self.network.command(_CLIENT), servers, directory, stack)

    def _address(self, host: int, port: int = PORT) -> str:
        return f"{self.network.address(host)}:{port}"

    def data(self, host: int) -> Path:
        """Returns a server's log directory."""
        return self._directory / f"data-{host}"

    def launcher(self, host: int) -> list[str]:
        """Returns the prefix of a server's command."""
        return self.network.command(host, "env", *map("=".join, self.disk.environment.items()))

    def properties(self, host: int) -> dict[str, str]:
        """Returns a server's settings, which suit Kafka too."""
        controllers = [self._address(voter, PORT + 1) for voter in SERVERS]
        return {
            "process.roles": "broker,controller",
            "node.id": str(host),
            "listeners": f"PLAINTEXT://{self._address(host)},CONTROLLER://{controllers[host]}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(
                map("{}@{}".format, SERVERS, controllers, strict=False)
            ),
            "log.dirs": str(self.data(host)),
            "min.insync.replicas": "2",
            "offsets.topic.num.partitions": "3",
            "transaction.state.log.num.partitions": "3",
        }

    def start_pabal(self, program: Path | None = None) -> list[ServerProcess]:
        """Starts the installed server, or another build, on each host."""
        servers = []
        for host in SERVERS:
            launcher = self.launcher(host) + launcher_of(program)
            servers.append(ServerProcess(self.properties(host), CLUSTER_ID, launcher=launcher))
            self._stack.callback(servers[-1].kill)
        for server in servers:
            server.wait(PATIENCE_SECONDS)
        return servers

    def create_topic(self, name: str, *, syncs: bool = False) -> None:
        """Server N leads partition N, and follows the others."""
        words = ["kafka-topics", "--create", "--topic", name]
        words += ["--replica-assignment", "0:1:2,1:2:0,2:0:1"]
        words += ["--config", "flush.messages=1"] if syncs else []
        done = self._run(*words, "--bootstrap-server", self._address(0))
        assert done.returncode == 0, done.stdout + done.stderr

    def ask(self, host: int, *command: str) -> Any:
        """Returns the result of a `pabal` command that begins at this server."""
        done = self._run(*command, "--json", "-b", self._address(host))
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    def _run(self, *words: str) -> subprocess.CompletedProcess[str]:
        command = self.network.command(_CLIENT, sys.executable, "-m", "pabal", *words)
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def victim(self, *, is_controller: bool) -> int:
        """Returns the active controller, or the server after it."""
        controller: int = self.ask(0, "quorum", "describe")["leader"]
        return controller if is_controller else (controller + 1) % len(SERVERS)

    def cut(self, host: int, *distances: int, sends: bool = False, receives: bool = False) -> None:
        """Cuts a server off from those that come so many places after it."""
        for other in ((host + distance) % len(SERVERS) for distance in distances):
            if not sends:
                self.network.cut(host, other)
            if not receives:
                self.network.cut(other, host)

    def close_port(self, host: int) -> None:
        """Drops what a server's broker port sends to the other servers, as a firewall would."""
        for other in set(SERVERS) - {host}:
            rule = f"ip rule add to {self.network.address(other)} sport {PORT} blackhole"
            subprocess.run(self.network.command(host, *rule.split()), check=True)

    def flap(self, host: int) -> None:
        """Cuts a server off from the others and reconnects it, again and again."""
        ended = threading.Event()

        def repeat() -> None:
            while not ended.is_set():
                self.cut(host, 1, 2)
                ended.wait(_FLAP_SECONDS)
                self.network.heal()
                ended.wait(_FLAP_SECONDS / 2)

        thread = threading.Thread(target=repeat)
        thread.start()
        self._stack.callback(thread.join)
        self._stack.callback(ended.set)


SICKNESSES: dict[str, Callable[[Hosts, int], None]] = {
    "cut off": lambda hosts, sick: hosts.cut(sick, 1, 2),
    "cannot send": lambda hosts, sick: hosts.cut(sick, 1, 2, receives=True),
    "cannot receive": lambda hosts, sick: hosts.cut(sick, 1, 2, sends=True),
    "cut from the next": lambda hosts, sick: hosts.cut(sick, 1),
    "cut from the previous": lambda hosts, sick: hosts.cut(sick, 2),
    "closed port": Hosts.close_port,
    "flapping": Hosts.flap,
    "hung sync": lambda hosts, sick: hosts.disk.block("sync", hosts.data(sick)),
    "slow sync": lambda hosts, sick: hosts.disk.block("sync", hosts.data(sick), 1),
    "hung write": lambda hosts, sick: hosts.disk.block("write", hosts.data(sick)),
    "slow write": lambda hosts, sick: hosts.disk.block("write", hosts.data(sick), 1),
    "hung read": lambda hosts, sick: hosts.disk.block("read", hosts.data(sick)),
    "hung shard": lambda hosts, sick: hosts.disk.block("write", hosts.data(sick) / "orders-1"),
}
