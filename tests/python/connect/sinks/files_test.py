"""The names and the content of the files that sinks write."""

from __future__ import annotations

import os
import socket
import sys
from pathlib import Path

import pytest

from pabal._protocol.records import TopicPartition
from pabal.connect import ConfigError
from pabal.connect._config.definition import configured
from pabal.connect._sinks.lines import LinesSink
from pabal.connect._sinks.stores import S3Store
from python.connect.sinks.targets import TEXT, FileTarget, Target, debezium, numbered, record

FIRST = "0-00000000000000000000"


@pytest.mark.parametrize("kind", ["jsonl"])
def test_json_lines_have_one_value_per_line(target: FileTarget) -> None:
    target.task().write(
        '{\n"item": "차"}',
        "[1,\n2]",
        '{"price":12345678901234567890.12}',
        debezium("u", None, {"id": 1, "note": "__debezium_unavailable_value"}),
        {"schema": None, "payload": {"id": 2}},
        record(None, {"id": 1}),
        record(None, "ann"),
    )
    assert target.files()[f"{FIRST}.jsonl"].decode().splitlines() == [
        '{ "item": "차"}',
        "[1, 2]",
        '{"price":12345678901234567890.12}',
        '{"id":1,"_op":"update","_unchanged":["note"]}',
        '{"id":2}',
        '{"id":1,"_op":"delete"}',
        '{"_op":"delete","_key":"ann"}',
    ]
    target.task(metadata=True).write(record({"_offset": "mine"}, "ann"))
    place = {"_topic": "orders", "_partition": 0, "_offset": 7, "_timestamp": 0, "_key": "ann"}
    assert target.read()[-1] == {"_offset_": "mine", **place}


@pytest.mark.parametrize("kind", ["csv"])
def test_csv_tells_null_from_empty_and_keeps_its_columns(target: FileTarget) -> None:
    target.task(delimiter=";").write({"a;": None, "b": ""}, {"a;": True, "b": {"x": 1}})
    target.task(delimiter=";").write({"c": 1, "b": "1,5"})
    assert [data for name, data in target.files().items() if name.endswith(".csv")] == [
        b'"a;";b\n;""\ntrue;"{""x"":1}"\n',
        b'"a;";b;c\n;1,5;1\n',
    ]


@pytest.mark.parametrize("kind", [*TEXT, "jsonl-s3"])
@pytest.mark.parametrize("retried", [1, 2, 3])
def test_a_crash_between_the_offset_and_its_text_changes_nothing(
    target: FileTarget, retried: int
) -> None:
    def crash(*_: object) -> None:
        raise KeyboardInterrupt

    task = target.task()
    task.sink.add_file = crash
    with pytest.raises(KeyboardInterrupt):
        task.write(*numbered(range(2)))
    target.task().write(*numbered(range(retried)))
    assert (target.task().offset, target.ids()) == (retried, list(range(retried)))


@pytest.mark.parametrize("kind", ["parquet", *TEXT])
def test_only_the_newest_file_has_to_stay(target: FileTarget, tmp_path: Path) -> None:
    target.config["path"] = str(tmp_path / "a b%20#?*{topic}주문")
    partition = TopicPartition("." + "x" * 248, 0)
    folder = Path(target.config["path"], partition.topic)
    task = target.task(partition)
    for number in range(3):
        task.write({"id": number})
    (folder / f"{FIRST}.{target.kind}").unlink()
    (folder / f".{FIRST}.{target.kind}.1234.partial").write_text("of a killed task")
    (folder / "README").touch()
    assert target.task(partition).offset == 3
    assert len(list(folder.glob(".*"))) == (target.kind in TEXT)


@pytest.mark.parametrize("kind", ["parquet", *TEXT])
def test_a_damaged_newest_file_is_named(target: FileTarget) -> None:
    target.task().write({"id": 1})
    Path(target.config["path"], "orders", f"{FIRST}.{target.kind}").write_text("edited")
    with pytest.raises((ConfigError, OSError), match=f"orders/{FIRST}"):
        target.task()


@pytest.mark.parametrize("kind", ["jsonl", "delta"])
def test_a_topic_does_not_get_the_folder_of_one_in_another_case(
    target: Target, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = target.task()
    task.write({"id": 1})
    # What a file system that ignores case lists if another topic has created the folder.
    listdir = os.listdir
    monkeypatch.setattr(os, "listdir", lambda path: [name.title() for name in listdir(path)])
    for use in (target.task, lambda: task.write({"id": 2})):
        with pytest.raises(ConfigError, match="ignores case, and already has Orders"):
            use()


@pytest.mark.parametrize("kind", ["parquet-s3"])
def test_a_missing_bucket_is_named(target: FileTarget) -> None:
    with pytest.raises(OSError, match="cannot list s3://missing/shop/orders: .*NoSuchBucket"):
        target.task(path="s3://missing/shop")


@pytest.mark.parametrize("kind", ["parquet-s3"])
def test_a_store_that_is_gone_rejects_nothing(target: FileTarget) -> None:
    task = target.task()
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        task.sink.endpoint = f"http://127.0.0.1:{not_listening.getsockname()[1]}"
        task.sink.store = S3Store(task.sink)
        with pytest.raises(OSError, match=f"cannot write s3://lake/.*/orders/{FIRST}"):
            task.write({"id": 1})
    assert (task.rejected, target.task().offset) == ({}, 0)


@pytest.mark.parametrize("kind", ["delta", "sqlite", "duckdb"])
def test_an_odd_path_is_taken_as_it_is(target: Target, tmp_path: Path) -> None:
    path = tmp_path / "a b%#?'주문"
    target.task(path=path).write({"id": 1})
    assert target.task(path=path).offset == 1
    assert path.exists()


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"path": "gs://lake"}, "expected a folder or s3://bucket/prefix"),
        ({"path": "s3://"}, "expected a folder or s3://bucket/prefix"),
        ({"path": Path("s3://lake")}, "expected a folder or s3://bucket/prefix"),
        ({"region": "eu"}, "region needs a path that starts with s3://"),
        ({"path": "s3://lake", "access_key_id": "a"}, "set both"),
        ({"path": "s3://lake", "endpoint": "127.0.0.1:9000"}, "endpoint must start with http"),
        ({"types": {"id": "bigint"}}, "column id has the unknown type 'bigint': use one of"),
        ({"class": "delta", "path": "a%20b"}, "Delta takes % for"),
        ({"class": "csv", "delimiter": '"'}, "invalid delimiter"),
    ],
)
def test_wrong_settings_are_refused(settings: dict[str, object], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        configured({"class": "parquet", "path": "lake", "topics": ["orders"], **settings})


@pytest.mark.parametrize(
    ("kind", "library"), [("parquet", "pyarrow"), ("delta", "deltalake"), ("duckdb", "duckdb")]
)
def test_a_missing_library_is_named(
    target: Target, library: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, library, None)
    with pytest.raises(ConfigError, match=f"pip install {library}"):
        target.task()


def test_lines_are_appended_after_a_torn_one(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "out").write_bytes(b"te")
    records = [record("tea"), record(None), record(b"\xff")]
    LinesSink(tmp_path / "out").write(records)
    assert (tmp_path / "out").read_bytes() == b"te\ntea\nnull\n\xff\n"
    LinesSink().write(records)
    assert capsys.readouterr().out == "tea\nnull\n\\xff\n"


@pytest.mark.parametrize("kind", ["csv"])
def test_a_single_null_is_not_an_empty_line(target: FileTarget) -> None:
    target.task().write({"note": "a"}, {"note": None})
    assert target.read() == [{"note": "a"}, {"note": ""}]


@pytest.mark.parametrize("kind", ["csv"])
def test_csv_keeps_the_digits_of_numbers_and_quotes_its_delimiter(target: FileTarget) -> None:
    rows = ['{"a":9.50,"b":NaN}', '{"a":null,"b":1e5}', '{"a":true,"b":12345678901234567890}']
    target.task(delimiter=".").write(*rows)
    assert target.files()[f"{FIRST}.csv"] == b'a.b\n"9.50".NaN\n.1e5\ntrue.12345678901234567890\n'


@pytest.mark.parametrize("kind", ["csv"])
def test_csv_rejects_only_the_delete_whose_key_it_cannot_write(target: FileTarget) -> None:
    task = target.task()
    task.write({"id": "a"}, record("null", '{"id":"\\ud800"}'), {"id": "b"})
    assert target.read() == [{"id": "a"}, {"id": "b"}]
    assert len(task.rejected) == 1
