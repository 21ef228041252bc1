"""`pabal-server` processes, each on its own host; they can be restarted."""

from __future__ import annotations

from pathlib import Path

from pabal.cluster._process import ServerProcess
from system.chaos.network import Network

__all__ = ["CLUSTER_ID", "PORT", "Server"]

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
PORT = 9092
_CONTROLLER_PORT = 9093


class Server:
    """The broker and controller of one host, with the logs of all its processes."""

    def __init__(self, network: Network, host: int, brokers: int, directory: Path) -> None:
        self.id = host
        self.data = directory / f"data-{host}"
        self._network = network
        address = network.address(host)
        self._properties = {
            "process.roles": "broker,controller",
            "node.id": str(host),
            "listeners": f"PLAINTEXT://{address}:{PORT},CONTROLLER://{address}:{_CONTROLLER_PORT}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(
                f"{voter}@{network.address(voter)}:{_CONTROLLER_PORT}" for voter in range(brokers)
            ),
            "log.dirs": str(self.data),
            "min.insync.replicas": "2",
            "replica.lag.time.max.ms": "2000",
            "default.replication.factor": "3",
            "offsets.topic.replication.factor": "3",
            # Partitions move between the shards all the time.
            "pabal.shards": str(2 + host % 2),
            "pabal.shards.balance.interval.ms": "20",
            "pabal.shards.balance.busy.percent": "0",
        }
        self._process: ServerProcess | None = None
        self._earlier_log = ""

    def start(self) -> None:
        """Starts a process; `wait` waits until it is ready."""
        self.kill()
        self._process = ServerProcess(
            self._properties, CLUSTER_ID, launcher=self._network.command(self.id)
        )

    def wait(self, seconds: float) -> None:
        """Waits until the server accepts clients."""
        assert self._process is not None
        self._process.wait(seconds)

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.running

    @property
    def log(self) -> str:
        """The last megabyte that each process logged."""
        return self._earlier_log + (self._process.log_tail(1 << 20) if self._process else "")

    def pause(self) -> None:
        """Sends SIGSTOP."""
        assert self._process is not None
        self._process.pause()

    def resume(self) -> None:
        """Sends SIGCONT."""
        assert self._process is not None
        self._process.resume()

    def kill(self) -> None:
        """Sends SIGKILL if a process is running, and waits for the exit."""
        if self._process is not None:
            self._last().kill()

    def stop(self, seconds: float) -> None:
        """Sends SIGTERM and waits for a clean exit."""
        process = self._last()
        process.stop(seconds)
        assert process.exit_code == 0, f"broker {self.id} ended with {process.exit_code}"

    def _last(self) -> ServerProcess:
        """Takes the process to end it, and keeps its log."""
        assert self._process is not None
        self._earlier_log = self.log
        process, self._process = self._process, None
        return process

    def stored(self, topic: str, partition: int) -> bytes:
        """Returns the bytes of the replica's log, with all segments joined."""
        segments = sorted((self.data / f"{topic}-{partition}").glob("*.log"))
        return b"".join(path.read_bytes() for path in segments)
