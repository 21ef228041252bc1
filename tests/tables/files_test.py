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
        CSV.replace(",", "\t").encode("utf-16"),
        "sep=;\nzip;도시;price;day\n00501;서울;1,50;31.01.2026\n;;;\n".encode(),
        gzip.compress(CSV.encode(), mtime=0),
    ],
    ids=["Windows", "Unicode text", "German", "gzip"],
)
@pytest.mark.filterwarnings("ignore:.*which is read as")
def test_csv_as_spreadsheets_save_it(topic: Topic, tmp_path: Path, content: bytes) -> None:
    (path := tmp_path / "orders.csv").write_bytes(content)
    assert topic.write(str(path), key="zip", types={"zip": "text"}) == 1
    assert_frame_equal(topic.to_polars(metadata=False, key="00501"), FRAME)


def test_an_empty_file_and_whole_floats(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "prices.csv").touch()
    with pytest.warns(RuntimeWarning, match="has no values"):
        assert topic.write(path) == 0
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
    with pytest.warns(RuntimeWarning, match="are null in delay, day, but not"):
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
    "words",
    [
        ["치킨", "서울특별시", "부산광역시"],  # The first is also valid UTF-8.
        ["남", "여"],
        [*["tea"] * 2000, "김민수", "㈜삼성전자"],
    ],
    ids=["cities", "syllables", "late"],
)
def test_korean_is_detected(topic: Topic, tmp_path: Path, words: list[str]) -> None:
    frame = pl.DataFrame({"word": words, "count": range(len(words))})
    (path := tmp_path / "words.csv").write_text(frame.write_csv(), encoding="cp949")
    with pytest.warns(RuntimeWarning, match="is read as Korean"):
        topic.write(path)
    assert_frame_equal(topic.to_polars(metadata=False), frame)


def test_euc_kr_includes_the_syllables_of_windows(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "menu.csv").write_text("dish,price\n똠얌꿍,9\n", encoding="cp949")
    topic.write(path, encoding="EUC-KR")
    assert topic.read().values == [{"dish": "똠얌꿍", "price": 9}]


@pytest.mark.parametrize(
    ("encoding", "words"),
    [
        ("gbk", "城市,北京市"),
        ("big5", "城市,臺北市"),
        ("cp932", "都市,とうきょう"),
        ("euc_jp", "都市,とうきょう"),
        ("cp1251", "Москва,Казань"),
    ],
)
def test_other_scripts_are_not_taken_for_korean(
    topic: Topic, tmp_path: Path, encoding: str, words: str
) -> None:
    (path := tmp_path / "cities.csv").write_text(f"{words}\n1,2\n", encoding=encoding)
    with pytest.raises(ValueError, match=r"set encoding.*cp949"):
        topic.write(path)


def test_times_of_day_are_text_without_a_warning(topic: Topic, tmp_path: Path) -> None:
    (path := tmp_path / "a.csv").write_text("n,at\n1,9:30\n2,12:00:00.5\n")
    topic.write(path)
    assert [row["at"] for row in topic] == ["9:30", "12:00:00.5"]
