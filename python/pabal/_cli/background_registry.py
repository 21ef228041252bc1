"""The schema registry of a background cluster: a process that runs ``pabal registry``."""

import json
import os
import secrets
import signal
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from pabal._base.real_time import is_readable_by, is_true_by, monotonic
from pabal._host.private import write_private
from pabal._host.watchdog import start_time
from pabal.errors import PabalError
lazy from pabal.cluster._client_settings import Login, java_properties_text, settings_for

__all__ = ["BackgroundRegistry"]

_USER = "pabal"


@dataclass
class BackgroundRegistry:
    """Its port on 127.0.0.1, its last process, the start time of that, and its password, if any."""

    port: int
    pid: int = 0
    born: str = ""
    password: str = field(default="", repr=False)

    @property
    def url(self) -> str:
        """Its address, which may be shown."""
        return f"http://127.0.0.1:{self.port}"

    @property
    def url_with_login(self) -> str:
        """The address for clients."""
        return self.url.replace("://", f"://{_USER}:{self.password}@" if self.password else "://")

    @property
    def is_running(self) -> bool:
        """Whether its process is alive."""
        return bool(self.born) and start_time(self.pid) == self.born

    def start(self, folder: Path, login: Login, timeout: float, *, has_users: bool) -> None:
        """Start it with its files in ``folder``, and return once it serves.

        It asks for a password if the cluster does.
        """
        settings, log = folder / "registry.properties", folder / "registry.log"
        protection = {"http.open": "true"}
        if has_users:
            self.password = self.password or secrets.token_hex(16)
            protection = {"http.username": _USER, "http.password": self.password}
        write_private(settings, java_properties_text(settings_for("java", login) | protection))
        options = ["--json", f"--port={self.port}", f"--command-config={settings.name}"]
        with log.open("ab") as errors:
            process = subprocess.Popen(
                [sys.executable, "-m", "pabal", "registry", *options],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                cwd=folder,
                start_new_session=True,
            )
        assert process.stdout is not None
        try:
            if not is_readable_by(monotonic() + timeout, process.stdout.fileno()):
                raise TimeoutError(f"the registry was not ready in time: see its log {log}")
            if not (line := process.stdout.readline()):
                lines = log.read_text(encoding="utf-8", errors="replace").splitlines()
                why = lines[-1].removeprefix("pabal: ") if lines else "no reason logged"
                raise PabalError(f"the registry exited at start: {why}")
        except BaseException:
            process.kill()
            process.wait()
            raise
        finally:
            process.stdout.close()
        self.port = int(json.loads(line)["url"].rpartition(":")[2])
        self.pid, self.born = process.pid, start_time(process.pid)
        process.returncode = 0  # It outlives this command: no warning that it still runs.

    def stop(self, timeout: float) -> None:
        """Kill it, which also works while the brokers are down. Its schemas are in the cluster."""
        if self.is_running:
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGKILL)
        if not is_true_by(monotonic() + timeout, lambda: not self.is_running):
            raise TimeoutError(f"the registry, process {self.pid}, has not ended in {timeout:g} s")
