"""The reference is current and complete, and the manual has no broken links."""

from __future__ import annotations

import dataclasses
import inspect
import pkgutil
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import griffe
import pytest

import pabal
from pabal import config
from pabal._client import settings
from pabal.connect import ConnectorOptions
from pabal.streams.settings import StreamsSettings
from support.manual import ROOT, read_page
from support.site import members_of, script

DOCS = ROOT / "docs"


def prose(path: Path) -> str:
    return re.sub(r"```.*?```", "", path.read_text(encoding="utf-8"), flags=re.DOTALL)


@pytest.fixture(scope="module")
def pages() -> dict[str, str]:
    return dict(script("website").pages())


@pytest.fixture(scope="module")
def package() -> Any:
    """The package as mkdocstrings sees it."""
    extensions = griffe.load_extensions(script("docstrings").Docstrings)
    return griffe.load("pabal", extensions=extensions, docstring_parser="numpy")


def public_names() -> Iterator[tuple[str, Any]]:
    for module in script("reference").MODULES:
        yield from script("reference").public_names(module).items()


def fields_of(owner: type) -> list[str]:
    fields = dataclasses.fields(owner) if dataclasses.is_dataclass(owner) else ()
    return [field.name for field in fields if not field.name.startswith("_")]


def test_the_generated_pages_are_current() -> None:
    reference = script("reference")
    stale = [n for n in reference.PAGES if reference.renewed(n) != read_page(f"reference/{n}")]
    assert stale == [], "run `python docs/make/reference.py`"


def test_every_public_name_and_member_has_an_entry(pages: dict[str, str], package: Any) -> None:
    entries = set(re.findall(r"^::: (\S+)", "\n".join(pages.values()), re.MULTILINE))
    described = [pkgutil.resolve_name(entry) for entry in entries]
    assert type(pabal.streams.col("a").str) in described  # No module exports this class.
    missing = []
    for name, value in public_names():
        assert value in described, name
        found = package[name.removeprefix("pabal.")]
        missing += [f"{name}.{one}" for one in members_of(value) - found.all_members.keys()]
    assert missing == []


def test_the_index_of_the_api_has_attributes_and_returned_objects() -> None:
    reference = script("reference")
    rows = dict(re.findall(r"^\| `([\w.]+)` \|(.*)", read_page("reference/api"), re.MULTILINE))

    def with_inherited(row: str) -> str:
        bases = re.findall(r"Members: those of `(.*?)`", row)
        return row + "".join(with_inherited(rows[base]) for base in bases)

    missing = [
        f"{name}.{member}"
        for title, section in reference.api_sections().items()
        for name, value in section.items()
        if inspect.isclass(value) and not issubclass(value, BaseException | dict)
        for member in members_of(value).union(fields_of(value))
        if f"`{member}`" not in with_inherited(rows[reference.shown_name(title, name)])
    ]
    assert missing == []
    assert "`delivery_count`" in rows["pabal.Job"]  # Only instances have it.
    assert "AsyncioClients" in rows  # It is imported on first use.


def test_the_examples_import_only_modules_of_the_reference() -> None:
    paths = [*DOCS.glob("guides/*.md"), *DOCS.glob("reference/*.md"), *DOCS.glob("examples/*.py")]
    text = "".join(path.read_text(encoding="utf-8") for path in paths)
    imported = set(re.findall(r"^(?:from|import) (pabal[\w.]*)", text, re.MULTILINE))
    assert set() < imported <= set(script("reference").MODULES)


def test_no_docstring_markup_is_left(package: Any) -> None:
    for name, value in public_names():
        found = package[name.removeprefix("pabal.")]
        for one in (found, *(found[member] for member in members_of(value))):
            for section in one.docstring.parse(warnings=False) if one.docstring else ():
                if isinstance(section, griffe.DocstringSectionText):
                    text = re.sub(r"```.*?```", "", section.value, flags=re.DOTALL)
                    assert not re.search(r"----|====|^>>>", text, re.MULTILINE), one.path


def test_every_setting_has_a_row() -> None:
    rows = re.findall(r"^\| `(.*?)`", read_page("reference/broker-settings"), re.MULTILINE)
    assert rows == [*config.TOPIC, *config.GROUP, *config.BROKER]

    text = "".join(read_page(f"reference/{n}-settings") for n in ("client", "streams", "connector"))
    classes = [getattr(settings, name) for name in settings.__all__ if name.endswith("Settings")]
    names = {name for one in (*classes, StreamsSettings) for name in settings.table_of(one)}
    assert names.union(ConnectorOptions.__annotations__) <= set(re.findall(r"`(\w+)`", text))


def test_every_metric_has_a_row_and_its_labels(tmp_path: Path) -> None:
    with pabal.Cluster(security=pabal.Security(tls=False)) as cluster, cluster.worker() as worker:
        cluster.create_topic("words").write(["tea"])
        worker.create("copy", {"class": "lines", "path": str(tmp_path / "a"), "topics": ["words"]})
        worker.wait_until_caught_up()
        program = cluster.streams("text")
        program.stream("words", str).to("copies")
        with program.start() as running:
            running.wait_until_caught_up()
            text = cluster.broker(0).metrics() + worker.metrics() + running.metrics()
    names = re.findall(r"^# TYPE (?!pabal_connect_detail)(\w+)", text, re.MULTILINE)
    labels = set(re.findall(r'[{,](\w+)="', text)) - {"le"}
    assert names
    assert {*names, *labels} <= set(re.findall(r"`(\w+)`", read_page("reference/metrics")))


def test_the_index_lists_every_page() -> None:
    paths = [path for path in DOCS.rglob("*.md") if path.parent.name != "decisions"]
    listed = {"README.md", *re.findall(r"\]\((.*?)\)", read_page("README"))}
    assert {str(path.relative_to(DOCS)) for path in paths} - listed == set()


def test_links_lead_somewhere() -> None:
    broken = []
    for path in (ROOT / "README.md", *DOCS.rglob("*.md"), *ROOT.glob("notebooks/*.ipynb")):
        for file, anchor in re.findall(r"\]\(([\w./-]*)#?([\w-]*)\)", prose(path)):
            target = path.parent / (file or path.name)
            if not target.exists() or (anchor and anchor not in anchors_of(target)):
                broken.append(f"{path.relative_to(ROOT)}: {file}#{anchor}")
    assert broken == []


def anchors_of(path: Path) -> list[str]:
    headings = re.findall(r"^#+ (.*)", prose(path), re.MULTILINE)
    return [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]
