"""What is particular to `MysqlSource`: types, settings of the log, replicas and backups."""

from __future__ import annotations

import json
import re
import ssl
from collections.abc import Iterator
from typing import Any
from unittest.mock import Mock

import pytest

from pabal.connect import ConfigError, MysqlSource
from pabal.connect._drivers.mysql import connect, parse_dsn
from pabal.connect._sources.mysql import transactions
from python.connect.databases import PASSWORD, Mariadb, Mysql
from python.connect.reading import Reader, summary

ORDERS = "create table orders (id int primary key, item longtext)"
UUID = "123e4567-e89b-12d3-a456-426655440000"
# The type in the database, a value in SQL, the type in the header, and the value in JSON.
VALUES = [
    ("year", "0", "int16", 0),
    ("tinyint", "-128", "int16", -128),
    ("bit(1)", "1", "boolean", True),
    ("mediumint unsigned", "16777215", "int32", 2**24 - 1),
    ("int(5) zerofill", "7", "int64", 7),
    ("bigint", "-1", "int64", -1),
    ("bigint unsigned", "18446744073709551615", "decimal(20,0)", str(2**64 - 1)),
    ("float", "1.2345678", "float32", 1.2345678),
    ("double", "1e300", "float64", 1e300),
    ("decimal(30,11)", "-1000000000.05", "decimal(30,11)", "-1000000000.05000000000"),
    ("decimal(2,2)", "0.5", "decimal(2,2)", "0.50"),
    ("bit(10)", "513", "bytes", "AgE="),
    ("date", "'2026-01-31'", "date", "2026-01-31"),
    ("date", "'0000-00-00'", "date", None),
    ("date", "'1975-00-00'", "date", "1975-00-00"),
    ("datetime(2)", "0", "timestamp", None),
    ("datetime", "'1975-03-00 12:00:00'", "timestamp", "1975-03-00T12:00:00"),
    ("time(3)", "'-838:00:01.25'", "time", "-838:00:01.250"),
    ("time(6)", "'-00:00:00.000001'", "time", "-00:00:00.000001"),
    ("datetime(1)", "'9999-12-31 23:59:59.9'", "timestamp", "9999-12-31T23:59:59.9"),
    ("timestamp(4) null", "'2026-01-31 12:30:00.5'", "timestamptz", "2026-01-31T03:30:00.5000Z"),
    ("timestamp null", "0", "timestamptz", None),
    ("point", "point(0, 0)", "bytes", "AAAAAAEBAAAAAAAAAAAAAAAAAAAAAAAAAA=="),
    ("char(100)", "'🍵 '", "text", "🍵"),
    ("varchar(9) charset latin1", "'€é'", "text", "€é"),
    ("text charset eucjpms", "'①髙ｱ№a'", "text", "①髙ｱ№a"),
    ("text charset sjis", "'表ｱ―a'", "text", "表ｱ―a"),
    ("text charset hebrew", "'א‾'", "text", "א‾"),
    ("text charset swe7", "'Åa'", "text", "Åa"),
    ("text charset euckr", "'주문'", "text", "주문"),
    ("varchar(300) collate utf8mb4_bin", "''", "text", ""),
    ("binary(3)", "x'ff'", "bytes", "/wAA"),
    ("mediumblob", "x'00ff'", "bytes", "AP8="),
    ("enum('a', 'é') charset latin1", "'é'", "text", "é"),
    ("set('z', 'b', 'a')", "'a,z'", "text", "z,a"),
    ("set('a')", "''", "text", ""),
    ("int as (1 + 1) virtual", "default", "int32", 2),
    ("text charset utf16", "'🍵é'", "text", "🍵é"),
]
OF_MARIADB = [
    ("text compressed", "repeat('é', 300)", "text", "é" * 300),
    ("varchar(255) compressed charset latin1", "repeat('é', 255)", "text", "é" * 255),
    ("blob compressed", "x'00ff'", "bytes", "AP8="),
    ("inet6", "'2001:db8::'", "text", "2001:db8::"),
    ("uuid", f"'{UUID}'", "uuid", UUID),
]
OF_MYSQL_9 = [("vector(1)", "to_vector('[1]')", "bytes", "AACAPw==")]


@pytest.fixture
def database(mariadb: Mariadb) -> Iterator[Any]:
    with mariadb.connect(mariadb.create_database()) as connection:
        connection.query(ORDERS)
        yield connection


@pytest.fixture
def reader(mariadb: Mariadb, database: Any) -> Reader:
    reader = Reader(MysqlSource(mariadb.dsn(database.db.decode())))
    assert reader.read() == []
    return reader


def run(server: Mariadb, *statements: str) -> None:
    with server.connect() as connection:
        for statement in statements:
            connection.query(statement)


def test_snapshot_and_log_agree_on_every_type(database: Any, reader: Reader) -> None:
    version = database.get_server_info()
    values = VALUES + (OF_MARIADB if "MariaDB" in version else OF_MYSQL_9 * (version >= "9"))
    database.query("set time_zone = '+09:00', sql_mode = ''")
    database.query(f"create table t ({', '.join(f'c{i} {v[0]}' for i, v in enumerate(values))})")
    for _ in ("snapshot", "log"):
        database.query(f"insert into t values ({', '.join(each[1] for each in values)})")
        database.query("insert into t values ()")
        full, empty = reader.read()
        assert list(json.loads(full.headers["columns"]).values()) == [each[2] for each in values]
        assert list(full.value.values()) == [each[3] for each in values]
        assert set(empty.value.values()) == {None, 2}


@pytest.mark.parametrize("day", ["0000-00-00", "1975-03-00"])
def test_a_zero_date_fits_debeziums_schema(mariadb: Mariadb, database: Any, day: str) -> None:
    database.query("set sql_mode = ''")
    database.query("create table t (optional date, required date not null)")
    reader = Reader(MysqlSource(mariadb.dsn(database.db.decode()), format="debezium"))
    for _ in ("snapshot", "log"):
        database.query(f"insert into t values ('{day}', '{day}')")
        (record,) = reader.read()
        value = record.value.get("payload", record.value)
        assert value["after"] == {"optional": None, "required": 0}


@pytest.mark.parametrize("held_bytes", [1, transactions.HELD_BYTES])
def test_rows_that_were_rolled_back_are_not_sent(
    database: Any, reader: Reader, monkeypatch: pytest.MonkeyPatch, held_bytes: int
) -> None:
    monkeypatch.setattr(transactions, "HELD_BYTES", held_bytes)
    if "MariaDB" not in database.get_server_info():
        pytest.skip("MySQL does not log rows that were rolled back")
    database.query("create table journal (id int primary key) engine MyISAM")
    reader.read()
    version = re.findall(r"(\d+)\.(\d+)\.\d+-MariaDB", database.get_server_info())[0]
    tells_accents_apart = tuple(map(int, version)) >= (11, 5)
    undo = "savepoint e; rollback to é" if tells_accents_apart else "rollback to e"
    for statement in f"""
        begin; savepoint first; +0; insert into journal values (7); rollback to first;
        +1; savepoint É; +2; savepoint `b c`; +3; rollback to `b c`; +4; {undo};
        +5; savepoint e; delete from orders; rollback to e; +6; commit;
        begin; +8; create temporary table scratch (n int); insert into journal values (9); rollback
    """.split(";"):
        database.query(re.sub(r"\+(\d)", r"insert into orders values (\1, null)", statement))
    assert [record.key["id"] for record in reader.read_singly()] == [7, 1, 5, 6, 9]


def test_an_xa_transaction_is_sent_when_it_commits(mariadb: Mariadb, database: Any) -> None:
    name = database.db.decode()
    reader = Reader(MysqlSource(mariadb.dsn(name)))
    reader.read()
    with mariadb.connect(name) as first, mariadb.connect(name) as second:
        for number, session in enumerate((first, second, database)):
            session.query(f"xa start 'a b', '{number}'")
            session.query(f"insert into orders values ({number}, 'tea')")
            session.query(f"xa end 'a b', '{number}'")
        first.query("xa prepare 'a b', '0'")
        second.query("xa prepare 'a b', '1'")
        database.query("xa commit 'a b', '2' one phase")
        assert summary(reader.read()) == [("insert", 2, "tea")]
        first.query("xa rollback 'a b', '0'")
        assert reader.read() == []
        second.query("xa commit 'a b', '1'")
    assert summary(reader.read()) == [("insert", 1, "tea")]
    assert "prepared" not in reader.offset


def test_options_of_a_session_of_mysql_are_read(
    mariadb: Mariadb, database: Any, reader: Reader
) -> None:
    if not isinstance(mariadb, Mysql):
        pytest.skip("MariaDB lacks these options")
    numbers = [
        f"{digits}e{power}" for digits in (0, -1, 1.2345678901234567) for power in range(-18, 19)
    ]
    database.query("create table t (id int primary key, a json, b json, c json)")
    reader.read()
    database.query("set binlog_row_value_options = 'PARTIAL_JSON'")
    database.query("set binlog_transaction_compression = on, gtid_next = 'AUTOMATIC:admin'")
    document = json.dumps({"a b": [1, [2], 3], "é": {"x": 1}, "long": "x" * 999})
    for statement in (
        f"insert into t values (1, json_array({', '.join(numbers)}), '{document}', null)",
        "update t set c = json_array(repeat(x'ff', 200), repeat(x'ff', 57))",
        """update t set b = json_set(b, '$."a b"[last]', 'é', '$."é".x[0]', 2.5, '$.zz', 1)""",
        """update t set b = json_set(b, '$."a b"[9]', true, '$."a b"[last-9]', 0, '$.y', 1)""",
        """update t set a = json_remove(a, '$[1]'), b = json_remove(b, '$."a b"[1]', '$."é"')""",
    ):
        database.query(statement)
        with database.cursor() as cursor:
            cursor.execute("select * from t")
            assert [change[1:] for change in summary(reader.read())] == list(cursor)


def test_an_event_may_span_several_packets(database: Any, reader: Reader) -> None:
    database.query("insert into orders values (1, repeat('x', 9000000))")
    database.query("update orders set item = repeat('y', 9000000)")
    assert reader.read()[1].value["item"].count("y") == 9_000_000
    reader.offset = None  # After such an event, MariaDB cannot tell the position of a snapshot.
    assert len(reader.read()) == 1
    database.query("flush binary logs")  # Or the snapshots of later tests would need locks too.


def test_a_snapshot_can_be_left_halfway(database: Any, reader: Reader) -> None:
    for number in range(9):
        database.query(f"insert into orders values ({number}, repeat('x', 99999))")
    reader.offset = None
    assert len(reader.read(1)) < len(reader.read()) == 9


@pytest.mark.parametrize(
    ("mode", "loads"), [("preferred", 0), ("required", 0), ("verify_ca", 1), ("verify_identity", 1)]
)
def test_the_systems_certificates_are_loaded_only_to_verify(
    monkeypatch: pytest.MonkeyPatch, mode: str, loads: int
) -> None:
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", load := Mock())
    connection = connect(**parse_dsn(f"mysql://ann@127.0.0.1/?ssl-mode={mode}"), defer_connect=True)
    assert connection.ssl
    assert load.call_count == loads
    assert connection.ctx.verify_mode == (ssl.CERT_REQUIRED if loads else ssl.CERT_NONE)


def test_a_missing_privilege_is_named(mariadb: Mariadb, database: Any) -> None:
    name = database.db.decode()
    user = f"{name}@'127.0.0.1'"
    run(
        mariadb,
        f"create user {user} identified by '{PASSWORD}'",
        f"grant all on {name}.* to {user}",
    )
    reader = Reader(MysqlSource(mariadb.dsn(name).replace("admin", name)))
    with pytest.raises(ConfigError, match="GRANT REPLICATION SLAVE"):
        reader.instance().check()
    run(mariadb, f"grant replication slave on *.* to {user}")
    reader.read()
    database.query("insert into orders values (1, 'tea')")
    assert summary(reader.read()) == [("insert", 1, "tea")]


@pytest.mark.usefixtures("mariadb")  # For its skip.
def test_a_replica_takes_over_within_a_transaction_unless_it_lacks_changes() -> None:
    with Mariadb() as primary:
        run(primary, "create database shop", "use shop", ORDERS)
        reader = Reader(MysqlSource(primary.dsn("shop")))
        reader.read()
        other_log = {
            "log_bin_compress": "on",
            "log_bin_compress_min_len": 10,
            "binlog_checksum": "none",
        }
        with primary.copy(server_id=2, log_slave_updates="on", **other_log) as replica:
            run(primary, "insert into shop.orders values (1, 'tea'), (2, 'milk')")
            (first,) = reader.read(1)
            reader.source = MysqlSource(replica.dsn("shop"))
            with pytest.raises(ConfigError, match="restored, or failed over"):
                reader.read()
            run(
                replica,
                "set global gtid_slave_pos = @@gtid_binlog_pos",
                f"change master to master_host = '127.0.0.1', master_port = {primary.port}, "
                f"master_user = 'admin', master_password = '{PASSWORD}', "
                "master_use_gtid = slave_pos",
                "start slave",
                f"select master_gtid_wait('{first.headers['position']}')",
                "stop slave",
                "delete from shop.orders where id = 1",
            )
            primary.kill()
            assert summary(reader.read()) == [("insert", 2, "milk"), ("delete", 1)]

            run(replica, "reset master", "set global gtid_binlog_state = '0-2-100'")
            with pytest.raises(ConfigError, match="binary log does not continue.*--resnapshot"):
                reader.read()
            run(replica, "set global binlog_row_metadata = minimal")
            with pytest.raises(ConfigError, match=r"binlog_row_metadata='FULL' \(is MINIMAL\)"):
                reader.read()


def test_collations_are_described(database: Any, reader: Reader) -> None:
    database.query(
        "create table t (id int primary key, a text, b text collate utf8mb4_bin,"
        "c text collate latin1_general_cs, d enum('x'), e blob)"
    )
    assert {"a": "loose", "c": "sorting"} in reader.collations()
