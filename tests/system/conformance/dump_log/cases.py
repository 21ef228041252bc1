"""The command lines on which kafka-dump-log is compared. Running this file records Kafka's output.

Usage: LC_ALL=C.UTF-8 PYTHONPATH=tests python tests/system/conformance/dump_log/cases.py
"""

from __future__ import annotations

import os
import struct
import tempfile
from pathlib import Path

from support.archives import unpack
from support.kafka import KafkaReference
from system.upgrade.legacy_logs import FOLDER

RECORDED = Path(__file__).with_name("recorded")
CLASSES = "org.apache.kafka.tools.api"

# Patterns of files, then options. Kafka reports the irregularities of several files in the order of
# a hash table, so no case has two files with the same kind.
CASES = {
    "batches": "new/orders-0/*.log,old/table-0/*.log,old/stamped-0/*.log",
    "deep": "new/orders-0/*.log,old/stamped-0/*.log,old/cleaned-0/*30.log --deep-iteration",
    "data": "new/orders-0/*.log,old/table-0/*0.log --print-data-log",
    "data_only": "new/orders-0/*.log,old/cleaned-0/*00.log --print-data-log --skip-record-metadata",
    "nothing_of_records": "new/numbers-0/*.log --deep-iteration --skip-record-metadata",
    "max_bytes": "new/orders-0/*.log,old/table-0/*00.log --max-bytes 400",
    "all_bytes": "torn/*.log --max-bytes=2147483647",
    "default_class": "new/orders-0/*.log --key-decoder-class --max-bytes 200",
    "number_classes": f"new/numbers-0/*.log --key-decoder-class {CLASSES}.IntegerDecoder "
    f"--value-decoder-class {CLASSES}.LongDecoder",
    "offsets": "*/__consumer_offsets-0/*.log --offsets-decoder",
    "transactions": "new/__transaction_state-0/*.log --transaction-log-decoder",
    "share_state": "new/__share_group_state-0/*.log --share-group-state-decoder",
    "metadata": "new/__cluster_metadata-0/*.log,new/**/*.checkpoint --cluster-metadata-decoder",
    "wrong_decoder": "new/orders-0/*.log --offsets-decoder --skip-record-metadata",
    "small_files": "new/orders-0/*index,new/orders-0/*.snapshot,new/numbers-0/*index",
    "old_indexes": "old/table-0/*30.*index,old/magic0-1/*35.*index",
    "unknown_files": "new/meta.properties,new/cleaner-offset-checkpoint",
    "wrong_indexes": "wrong/*index",
    "verify": "new/orders-0/*index,wrong/*index --verify-index-only",
    "sanity": "new/orders-0/*index,old/magic0-1/*index,wrong/*.index --index-sanity-check",
    "failed_sanity": "wrong/*.timeindex --index-sanity-check",
    "max_message_size": "new/orders-0/*.index --max-message-size 30",
    "torn": "torn/*.log,torn/*index",
    "wrong_checksum": "wrong/*.log --deep-iteration --max-bytes 100",
    "preallocated": "zeros/*.index,zeros/*.log",
}


def lay_out(directory: Path) -> None:
    """Writes the files of all cases: those of both releases of Kafka, and damaged copies."""
    unpack(Path(__file__).with_name("files.tar.xz"), directory / "new")
    unpack(FOLDER / "logs.tar.xz", directory / "old")
    stem = "0" * 20
    log = (directory / "old/magic1-0" / f"{stem}.log").read_bytes()[: 4 * 46]  # Four messages.
    made = {
        "torn": (log[:-7], b"", struct.pack(">qi", 5, 3) + bytes(24)),
        "wrong": (
            log.replace(b"value 1", b"VALUE 1"),
            struct.pack(">4i", 2, 46, 3, 92),
            struct.pack(">qiqiqi", 7, 1, 6, 2, 5, 9),
        ),
        "zeros": (log + bytes(100), bytes(24), b""),
    }
    for name, contents in made.items():
        (directory / name).mkdir()
        for suffix, content in zip(("log", "index", "timeindex"), contents, strict=True):
            (directory / name / f"{stem}.{suffix}").write_bytes(content)


def arguments_of(case: str) -> list[str]:
    """The arguments of a case, for files in the working directory."""
    patterns, *options = CASES[case].split()
    files = [str(file) for one in patterns.split(",") for file in sorted(Path().glob(one))]
    return ["--files", ",".join(files), *options]


def transcript(status: int, output: str, errors: str) -> str:
    """What is compared. The message of a failure is not: Kafka's is a stack trace."""
    errors = "" if status else errors.replace(os.getcwd(), "$PWD")
    return f"{output}\n--- exit status {status}, standard error:\n{errors}"


def main() -> None:
    kafka = KafkaReference()
    with tempfile.TemporaryDirectory() as directory:
        lay_out(Path(directory))
        os.chdir(directory)
        for case in CASES:
            run = kafka.tool("org.apache.kafka.tools.DumpLogSegments", *arguments_of(case))
            text = transcript(run.returncode, run.stdout, run.stderr)
            (RECORDED / f"{case}.txt").write_bytes(text.encode())


if __name__ == "__main__":
    main()
