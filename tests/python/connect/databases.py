"""Database servers for tests and benchmarks, each on a free port of 127.0.0.1.

PABAL_POSTGRES_BIN, PABAL_MARIADB_BIN and PABAL_MYSQL_BIN name folders with their programs. Without
the first two, the installed programs are used. With the last, MySQL takes the place of MariaDB.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import pwd
import shutil
import signal
import socket
import subprocess
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any, Self

import psutil
import psycopg
import pymysql

from pabal._base import real_time
from pabal._host import watchdog

PASSWORD = "open-sesame"
START_TIMEOUT = 120  # Seconds.


class DatabaseMissing(Exception):
    """The server's programs are not installed."""


def program(name: str, package: str, variable: str) -> str:
    """Returns a program from the folder that an environment variable names, or an installed one."""
    if folder := os.environ.get(variable):
        found = shutil.which(name, path=folder)
        assert found, f"{name} is not in {folder}, which {variable} names"
        return found
    folders = [*sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True), "/usr/sbin"]
    path = os.pathsep.join([os.environ.get("PATH", ""), *map(str, folders)])
    if found := shutil.which(name, path=path):
        return found
    raise DatabaseMissing(f"{name} was not found; install the package {package}")


class Server(ABC):
    """A database server with a temporary directory. It runs within a ``with`` block."""

    stop_signal: signal.Signals
    package: str
    variable: str  # Of the environment. It names the folder of the programs.

    def __init__(self, **settings: object) -> None:
        self.settings = settings
        self.directory = watchdog.make_directory()
        self.data = self.directory / "data"
        self.process: subprocess.Popen[bytes] | None = None
        # Never listens, but keeps other tests from getting the port while the server is down.
        self._reservation = socket.socket()
        self._reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reservation.bind(("127.0.0.1", 0))
        self.port: int = self._reservation.getsockname()[1]
        self._numbers = itertools.count(1)
        self._account: dict[str, Any] = {}
        if os.geteuid() == 0:  # Both servers refuse to run as root.
            nobody = pwd.getpwnam("nobody")
            self._account = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            os.chown(self.directory, nobody.pw_uid, nobody.pw_gid)

    def __enter__(self) -> Self:
        try:
            if not self.data.exists():
                self.initialize()
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        self._reservation.close()
        watchdog.remove_directory(self.directory)

    @abstractmethod
    def initialize(self) -> None:
        """Creates the data directory."""

    @abstractmethod
    def command(self) -> list[str]:
        """Returns the server's command line."""

    @abstractmethod
    def dsn(self, database: str) -> str:
        """Returns the URL of a database, with the administrator's name and password."""

    @abstractmethod
    def connect(self, database: str = ...) -> Any:
        """Returns a connection that commits each statement."""

    def program(self, name: str) -> str:
        """Returns the path of one of the server's programs."""
        return program(name, self.package, self.variable)

    def create_database(self) -> str:
        """Creates an empty database, and returns its name."""
        name = f"test{next(self._numbers)}"
        with self.connect() as connection:
            connection.cursor().execute(f"create database {name}{self._creation(connection)}")
        return name

    def _creation(self, connection: Any) -> str:
        """Returns the options of a new database."""
        return ""

    def run(self, *command: str | Path) -> None:
        """Runs a program as the owner of the server's files."""
        done = subprocess.run(
            command,
            cwd=self.directory,
            capture_output=True,
            text=True,
            check=False,
            **self._account,
        )
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self) -> None:
        """Starts the server, on the same port as before, and waits until it accepts connections."""
        log = self.directory / "log"
        with log.open("ab") as output:
            process = self.process = subprocess.Popen(
                self.command(), cwd=self.directory, stdout=output, stderr=output, **self._account
            )
        watchdog.watch_process(process.pid)

        def is_ready() -> bool:
            assert process.poll() is None, log.read_text()
            try:
                self.connect().close()
            except (psycopg.OperationalError, pymysql.OperationalError):
                return False
            return True

        deadline = real_time.monotonic() + START_TIMEOUT
        assert real_time.is_true_by(deadline, is_ready), log.read_text()

    def stop(self) -> None:
        """Ends the server without waiting for its clients."""
        if self.process is not None:
            self.process.send_signal(self.stop_signal)
            self.process.wait()
            self.process = None

    def copy(self, **settings: object) -> Self:
        """Returns another server with a backup of this one's files. This one is restarted."""
        other = type(self)(**self.settings | settings)
        self.stop()
        self.run("cp", "-a", f"{self.directory}/.", other.directory)
        self.start()
        return other

    def kill(self) -> None:
        """Sends SIGKILL to all processes of the server."""
        assert self.process is not None
        self.process.send_signal(signal.SIGSTOP)  # So that it starts no further children.
        children = psutil.Process(self.process.pid).children()
        for child in children:
            with contextlib.suppress(psutil.NoSuchProcess):
                child.kill()
        self.process.kill()
        self.process.wait()
        self.process = None
        assert real_time.is_true_by(
            real_time.monotonic() + START_TIMEOUT,
            lambda: not any(watchdog.start_time(child.pid) for child in children),
        )


class Postgres(Server):
    """PostgreSQL with logical replication. Keyword arguments are settings of the server."""

    stop_signal = signal.SIGQUIT
    package, variable = "postgresql", "PABAL_POSTGRES_BIN"

    def initialize(self) -> None:
        password = self.directory / "password"
        password.write_text(PASSWORD)
        password.chmod(0o644)
        options = [
            "--username=postgres",
            "--auth=md5",
            "--encoding=UTF8",
            "--locale=C",
            "--no-sync",
        ]
        self.run(self.program("initdb"), *options, f"--pwfile={password}", self.data)

    def command(self) -> list[str]:
        settings = {
            "listen_addresses": "127.0.0.1",
            "port": self.port,
            "unix_socket_directories": "",
            "wal_level": "logical",
            "max_replication_slots": 200,
            "fsync": "off",  # Tests kill processes, not the machine.
            "dynamic_shared_memory_type": "mmap",  # Leaves nothing in /dev/shm after a kill.
            **self.settings,
        }
        options = [f"--{name}={value}" for name, value in settings.items()]
        return [self.program("postgres"), "-D", str(self.data), *options]

    def dsn(self, database: str) -> str:
        return f"postgresql://postgres:{PASSWORD}@127.0.0.1:{self.port}/{database}"

    def connect(self, database: str = "postgres") -> psycopg.Connection[Any]:
        # A prepared query fails after DDL has changed its types.
        return psycopg.connect(self.dsn(database), autocommit=True, prepare_threshold=None)

    def _creation(self, connection: psycopg.Connection[Any]) -> str:
        # Later versions would copy the template through the log, which each source has to read.
        return " strategy file_copy" if connection.info.server_version >= 15_0000 else ""

    def drop_created_databases(self) -> None:
        """Drops the results of `create_database`, except those whose slot is still being read."""
        with self.connect() as connection:
            query = "select datname from pg_database where datname ~ '^test[0-9]+$'"
            for (name,) in connection.execute(query).fetchall():
                with contextlib.suppress(psycopg.errors.ObjectInUse):
                    connection.execute(f"drop database {name} with (force)")

    def standby(self) -> Postgres:
        """Returns another server that replicates this one."""
        other = Postgres(**self.settings)
        options = ["--write-recovery-conf", "--checkpoint=fast", "--no-sync", "--no-manifest"]
        backup = self.program("pg_basebackup")
        self.run(backup, *options, "--dbname", self.dsn("postgres"), "--pgdata", other.data)
        return other


class Mariadb(Server):
    """MariaDB with a binary log of rows. Keyword arguments are settings of the server."""

    stop_signal = signal.SIGKILL
    package, variable = "mariadb-server", "PABAL_MARIADB_BIN"
    daemon = "mariadbd"

    def _storage_options(self) -> list[str]:
        return [
            "--no-defaults",
            f"--datadir={self.data}",
            f"--tmpdir={self.directory}",
            "--innodb-log-file-size=8M",
            "--innodb-flush-log-at-trx-commit=2",
            "--debug-no-sync",
        ]

    def _write_users(self) -> None:
        script = self.directory / "users.sql"
        script.write_text(
            "set sql_log_bin = 0;\n"
            f"create user if not exists admin@'127.0.0.1' identified by '{PASSWORD}';\n"
            "grant all on *.* to admin@'127.0.0.1' with grant option;\n"
        )
        script.chmod(0o644)

    def initialize(self) -> None:
        self._write_users()
        install = self.program("mariadb-install-db")
        self.run(install, *self._storage_options(), "--skip-test-db", "--skip-name-resolve")

    def command(self) -> list[str]:
        settings = {
            "bind_address": "127.0.0.1",
            "port": self.port,
            "socket": self.directory / "socket",
            "pid_file": self.directory / "pid",
            "init_file": self.directory / "users.sql",
            "skip_name_resolve": "on",
            "character_set_server": "utf8mb4",
            "server_id": 1,
            "log_bin": "binlog",
            "binlog_format": "ROW",
            "binlog_row_metadata": "FULL",
            **self.settings,
        }
        options = [f"--{name}={value}" for name, value in settings.items()]
        return [self.program(self.daemon), *self._storage_options(), *options]

    def dsn(self, database: str) -> str:
        return f"mysql://admin:{PASSWORD}@127.0.0.1:{self.port}/{database}"

    def connect(self, database: str = "mysql") -> pymysql.Connection[Any]:
        return pymysql.connect(
            host="127.0.0.1",
            port=self.port,
            user="admin",
            password=PASSWORD,
            database=database,
            autocommit=True,
            ssl_disabled=True,  # Otherwise PyMySQL loads all of the system's certificates.
        )


class Mysql(Mariadb):
    """Oracle's MySQL with a binary log of rows. Keyword arguments are settings of the server."""

    package, variable = "mysql-server", "PABAL_MYSQL_BIN"
    daemon = "mysqld"

    def __init__(self, **settings: object) -> None:
        super().__init__(**{"gtid_mode": "on", "enforce_gtid_consistency": "on", **settings})

    def _storage_options(self) -> list[str]:
        return [
            "--no-defaults",
            f"--datadir={self.data}",
            f"--tmpdir={self.directory}",
            "--loose-innodb-redo-log-capacity=64M",
            "--innodb-flush-log-at-trx-commit=2",
            "--innodb-flush-method=nosync",
            "--innodb-doublewrite=off",
            "--sync-binlog=0",
            "--loose-mysqlx=off",
        ]

    def initialize(self) -> None:
        self._write_users()
        self.run(self.program(self.daemon), *self._storage_options(), "--initialize-insecure")

    def copy(self, **settings: object) -> Self:
        other = super().copy(**settings)
        (other.data / "auto.cnf").unlink()  # It holds the server's UUID.
        return other


def mariadb_or_mysql() -> type[Mariadb]:
    """Returns the kind of server that the tests of MariaDB run on."""
    return Mysql if os.environ.get(Mysql.variable) else Mariadb
