"""Stores Kafka's responses to the scripts that need a secured broker, and its metadata files before
and after them. Needs Java; run ``python -m system.conformance.record_security`` in ``tests/``.
"""

from __future__ import annotations

import shutil
from pathlib import Path

from support.kafka import QUICK_START, KafkaNode, KafkaReference, free_ports
from support.propagation import await_applied
from support.wire import Plain, Wire
from system.conformance.answers import as_json, keep, normal
from system.conformance.scripts.security import (
    FOUNDER,
    SECURED_SCRIPTS,
    Clients,
    secured,
    security_state,
)

DIRECTORIES = Path(__file__).parent / "kafka_directories"
METADATA_FILES = ("meta.properties", "bootstrap.checkpoint", "__*/*.checkpoint", "__*/*.log")


class PatientWire(Wire):
    """Waits until Kafka's broker has applied a change, which it does after the response."""

    def __init__(self, port: int, admin: Wire) -> None:
        super().__init__(port)
        self._admin = admin

    def ask(self, api: str, version: int, **fields: Plain) -> Plain:
        answer = super().ask(api, version, **fields)
        if not api.startswith(("describe", "sasl", "metadata")):
            await_applied(self._admin)
        return answer


class RecordedNode(KafkaNode):
    def start(self) -> None:
        self.keep_files("formatted")
        super().start()

    def keep_files(self, name: str) -> None:
        shutil.rmtree(DIRECTORIES / name, ignore_errors=True)
        for pattern in METADATA_FILES:
            for path in self.log_dir.glob(pattern):
                target = DIRECTORIES / name / path.relative_to(self.log_dir)
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, target)


def main() -> None:
    plain, sasl, controller = free_ports(3)
    settings = secured(plain, sasl, controller) | {
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
        "metadata.max.idle.interval.ms": "0",
    }
    with RecordedNode(KafkaReference(QUICK_START), settings, "--standalone", *FOUNDER) as node:
        node.wait(plain)
        for function in [*SECURED_SCRIPTS, security_state]:
            with (
                Wire(plain) as admin,
                Clients(plain, sasl, lambda port: PatientWire(port, admin)) as clients,
            ):
                keep(function, as_json(normal(dict(function(clients)), {})))
        node.stop()
        node.keep_files("used")


if __name__ == "__main__":
    main()
