"""The log of MySQL itself, whose GTIDs, events and JSON differ from MariaDB's.

mysql_binlog.hex has an event on each line. MySQL 9.6 sent them after a database and a table were
created, and a row was inserted, updated and deleted.
"""

from __future__ import annotations

import struct
from compression import zstd
from pathlib import Path
from uuid import UUID

from pabal.connect._sources.mysql import binlog, transactions
from pabal.connect._sources.mysql.gtids import MysqlPosition
from pabal.connect._sources.mysql.table_map import Dialect, TableMap, table_name
from pabal.connect._sources.mysql.values import Reader
from pabal.connect._sources.rows import Table, Transaction

EVENTS = list(map(bytes.fromhex, Path(__file__).with_name("mysql_binlog.hex").read_text().split()))
SERVER, OTHER = "1fb216c7-0049-11f2-895c-02fc00000001", "00000000-0000-0000-0000-00000000000a"
# As SELECT returned them.
INSERTED = ["1", '{"a": [true, null, -7, 70000, 1.5, "é"], "bb": {}}']
UPDATED = ["1", '[0.50, "2026-01-31", "-01:00:00.000000", "base64:type15:/w=="]']


def test_transactions_and_rows() -> None:
    seen: list[object] = []
    for event in binlog.parse(EVENTS):
        match event:
            case Transaction(gtid):
                seen.append(int(gtid.removeprefix(f"{SERVER}:")))
            case binlog.Rows(data):
                reader = Reader(data)
                current = Table(*table_name(reader), (), ())
                table_map = TableMap(reader, current, Dialect({}, False, (9, 6, 0)))
                assert (str(table_map.table), table_map.table.key) == ("shop.t", ("id",))
                seen += event.changes(table_map)
            case binlog.End():
                seen.append("commit")
    assert seen == [
        *(1, "commit", 2, "commit"),
        *(3, (None, INSERTED), "commit"),
        *(4, (INSERTED, UPDATED), "commit"),
        *(5, (UPDATED, None), "commit"),
    ]


def test_a_transaction_without_its_commit_is_dropped() -> None:
    events = transactions.committed(binlog.parse(EVENTS[:-1] + EVENTS))
    assert sum(isinstance(event, binlog.Rows) for event in events) == 2 + 3


def test_a_compressed_transaction_has_the_same_events() -> None:
    def resized(event: bytes) -> bytes:
        return event[:9] + struct.pack("<I", len(event)) + event[13:]

    # The last four events are those of a transaction. Within a payload, they have no checksums.
    payload = zstd.compress(b"".join(resized(event[:-4]) for event in EVENTS[-4:]))
    header = struct.pack("<IBIII2x", 0, 40, 1, 0, 0)
    compressed = resized(header + b"\0" + payload + bytes(4))
    assert list(binlog.parse([*EVENTS[:-4], compressed])) == list(binlog.parse(EVENTS))


def test_an_incident_is_a_gap() -> None:
    incident = EVENTS[-1][:4] + bytes([26]) + EVENTS[-1][5:]
    assert [type(event) for event in binlog.parse([incident])] == [binlog.Gap]


def test_a_set_of_gtids_keeps_its_gaps_and_its_servers() -> None:
    position = MysqlPosition(f"{SERVER.upper()}:7:1-5")
    assert position.encoded() == struct.pack("<Q16s5Q", 1, UUID(SERVER).bytes, 2, 1, 6, 7, 8)
    assert not position.includes(f"{OTHER}:1")
    position.add(f"{OTHER}:1")
    assert position.includes(f"{OTHER}:1,\n{SERVER}:2-5")
    assert not position.includes(f"{SERVER}:6")


def test_gtids_may_have_tags() -> None:
    position = MysqlPosition(f"{SERVER}:1-2:a:1:b_1:4-5,{OTHER}:a:1")
    assert str(position) == f"{SERVER}:1-2,{SERVER}:a:1-1,{SERVER}:b_1:4-5,{OTHER}:a:1-1"
    assert position.includes(f"{SERVER}:b_1:5")
    assert not position.includes(f"{SERVER}:a:2")
