"""pabal does not take for damage or litter what Kafka or an operator has left in a directory."""

import pytest

from support.clients_world import eventually
from support.wire_requests import create
from system.conformance.handover.directories import (
    HOUSEKEEPING,
    NO_HOUSEKEEPING,
    PATIENCE,
    append_to_file,
    await_housekeeping,
    connect,
    read,
    write_history,
)

pytestmark = pytest.mark.reference


@pytest.fixture
def broker(kafka):
    with kafka.broker(NO_HOUSEKEEPING) as started:
        yield started


@pytest.mark.parametrize("crashes", [True, pytest.param(False, marks=pytest.mark.exhaustive)])
def test_a_copy_of_a_formerly_compacted_log_keeps_its_records(broker, crashes):
    with connect(broker) as wire:
        create(wire, "orders")
    broker.stop()
    checkpoint = broker.log_dir / "recovery-point-offset-checkpoint"
    before_the_records = checkpoint.read_bytes()
    append_to_file(broker.log_dir / "orders-0", [(b"key", b"value")] * 5, gap=3)
    (broker.log_dir / ".kafka_cleanshutdown").unlink()
    broker.start()
    with connect(broker) as wire:
        write_history(wire, ["orders"], ages=[0])
        expected = read(wire, "orders")
    assert len(expected) == 8
    broker.stop()
    if crashes:
        (broker.log_dir / ".kafka_cleanshutdown").unlink()
        checkpoint.write_bytes(before_the_records)

    def is_in_kafkas_checkpoints():
        return any("orders" in file.read_text() for file in broker.log_dir.glob("*-checkpoint"))

    for _ in range(2):
        with broker.replaced_by_pabal() as server, connect(broker) as wire:
            assert read(wire, "orders") == expected
            eventually(lambda: not is_in_kafkas_checkpoints(), "they are not imported", PATIENCE)
            server.kill()
        (broker.log_dir / "pabal-boot").unlink(missing_ok=True)  # As after a reboot.

    if crashes:  # The scan has listed the gaps, so a batch that moves into one is noticed.
        (segment,) = broker.log_dir.glob("orders-0/*.log")
        segment.write_bytes((2).to_bytes(8, "big") + segment.read_bytes()[8:])
        wanted = [{"topic": "orders", "partitions": [{"partition_max_bytes": 1 << 20}]}]
        with broker.replaced_by_pabal(), connect(broker) as wire:
            response = wire.ask("fetch", 6, replica_id=-1, topics=wanted)
        assert not response["responses"][0]["partitions"][0]["records"]


def test_only_the_folders_of_deleted_partitions_are_removed(broker):
    broker.stop()
    unique = "0123456789abcdef" * 2
    kept = ["do-not-delete", "orders-0.before-delete", f"orders-0.{unique}-stray", "backup-2024"]
    deleted = f"payments-0.{unique}-delete"
    for name in [*kept, deleted]:
        (broker.log_dir / name).mkdir()
        (broker.log_dir / name / "content").write_text(name)
    with broker.replaced_by_pabal(HOUSEKEEPING), connect(broker) as wire:
        eventually(lambda: not (broker.log_dir / deleted).exists(), "it stays", PATIENCE)
        await_housekeeping(wire)
    assert {file.read_text() for file in broker.log_dir.glob("*/content")} == set(kept)


@pytest.mark.exhaustive
def test_the_largest_jitter_does_not_close_a_segment_for_each_batch(broker):
    with connect(broker) as wire:
        create(wire, "orders", **{"segment.jitter.ms": str(2**63 - 1)})
    with broker.replaced_by_pabal(), connect(broker) as wire:
        write_history(wire, ["orders"], ages=[0] * 5)
    assert len(list(broker.log_dir.glob("orders-0/*.log"))) == 1
