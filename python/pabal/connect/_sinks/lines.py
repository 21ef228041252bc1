"""Appends the values of records to one file, like Kafka's FileStreamSink."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from pathlib import Path
from typing import ClassVar

from pabal._host.durability import make_folder, sync_file, sync_folder
from pabal._protocol.records import Record
from pabal.connect._api import Sink
from pabal.connect._config.kafka_config import KafkaConnectConfig
from pabal._rows.connect_json import has_schema
from pabal._rows.json_values import from_json, to_text


@dataclass
class LinesSink(Sink):
    """Appends each value to a file as a line, at least once. A tombstone is the line ``null``.

    Parameters
    ----------
    path : str or Path, optional
        The file; by default standard output.
    unwrap : bool
        Whether only the payload of JsonConverter's envelope is written.

    Examples
    --------
    >>> LinesSink("orders.txt").check()
    ['would append lines to orders.txt']
    """

    path: str | Path | None = None
    _: KW_ONLY
    unwrap: bool = False

    max_tasks: ClassVar[int | None] = 1

    @classmethod
    def from_kafka_connect(cls, config: KafkaConnectConfig) -> dict[str, object]:
        is_json = config.values.get("value.converter", "JsonConverter").endswith("JsonConverter")
        unwrap = is_json and config.take_flag("value.converter.schemas.enable", True)
        return {"path": config.take("file") or None, "unwrap": unwrap}

    def is_local(self) -> bool:
        return self.path is not None

    def check(self) -> list[str]:
        return [f"would append lines to {self.path or 'standard output'}"]

    def write(self, records: Sequence[Record]) -> None:
        text = b"".join(self._line(record.value) + b"\n" for record in records)
        if self.path is None:
            print(text.decode(errors="backslashreplace"), end="", flush=True)
        else:
            _append(Path(self.path).absolute(), text)

    def _line(self, value: bytes | None) -> bytes:
        if self.unwrap and value:
            with suppress(ValueError):
                document = from_json(value, "the value")
                if has_schema(document):
                    return to_text(document["payload"]).encode()
        return b"null" if value is None else value


def _append(path: Path, text: bytes) -> None:
    if path.exists() and not path.is_file():  # A pipe or a terminal.
        path.write_bytes(text)
        return
    make_folder(path.parent)
    with path.open("a+b", buffering=0) as file:
        size = file.tell()
        is_torn = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"  # By a crash.
        rest = memoryview(b"\n" + text if is_torn else text)
        try:
            while rest:
                rest = rest[file.write(rest) :]
            sync_file(file.fileno())
        except OSError as error:
            file.truncate(size)  # Otherwise each attempt on a full disk would repeat some lines.
            raise OSError(error.errno, error.strerror, str(path)) from None
    if size == 0:
        sync_folder(path.parent)
