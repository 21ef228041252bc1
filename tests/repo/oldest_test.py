"""`make check-oldest` covers every minimum version that users can get."""

import re
import subprocess
import sys

import pytest

import oldest
from support.package import ROOT

PYPROJECT = (ROOT / "pyproject.toml").read_text(encoding="utf-8")


def test_each_extra_has_tests_unless_it_is_excused():
    section = PYPROJECT.partition("[project.optional-dependencies]")[2].partition("\n[")[0]
    extras = re.findall(r"^([\w-]+) = ", section, re.MULTILINE)
    assert sorted([*extras, "dependencies", "requires"]) == sorted(
        [*oldest.TESTS, *oldest.OTHER_EXTRAS]
    )


def test_each_library_has_one_minimum():
    pins = oldest.lowest_versions()
    assert [pin for pin in pins if not re.fullmatch(r"[\w,\[\]-]+==[\d.]+", pin)] == []
    names = [re.match(r"[\w-]+", pin)[0] for pin in pins]
    assert len(names) == len(set(names))


@pytest.mark.parametrize("extra", oldest.TESTS)
def test_the_listed_tests_exist(extra):
    assert oldest.TESTS[extra]
    for test in oldest.TESTS[extra]:
        assert (ROOT / "tests" / test.partition("::")[0]).exists()


def test_the_build_backend_understands_the_project(tmp_path):
    pytest.importorskip("scikit_build_core", reason="pabal was built in another environment")
    code = (
        "import sys, scikit_build_core.build as b; b.prepare_metadata_for_build_wheel(sys.argv[1])"
    )
    subprocess.run([sys.executable, "-c", code, tmp_path], cwd=ROOT, check=True)
    assert list(tmp_path.glob("pabal-*.dist-info/METADATA"))
