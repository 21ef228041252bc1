"""Exercises that check themselves, for notebooks."""

import html
from dataclasses import dataclass

__all__ = ["Verdict", "check"]

_COLORS = {True: "#14A67C", False: "#D55E00", None: "#7C8BA1"}


@dataclass(frozen=True, repr=False)
class Verdict:
    """The result of `check`. It is true for a correct answer.

    Attributes
    ----------
    is_correct : bool or None
        None if there is no answer yet.
    text : str
        What the notebook shows.
    """

    is_correct: bool | None
    text: str

    def __bool__(self) -> bool:
        return bool(self.is_correct)

    def __repr__(self) -> str:
        return self.text

    def _repr_html_(self) -> str:
        style = f"border-left:4px solid {_COLORS[self.is_correct]};padding:6px 12px"
        return f'<div style="{style}">{html.escape(self.text)}</div>'


def check(answer: object, expected: object, *, hint: str = "") -> Verdict:
    """Check the answer to an exercise. An open or wrong one does not stop the notebook.

    Parameters
    ----------
    answer : object
        The reader's answer; ``...`` means that there is none yet.
    expected : object or callable
        The correct answer, or a function that returns whether an answer is correct.
    hint : str
        Shown after a wrong answer.

    Examples
    --------
    >>> check(..., 3)
    Not answered yet: replace ... with your answer, and run the cell again.
    >>> check(5, lambda count: count % 2 == 0, hint="Two consumers share them.")
    ✗ Not yet. Two consumers share them.
    >>> check(3, 3)
    ✓ Correct.
    """
    if answer is ...:
        advice = "replace ... with your answer, and run the cell again"
        return Verdict(None, f"Not answered yet: {advice}.")
    try:
        if expected(answer) if callable(expected) else answer == expected:
            return Verdict(True, "✓ Correct.")
    except Exception as error:
        hint = f"Checking the answer raised {type(error).__name__}: {error}. {hint}"
    return Verdict(False, f"✗ Not yet. {hint}".rstrip())
