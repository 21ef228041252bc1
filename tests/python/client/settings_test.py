"""The defaults in `pabal.settings` match the documentation and the C++ core."""

from __future__ import annotations

import ast
import re
from pathlib import Path
from typing import Any

import pytest

from pabal._client import client_config, settings

CPP = Path(__file__).parents[3] / "cpp"


@pytest.mark.parametrize(
    ("kinds", "known"),
    [
        ([settings.ProducerSettings, settings.ClientSettings], client_config.PRODUCER),
        ([settings.ConsumerSettings, settings.ClientSettings], client_config.CONSUMER),
        ([settings.QueueSettings, settings.ClientSettings], client_config.QUEUE),
        ([settings.AdminSettings], client_config.ADMIN),
    ],
)
def test_every_setting_is_documented_with_its_default(
    kinds: list[type], known: dict[str, settings.Setting]
) -> None:
    short = {
        name.removesuffix("_ms").removesuffix("_type")
        for name in known.keys() - client_config.SECURITY.keys()
    }
    if "group_id" in known:
        short.add("group")
    assert set(kinds[0].__annotations__) == short | set(known)
    documents = "\n".join(str(kind.__doc__) for kind in (*kinds, settings.SecuritySettings))
    documented = re.findall(r"^ *(\w[\w, ]*) : (.+)$", documents, re.MULTILINE)
    assert {
        name: ast.literal_eval(default)
        for names, default in documented
        for name in names.split(", ")
    } == {name: setting.default for name, setting in known.items()}


def value_of(expression: str) -> Any:
    """Evaluates a default in C++ syntax; durations are in milliseconds."""
    for written, read in (
        (r"Duration::milliseconds\((\d+)\)", r"\1"),
        (r"Duration::seconds\((\d+)\)", r"\1 * 1000"),
        (r"(\d)u\b", r"\1"),
        ("INT32_MAX", str(2**31 - 1)),
        ("true", "True"),
        ("false", "False"),
    ):
        expression = re.sub(written, read, expression)
    return eval(expression, {})


@pytest.mark.parametrize(
    ("client", "known"),
    [("producer", client_config.PRODUCER), ("consumer", client_config.CONSUMER)],
)
def test_the_core_has_the_same_defaults(client: str, known: dict[str, settings.Setting]) -> None:
    files = ("options.cc", f"bind_{client}.cc")
    binding = "".join((CPP / "bindings" / name).read_text(encoding="utf-8") for name in files)
    passed = dict(re.findall(r'(\w+) = \w*option(?:<[\w:]+>)?\(options, "(\w+)"\)', binding))
    headers = [path.read_text(encoding="utf-8") for path in (CPP / "client").glob("*.h")]
    compared = set()
    for options in re.findall(r"struct Options \{.*?\n    \};", "".join(headers), re.DOTALL):
        for member, default in re.findall(r"(\w+) = ([^;]+);", options):
            name = passed.get(member)
            if name in known and isinstance(known[name].default, int):
                assert value_of(default) == known[name].default, (
                    f"{name}, which is {member} in the core"
                )
                compared.add(name)
    assert len(compared) >= 10
