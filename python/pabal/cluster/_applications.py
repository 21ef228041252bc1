"""The applications of a script; see `pabal.Cluster.application`."""

import logging
import threading
from collections.abc import Mapping, Sequence
from contextlib import ExitStack

from pabal._base.arguments import whole
from pabal._host import watchdog
from pabal.cluster._environment import cluster_variables, environment_without, usual_variables
from pabal.cluster._faults.application import CLOSING_SECONDS, Application, supervisor_of
from pabal.cluster._faults.launching import Runnable, Word, program_of
from pabal.cluster._faults.supervisor import Supervisor
from pabal.cluster._local_backend import LocalBackend

__all__ = ["start_application"]

_WATCHING_SECONDS = 0.1


def start_application(
    backend: LocalBackend,
    program: Runnable,
    arguments: Sequence[object],
    *,
    name: str,
    env: Mapping[str, object] | None,
    cwd: Word | None,
    user: str | None,
    restarts: int,
) -> Application:
    """Start a child process that ends with the cluster."""
    settings = backend.logins.client_settings(user, "librdkafka")
    own = settings["bootstrap.servers"].split(",")[0]
    foreign = {key: value for key, value in cluster_variables().items() if own not in value}
    registry = backend.registry if isinstance(backend.registry, str) else None
    inherited = environment_without(foreign) | usual_variables(settings, registry)
    with ExitStack() as endings:
        directory = watchdog.make_directory()
        endings.callback(watchdog.remove_directory, directory)
        launch = program_of(program, arguments, inherited, env, cwd, directory / "application")
        application = Application(
            backend,
            launch,
            whole(restarts, "restarts"),
            releases=False,
            on_event=lambda event: backend.mark(f"{name} {event}"),
        )
        supervisor, closing = supervisor_of(application), threading.Event()
        endings.callback(supervisor.close, CLOSING_SECONDS)
        backend.wait_checks.append(application.check)
        endings.callback(backend.wait_checks.remove, application.check)
        watcher = threading.Thread(
            target=_watch, args=(application, supervisor, closing), name="pabal-app", daemon=True
        )
        watcher.start()
        endings.callback(watcher.join)
        endings.callback(closing.set)
        backend.services.append(endings.pop_all().close)
    return application


def _watch(application: Application, supervisor: Supervisor, closing: threading.Event) -> None:
    """Restart the application, and report its failure, also while the script only sleeps."""
    reported = None
    while not closing.wait(_WATCHING_SECONDS):
        last = supervisor.main
        if supervisor.status() and last is not reported and last.has_failed:
            reported = last
            logging.getLogger("pabal").error("%s", application)
