"""A new option does not take away the abbreviations of an older one."""

from __future__ import annotations

import pytest

from pabal.command.cli import _parser


@pytest.mark.parametrize(
    ("line", "short", "option"),
    [
        ("backup create folder {}", "--f", "--full"),
        ("backup create folder {}", "--fo", "--force"),
        ("broker {} file", "--c", "--config"),
        ("broker {}", "--f", "--from-environment"),
        ("broker {} file", "--re", "--ready-url-file"),
        ("produce orders {} 3", "--hea", "--header-line"),
        ("produce orders {} 3", "--header", "--header-line"),
        ("produce orders {}=3", "--header", "--header-line"),
        ("topic create orders {} 3", "--r", "--replication-factor"),
        ("topic create orders {}=3", "--re", "--replication-factor"),
        ("topic create orders {} 7d", "--ret", "--retention"),
    ],
)
def test_an_abbreviation_keeps_its_meaning(line: str, short: str, option: str) -> None:
    parse = _parser(line.split()[0]).parse_args
    assert parse(line.format(short).split()) == parse(line.format(option).split())


def test_an_ambiguous_abbreviation_is_refused(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        _parser("topic").parse_args(["topic", "create", "orders", "--co", "a=b"])
    assert "ambiguous option" in capsys.readouterr().err
