"""The sources of the Python package, for the tests that read them."""

import runpy
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "python" / "pabal"
EARLIER_PATHS = runpy.run_path(str(ROOT / "cmake" / "earlier_paths.py"))["read_table"]()
BUILT_MODULES = {"_core", "config", "errors", "record_layouts"}
LOOSE_MODULES = {path.stem for path in PACKAGE.glob("*.py")} - BUILT_MODULES
SUBPACKAGES = {path.parent.name for path in PACKAGE.glob("*/__init__.py")}
