"""The clusters that run in the background, for ``pabal cluster``.

Each broker is a ``pabal-server`` process that outlives the command. A later command finds it by the
file ``cluster.json`` in the cluster's folder, where the brokers' properties and logs are, too.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import signal
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from functools import cached_property
from pathlib import Path

from pabal._base.real_time import is_readable_by, is_true_by, monotonic
from pabal._cli.background_data import cluster_id_in, delete_log_directories, remove
from pabal._cli.background_registry import BackgroundRegistry
from pabal._cli.connection import user_errors
from pabal._cli.equipment import security_for
from pabal._client.requests import Client
from pabal._host.ports import free_port
from pabal._host.private import write_private
from pabal._host.state import make_state_directory, state_directory
from pabal._host.watchdog import start_time
from pabal._protocol.properties import list_items
from pabal.errors import PabalError
lazy from pabal import _core
lazy from pabal.cluster._client_settings import Login
lazy from pabal.cluster._defaults import default_properties, keeping_properties, operating_client_id
lazy from pabal.cluster._directory import ClusterDirectory, check_parent_of_logs, new_cluster_id
lazy from pabal.cluster._keyring import Keyring
lazy from pabal.cluster._limits import Limits
lazy from pabal.cluster._process import properties_text, start_server

__all__ = [
    "BackgroundBroker",
    "BackgroundCluster",
    "clusters",
    "locked",
    "state_directory",
    "with_absolute_paths",
]

_FILE = "cluster.json"
_FILES = ("broker-*.properties", "broker-*.log", "registry.*", "faults", "keys")
_FILES_OF_DATA = ("pabal-limits.properties", "pabal-brokers.json")
_DIRECTORY_SETTINGS = ("log.dirs", "metadata.log.dir")


def clusters() -> list[str]:
    """The names of all clusters that were started and not deleted.

    Examples
    --------
    >>> isinstance(clusters(), list)
    True
    """
    return sorted(path.parent.name for path in state_directory().glob(f"*/{_FILE}"))


@dataclass
class BackgroundBroker:
    """One broker of a background cluster.

    Attributes
    ----------
    id, port, controller_port : int
        Its id, and its ports on 127.0.0.1.
    directory : str
        Its log directory.
    pid, born : int, str
        Its last process, and the start time of that, as the system reports it.
    rack : str or None
        Its ``broker.rack``.
    internal_port : int
        In a secured cluster, its port for brokers and for these commands; otherwise 0.
    """

    id: int
    port: int
    controller_port: int
    directory: str
    pid: int = 0
    born: str = ""
    rack: str | None = None
    internal_port: int = 0

    @property
    def address(self) -> str:
        """``host:port`` for clients."""
        return f"127.0.0.1:{self.port}"

    @property
    def is_running(self) -> bool:
        """Whether its process is alive; the start time excludes a later process with its id."""
        return self.pid != 0 and start_time(self.pid) == self.born != ""

    @property
    def is_paused(self) -> bool:
        """Always False: no command pauses a broker."""
        return False

    def kill(self, timeout: float) -> None:
        """End its process by SIGKILL, and return once it has ended."""
        if not self.is_running:
            raise PabalError(f"broker {self.id} is not running")
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        if not is_true_by(monotonic() + timeout, lambda: not self.is_running):
            raise TimeoutError(f"process {self.pid} has not ended {timeout:g} s after SIGKILL")

    def apply_faults(self) -> None:
        """Make the broker read the table of faults again."""
        if self.is_running:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGUSR1)


@dataclass
class BackgroundCluster:
    """A cluster whose brokers are processes in the background.

    Attributes
    ----------
    name : str
        Its name on the command line.
    cluster_id : str
        Its Kafka cluster id.
    config : dict
        The properties of the brokers, except for those of a single broker.
    brokers : list of BackgroundBroker
        The brokers in the order of their ids.
    tls : bool
        Whether the connections of clients are encrypted.
    passwords : dict
        The users with which it was created.
    registry : BackgroundRegistry or None
        Its schema registry.
    """

    name: str
    cluster_id: str
    config: dict[str, str] = field(default_factory=dict)
    brokers: list[BackgroundBroker] = field(default_factory=list)
    tls: bool = False
    passwords: dict[str, str] = field(default_factory=dict, repr=False)
    registry: BackgroundRegistry | None = None

    @property
    def folder(self) -> Path:
        """The folder of this cluster."""
        return state_directory() / self.name

    @property
    def data_dir(self) -> Path:
        """The folder that holds the brokers' log directories."""
        return Path(self.brokers[0].directory).parent

    def log_directories(self) -> list[Path]:
        """The log directories of all brokers."""
        given = [one for key in _DIRECTORY_SETTINGS for one in list_items(self.config.get(key, ""))]
        usual = [] if "log.dirs" in self.config else [one.directory for one in self.brokers]
        return [*map(Path, usual + given)]

    @property
    def is_like_kafka(self) -> bool:
        """Whether the brokers have none of pabal's shortcuts."""
        return self.config.get("pabal.shortcuts.enable") == "false"

    @property
    def fault_file(self) -> Path:
        """The file through which ``pabal fault`` reaches the brokers."""
        return self.folder / "faults"

    @property
    def accepts_faults(self) -> bool:
        """Whether the brokers are started to accept faults."""
        return self.fault_file.exists()

    def accept_faults(self, wanted: bool) -> None:
        """Decide this for the next start, without earlier faults. No broker may be running."""
        self.fault_file.unlink(missing_ok=True)
        if wanted:
            make_state_directory(self.name)
            self.fault_file.touch(0o600)

    @property
    def bootstrap_servers(self) -> str:
        """The value for the clients' ``bootstrap.servers``."""
        return ",".join(broker.address for broker in self.brokers)

    @property
    def is_running(self) -> bool:
        """Whether all brokers run, and the registry if there is one."""
        return all(one.is_running for one in (*self.brokers, self.registry) if one)

    @property
    def has_majority(self) -> bool:
        """Whether enough brokers run to elect a controller."""
        return 2 * sum(broker.is_running for broker in self.brokers) > len(self.brokers)

    def broker(self, broker_id: int) -> BackgroundBroker:
        """The broker with this id."""
        if broker_id >= len(self.brokers):
            known = ", ".join(str(broker.id) for broker in self.brokers)
            raise PabalError(f"cluster {self.name} has no broker {broker_id}, only {known}")
        return self.brokers[broker_id]

    @cached_property
    def _keyring(self) -> Keyring | None:
        if (security := security_for(self.passwords, tls=self.tls)) is None:
            return None
        with user_errors():
            Keyring.check_arguments(security, self.config)
        keyring = Keyring(security, self.folder / "keys")
        keyring.passwords.update(self.passwords)
        return keyring

    def login(self, user: str | None) -> Login:
        """How an application connects; by default as the first user."""
        if user is not None and user not in self.passwords:
            raise PabalError(f"cluster {self.name} was not created with --user {user}")
        if self._keyring is None:
            return Login(self.bootstrap_servers)
        user = user or next(iter(self.passwords), None)
        return self._keyring.login(self.bootstrap_servers, user, self._keyring.security.protocol)

    def own_login(self, *brokers: BackgroundBroker) -> Login:
        """How the commands and the registry connect to these brokers, or to any."""
        ports = (one.internal_port or one.port for one in brokers or self.brokers)
        servers = ",".join(f"127.0.0.1:{port}" for port in ports)
        return self._keyring.own_login(servers) if self._keyring else Login(servers)

    def connect(self, *brokers: BackgroundBroker) -> Client:
        """A connection to these brokers, or to any, which no fault hits."""
        credentials = self._keyring.own_credentials if self._keyring else None
        client_id = operating_client_id(self.config)
        return Client(self.own_login(*brokers).servers, client_id, credentials=credentials)

    @classmethod
    def load(cls, name: str) -> BackgroundCluster:
        """The cluster called ``name``.

        Raises
        ------
        PabalError
            If there is none, or if its file cannot be read.
        """
        path = state_directory() / name / _FILE
        try:
            text = path.read_text(encoding="utf-8")
        except FileNotFoundError:
            known = clusters()
            others = f", only {', '.join(known)}" if known else ""
            raise PabalError(
                f"there is no cluster {name}{others}: create it with pabal cluster up {name}"
            ) from None
        try:
            document = json.loads(text)
            brokers = [BackgroundBroker(**broker) for broker in document.pop("brokers")]
            if registry := document.pop("registry", None):
                registry = BackgroundRegistry(**registry)
            return cls(brokers=brokers, registry=registry, **document)
        except (ValueError, TypeError, KeyError) as error:
            raise PabalError(
                f"{path} cannot be read ({error}): stop the cluster's pabal-server processes and "
                "remove the file"
            ) from error

    @classmethod
    def create(
        cls,
        name: str,
        brokers: int,
        port: int,
        data_dir: str | None,
        config: Mapping[str, str],
        *,
        tls: bool = False,
        passwords: Mapping[str, str] | None = None,
        like_kafka: bool | str = False,
    ) -> BackgroundCluster:
        """A new cluster, whose brokers are not started yet.

        Raises
        ------
        PabalError
            If a port is in use, or the name is invalid.
        """
        if not name or name.startswith((".", "-")) or not name.replace("-", "").isalnum():
            raise PabalError(
                f"invalid cluster name {name!r}: use letters, digits and hyphens, "
                "and begin with a letter or digit"
            )
        if brokers < 1:
            raise PabalError(f"a cluster needs at least one broker, got {brokers}")
        folder = Path(data_dir).absolute() if data_dir else state_directory() / name
        made = cls(
            name,
            ClusterDirectory(folder).cluster_id() or new_cluster_id(),
            {**default_properties(brokers, embedded=False, like_kafka=like_kafka), **config},
            tls=tls,
            passwords=dict(passwords or {}),
        )
        with contextlib.ExitStack() as held:  # Until all are chosen: no port is chosen twice.
            for index in range(brokers):
                made.brokers.append(
                    BackgroundBroker(
                        index,
                        _choose_port(held, port + index if port else 0),
                        _choose_port(held),
                        str(folder / f"broker-{index}"),
                        internal_port=_choose_port(held) if tls or passwords else 0,
                    )
                )
        return made

    def start(self, timeout: float, *brokers: BackgroundBroker) -> list[BackgroundBroker]:
        """Start these brokers or all, unless they run, and return them once they are ready.

        Without a majority they cannot become ready, and are returned at once.

        Raises
        ------
        PabalError, TimeoutError
            If one cannot start; those that were started are killed.
        """
        self._check_directory()
        self._check_data()
        make_state_directory(self.name)
        ClusterDirectory(self.data_dir).create()
        limits = self._limits()
        deadline = monotonic() + timeout
        begun = [broker for broker in brokers or self.brokers if not broker.is_running]
        running = len(begun) + sum(broker.is_running for broker in self.brokers)
        # After the first election, a broker with an empty folder may only join.
        states = (path / "__cluster_metadata-0/quorum-state" for path in self.log_directories())
        founds = not any(map(os.path.exists, states))
        processes = []
        try:
            for broker in begun:
                processes.append(self._begin(broker, limits.properties, founds=founds))
                self.save()  # Now, in case this command is killed.
            for broker, (process, reader) in zip(begun, processes, strict=True):
                if 2 * running > len(self.brokers):
                    self._await_ready(broker, process, reader, deadline)
            limits.save()
            for process, _ in processes:
                process.returncode = 0  # It outlives this command: no warning that it still runs.
        except BaseException:
            for process, _ in processes:
                process.kill()
                process.wait()
            raise
        finally:
            for _, reader in processes:
                os.close(reader)
        return begun

    def _check_directory(self) -> None:
        if "log.dirs" not in self.config:
            with user_errors():
                check_parent_of_logs(
                    self.data_dir,
                    "XDG_STATE_HOME" if self.data_dir == self.folder else "--data-dir",
                )

    def _check_data(self) -> None:
        """Refuse to found the cluster again, as on a disk that is not mounted."""
        directories = self.log_directories()
        if any(broker.pid for broker in self.brokers) and not any(map(cluster_id_in, directories)):
            raise PabalError(
                f"cluster {self.name} has run before, but {directories[0]} has none of its data: "
                "mount the disk or put the folder back; to start with an empty cluster, first run "
                f"pabal cluster down {self.name} --delete"
            )

    def _limits(self) -> Limits:
        defaults = keeping_properties(is_temporary=False, like_kafka=self.is_like_kafka)
        return Limits(self.data_dir, defaults, self.config)

    def _begin(
        self, broker: BackgroundBroker, config: Mapping[str, str], *, founds: bool
    ) -> tuple[subprocess.Popen[bytes], int]:
        listeners = f"PLAINTEXT://{broker.address}"
        if self._keyring is not None:
            listeners = f"CLIENT://{broker.address},INTERNAL://127.0.0.1:{broker.internal_port}"
            config = self._keyring.broker_properties(config)
        voters = ",".join(f"{one.id}@127.0.0.1:{one.controller_port}" for one in self.brokers)
        properties = {
            "process.roles": "broker,controller",
            "node.id": str(broker.id),
            "log.dirs": broker.directory,
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{broker.controller_port}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": voters,
            **config,
            **({} if broker.rack is None else {"broker.rack": broker.rack}),
        }
        path = self.folder / f"broker-{broker.id}.properties"
        write_private(path, properties_text(properties))  # It may have passwords.
        arguments = self._prepare_faults(broker) if self.accepts_faults else []
        with open(self.log(broker), "ab") as log:
            process, reader = start_server(
                str(path), log, self.cluster_id, arguments, founds=founds
            )
        broker.pid, broker.born = process.pid, start_time(process.pid)
        return process, reader

    def _prepare_faults(self, broker: BackgroundBroker) -> list[str]:
        """Enter a broker in the file of faults, and return the arguments of its server."""
        with self.fault_file.open("r+b") as opened:
            file = _core.FaultFile(opened.fileno(), str(self.fault_file))
            if hasattr(os, "posix_fallocate"):  # On a full disk, a hole would kill the brokers.
                os.posix_fallocate(opened.fileno(), 0, self.fault_file.stat().st_size)
        file.forget_connections(broker.id)
        for port in filter(None, (broker.port, broker.controller_port, broker.internal_port)):
            file.set_listener(port, broker.id)
        return [f"--faults={self.fault_file}"]

    def _await_ready(
        self,
        broker: BackgroundBroker,
        process: subprocess.Popen[bytes],
        reader: int,
        deadline: float,
    ) -> None:
        if not is_readable_by(deadline, reader):
            raise TimeoutError(
                f"broker {broker.id} was not ready in time: see its log {self.log(broker)}"
            )
        if not os.read(reader, 4096):
            process.wait()
            lines = self.log(broker).read_text(encoding="utf-8", errors="replace").splitlines()
            why = lines[-1].removeprefix("pabal-server: ") if lines else "no reason logged"
            raise PabalError(f"broker {broker.id} exited at start: {why}")

    def log(self, broker: BackgroundBroker) -> Path:
        """The file that a broker logs to."""
        return self.folder / f"broker-{broker.id}.log"

    def stop(self, timeout: float) -> list[BackgroundBroker]:
        """Shut down the running brokers, and return them once they have ended.

        Raises
        ------
        TimeoutError
            If one does not end in time.
        """
        if self.registry is not None:
            self.registry.stop(timeout)
        ending = [broker for broker in self.brokers if broker.is_running]
        for broker in ending:
            with contextlib.suppress(ProcessLookupError):
                os.kill(broker.pid, signal.SIGCONT)  # A stopped process ignores SIGTERM.
                os.kill(broker.pid, signal.SIGTERM)
        deadline = monotonic() + timeout
        if not is_true_by(deadline, lambda: not any(broker.is_running for broker in ending)):
            still = " ".join(str(broker.pid) for broker in ending if broker.is_running)
            raise TimeoutError(
                f"process {still} is still shutting down after {timeout:g} s: wait, or run "
                f"kill -9 {still}; the next start recovers the log"
            )
        return ending

    def delete(self) -> list[Path]:
        """Delete the cluster's data and files. Return the folders that another cluster keeps."""
        others = [self.load(name) for name in clusters() if name != self.name]
        shared = {one.resolve() for other in others for one in other.log_directories()}
        made = {Path(broker.directory) for broker in self.brokers}
        own, kept = [], []
        for one in sorted({*made, *self.log_directories(), *self.data_dir.glob("broker-*/")}):
            found = cluster_id_in(one) if one.is_dir() else None
            if one.resolve() in shared or found not in (None, self.cluster_id):
                kept.append(one)
            elif found or one in made:
                own.append(one)
        delete_log_directories(own)
        if not kept:
            remove(self.data_dir / name for name in _FILES_OF_DATA)
        remove([path for pattern in _FILES for path in self.folder.glob(pattern)])
        self.forget()
        with contextlib.suppress(OSError):  # Something else keeps its state there.
            self.folder.rmdir()
        return kept

    def forget(self) -> None:
        """Forget the cluster, but keep what its brokers wrote."""
        (self.folder / _FILE).unlink(missing_ok=True)

    def save(self) -> None:
        """Write ``cluster.json``."""
        make_state_directory(self.name)
        write_private(self.folder / _FILE, json.dumps(asdict(self), indent=2) + "\n")


def with_absolute_paths(config: Mapping[str, str]) -> dict[str, str]:
    """Broker properties whose folders a later command finds from any working directory.

    Examples
    --------
    >>> with_absolute_paths({"log.dirs": "/a, /b"})
    {'log.dirs': '/a,/b'}
    """
    return {
        name: ",".join(map(os.path.abspath, list_items(value)))
        if name in _DIRECTORY_SETTINGS
        else value
        for name, value in config.items()
    }


@contextlib.contextmanager
def locked() -> Iterator[None]:
    """A lock that lets only one command at a time start or stop clusters."""
    with open(make_state_directory() / ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _choose_port(held: contextlib.ExitStack, wanted: int = 0) -> int:
    """A port that is not in use, and stays reserved by ``held``: ``wanted``, or any for 0."""
    try:
        return held.enter_context(free_port(wanted))
    except OverflowError:
        raise PabalError(f"invalid port {wanted}: the highest is 65535") from None
    except OSError as error:
        raise PabalError(
            f"port {wanted} is taken ({error.strerror}): choose another one with --port, "
            "or any free one with --port 0"
        ) from error
