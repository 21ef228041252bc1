"""What users may import is a list that changes only on purpose."""

import importlib
import inspect
import pkgutil
from pathlib import Path

import pabal

LISTED = Path(__file__).with_name("public_names.txt").read_text(encoding="utf-8").split()


def modules_without_underscore(package=pabal):
    yield package
    for found in pkgutil.iter_modules(getattr(package, "__path__", ())):
        if not found.name.startswith("_"):
            yield from modules_without_underscore(
                importlib.import_module(f"{package.__name__}.{found.name}")
            )


def test_the_modules_without_an_underscore_export_the_listed_names():
    exported = set()
    for module in modules_without_underscore():
        names = {name for name in module.__all__ if not inspect.ismodule(getattr(module, name))}
        assert names, f"{module.__name__} looks public, but exports nothing"
        exported |= {f"{module.__name__}.{name}" for name in names}
    assert sorted(exported) == LISTED


def test_each_public_module_is_an_attribute_of_the_package():
    tops = {name.split(".")[1] for name in LISTED if name.count(".") > 1}
    assert tops - set(pabal.__all__) == {"pytest_plugin"}  # Only pytest imports it.


def test_a_traceback_names_an_error_as_users_import_it():
    classes = [one for one in map(pkgutil.resolve_name, LISTED) if inspect.isclass(one)]
    errors = {f"{one.__module__}.{one.__name__}" for one in classes if issubclass(one, Exception)}
    assert sorted(errors - set(LISTED)) == []
