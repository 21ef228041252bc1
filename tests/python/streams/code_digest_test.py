"""A function has changed if its source has, or that of a definition which it uses."""

import importlib
import json
import re
import subprocess
import sys
from enum import Enum
from fractions import Fraction
from functools import partial
from zoneinfo import ZoneInfo

import pytest

import pabal
from pabal.streams._functions.code_digest import code_of

RATES = """
FULL = 2
def rate(): return FULL
def unused(): return 1
"""
ORDER = """
from dataclasses import dataclass
@dataclass
class Order:
    cents: int
    def taxed(self): return self.cents * self.rate()
    def rate(self): return 2
    def shown(self): return "order"
def f(order: Order): return order.taxed()
"""


@pytest.fixture
def digest(tmp_path, monkeypatch):
    """Returns the digest of the function `f` of a module, with a package `shop` beside it."""
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    versions = iter(range(100))

    def digest_of(text, rates=RATES):
        folder = tmp_path / str(next(versions))
        (folder / "shop").mkdir(parents=True)
        files = {"shop/__init__.py": "", "shop/rates.py": rates, "shop/program.py": text}
        for name, content in files.items():
            (folder / name).write_text(content, encoding="utf-8")
        with monkeypatch.context() as patch:
            patch.syspath_prepend(folder)
            try:
                code = code_of(importlib.import_module("shop.program").f)
            finally:
                for name in ("shop", "shop.rates", "shop.program"):
                    sys.modules.pop(name, None)
        assert code.digest
        assert not code.without_source
        return code.digest

    return digest_of


@pytest.mark.parametrize(
    "text",
    [
        "def f(n): return n[:2]",
        "f = lambda n: f'{n:2}'",
        "f, g = (lambda n: 2), (lambda n: 1)",
        "g, f = (lambda n: 1), (lambda n: 2)",
        "f = (lambda m: lambda n: m)(2)",
        "RATE = 2\ndef f(n): return n * RATE",
        "A = 2\nB = A + 1\ndef g(n): return n * B\ndef f(n): return [g(m) for m in n]",
        "RATES = {}\nRATES['full'] = 2\ndef f(n): return RATES[n]",
        "RATES = {}\nRATES.update(full=2)\ndef f(n): return RATES[n]",
        "SEEN = {'a': 2}\ndef f(n): SEEN[n] = 1",
        "import json\nclass A(json.JSONEncoder):\n  def default(self, o): return 2\nf = A().encode",
        "RATES = frozendict(full=2)\ndef f(n): return RATES[n]",
        "import re\nRULE = re.compile('x{2}')\ndef f(n): return RULE.match(n)",
        "import enum\nclass Rate(enum.Enum):\n  FULL = 2\ndef f(n): return Rate(n)",
        "try:\n  import missing\nexcept ImportError:\n  RATE = 2\ndef f(n): return RATE",
        "import functools\n@functools.cache\ndef f(n): return 2",
        "def twice(g): return lambda n: g(n) * 2\n@twice\ndef f(n): return n",
        "import functools\ndef g(n, by): return n * by\nf = functools.partial(g, by=2)",
        "def make():\n  rates = {'a': 2}\n  return lambda n: rates[n]\nf = make()",
        "class A:\n  BY = 2\n  def __call__(self, n): return self.BY\nclass B(A): pass\nf = B()",
        "class A:\n  def g(self, n): return self.h()\n  def h(self): return 2\nf = A().g",
        "def f(n): return f(n - 2) if n else 0",
        ORDER,
    ],
)
def test_an_edit_of_a_used_definition_counts(digest, text):
    assert digest(text) == digest(text) != digest(text.replace("2", "3"))


@pytest.mark.parametrize(
    "text",
    [
        "from shop.rates import rate\ndef f(n): return rate()",
        "from shop.rates import rate as f",
        "lazy from shop.rates import rate\ndef f(n): return rate()",
        "from .rates import *\ndef f(n): return FULL",
        "from . import rates\ndef f(n): return rates.FULL",
        "import shop.rates\ndef f(n): return shop.rates.rate()",
        "def f(n):\n  from shop import rates\n  return rates.rate()",
        "import shop.rates as one\nf = (lambda rates: lambda n: rates.FULL)(one)",
    ],
)
def test_only_what_it_uses_of_another_module_counts(digest, text):
    assert digest(text) != digest(text, RATES.replace("2", "3"))
    assert digest(text) == digest(text, RATES.replace("1", "3"))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("def f(n):\n  'Teh most.'\n  return n", "def f(n):\n  'The most.'\n  return n"),
        ("def f(n): return max(n, 'a')", '\n\ndef f(n):  # Why.\n  return max(\n    n,\n"a",\n)'),
        ("import math\ndef f(n): return math.e", "def f(n): return math.e\nimport os, math"),
        ("n = 1\ndef f(n): return n", "n = 2\ndef f(n): return n"),
        ("m = 1\ndef f(n): return [m for m in n]", "m = 2\ndef f(n): return [m for m in n]"),
        ("g, f = (lambda n: 1), (lambda n: n)", "g, f = (lambda n: 2), (lambda n: n)"),
        (ORDER, ORDER.replace('"order"', '"an order"')),
        (ORDER, ORDER.replace("cents: int", "'An order.'\n    cents: int\n    note: str = ''")),
    ],
)
def test_other_changes_are_no_edit(digest, before, after):
    assert digest(before) == digest(after)


def test_the_order_of_an_enum_counts(digest):
    text = "from enum import *\nclass Size(Enum):\n  {} = auto()\n  {} = auto()\nf = Size"
    assert digest(text.format("LOW", "HIGH")) != digest(text.format("HIGH", "LOW"))


def test_another_function_of_a_library_is_an_edit(digest):
    text = "from math import floor as cut\ndef f(n): return cut(n)"
    assert digest(text) != digest(text.replace("floor", "ceil"))
    assert code_of(str.upper) != code_of(str.lower)


def test_the_environment_is_no_edit(digest, monkeypatch):
    text = (
        "import os, time\nTOKEN = os.environ['TOKEN']\nSTARTED = time.monotonic()\n"
        "def make(token): return lambda: token\ncheck = make(TOKEN)\n"
        "def f(n): return TOKEN, STARTED, check()"
    )
    monkeypatch.setenv("TOKEN", "old")
    before = digest(text)
    monkeypatch.setenv("TOKEN", "new")
    assert digest(text) == before


Size = Enum("Size", "SMALL LARGE")


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (1, 2),
        (("a", 1), ("a", 2)),
        (frozenset("ab"), frozenset("ac")),
        (frozendict(full=1), frozendict(full=2)),
        (Size.SMALL, Size.LARGE),
        (re.compile("a"), re.compile("b")),
        (re.compile("a").match, re.compile("b").match),
        (Fraction(1, 3), Fraction(2, 3)),
        (ZoneInfo("UTC"), ZoneInfo("Asia/Seoul")),
    ],
)
def test_a_bound_constant_counts(one, other):
    def with_default(value):
        return lambda row, bound=value: bound

    for bind in (lambda value: lambda row: value, with_default, partial(partial, max)):
        assert code_of(bind(one)) == code_of(bind(one)) != code_of(bind(other))


def test_the_code_of_a_library_is_not_read(monkeypatch):
    libraries = (json.loads, pytest.approx, pabal.serializers.json_serializer)
    before = list(map(code_of, libraries))
    for function in libraries:
        monkeypatch.setattr(function, "__code__", (lambda: None).__code__)
    assert list(map(code_of, libraries)) == before


def test_a_function_without_source_is_named():
    assert code_of(eval("lambda n: n")) == (None, {"<lambda>"})


CELLS = """
from IPython.core.interactiveshell import InteractiveShell
from pabal.streams._functions.code_digest import code_of

shell = InteractiveShell.instance()
for cell in ("RATE = 2\\ndef f(n): return n * RATE", "%env other=5", "RATE = 3", "RATE = 2"):
    shell.run_cell(cell, store_history=True).raise_error()
    print("digest", code_of(shell.user_ns["f"]).digest)
"""


def test_the_last_cell_that_defines_a_name_counts(monkeypatch, tmp_path):
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path))
    output = subprocess.check_output([sys.executable, "-c", CELLS], text=True)
    first, unchanged, edited, restored = re.findall(r"digest (\w{16})", output)
    assert first == unchanged == restored != edited
