"""``python -m pabal`` is the command ``pabal``."""

import sys

from pabal._cli.cli import main

sys.exit(main())
