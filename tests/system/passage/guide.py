"""Follows docs/guides/migrating.md with its own commands. Only systemd is a stand-in."""

import json
import os
import re
import subprocess
import sysconfig

from support.manual import blocks, read_page
from system.passage.nodes import PATIENCE

CHECK, DRY_RUN, THERE, BACK = blocks(read_page("guides/migrating"), "sh")


class Operator:
    def __init__(self, cluster):
        self._cluster = cluster
        login = cluster.logins.for_pabal("admin")
        self._variables = {
            **os.environ,
            **{f"PABAL_{name.upper()}": value for name, value in login.items()},
            "PABAL_BOOTSTRAP_SERVER": cluster.bootstrap_servers,
            "PATH": f"{sysconfig.get_path('scripts')}{os.pathsep}{os.environ['PATH']}",
        }

    def check(self):
        print(self._run(CHECK))

    def dry_run(self, node):
        command = DRY_RUN.removeprefix("sudo -u kafka ").replace("/opt/pabal/bin/", "")
        said = self._run(command.replace("/etc/kafka/server.properties", str(node.file)))
        assert all(address in said for address in node.addresses.values())

    def next_node(self, program):
        """Returns the first node in the check's order that does not run this program, or None."""
        nodes = self._cluster.nodes
        report = json.loads(self._run(f"{CHECK.strip()} --json"))
        assert set(report["pabal"]) == {n for n in nodes if nodes[n].program == "pabal"}
        return next((nodes[n] for n in report["order"] if nodes[n].program != program), None)

    def replace(self, node, program, while_stopped=None):
        for line in (THERE if program == "pabal" else BACK).splitlines():
            if line == f"systemctl disable --now {node.program}":
                node.stop()
                if while_stopped:
                    while_stopped()
            elif line == f"systemctl enable --now {program}":
                node.start(program)
            else:
                assert re.match("(until )?pabal ", line), line
                self._run(line)

    def _run(self, command):
        done = subprocess.run(
            ["timeout", str(PATIENCE), "sh", "-ec", command],
            env=self._variables,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{command}\n{done.stdout[-2000:]}{done.stderr[-2000:]}"
        return done.stdout
