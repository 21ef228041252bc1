"""Turns a user's command or function into a `Program` that finds its cluster."""

import os
import shlex
import shutil
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from pabal._base.arguments import named
from pabal._host.function_call import command_for
from pabal.cluster._faults.instance import Program

__all__ = ["Runnable", "Word", "program_of"]

Word = str | os.PathLike[str]
Runnable = Word | Sequence[Word] | Callable[..., object]


def program_of(
    program: Runnable,
    arguments: Sequence[object],
    inherited: Mapping[str, str],
    env: Mapping[str, object] | None,
    cwd: Word | None,
    files: Path,
) -> Program:
    """Return how to start an application. Its ``files`` get this path, with suffixes."""
    if callable(program):
        command = command_for(program, arguments, files.with_suffix(".call"))
        name = f"{getattr(getattr(program, 'func', program), '__name__', program)}()"
    else:
        command = _words(program, arguments)
        name = shlex.join(command)
    chosen = {key: _word(value, f"env[{key!r}]") for key, value in (env or {}).items()}
    environment = {**inherited, "PYTHONUNBUFFERED": "1", **chosen}
    folder = Path(cwd or ".").absolute()
    return Program(name, command, environment, folder, files.with_suffix(".log"))


def _words(program: object, arguments: Sequence[object]) -> list[str]:
    if isinstance(program, str) and not shutil.which(program):
        program = shlex.split(program)
    words = program if isinstance(program, list | tuple) else [program]
    if not words:
        raise ValueError("the command of an application must not be empty")
    return [_word(one, "a word of a command") for one in (*words, *arguments)]


def _word(value: object, name: str) -> str:
    value = named(value)
    if not isinstance(value, str | os.PathLike | int | float):
        raise TypeError(f"{name} must be a string, a path or a number, not {value!r}")
    return os.fsdecode(value) if isinstance(value, os.PathLike) else str(value)
