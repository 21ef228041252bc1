"""A cluster's data goes where its path says, or the path is refused before anything is stored."""

import os
import tempfile

import pytest

import pabal
from pabal._cli.cli import main
from pabal._cli.kafka.server_files import ServerFile


@pytest.fixture
def lecture(tmp_path, monkeypatch):
    """The working directory, which has a comma in its name."""
    (folder := tmp_path / "lecture 3, kafka").mkdir()
    monkeypatch.chdir(folder)
    return folder


def test_a_comma_in_data_dir_is_refused(lecture, tmp_path):
    with pytest.raises(
        ValueError, match=r"has a comma.* set data_dir to an absolute path without one$"
    ):
        pabal.Cluster(data_dir="data", security=pabal.Security())
    assert list(tmp_path.rglob("*")) == [lecture]


def test_a_comma_in_tmpdir_is_refused(lecture, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(lecture))
    with pytest.raises(ValueError, match=r"has a comma.* set TMPDIR"):
        pabal.Cluster()
    assert list(tmp_path.rglob("*")) == [lecture]


@pytest.mark.parametrize(
    ("state", "options", "source"),
    [("lecture 3, kafka", [], "XDG_STATE_HOME"), ("state", ["--data-dir", "data"], "--data-dir")],
)
def test_a_background_cluster_refuses_a_comma(state, options, source, lecture, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(lecture.parent / state))
    assert main(["cluster", "up", "--port", "0", *options]) == 1
    assert f"set {source} to an absolute path without one" in capsys.readouterr().err
    assert list(lecture.parent.rglob("meta.properties")) == []


def test_data_that_an_earlier_release_has_misplaced_is_named_and_opens(lecture):
    as_earlier = {"log.dirs": f"{lecture}/data/broker-0"}
    with pabal.Cluster(config=as_earlier) as cluster:
        cluster.create_topic("orders", partitions=2).write(["tea", "coffee"])

    with pytest.raises(ValueError, match="left data in") as refusal:
        pabal.Cluster(data_dir="data")
    assert f"'{lecture.parent}/lecture 3' and '{lecture}/kafka/data/broker-0'" in str(refusal.value)
    assert str(refusal.value).endswith(f"log.dirs to {as_earlier['log.dirs']!r}")

    with pabal.Cluster(data_dir="data", config=as_earlier) as cluster:
        assert sorted(cluster.topic("orders").read().values) == ["coffee", "tea"]


def test_a_path_that_is_not_utf8_is_refused(tmp_path):
    with pytest.raises(ValueError, match=r"in UTF-8.* set data_dir"):
        pabal.Cluster(data_dir=tmp_path / os.fsdecode(b"caf\xe9"))


def test_a_list_of_log_directories_refuses_a_comma_in_one(lecture):
    with pytest.raises(ValueError, match=r"log.dirs cannot list .*lecture 3, kafka"):
        pabal.Cluster(config={"log.dirs": [str(lecture)]})
    pabal.Cluster(config={"log.dirs": ["../a", "../b"]}).close()


def test_the_tools_do_not_split_the_metadata_directory(lecture):
    (file := lecture / "server.properties").write_text(f"metadata.log.dir={lecture}\n")
    assert ServerFile(str(file)).metadata_directory == lecture


@pytest.mark.parametrize("isolation", ["thread", "process"])
def test_other_odd_characters_stay_in_the_path(isolation, tmp_path):
    folder = tmp_path / " a;b:c=d #e \\f ${g:h} [i]* '\"차\n%s "
    for count in (1, 2):
        with pabal.Cluster(data_dir=folder, isolation=isolation) as cluster:
            orders = cluster.topic("orders") if count > 1 else cluster.create_topic("orders")
            orders.write(["tea"])
            assert len(orders.read()) == count
    assert list(tmp_path.iterdir()) == [folder]
    assert (folder / "broker-0" / "meta.properties").exists()
