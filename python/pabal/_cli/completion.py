"""``pabal completion``: generates the script with which a shell completes ``pabal``.

The script contains all commands and options, so completing them is instant. For the names of
topics, groups and clusters it runs ``pabal``.
"""

from __future__ import annotations

import argparse
import re
from typing import Any

import shtab

from pabal.config import TOPIC

__all__ = ["completion"]

# The commands that print the names for an argument.
_NAMES = {
    "TOPIC": "pabal topic list",
    "GROUP": "pabal group list --names",
    "CLUSTER": "pabal cluster status --names",
}

# No space follows NAME=.
_BASH_ENDING = """
_pabal() { _shtab_pabal; [[ ${COMPREPLY[0]-} != *= ]] || compopt -o nospace; return 0; }
complete -F _pabal pabal
"""


def completion(parser: argparse.ArgumentParser, shell: str) -> str:
    """The script for ``bash``, ``zsh`` or ``fish``. Afterwards the parser is unfit for parsing.

    Examples
    --------
    >>> import argparse
    >>> "complete -F _pabal pabal" in completion(argparse.ArgumentParser("pabal"), "bash")
    True
    """
    _add_candidates(parser)
    return shtab.complete(parser, shell) + (_BASH_ENDING if shell == "bash" else "\n")


def _add_candidates(parser: argparse.ArgumentParser) -> None:
    """Tell shtab what each argument can be, by its name in the help."""
    action: Any
    for action in parser._actions:
        word = re.split(r"[\[:]", str(action.metavar))[0]
        if isinstance(action, argparse._SubParsersAction):
            for command in action.choices.values():
                _add_candidates(command)
        elif word in ("FILE", "DIRECTORY"):
            action.complete = shtab.FILE
        elif word in _NAMES:
            action.complete = _printed_names(word)
        elif word == "SETTING":
            action.choices = sorted(TOPIC)
        elif word == "NAME=VALUE" and (not action.option_strings or " topic " in parser.prog):
            action.choices = [f"{name}=" for name in sorted(TOPIC)]


def _printed_names(word: str) -> dict[str, Any]:
    """`shtab.cmd` would let bash expand a group named ``$(...)``, and zsh ask only once."""
    function, command = f"_pabal_{word.lower()}s", f"{_NAMES[word]} --timeout 1 2>/dev/null"
    offer = """[[ $name == "$1"* ]] && printf '%q\\n' "$name\""""
    return {
        "bash": function,
        "zsh": function,
        "fish": f"({command})",
        "preamble": {
            "bash": f"{function}() {{ {command} | while read -r name; do {offer}; done; }}",
            "zsh": f'{function}() {{ compadd -- ${{(f)"$({command})"}} }}',
        },
    }
