"""`pabal-server` processes on this host, with the settings that the manual's examples give them."""

import re
import subprocess
import urllib.error
import urllib.request
from contextlib import ExitStack

from pabal._host.programs import FORMAT_AT_START
from pabal.cluster._process import ServerProcess
from support.kafka import free_ports

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
PATIENCE = 60.0


def launcher_of(program):
    """A launcher that runs this `pabal-server` instead of the installed one, its first argument."""
    if not program:
        return []
    program = str(program.resolve())
    # Releases up to 0.7.0 format without the second argument, and name it in their refusal.
    tried = subprocess.run([program, FORMAT_AT_START], capture_output=True, text=True, check=False)
    count = 2 if FORMAT_AT_START in tried.stderr else 1
    return ["sh", "-c", f'shift {count}; exec "$0" "$@"', program]


class Server:
    def __init__(self, properties, ports):
        self.properties = properties
        self.address = f"127.0.0.1:{ports[0]}"
        self._metrics_port = ports[2]
        self.program = None  # By default, the installed one.
        self.cluster_id = CLUSTER_ID
        self.process = None

    def begin(self):
        """Start the process without waiting for it."""
        launcher = launcher_of(self.program)
        self.process = ServerProcess(self.properties, self.cluster_id, (), launcher)

    def stop(self):
        self.process.stop(PATIENCE)

    def kill(self):
        if self.process:
            self.process.kill()

    def get(self, path):
        """The status and text of a page; status 0 while nothing listens."""
        url = f"http://127.0.0.1:{self._metrics_port}{path}"
        try:
            with urllib.request.urlopen(url, timeout=PATIENCE) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def metric(self, name):
        return int(re.search(rf"^{name}\S* (\d+)", self.get("/metrics")[1], re.MULTILINE)[1])


class Servers(ExitStack):
    """Makes servers, and kills them at its end."""

    def __init__(self, directory):
        super().__init__()
        self._directory = directory

    def cluster(self, *roles, settings=None):
        """A server for each entry of `roles`, none of them started."""
        free = free_ports(3 * len(roles))
        ports = [free[3 * node : 3 * node + 3] for node in range(len(roles))]
        voters = [
            f"{node}@127.0.0.1:{ports[node][1]}"
            for node, role in enumerate(roles)
            if "controller" in role
        ]
        servers = []
        for node, role in enumerate(roles):
            listeners = {
                "broker": f"PLAINTEXT://127.0.0.1:{ports[node][0]}",
                "controller": f"CONTROLLER://127.0.0.1:{ports[node][1]}",
            }
            properties = {
                "process.roles": role,
                "node.id": str(node),
                "listeners": ",".join(listeners[each] for each in role.split(",")),
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(voters),
                "log.dirs": str(self._directory / str(node)),
                "pabal.metrics.listener": f"127.0.0.1:{ports[node][2]}",
                "pabal.shards": "1",
                **(settings or {}),
            }
            servers.append(Server(properties, ports[node]))
            self.callback(servers[-1].kill)
        return servers


def start(*servers):
    for server in servers:
        server.begin()
    for server in servers:
        server.process.wait(PATIENCE)
