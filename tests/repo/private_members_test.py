"""No private name crosses the border of a subject or of a top-level module.

The check knows no types. A member crosses a border if the part that uses it does not define it, and
either imports a part that does, or asks for it in a Protocol.
"""

import ast
import re
from collections import defaultdict, namedtuple
from collections.abc import Iterator
from pathlib import Path

from imports import modules

PACKAGE = Path(__file__).parents[2] / "python" / "pabal"
OF_PYTEST = PACKAGE / "_testing" / "pytest_internals.py"
# Names that several subjects share, because users must not see them: the parts of an `Expr`, the
# cluster of a topic, and PyMySQL's own `_result`.
SHARED = {"_arguments", "_owner", "_result", "_value", "_with_arguments"}
PYTHONS_OWN = set(dir(namedtuple("Row", ())))


def is_private(name: str) -> bool:
    return name.startswith("_") and not name.endswith("_") and name not in PYTHONS_OWN


def defined_in(body: list[ast.stmt]) -> Iterator[str]:
    for node in body:
        match node:
            case (
                ast.ClassDef(name)
                | ast.FunctionDef(name)
                | ast.AsyncFunctionDef(name)
                | ast.Assign([ast.Name(name)])
                | ast.AnnAssign(ast.Name(name))
            ):
                yield name


class Part:
    """The names that a subpackage or a top-level module defines and uses."""

    def __init__(self) -> None:
        self.members: set[str] = set()
        self.globals: set[str] = set()
        self.in_protocols: set[str] = set()
        self.imported_parts: set[str] = set()
        # Place, name, and the part that it is taken from, if an import tells that.
        self.uses: list[tuple[str, str, str | None]] = []

    def add(self, path: Path, tree: ast.Module) -> None:
        self.globals.update(defined_in(tree.body))
        origins: dict[str, str] = {}
        kinds = (ast.ImportFrom, ast.ClassDef, ast.Attribute)
        nodes = [node for node in ast.walk(tree) if isinstance(node, kinds)]
        for node in nodes:
            if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("pabal"):
                for one in node.names:
                    origin = f"{node.module}.{one.name}".split(".")[1]
                    origins[one.asname or one.name] = origin
                    if f"{node.module}.{one.name}".removeprefix("pabal.") not in modules():
                        self.uses.append((f"{path}:{node.lineno}", one.name, origin))
        self.imported_parts.update(origins.values())
        for node in nodes:
            match node:
                case ast.ClassDef(bases=bases, body=body):
                    is_protocol = any(ast.unparse(one).startswith("Protocol") for one in bases)
                    (self.in_protocols if is_protocol else self.members).update(defined_in(body))
                case ast.Attribute(ast.Name("self" | "cls"), name, ast.Store()):
                    self.members.add(name)
                case ast.Attribute(ast.Name("self")):  # A subclass may use what it inherits.
                    pass
                case ast.Attribute(owner, name) if is_private(name):
                    source = origins.get(owner.id) if isinstance(owner, ast.Name) else None
                    self.uses.append((f"{path}:{node.lineno}", name, source))

    def crossings(self, others: dict[str, Part]) -> Iterator[str]:
        foreign = self.in_protocols.union(
            *(others[name].members for name in self.imported_parts & others.keys())
        )
        foreign -= self.members
        for place, name, origin in self.uses:
            if not is_private(name) or name in SHARED:
                continue
            if origin is None:
                crosses = name in foreign
            else:
                other = others.get(origin, Part())
                crosses = name in other.globals or name in other.members
            if crosses:
                yield f"{place} uses {name}"


def crossings(sources: dict[Path, str]) -> list[str]:
    parts: dict[str, Part] = defaultdict(Part)
    for path, source in sources.items():
        parts[path.with_suffix("").parts[0]].add(path, ast.parse(source))
    return [
        crossing
        for part in parts.values()
        for crossing in part.crossings({name: one for name, one in parts.items() if one != part})
    ]


def test_no_private_name_crosses_a_border() -> None:
    paths = sorted(PACKAGE.rglob("*.py"))
    paths.remove(OF_PYTEST)  # Its private names are pytest's, since it imports nothing of pabal.
    assert not re.search("(from|import) pabal", OF_PYTEST.read_text())
    assert paths
    found = crossings({path.relative_to(PACKAGE): path.read_text() for path in paths})
    assert not found, "\n".join(found)


def test_the_check_finds_each_kind_of_crossing() -> None:
    sources = {
        "shop/till.py": "class Till:\n def _open(self): self._cash = 0\n_LIMIT = 1",
        "shop/clerk.py": "till._open()",
        "unrelated.py": "from pabal import _core; library._cash",
        "reads.py": "from pabal.shop import Till; till._cash; row._replace()",
        "writes.py": "from pabal.shop import Till; till._cash = 1",
        "imports.py": "from pabal.shop.till import _LIMIT",
        "declares.py": "class Till(Protocol):\n _cash: int\ntill._cash",
    }
    assert crossings({Path(name): source for name, source in sources.items()}) == [
        "reads.py:1 uses _cash",
        "writes.py:1 uses _cash",
        "imports.py:1 uses _LIMIT",
        "declares.py:3 uses _cash",
    ]


def foreign_names(source: str) -> list[str]:
    """The private names of other objects and packages, also those that are spelled as texts."""
    found = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Attribute(ast.Name("self" | "sys")):
                pass
            case ast.Attribute(attr=name) if is_private(name):
                found.append(name)
            case ast.Constant(str(name)) if re.fullmatch(r"([\w.]+\.)?_[a-z]\w*", name):
                found.append(name)
            case ast.ImportFrom(str(name)) | ast.Import([ast.alias(name), *_]):
                found += [name] if name.startswith(("_pytest", "pluggy._")) else []
    return found


def test_the_private_names_of_pytest_stand_in_one_module() -> None:
    paths = {PACKAGE / "pytest_plugin.py", *OF_PYTEST.parent.glob("*.py")} - {OF_PYTEST}
    found = {path.name: foreign_names(path.read_text()) for path in paths}
    allowed = {  # Members of the same class, and the name of a topic.
        "applications.py": {"_children", "_resumes", "_restart_policy"},
        "pytest_plugin.py": {"_schemas"},
    }
    assert not [name for file in found for name in found[file] if name not in allowed.get(file, ())]


def test_the_check_finds_each_spelling_of_a_private_name() -> None:
    spellings = ["item._a", "vars(item)['_a']", "vars(item).pop('_a')", "getattr(item, '_a')"]
    spellings += ["patch.setattr('module._a', 1)", "from _pytest import runner", "import _pytest"]
    assert [source for source in spellings if not foreign_names(source)] == []
