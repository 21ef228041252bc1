"""Makes the script of a seed, runs scripts, and shortens those that fail."""

from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from random import Random

from pabal._base import real_time
from python.connect.databases import Mariadb, Mysql, Postgres, Server
from python.connect.seeded.analyst import Analyst, with_edits
from python.connect.seeded.application import REFUSALS, Application
from python.connect.seeded.comparison import compare
from python.connect.seeded.mysql import MysqlApplication, MysqlAuthor
from python.connect.seeded.pipeline import Pipeline
from python.connect.seeded.postgres import PostgresApplication, PostgresAuthor
from python.connect.seeded.script import ANALYST, CATCH_UP, OPERATOR, Fault, Script, Setup, Step
from python.connect.seeded.sqlite import Sqlite, SqliteApplication, SqliteAuthor

DIALECTS = {
    Postgres: (PostgresApplication, PostgresAuthor),
    Mariadb: (MysqlApplication, MysqlAuthor),
    Mysql: (MysqlApplication, MysqlAuthor),
    Sqlite: (SqliteApplication, SqliteAuthor),
}
LENGTH = 100  # Steps of a script.
_PLAIN_SETTINGS = [{"partitions": 1}, {"format": "row", "converter": "json"}, {"target": "sqlite"}]


def _application(server: Server, *, is_rehearsal: bool) -> Application:
    kind, _ = DIALECTS[type(server)]
    return kind(server, is_rehearsal=is_rehearsal)


def script_of(
    server: Server, seed: int, length: int = LENGTH, *, has_reports: bool = False
) -> Script:
    """Returns a script that depends only on the arguments and the server's version."""
    random = Random(seed)
    setup = Setup.choose(random, has_reports=has_reports)
    _, author = DIALECTS[type(server)]
    with _application(server, is_rehearsal=True) as application:
        steps = author(application, random, is_dense=has_reports).write(length)
    if has_reports:
        steps = list(with_edits(steps, random))
    return rehearsed(server, Script(setup, [*steps, CATCH_UP]))


def rehearsed(server: Server, script: Script) -> Script:
    """Returns those steps of a script that all succeed where there is no source."""
    with _application(server, is_rehearsal=True) as application:
        steps = list(filter(application.rehearse, script.steps))
    # A statement that fails can have had effects, as on a MyISAM table.
    return script if steps == script.steps else rehearsed(server, replace(script, steps=steps))


def run(server: Server, script: Script, tally: Counter[str] | None = None) -> Fault | None:
    """Runs a rehearsed script under a source, and compares after each catching up.

    ``tally`` counts the outcomes of the comparisons of reports.
    """
    with ExitStack() as stack:
        application = stack.enter_context(_application(server, is_rehearsal=False))
        pipeline = Pipeline(application, script.setup, stack)
        analyst = Analyst(application, pipeline, Counter() if tally is None else tally, stack)
        for count, step in enumerate(script.steps, 1):
            try:
                _take(step, application, pipeline, analyst)
            except Fault as fault:
                fault.step_count, fault.log = count, pipeline.log()
                return fault
    return None


def _take(step: Step, application: Application, pipeline: Pipeline, analyst: Analyst) -> None:
    if not step.text.startswith("edit"):
        analyst.start_if_edited()
    if step == CATCH_UP and pipeline.setup.has_reports:
        analyst.compare()
        return
    try:
        if user := {OPERATOR: pipeline, ANALYST: analyst}.get(step.actor):
            operation, *arguments = step.text.split()
            getattr(user, operation)(*arguments)
        else:
            application.execute(step)
    except REFUSALS as error:
        raise Fault("a statement fails only under a source", error) from None
    except TimeoutError as error:
        raise Fault("the worker does not obey", error) from None
    if step == CATCH_UP:
        problems = pipeline.left_out() | pipeline.problems()
        with pipeline.target() as target:
            compare(application, target, problems)


def reduced(server: Server, script: Script, fault: Fault, seconds: float) -> tuple[Script, Fault]:
    """Returns the simplest script with the same kind of fault that is found in the given time."""
    deadline = real_time.monotonic() + seconds
    script = replace(script, steps=script.steps[: fault.step_count])

    def adopt(candidate: Script) -> bool:
        nonlocal script, fault
        if real_time.monotonic() > deadline:
            return False
        candidate = rehearsed(server, candidate)
        found = run(server, candidate) if candidate.steps[-1:] == script.steps[-1:] else None
        if found is None or found.kind != fault.kind:
            return False
        script, fault = replace(candidate, steps=candidate.steps[: found.step_count]), found
        return True

    for plainer in _PLAIN_SETTINGS:
        if (setup := replace(script.setup, **plainer)) != script.setup:
            adopt(replace(script, setup=setup))
    for size in _halves(len(script.steps)):
        end = len(script.steps) - 1  # The last step shows the fault.
        while end > 0:
            start = max(0, end - size)
            adopt(replace(script, steps=script.steps[:start] + script.steps[end:]))
            end = min(start, len(script.steps) - 1)
    return script, fault


def _halves(size: int) -> Iterator[int]:
    while size := size // 2:
        yield size
