"""Writing CSV, JSON and Parquet files to a topic."""

import gzip
from datetime import date
from pathlib import Path

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from pabal import Topic

FRAME = pl.DataFrame(
    {"zip": ["00501"], "도시": ["서울"], "price": [1.5], "day": [date(2026, 1, 31)]}
)
CSV = FRAME.write_csv()


@pytest.mark.parametrize(
    "content",
    [
        CSV.replace("\n", "\r\n").encode("utf-8-sig"),
        CSV.replace(",", "\t").encode(),
        "sep=;\nzip;도시;price;day\n00501;서울;1,50;31.01.2026\n;;;\n".encode(),
        gzip.compress(CSV.encode(), mtime=0),
    ],
    ids=["Windows", "tabs", "German", "gzip"],
)
def test_csv_as_spreadsheets_save_it(topic: Topic, tmp_path: Path, content: bytes) -> None:
    (path := tmp_path / "orders.csv").write_bytes(content)
    assert topic.write(str(path), key="zip", types={"zip": "text"}) == 1
    assert_frame_equal(topic.to_polars(metadata=False, key="00501"), FRAME)


def test_an_empty_file_and_whole_floats(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "prices.csv").touch()
    with pytest.warns(RuntimeWarning, match="has no values"):
        assert topic.write(path) == topic.write(path, types={"price": "float64"}) == 0
    path.write_text("item,price\ntea,1\nmate,2\n")
    topic.write(path, types={"price": "float64"})
    assert topic.to_polars()["price"].dtype == pl.Float64


def test_a_directory_is_refused(topic: Topic, tmp_path: Path) -> None:
    with pytest.raises(IsADirectoryError, match="each file"):
        topic.write(tmp_path)


def test_a_guess_is_a_warning(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "orders.csv").write_text(f"주문\n\n{CSV}", encoding="cp949")
    with pytest.warns(RuntimeWarning, match=r"orders\.csv: .*line"):
        topic.write(path, encoding="cp949", types={"zip": "text"})
    assert_frame_equal(topic.to_polars(metadata=False), FRAME)


@pytest.mark.parametrize("form", ["ndjson", "json", "parquet"])
def test_other_formats(topic: Topic, tmp_path: Path, form: str) -> None:
    getattr(FRAME, f"write_{form}")(path := tmp_path / f"orders.{form}")
    topic.write(path)
    assert_frame_equal(topic.to_polars(metadata=False, schema={"day": date}), FRAME)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"a,b\n1,2\n3,4\n5,6,7\n", "line 4"),
        pytest.param(
            b"zip,n\n" + b"".join(b"%05d,1\n" % n for n in range(300)) + b"Source: census,\n",
            "line 302: looks like a remark",
            id="remark",
        ),
        (b'{"a": 1}\n{"a": \n', "line 2"),
        (b"PK\3\4 and more", "save it as CSV"),
    ],
)
def test_a_bad_file_writes_nothing(
    topic: Topic, tmp_path: Path, content: bytes, message: str
) -> None:
    (path := tmp_path / "orders").write_bytes(content)
    with pytest.raises(ValueError, match=f"orders: .*{message}"):
        topic.write(path)
    assert len(topic) == 0


@pytest.mark.parametrize("marker", ["NA", "N/A", "#N/A", "NULL", "NaN", "\\N"])
def test_a_missing_value_is_null_except_in_text(topic: Topic, tmp_path: Path, marker: str) -> None:
    text = "delay,day,land,zone\nNA,NA,NA,NA\n5,2026-01-31,KR,NA\nNA,NA,,NA\n"
    (path := tmp_path / "flights.csv").write_text(text.replace("NA", marker))
    topic.write(path)
    assert topic.to_polars(metadata=False).rows() == [
        (None, None, marker, marker),
        (5, date(2026, 1, 31), "KR", marker),
        (None, None, None, marker),
    ]


def test_the_caller_names_missing_values_and_types(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "flights.csv").write_text("delay,land\nNA,NA\n-999,KR\n5,\n")
    topic.write(path, null_values=["NA", "-999"])
    topic.write(path, types={"delay": int})
    assert topic.to_polars(metadata=False).to_dict(as_series=False) == {
        "delay": [None, None, 5, None, -999, 5],
        "land": [None, "KR", None, "NA", "KR", None],
    }
    with pytest.raises(ValueError, match="line 2: 'NA' is not of the type int64"):
        topic.write(path, types={"delay": int}, null_values=[])
    for kind in ("int", list):
        with pytest.raises(ValueError, match=r"column delay has the unknown type .*int64"):
            topic.write(path, types={"delay": kind})
    assert topic.write(path, null_values="NA") == 3
    with pytest.raises(ValueError, match="must be a list"):
        topic.write(path, null_values=[-999])


@pytest.mark.parametrize(
    ("encoding", "word"),
    [("cp1250", "Plzeň"), ("cp1254", "Muğla"), ("cp1252", "Käse"), ("cp949", "서울")],
)
@pytest.mark.parametrize("line", [1, 3, 30_000])
def test_another_encoding_must_be_named(
    topic: Topic, tmp_path: Path, encoding: str, word: str, line: int
) -> None:
    lines = ["word,count", *["tea,1"] * line]
    lines[line - 1] = f"{word},count" if line == 1 else f"{word},2"
    (path := tmp_path / "words.csv").write_text("\n".join(lines), encoding=encoding)
    with pytest.raises(ValueError, match=f"line {line} is not UTF-8.*encoding="):
        topic.write(path)
    assert topic.write(path, encoding=encoding) == line
    assert word in topic.to_polars(metadata=False).write_csv()


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_without_a_mark_must_be_named(topic: Topic, tmp_path: Path, encoding: str) -> None:
    (path := tmp_path / "orders.csv").write_text("item,cups\ntea,1\n", encoding=encoding)
    with pytest.raises(ValueError, match=r"line 1 is not UTF-8.*encoding="):
        topic.write(path)
    topic.write(path, encoding=encoding)
    assert topic.read().values == [{"item": "tea", "cups": 1}]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
@pytest.mark.parametrize("text", ["上下\r\n茶\r\n", '{"上下": "茶"}'])
def test_a_byte_order_mark_names_the_encoding(topic, tmp_path, encoding, text):
    (path := tmp_path / "orders.txt").write_bytes(f"\N{BYTE ORDER MARK}{text}".encode(encoding))
    topic.write(path)
    assert topic.read().values == [{"上下": "茶"}]


@pytest.mark.parametrize(
    "rows",
    [
        "Sum,3",
        "Sum,3\nMean,1\nMax,7",
        "Shell,1\nEni,2\nTotal,4",
        "Shell, 1\nTotal, 4\nEni, 3\nTotal, 8",
        "Shell,40\nTotal,15\n" * 20_000,
    ],
    ids=lambda rows: rows[:30],
)
def test_a_total_that_is_no_sum_is_data(topic, tmp_path, rows):
    (path := tmp_path / "brands.csv").write_text(f"brand,n\n{rows}\n")
    assert topic.write(path) == len(rows.splitlines())


@pytest.mark.parametrize(
    ("rows", "line"),
    [
        ("a;2;7\nb;2;7\nTotal;4;7", 4),
        ("a;1;0\nb;2;0\nTotal;3;0", 4),
        ("a;5;7\nTotal;5;7", 3),
        ("Total;4;0\na;1;7\nb;3;7", 2),
        ("a;33,3;1\nb;33,3;1\nc;33,3;1\nSumme;100;1", 5),
        ("a;$1,000.50;1\nb;($0.50);1\nSubtotal;$1,000.00;1\nc;$1;1", 4),
        ("a;NA;1\nb;2;1\nc;5;1\nTotal;7;1", 5),
        ("Total;4;1\na;1;1\nGrand Total;5;1", 4),
        ("a;1;1\n" * 50_000 + "Total;50000;1", 50_002),
    ],
    ids=lambda rows: str(rows)[:30],
)
def test_a_sum_of_other_rows_needs_a_choice(topic, tmp_path, rows, line):
    (path := tmp_path / "sales.csv").write_text(f"item;amount;rank\n{rows}")
    with pytest.raises(ValueError, match=f"line {line} looks like a total"):
        topic.write(path)


@pytest.mark.parametrize(
    "figures", [(0, 0, 0), (0, 1, 1), (1, 2, 3), (0, 1, 2, 3), (2024, 2024), (2023, 2024)], ids=str
)
def test_a_column_that_fits_by_chance_makes_no_total(topic, tmp_path, figures):
    names = [*["Shell"] * (len(figures) - 1), "Total"]
    rows = [f"{name},{figures[at]},{400 - at * 50}" for at, name in enumerate(names)]
    (path := tmp_path / "brands.csv").write_text("\n".join(["brand,x,stations", *rows]))
    assert topic.write(path) == len(rows)


@pytest.mark.parametrize(("totals", "count"), [("skip", 2), ("keep", 3)])
def test_a_total_with_gaps_needs_a_choice(
    topic: Topic, tmp_path: Path, totals: str, count: int
) -> None:
    (path := tmp_path / "brands.csv").write_text("brand,land,n\nShell,NL,40\nTotal,,15\nEni,IT,5\n")
    with pytest.raises(ValueError, match=r'line 3 looks like a total.*totals="skip"'):
        topic.write(path)
    assert topic.write(path, totals=totals) == len(topic) == count


def test_a_last_row_may_be_as_short_as_an_earlier_one(topic, tmp_path):
    (path := tmp_path / "bank.csv").write_text("id,cents,item,note\n1,900,tea\n2,5,a,b\n3,12,mate")
    with pytest.warns(RuntimeWarning, match="line 2 lacks its last cells"):
        assert topic.write(path) == 3


@pytest.mark.parametrize("text", ['[\n {"a": 1,\n  "b": 2}\n]', '{"a": 1,\n "b": 2}'])
def test_an_indented_document_is_read_whatever_its_name(topic, tmp_path, text):
    (path := tmp_path / "order.txt").write_text(text)
    topic.write(path)
    assert topic.read().values == [{"a": 1, "b": 2}]


@pytest.mark.parametrize("start", ['{"a": 1}\n{"a": "', '{"a": "', "a,b\n1,"])
def test_a_huge_line_is_refused_before_its_end(topic, tmp_path, monkeypatch, start):
    monkeypatch.setattr("pabal.tables._files.text_lines._MAX_LINE_BYTES", 1 << 20)
    # Reading on would reach the cut end of the archive, and raise another error.
    packed = gzip.compress(start.encode() + b"x" * (4 << 20))
    (path := tmp_path / "rows.gz").write_bytes(packed[:-9])
    with pytest.raises(ValueError, match=r"too long, with more than 1048576 bytes$"):
        topic.write(path)


def test_an_array_may_be_one_long_line(topic, tmp_path, monkeypatch):
    monkeypatch.setattr("pabal.tables._files.text_lines._MAX_LINE_BYTES", 100)
    (path := tmp_path / "rows.json").write_text("[" + ",".join(['{"a": 1}'] * 50) + "]")
    assert topic.write(path) == 50


def test_only_a_whole_last_row_needs_no_line_end(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "sales.csv").write_text("id,cents,item\n1,900,tea\n3,12")
    with pytest.raises(ValueError, match="line 3 seems to be cut off"):
        topic.write(path)
    path.write_text("id,cents,item\n1,900,tea\n3,12,")
    assert topic.write(path) == len(topic) == 2


def test_euc_kr_includes_the_syllables_of_windows(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "menu.csv").write_text("dish,price\n똠얌꿍,9\n", encoding="cp949")
    topic.write(path, encoding="EUC-KR")
    assert topic.read().values == [{"dish": "똠얌꿍", "price": 9}]


def test_times_of_day_are_text_without_a_warning(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "a.csv").write_text("n,at\n1,9:30\n2,12:00:00.5\n")
    topic.write(path)
    assert [row["at"] for row in topic] == ["9:30", "12:00:00.5"]
