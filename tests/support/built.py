"""Where the tests find their C++ programs."""

import os
import shutil
from pathlib import Path

import pytest

# The build that PABAL_BUILD names, or else that of `make test-all`.
BUILD = Path(__file__).parents[2] / os.environ.get("PABAL_BUILD", "build/release")
# The compiler of a conda environment links the libraries of that environment, not the system's.
HAS_CONDA_LIBRARIES = (Path(shutil.which("c++") or "/bin/c++").parents[1] / "conda-meta").exists()

needs_build = pytest.mark.skipif(
    not BUILD.exists(), reason=f"BUILD NOT TESTED: {BUILD} is missing; `make test-all` makes it"
)
