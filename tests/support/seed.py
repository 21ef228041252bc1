"""The seed of the tests that kill processes and cut networks at random."""

import os

# `make check-seeds` sets a new one for each run.
SEED = int(os.environ.get("PABAL_SEED", "1"))
