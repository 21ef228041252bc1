"""Where the tests find their C++ programs."""

import os
from pathlib import Path

# The build that PABAL_BUILD names, or else that of `make test`.
BUILD = Path(__file__).parents[2] / os.environ.get("PABAL_BUILD", "build/release")
