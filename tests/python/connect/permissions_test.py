"""Which files and code the clients of REST, and the writers of a group's topic, may use."""

import re
import sys
from pathlib import Path
from typing import Any

import pytest

from pabal import Cluster
from pabal.connect import ConfigError, ConnectorFailed, LinesSource
from pabal.connect._config import catalog, fields
from pabal.connect._config.files import read_files
from pabal.connect._config.permissions import Permissions
from python.connect.rest_test import CONFIG, Client

PUT = "PUT /connectors/one/config"


def test_rest_is_confined_to_the_working_directory_by_default(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    config = {"connector.class": "FileStreamSource", "file": str(tmp_path / "in"), "topic": "t"}
    Client(cluster.worker(secret_folders=[tmp_path]))(PUT, config, 400)
    rest = Client(cluster.worker())
    outside = str(tmp_path.parent / "in")
    for refused in (
        {**config, "file": outside},
        {"class": "csv", "path": "..", "topic": "t"},
        {"class": "table", "driver": "sqlite3", "dsn": outside, "tables": "t"},
        {"class": "lines", "path": outside, "topics": "t"},
        {"class": "lines", "path": ".ssh/authorized_keys", "topics": "t"},
        {"class": "lines", "path": "shop.py", "topics": "t"},
    ):
        assert "folder" in rest(PUT, refused, 400)["message"]
    assert "plugin_modules" in rest(PUT, {**CONFIG, "transforms": ["copy:copy"]}, 400)["message"]
    rest(PUT, config, 201)
    rest("PUT /connectors/two/config", {"class": "lines", "path": "a/out", "topics": "t"}, 201)
    monkeypatch.chdir("/")
    Client(cluster.worker())("PUT /connectors/three/config", config, 400)


def test_a_stored_connector_keeps_its_paths_and_its_code(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "worker").mkdir()
    monkeypatch.chdir(tmp_path / "worker")
    path = str(tmp_path / "out")
    config = {"class": "lines", "path": path, "topics": "t", "transforms": ["copy:copy"]}
    with cluster.worker() as worker:
        worker.create("one", config)
        Client(worker)("PATCH /connectors/one/config", {"topics": "u"})
    rest = Client(cluster.worker())
    rest(PUT, config)
    rest(PUT, {**config, "path": f"{path}2"}, 400)
    rest(PUT, {**config, "transforms": ["copy:deepcopy"]}, 400)
    rest("PUT /connectors/two/config", config, 400)


def test_rest_reads_only_the_variables_that_the_owner_has_named(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TILL_OUT", "out")
    monkeypatch.setenv("TILL_SECRET", "s3cr3t")
    config = {"class": "lines", "path": "${env:TILL_OUT}", "topics": "t"}
    with cluster.worker() as worker:
        rest = Client(worker)
        assert "--secret-variables" in rest(PUT, config, 400)["message"]
        worker.create("one", config)
        rest("PATCH /connectors/one/config", {"topics": "u"})
        rest("PATCH /connectors/one/config", {"topics": ["${env:TILL_SECRET}"]}, 400)
    (tmp_path / "worker.properties").write_text("bootstrap.servers=a:1\nconfig.providers=env")
    variables = read_files([tmp_path / "worker.properties"]).secret_variables
    Client(cluster.worker(secret_variables=variables))("PUT /connectors/two/config", config, 201)


def test_rest_uses_only_files_in_the_data_folders(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (data := tmp_path / "data").mkdir()
    (outside := tmp_path / "outside").write_text("tea\n")
    (data / "link").symlink_to(outside)
    rest = Client(cluster.worker(data_folders=[data], secret_variables="TILL_.*"))
    table = {"class": "table", "tables": "t", "dsn": str(outside)}
    iceberg = {"class": "iceberg", "topics": "t", "table": "a.b"}
    refused: list[dict[str, Any]] = [
        {"connector.class": "FileStreamSource", "file": str(outside), "topic": "t"},
        {"class": "lines", "path": str(data / "link"), "topic": "t"},
        {"class": "lines", "path": f"{data}/../outside", "topics": "t"},
        {"class": "sqlite", "path": str(outside)},
        {"class": "csv", "path": str(tmp_path), "topics": "t"},
        {**table, "driver": "sqlite3"},
        {**table, "driver": "sqlite3.dbapi2"},
        {**table, "driver": "psycopg", "dsn": f"host=db.invalid passfile={outside}"},
        {**iceberg, "catalog": {"uri": f"sqlite:///{data}/c", "warehouse": f"file://{tmp_path}"}},
    ]
    for config in refused:
        assert re.search("worker's|folder", rest(PUT, config, 400)["message"])
    monkeypatch.setenv("TILL_SECRET", "s3cr3t")
    assert "s3cr3t" not in str(rest(PUT, {"class": "sqlite", "path": "${env:TILL_SECRET}"}, 400))
    validated = rest("PUT /connector-plugins/FileStreamSource/config/validate", refused[0])
    assert validated["error_count"] == 1
    rest(PUT, {"class": "lines", "path": str(data / "out"), "topics": "t"}, 201)
    rest("PATCH /connectors/one/config", {"path": str(outside)}, 400)


def test_rest_loads_only_allowed_code(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "till.py").write_text("from copy import copy\ndef keep(record): return record")
    monkeypatch.syspath_prepend(tmp_path)
    rest = Client(cluster.worker(data_folders=[tmp_path]))
    for name in ("till:keep", "copy:copy", "pytest:fail", "pabal.connect._config.fields:imported"):
        assert "plugin_modules" in rest(PUT, {**CONFIG, "transforms": [name]}, 400)["message"]
    rest("GET /connector-plugins/till:keep/config", status=404)
    assert "till" not in sys.modules
    rest = Client(cluster.worker(plugin_modules=["till", "python.connect.samples"]))
    rest(PUT, {**CONFIG, "transforms": ["till:copy"]}, 400)
    rest(PUT, {**CONFIG, "transforms": ["till:keep"]}, 201)


def test_the_topic_of_a_group_is_limited_too(cluster: Cluster, tmp_path: Path) -> None:
    worker = cluster.worker(group="shop", secret_variables="SHOP_.*")
    worker.create("one", {**CONFIG, "transforms": ["copy:copy"]})
    worker.wait_until_caught_up(retries=0)
    for change, reason in (
        ({"transforms": ["copy:deepcopy"]}, "plugin_modules"),
        ({"class": "lines", "path": str(tmp_path / "in"), "topic": "t"}, "local files"),
    ):
        properties = change if "class" in change else {**CONFIG, **change}
        worker._change(lambda entries, new=properties: setattr(entries["one"], "properties", new))
        worker.restart("one")
        with pytest.raises(ConnectorFailed, match=reason):
            worker.wait_until_caught_up(retries=0)


@pytest.mark.parametrize("module", ["", ".sources.lines", "._sources.lines"])
def test_a_built_in_class_is_found_under_each_module_that_it_has_had(module):
    with fields.checking_imports(Permissions().check_import):
        assert catalog.find(f"pabal.connect{module}:LinesSource") is LinesSource


@pytest.mark.parametrize(
    "name",
    [
        "pabal.connect:Worker",
        "pabal.connect:sys.exit",
        "pabal.connect:CsvSink.__init__",
        "pabal.connect._config.fields:imported",
        "pabal._host.programs:run_server",
    ],
)
def test_others_may_name_nothing_else_of_the_package(name):
    with (
        fields.checking_imports(Permissions().check_import),
        pytest.raises(ConfigError, match="does not load"),
    ):
        fields.imported(name)
