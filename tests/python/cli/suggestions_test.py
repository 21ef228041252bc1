"""What the command line says about a misspelled command, on every version of Python."""

import pytest

from pabal._cli import cli


def test_the_nearest_command_is_suggested_once(capsys):
    with pytest.raises(SystemExit):
        cli.main(["topic", "lst"])
    message = capsys.readouterr().err
    assert message.endswith("; did you mean list?\n")
    assert "maybe you meant" not in message
