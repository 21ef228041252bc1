"""Print the requirements of pyproject's optional dependencies, one argument each.

`pip install .[test]` would build pabal to learn them; this reads them.
"""

import re
import sys
from pathlib import Path

PYPROJECT = Path(__file__).parent.parent / "pyproject.toml"


def requirements(text: str, extra: str) -> list[str]:
    """The quoted requirements of ``extra = [...]``, and of the extras that it names."""
    found = re.search(rf"^{re.escape(extra)} = \[(.*?)\]\s*$", text, re.DOTALL | re.MULTILINE)
    if found is None:
        raise SystemExit(f"pyproject.toml has no extra called {extra}")
    names = []
    for name in re.findall(r'"([^"]+)"', found[1]):
        if others := re.fullmatch(r"pabal\[(.*)\]", name):
            names += [one for other in others[1].split(",") for one in requirements(text, other)]
        else:
            names.append(name)
    return names


def dependencies() -> list[str]:
    """The requirements of every installation."""
    return requirements(PYPROJECT.read_text(), "dependencies")


if __name__ == "__main__":
    for extra in sys.argv[1:]:
        print("\n".join(requirements(PYPROJECT.read_text(), extra)))
