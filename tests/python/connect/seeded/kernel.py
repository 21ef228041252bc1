"""Runs the cells of a `Notebook`. It reads each as a line of JSON, and prints its error or null."""

import json
import logging
import sys
import traceback


def main() -> None:
    logging.basicConfig(level=logging.INFO)
    names: dict[str, object] = {}
    for line in sys.stdin:
        failure = None
        try:
            exec(json.loads(line), names)
        except Exception as error:
            traceback.print_exc()
            failure = f"{type(error).__name__}: {error}"
        print(json.dumps(failure), flush=True)


if __name__ == "__main__":
    main()
