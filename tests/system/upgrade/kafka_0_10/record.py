"""Records what the reference release of Apache Kafka does with the logs of Kafka 0.10."""

from __future__ import annotations

from support.archives import unpack
from support.kafka import KafkaReference
from system.upgrade import legacy_logs
from system.upgrade.legacy_logs import FOLDER, OFFSETS, SETTINGS


def main() -> None:
    with KafkaReference().broker({name: str(value) for name, value in SETTINGS.items()}) as broker:
        servers = broker.bootstrap_servers
        legacy_logs.create_topics(servers, 1)
        broker.stop()
        old = unpack(FOLDER / "logs.tar.xz", broker.directory / "old")
        legacy_logs.plant(old, broker.log_dir)
        broker.start()
        (FOLDER / "offsets.txt").write_text("\n".join(legacy_logs.offset_lines(servers)) + "\n")
        lines = [
            line
            for topic in ("table", OFFSETS)
            for line in legacy_logs.compacted_lines(servers, broker.log_dir, topic)
        ]
        (FOLDER / "compacted.txt").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
