"""Divides the Python tests into the short suite of `make test` and the long one.

The short suite needs only pabal without its simulator, and the extra `test-short`. Every other
test is in the long suite. The lists hold beginnings of test ids, below tests/.
"""

import re
import runpy
from collections.abc import Iterable
from importlib.metadata import distributions
from pathlib import Path

SHORT = (
    # The main uses, as folders without their subfolders.
    "python/admin/",
    "python/admin/internal_topics/",
    "python/base/",
    "python/client/",
    "python/client/dead_letters/",
    "python/client/running/",
    "python/client/waits/",
    "python/cluster/",
    "python/explore/",
    "python/host/",
    "python/keys/",
    "python/partitioning/",
    "python/protocol/",
    "python/registry/schemas/",
    "python/rows/",
    "python/tables/",
    "python/testing/",
    "system/broker/",
    # A sample of each other feature.
    "python/admin/backups/command_test.py",
    "python/admin/balancing/command_test.py",
    "python/admin/links/command_test.py",
    "python/cli/container_test.py::test_an_only_broker_",
    "python/cli/produce_consume_test.py",
    "python/cli/suggestions_test.py",
    "python/cluster/faults/application_test.py",
    "python/cluster/faults/on_coordinators_test.py",
    "python/connect/lines_source_test.py",
    "python/connect/rest_test.py",
    "python/console/live/clicks_test.py::test_a_learner_sees[",
    "python/console/topics_test.py",
    "python/health/findings_test.py",
    "python/http/http_server_test.py",
    "python/queues/queue_jobs_test.py",
    "python/registry/server/routes_test.py",
    "python/streams/running_test.py",
    "python/streams/steps_test.py",
    "python/tables/search/reading_test.py",
    "repo/docs_test.py::test_examples_",
    "repo/docs_test.py::test_readme_",
    "repo/notebooks_test.py::test_a_long_notebook_runs[02-",
    "repo/notebooks_test.py::test_each_cell_runs_twice[01-",
    "system/conformance/apis_test.py",
    "system/conformance/transactions_test.py",
    "system/security/secured_cluster_test.py",
    "system/upgrade/upgrade_test.py",
)
# Tests within `SHORT` that need more than the short suite has.
EXCEPT = (
    # The simulator.
    "python/host/killed_run_test.py::test_a_simulation_",
    "python/host/many_open_files_test.py::test_a_simulation_",
    "python/testing/simulation_test.py",
    # A compiler.
    "system/broker/wrong_clock_test.py",
    "python/cluster/macos_test.py",
    # Time: these are searches and matrices for features that also have short tests.
    "python/client/copying_service_test.py::test_the_services_of_the_guides_",
    "python/client/odd_arguments_test.py::test_odd_arguments_never_",
    "python/explore/advice_holds_test.py::test_a_harder_task_",
    "python/explore/advice_holds_test.py::test_a_higher_rate_",
    "python/client/running/deployments_test.py::test_no_ending_",
    "python/tables/every_reader_test.py::test_what_read_shows_",
)
LONG_MARKERS = {"exhaustive", "reference", "slow"}
LONG_FIXTURES = {"kafka", "mariadb", "mypy", "old_kafka", "s3", "shared_postgres"}

LONG_SUITE_ADDS = (
    "`make test-all` adds the C++ tests, simulations, slow tests, those with Apache Kafka, "
    "databases or a browser, and the other tests of Streams, connectors, links, security and tools."
)


def missing_libraries() -> list[str]:
    """The dependencies, and the packages of the extra `test-short`, that are not installed."""
    root = Path(__file__).parents[2]
    requirements = runpy.run_path(str(root / "cmake" / "extras.py"))["requirements"]
    project = (root / "pyproject.toml").read_text(encoding="utf-8")
    needed = [*requirements(project, "dependencies"), *requirements(project, "test-short")]
    names = {re.split(r"[^\w.-]", requirement)[0] for requirement in needed}
    return sorted(name for name in names if not any(distributions(name=name)))


def is_short(test_id: str, markers: Iterable[str] = (), fixtures: Iterable[str] = ()) -> bool:
    folder = test_id.partition("::")[0].rpartition("/")[0]
    is_sample = any(test_id.startswith(start) for start in SHORT if not start.endswith("/"))
    is_listed = (f"{folder}/" in SHORT or is_sample) and not test_id.startswith(EXCEPT)
    return is_listed and LONG_MARKERS.isdisjoint(markers) and LONG_FIXTURES.isdisjoint(fixtures)


def may_have_short_tests(path: str) -> bool:
    """Whether the short suite has to look into a file or folder."""
    is_short_file = path.endswith(".py") and is_short(path)
    return is_short_file or any(start.startswith((f"{path}/", f"{path}::")) for start in SHORT)
