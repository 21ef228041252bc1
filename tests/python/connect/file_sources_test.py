"""`CsvSource` and `JsonLinesSource` on files as people save, change and move them."""

import gzip
import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import pabal
from pabal.connect import (
    ConfigError,
    CsvSink,
    CsvSource,
    JsonLinesSink,
    JsonLinesSource,
    SourceBatch,
    SqliteSink,
    Worker,
)
from python.connect.reading import ODD_TEXT, Reader

CLEAN = 'id,name,price,day\n1,Käse €,1234.5,2026-01-31\n2,"a ""b""",,2026-02-01\n'
ROWS = [
    {"id": 1, "name": "Käse €", "price": 1234.5, "day": "2026-01-31"},
    {"id": 2, "name": 'a "b"', "price": None, "day": "2026-02-01"},
]
GERMAN = 'id;name;price;day\n1;Käse €;1.234,5;31.01.2026\n2;"a ""b""";;01.02.2026\n'
SAVED = {
    "clean": CLEAN.encode(),
    "crlf": CLEAN.replace("\n", "\r\n").encode(),
    "cr": CLEAN.replace("\n", "\r").encode(),
    "no last end": CLEAN.strip().encode(),
    "mark": CLEAN.encode("utf-8-sig"),
    "utf-16": CLEAN.replace(",", "\t").encode("utf-16"),
    "utf-16-be": CLEAN.encode("utf-16-be"),
    "cp1252": CLEAN.encode("cp1252"),
    "bar": CLEAN.replace(",", "|").encode(),
    "sep": ("sep=:\n" + CLEAN.replace(",", ":")).encode(),
    "german": GERMAN.encode(),
    "empty rows": GERMAN.replace("\n", "\n;;;\n\n").encode(),
    "empty columns": CLEAN.replace("\n", ",,\n").encode(),
    "title": ("Orders, May;;;\nSaved:;31.01.2026;;\n;;;\n" + GERMAN).encode(),
    "title as wide": ("Orders of May, June, July, August\n\n" + CLEAN).encode(),
    "titles with commas": ("Orders, May\nSaved, 1\n" + GERMAN).encode(),
    "title with a quote": ('"Best orders\n' + CLEAN).encode(),
    "facts above": ("Report,Orders,May,\n" + CLEAN).encode(),
    "many facts": ("Account;7\nOwner;Ann\nFrom;May\nTo;June\n\n" + GERMAN).encode(),
    "many empty rows": (",,,\n" * 300 + CLEAN).encode(),
    "empty first column": "".join(f",{line}" for line in CLEAN.splitlines(True)).encode(),
    "total": (CLEAN + "Total,,1234.5,\n").encode(),
    "mac_roman": CLEAN.replace("\n", "\r").encode("mac_roman"),
    "formulas": CLEAN.replace("Käse €", '="Käse €"').encode(),
    "two marks": ("\N{BYTE ORDER MARK}" + CLEAN).encode("utf-8-sig"),
    "gzip": gzip.compress(CLEAN.encode()),
}
NEEDED = {name: {"encoding": name} for name in ("utf-16-be", "cp1252", "mac_roman")}
NEEDED["total"] = {"totals": "skip"}


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "orders.csv"


def csv_reader(path: Path, **settings: Any) -> Reader:
    return Reader(CsvSource(path, "orders", settle_seconds=0, **settings))


def rows(reader: Reader) -> list[Any]:
    return [record.value for record in reader.read()]


def test_only_a_column_of_stored_fractions_has_a_decimal_comma_between_commas(path):
    path.write_text('amount,shelves\n"-2,56","3,4"\n')
    assert rows(csv_reader(path)) == [{"amount": "-2,56", "shelves": "3,4"}]
    stored = csv_reader(path)
    stored.offset = {"files": {}, "columns": {"amount": "float64"}}
    assert rows(stored) == [{"amount": -2.56, "shelves": "3,4"}]


def ids(reader: Reader) -> list[Any]:
    return [row["id"] for row in rows(reader)]


def append(path: Path, data: bytes) -> None:
    with path.open("ab") as file:
        file.write(data)


@pytest.mark.parametrize("form", SAVED)
def test_every_way_to_save_a_file_gives_the_same_rows(path: Path, form: str) -> None:
    path.write_bytes(SAVED[form])
    reader = csv_reader(path, key=["id"], **NEEDED.get(form, {}))
    records = reader.read()
    assert [record.value for record in records] == ROWS
    assert [record.key for record in records] == [{"id": 1}, {"id": 2}]
    types = {"id": "int64", "name": "text", "price": "float64", "day": "date"}
    assert json.loads(records[0].headers["columns"]) == types
    assert not reader.read()


@pytest.mark.parametrize(
    ("cells", "settings", "values", "note"),
    [
        (["10115", "00501"], {}, ["10115", "00501"], "because of '00501'"),
        (["1", "9" * 20], {}, ["1", "9" * 20], ""),
        (["0.5", "9007199254740993"], {}, ["0.5", "9007199254740993"], ""),
        (["1.234", "5"], {}, ["1.234", "5"], "ambiguous"),
        (["1.234", "5"], {"decimal": ","}, [1234, 5], ""),
        (["1.234", "5"], {"decimal": "."}, [1.234, 5], ""),
        (["192.168.100.200"], {}, ["192.168.100.200"], "ambiguous"),
        (["1,234.5", "7"], {}, [1234.5, 7], ""),
        (["01/02/2026"], {}, ["01/02/2026"], "date_order"),
        (["01/02/2026"], {"date_order": "mdy"}, ["2026-01-02"], ""),
        (["01/02/2026", "13/02/2026"], {}, ["2026-02-01", "2026-02-13"], ""),
        (["2026-02-30"], {}, ["2026-02-30"], "stays text"),
        (["TRUE", ""], {}, [True, None], ""),
        (['""', '"a\r\nb"'], {}, ["", "a\r\nb"], ""),
        (["1"], {"types": {"x": "text"}}, ["1"], ""),
        (["WAHR", "FALSCH"], {}, [True, False], ""),
        (["1,200,000", "45,000"], {}, [1200000, 45000], ""),
        (["612 345 678"], {}, ["612 345 678"], "ambiguous"),
        (["4.00638E+12"], {}, [4006380000000], "dropped digits"),
        (["1/31/2026 12:05 AM"], {}, ["2026-01-31T00:05:00"], ""),
        (["31 Jan 2026", "2026.02.01"], {}, ["2026-01-31", "2026-02-01"], ""),
        (["2026-01-31 14:05:00+09"], {}, ["2026-01-31T05:05:00Z"], ""),
        (["2026-01-31T23:05:00.5-0330"], {}, ["2026-02-01T02:35:00.5Z"], ""),
        (["1/31/26"], {}, ["1/31/26"], "set its type"),
        (["1/31/26"], {"types": {"x": "date"}}, ["2026-01-31"], ""),
        (["$5.00", "12%"], {}, ["$5.00", "12%"], "set its type"),
        (
            ["($1,234.50)", " $-  ", "7.5-", "12%", ".5"],
            {"types": {"x": "decimal(8,2)"}, "decimal": "."},
            ["-1234.50", "0", "-7.5", "0.12", "0.5"],
            "",
        ),
        (["Yes", "0"], {"types": {"x": "boolean"}}, [True, False], ""),
        (["7 €", "007", "+7"], {"types": {"x": "int16"}}, [7, 7, 7], ""),
    ],
)
def test_a_value_is_changed_only_if_its_meaning_is_certain(
    path: Path, cells: list[str], settings: dict[str, Any], values: list[Any], note: str
) -> None:
    path.write_bytes("".join(["id;x\n", *(f"1;{cell}\n" for cell in cells)]).encode())
    reader = csv_reader(path, **settings)
    assert [row["x"] for row in rows(reader)] == values
    notes = " ".join(reader.status.get("notes", []))
    assert note in notes if note else not notes


def test_a_key_keeps_its_bytes(path: Path) -> None:
    path.write_text("bore,share\n.22,.5\n")
    (record,) = csv_reader(path, key=["bore"]).read()
    assert (record.key, record.value) == ({"bore": ".22"}, {"bore": ".22", "share": 0.5})


def test_a_key_that_stays_text_is_text_in_later_files_too(tmp_path: Path) -> None:
    for name, cell in {"a.csv": ".22", "b.csv": "7.62"}.items():
        (tmp_path / name).write_text(f"bore,share\n{cell},1\n")
    records = csv_reader(tmp_path, key=["bore"]).read()
    assert [record.key for record in records] == [{"bore": ".22"}, {"bore": "7.62"}]


def test_one_column_shows_how_to_read_another(path: Path) -> None:
    path.write_text("a; b; c\n1,5; 1,250; 192.168.100.200\n")
    assert rows(csv_reader(path)) == [{"a": 1.5, "b": 1.25, "c": "192.168.100.200"}]


@pytest.mark.parametrize(
    ("text", "values", "note"),
    [
        ("price\n1,5\n2,25\n", [[1.5], [2.25]], ""),
        (
            "item,price\ntea,ask\negg,1\nfig,2\n",
            [["tea", "ask"], ["egg", "1"], ["fig", "2"]],
            "ask",
        ),
        ("item,price\nNA,n/a\negg,1\n", [["NA", None], ["egg", 1]], ""),
        ("a\tb\n\t1\n", [[None, 1]], ""),
        ('a;b\n1,5;"x,\ny,\nz,"\n', [[1.5, "x,\ny,\nz,"]], ""),
        ("item,1/1/2026\ntea,1\n", [["tea", 1]], ""),
        ('"id,item"\n"1,tea"\n', [["1,tea"]], "only one column"),
        ("id,a;b,c\n1,x;y,2\n", [[1, "x;y", 2]], "fits too"),
    ],
)
def test_a_doubtful_layout_loses_no_row(path: Path, text: str, values: Any, note: str) -> None:
    path.write_text(text)
    reader = csv_reader(path)
    assert [list(row.values()) for row in rows(reader)] == values
    assert note in " ".join(reader.status.get("notes", []))


def test_a_declared_type_needs_a_clear_spelling(path: Path) -> None:
    path.write_text("id;x\n1;1.234\n")
    reader = csv_reader(path, types={"x": "float64"})
    assert not reader.read()
    assert "column x: cannot read '1.234' as float64" in reader.status["problems"][path.name]


def test_a_column_that_becomes_text_is_named(tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text("id\nA1\n")
    (tmp_path / "b.csv").write_text("id\n2\n")
    reader = csv_reader(tmp_path)
    assert ids(reader) == ["A1", "2"]
    assert "b.csv: column id is int64 here and text in earlier" in reader.status["notes"][0]


def test_a_link_does_not_repeat_its_file(path: Path) -> None:
    path.write_text("id\n1\n")
    path.with_name("latest.csv").symlink_to(path.name)
    path.with_name("loop.csv").symlink_to("loop.csv")
    assert ids(csv_reader(path.parent)) == [1]


def test_other_files_in_a_folder_are_named(tmp_path: Path) -> None:
    for name in ("a.csv", "a.xlsx", "b.numbers", "c.txt", "k\udce4se.csv"):
        (tmp_path / name).write_text("id\n1\n")
    reader = csv_reader(tmp_path)
    assert ids(reader) == [1]
    assert list(reader.status["problems"]) == ["b.numbers", "k?se.csv"]
    assert [note[:18] for note in reader.status["notes"]] == ["c.txt: is not read"]


def test_the_last_row_of_a_long_file_counts_for_the_types(path: Path) -> None:
    path.write_text("id\n" + "".join(f"{number}\n" for number in range(5000)) + "007\n")
    records = csv_reader(path).read_singly()
    assert [record.value["id"] for record in records] == [*map(str, range(5000)), "007"]


def test_columns_get_distinct_names(path: Path) -> None:
    path.write_text(",a,A,%s\n1,2,3,4\n")
    assert rows(csv_reader(path)) == [{"column_1": 1, "a": 2, "A_3": 3, "%s": 4}]


def test_a_bad_row_is_rejected_with_its_line(path: Path) -> None:
    lines = 'id,a,b\n1,1,x\n2,2,x,y\n3,"3"x,y\n,4,x\n5,five,x\n6,6\n7,1.5,x\n8,99999,x\nEnd,,\n'
    path.write_text(lines)
    reader = csv_reader(path, key=["id"], types={"a": "int16"})
    assert ids(reader) == [1, 6]
    assert [why.partition(":")[0] for why in reader.rejected] == [
        f"orders.csv, line {line}" for line in (3, 4, 5, 6, 8, 9, 10)
    ]


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"PK\x03\x04", "spreadsheet"),
        (b"1,tea\n2,milk\n", "line 1 has values"),
        (b"tea,$1.50\nmilk,$2.00\n", "line 1 has values"),
        (b"name\nSmith, Ann\nDoe, Jo\n", "line 1 or line 2 may be the header"),
        (b"id,a\nx,y\np,q,r\ns,t,u\nv,w,x\n", "line 1 or line 3 may be the header"),
        (b"id,a,b\nitem,kg,EUR\ntea,1,2\n", "line 1 or line 2 may be the header"),
        ("id;name\n1;Иван\n".encode("cp1251"), "set encoding"),
        ("id;name\n1;Müller\n".encode("cp850"), "set encoding"),
        (b"Guests\n\nname\nAnn\n", "line 1 or line 3 may be the header"),
        (b"<html>\n<table>\n", "HTML"),
        (b'id,a\n1,"open\n' + b"2,b\n" * 100, "line 2: a quote is not closed"),
        (b"id,a\n1," + b"x" * 200, "more than 100 bytes"),
        (gzip.compress(b"id,a\n", mtime=0)[:-9], "ended before"),
    ],
)
def test_a_bad_file_stops_only_itself(tmp_path: Path, content: bytes, cause: str) -> None:
    (tmp_path / "a.csv").write_bytes(content)
    (tmp_path / "b.csv").write_text("id\n1\n")
    (tmp_path / "~$b.csv").write_text("id\n2\n")
    reader = csv_reader(tmp_path, max_line_bytes=100)
    assert ids(reader) == [1]
    assert list(reader.status["problems"]) == ["a.csv"]
    assert cause in reader.status["problems"]["a.csv"]
    (tmp_path / "a.csv").write_text("id\n3\n")
    assert ids(reader) == [3]
    assert "problems" not in reader.status


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_a_file_that_is_being_written_gives_each_row_once(path: Path, encoding: str) -> None:
    text = "id,a\r\n" + "".join(f'{number},"ä\r\n{number}"\r\n' for number in range(12))
    source = CsvSource(path, "orders", settle_seconds=3600, encoding=encoding)
    offset, values = None, []
    for byte in text.encode(encoding):
        append(path, bytes([byte]))
        for item in Reader(source).instance().read(offset):
            offset = json.loads(json.dumps(item.offset))
            values += item.values if isinstance(item, SourceBatch) else []
    assert list(map(json.loads, values)) == [{"id": n, "a": f"ä\r\n{n}"} for n in range(12)]


def test_a_last_row_that_goes_on_is_sent_again(path: Path) -> None:
    path.write_bytes(b"id\n1")
    reader = csv_reader(path)
    assert ids(reader) == [1]
    append(path, b"\r\n2")
    assert ids(reader) == [2]
    append(path, b"3\n")
    assert ids(reader) == [23]
    assert "before it was complete" in reader.status["notes"][0]


def test_a_file_that_is_saved_in_another_way_gives_only_its_new_rows(path: Path) -> None:
    path.write_text("id,a\n1,x\n2,y\n")
    reader = csv_reader(path)
    reader.read()
    path.write_bytes('id;a;\r\n1;"x";\r\n2;y;\r\n3;z;\r\n'.encode("utf-8-sig"))
    assert ids(reader) == [3]


@pytest.mark.parametrize(
    ("rest", "cause", "settings"),
    [
        ("Plzeň,1\n".encode("cp1250"), "line 3 is not UTF-8", {"encoding": "cp1250"}),
        (b"Total,1\n", "line 3 looks like a total", {"totals": "keep"}),
    ],
)
def test_a_file_waits_at_a_doubtful_row_and_goes_on_there(path, rest, cause, settings) -> None:
    path.write_bytes(b"name,id\nBrno,1\n" + rest + b"Cheb,3\n")
    reader = csv_reader(path)
    assert ids(reader) == [1]
    assert cause in reader.status["problems"][path.name]
    assert not reader.rejected
    (mended := csv_reader(path, **settings)).offset = reader.offset
    assert ids(mended) == [1, 3]


def poller(source):
    """Return a function that reads once, as a running task does, and gives the new rows."""
    offset = None

    def poll():
        nonlocal offset
        values = []
        for item in source.read(offset):
            offset = item.offset
            values += item.values if isinstance(item, SourceBatch) else []
        return [json.loads(value)["cents"] for value in values]

    return poll


@pytest.fixture
def settled(monkeypatch):
    monkeypatch.setattr("pabal.connect._sources.text_files._SETTLE_SECONDS", 0)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_running_source_holds_back_an_open_last_row(path: Path, settled, encoding) -> None:
    path.write_text("id,cents\n1,900\n2,12", encoding)
    poll = poller(source := Reader(CsvSource(path, "orders", encoding=encoding)).instance())
    assert (poll(), poll()) == ([900], [])
    assert "held back" in source.status()["problems"][path.name]
    append(path, "50\n".encode(encoding))
    assert poll() == [1250]
    assert "problems" not in source.status()


def test_an_open_last_row_is_sent_once_if_the_end_is_awaited(path: Path, settled) -> None:
    path.write_text("id,cents\n1,900\n2,12")
    poll = poller(source := Reader(CsvSource(path, "orders")).instance())
    assert poll() == [900]
    source.end()
    assert poll() == [12]
    path.write_text("id;cents\r\n1;900\r\n2;12")
    assert poll() == []
    assert "problems" not in source.status()


def test_a_whole_object_needs_no_line_end(path: Path, settled) -> None:
    path.write_text('{"cents":900}\n{"cents":12')
    poll = poller(source := Reader(JsonLinesSource(path, "orders")).instance())
    assert poll() == [900]
    append(path, b"50}")
    assert poll() == [1250]
    assert "problems" not in source.status()


def test_waiting_for_a_worker_releases_a_held_row(pabal_worker, pabal_topic, path, settled) -> None:
    path.write_text("id,cents\n1,900\n2,12")
    pabal_worker.create("held", CsvSource(path, pabal_topic.name))
    pabal_topic.wait_for(1)
    pabal_worker.wait_until_caught_up()
    assert sorted(row["cents"] for row in pabal_topic) == [12, 900]


@pytest.mark.parametrize("key", [[], ["id"]])
@pytest.mark.parametrize("edited", ["id,a\n1,x\n2,z\n", "id,b\n1,x\n2,y\n"])
def test_an_edited_file_is_sent_again_only_with_a_key(
    path: Path, key: list[str], edited: str
) -> None:
    path.write_text("id,a\n1,x\n2,y\n")
    reader = csv_reader(path, key=key)
    reader.read()
    path.write_text(edited)
    assert ids(reader) == ([1, 2] if key else [])
    assert ("problems" in reader.status) == (not key)


@pytest.mark.parametrize("is_folder", [False, True])
@pytest.mark.parametrize("name", ["orders.csv.1", "yesterday.csv"])
def test_a_rotated_file_is_read_to_its_end(path: Path, name: str, is_folder: bool) -> None:
    path.write_text("id\n1\n")
    reader = csv_reader(path.parent if is_folder else path)
    assert ids(reader) == [1]
    append(path.rename(path.with_name(name)), b"2\n")
    path.write_text("id\n3\n")
    assert ids(reader) == [2, 3]
    assert ids(reader) == []


def test_json_lines_keep_their_digits_and_reject_other_lines(tmp_path: Path) -> None:
    line = '{"id":1,"sum":12345678901234567.89}'
    text = f'{line}\r\r[1]\r{{"id":2,"id":3}}\r{{"id"\r{{"id":"02"}}'
    (tmp_path / "a.jsonl").write_bytes(text.encode("utf-16"))
    reader = Reader(JsonLinesSource(tmp_path, "orders", settle_seconds=0, encoding="utf-16"))
    first, second = reader.read()
    assert (first.raw_value, second.value) == (line.encode(), {"id": "02"})
    assert json.loads(first.headers["columns"]) == {"id": "variant", "sum": "decimal"}
    assert len(reader.rejected) == 3


@pytest.mark.parametrize(
    "settings", [{"encoding": "ebcdic"}, {"delimiter": ";;"}, {"types": {"a": "number"}}]
)
def test_invalid_settings_are_refused(settings: dict[str, Any]) -> None:
    with pytest.raises(ConfigError):
        CsvSource("orders.csv", "orders", **settings)


@pytest.mark.parametrize(
    ("sink", "source"), [(CsvSink, CsvSource), (JsonLinesSink, JsonLinesSource)]
)
def test_what_a_sink_writes_is_read_back(
    pabal_worker: Worker,
    pabal_cluster: pabal.Cluster,
    pabal_topic: Any,
    tmp_path: Path,
    sink: Any,
    source: Any,
) -> None:
    sent = [
        {"id": 2**63 - 1, "text": ODD_TEXT, "real": 1e-07, "yes": True},
        {"id": -1, "text": "", "real": 0.1 + 0.2, "yes": None},
        {"id": 0, "text": None, "real": None, "yes": False},
    ]
    with pabal_cluster.producer() as producer:
        for row in sent:
            producer.send(pabal_topic.name, json.dumps(row), partition=0)
    pabal_worker.create("out", sink(str(tmp_path)), topics=[pabal_topic.name])
    pabal_worker.wait_until_caught_up(retries=0)
    assert rows(Reader(source(tmp_path / pabal_topic.name, "back", settle_seconds=0))) == sent


def test_a_table_gets_the_rows_with_their_types(pabal_worker: Worker, path: Path) -> None:
    path.write_bytes(SAVED["title"])
    database = path.with_suffix(".db")
    pabal_worker.create("in", CsvSource(path, "csv-orders", key=["id"], settle_seconds=0))
    pabal_worker.create("out", SqliteSink(database, table="orders"), topics=["csv-orders"])
    pabal_worker.wait_until_caught_up(retries=0)
    with closing(sqlite3.connect(database)) as copy:
        found = copy.execute("select * from orders order by id").fetchall()
    assert found == [tuple(row.values()) for row in ROWS]


@pytest.mark.parametrize(
    ("cells", "keys", "note"),
    [
        ("1.1 1.2 1.10", ["1.1", "1.2", "1.10"], "stays text, because of '1.10'"),
        ("1 1.0", ["1", "1.0"], "stays text, because of '1.0'"),
        ("9.50 9.75", ["9.50", "9.75"], None),
        ("1 1.25 10", [1, 1.25, 10], None),
    ],
)
def test_different_cells_of_a_key_do_not_become_one_number(
    path: Path, cells: str, keys: list[Any], note: str | None
) -> None:
    path.write_text("section,title\n" + "".join(f"{cell},a\n" for cell in cells.split()))
    reader = csv_reader(path, key=["section"])
    assert [record.key["section"] for record in reader.read()] == keys
    assert note in reader.status["notes"][0] if note else "notes" not in reader.status
