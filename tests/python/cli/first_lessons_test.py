"""What a learner is shown in a shell, in a report and in a notebook, also with Korean text."""

import gzip
import re
import shlex

import pytest
from IPython.lib.pretty import pretty

import pabal
from pabal import data_files, explore
from pabal._base.display import readable, text_width
from pabal._cli.cli import main
from pabal.cluster._autopsy import autopsy
from pabal.tables._row import Row
from pabal.tables._row_list import Rows


@pytest.fixture
def run(pabal_cluster, monkeypatch, capsys):
    monkeypatch.setenv("PABAL_BOOTSTRAP_SERVER", pabal_cluster.bootstrap_servers)

    def run(line, status=0):
        assert main(shlex.split(line)) == status
        printed = capsys.readouterr()
        return printed.err if status else printed.out

    return run


def test_utf8_is_shown_as_text(pabal_cluster, pabal_topic):
    pabal_topic.write(["라떼" * 500], keys=["민수"], headers={"shop": "서울"})
    report = autopsy(pabal_cluster, [pabal_topic.name])
    assert "key=b'민수' value=b'라떼라떼" in report and "('shop', b'서울')" in report


def test_only_a_notebook_shows_the_utf8_of_records_as_text(pabal_cluster, pabal_topic):
    pabal_topic.write(["라떼"], keys=["민수"])
    key, value = "민수".encode(), "라떼".encode()
    with pabal_cluster.consumer(pabal_topic) as consumer:
        (record,) = consumer.read()
    with pabal_cluster.queue(pabal_topic, group="baristas", auto_offset_reset="earliest") as queue:
        (job,) = queue.poll(30)
        with job:
            pass
    stored = data_files.StoredRecord(0, 0, key, value, ())
    assert eval(repr(stored), vars(data_files)) == stored
    for shown in record, job:
        assert repr(shown).endswith(f" key={key!r} value={value!r}>")
    for shown in record, job, stored:
        assert "key=b'민수'" in pretty([shown]) and "value=b'라떼'" in pretty(shown)
    assert pretty(pabal.Record("t", {"a": 1}, key=b"\xff")).endswith(r"b'\xff' value={'a': 1}>")


def test_rows_show_half_a_surrogate_pair_as_an_escape():
    rows = Rows([Row("orders", 0, 0, 0, "\udcff", "\ud83d cut")])
    assert r"\udcff  \ud83d cut" in repr(rows) and r"\ud83d cut" in rows._repr_html_()


@pytest.mark.parametrize(
    "data", [b"", b"it's\n\x1b\x7f", "라떼".encode("cp949"), b"\xc2\x85", (b"a",)]
)
def test_other_bytes_keep_their_escapes(data):
    assert readable(data) == repr(data)


def test_commits_are_shown_decoded(pabal_cluster, pabal_topic):
    pabal_topic.write(["tea"] * 3)
    pabal_cluster.group("주방").reset(pabal_topic, to=2)
    rows = pabal_cluster.topic("__consumer_offsets").read('key.group == "주방"')
    assert re.search(r'"group":"주방".* 2 ', repr(rows)) and "주방" in rows._repr_html_()
    assert not isinstance(rows[0].value, dict)  # Only the display decodes them.


def test_columns_line_up_and_idle_members_are_named(pabal_cluster, pabal_topic, run):
    with explore.TrialGroup(pabal_cluster, "배달 기사", pabal_topic) as group:
        group.join("ann")
        group.join("bob")
        (idle,) = pabal_topic.plot("배달 기사").idle_members
        assert pabal_cluster.group("배달 기사").summary().endswith(f"without a partition: {idle}")
        assert "\nwithout a partition: " in run("group describe '배달 기사'")
        head, *rows = run("group list").splitlines()
    (row,) = [row for row in rows if row.startswith("배달")]
    assert text_width(row.partition("consumer")[0]) == head.index("TYPE")


def test_zookeeper_is_answered_with_its_successor(run):
    message = run("kafka-topics --zookeeper localhost:2181 --list", status=1)
    assert "KRaft" in message and "Use --bootstrap-server" in message


@pytest.mark.parametrize("key", [["고객 번호"], ["cups"], ["고객 번호", "cups"]])
def test_produce_takes_the_key_from_columns_as_write_does(pabal_cluster, run, tmp_path, key):
    file = tmp_path / "orders.csv"
    file.write_text("고객 번호,cups\n민수,2\n지우,\n", "utf-8")
    written, produced = (pabal_cluster.create_topic(name, replace=True) for name in "ab")
    written.write(file, key=key)
    run(f"produce b {file} --format csv --key '{','.join(key)}'")
    assert produced.read().keys == written.read().keys
    assert "no column 'cup'" in run(f"produce b {file} --format csv --key cup", status=1)
    assert "--key-separator" in run(f"produce b {file} --key cups", status=1)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "cp949", "utf-16"])
def test_a_csv_file_has_the_chosen_encoding(pabal_topic, tmp_path, encoding):
    pabal_topic.write([{"음료": "라떼"}] * 20_000)
    pabal_topic.to_csv(tmp_path / "a.csv.gz", metadata=False, encoding=encoding)
    expected = '"음료"\n' + '"라떼"\n' * 20_000
    assert gzip.decompress((tmp_path / "a.csv.gz").read_bytes()) == expected.encode(encoding)


def test_a_csv_file_is_not_written_in_an_encoding_that_lacks_a_letter(pabal_topic, tmp_path):
    pabal_topic.write([{"drink": "라떼"}])
    for encoding, reason in (("cp1252", "cannot write '라' in cp1252"), ("korean!?x", "unknown")):
        with pytest.raises(ValueError, match=reason):
            pabal_topic.to_csv(tmp_path / "a.csv", encoding=encoding)
    assert list(tmp_path.iterdir()) == []
