"""``pabal queue``."""

import json
import signal
import subprocess
import sys

import pytest

from python.queues.queue_setup import drain
from support.clients_world import PATIENCE

SCRIPT = """
read -r mail
case $mail in
    invalid) echo "no address" >&2; exit 65 ;;
    fails) echo "connecting" >&2; echo "no route" >&2; exit 1 ;;
    hangs) sleep 600 ;;
    *) echo "$mail $PABAL_JOB_OFFSET $PABAL_JOB_TRY $PABAL_JOB_KEY" ;;
esac
"""


def command_line(office, *words):
    return [sys.executable, "-m", "pabal", "queue", words[0], "-b", office.servers, *words[1:]]


def run(office, *words):
    line = command_line(office, *words)
    return subprocess.run(line, capture_output=True, text=True, timeout=60, check=False)


def test_the_exit_status_decides_on_a_job(office):
    office.producer.send(office.topic, b"good", key=b"ann").result()
    office.send("invalid", "fails", "hangs")
    options = ("--tries", "2", "--dead-letters", "--job-timeout", "0.7", "--until-empty", "-j", "2")
    options += ("--retry-delay", "0")
    done = run(
        office, "work", office.topic, "--group", office.group, *options, "--", "sh", "-c", SCRIPT
    )
    assert (done.returncode, done.stdout) == (0, "good 0 1 ann\n"), done.stderr
    assert "connecting\n" in done.stderr
    assert "Finished 1 job" in done.stderr
    assert office.reasons(3) == {
        "invalid": "sh exited with status 65: no address",
        "fails": "sh exited with status 1: no route",
        "hangs": "it ran longer than job_timeout, 0.7 s",
    }
    assert run(office, "redrive", office.group).stdout == "Sent 3 dead letters back.\n"
    assert json.loads(run(office, "redrive", office.group, "--json").stdout) == {"sent": 0}


@pytest.mark.parametrize("sent", [signal.SIGTERM, signal.SIGHUP], ids=["term", "hup"])
def test_a_signal_lets_the_command_finish(own_office, tmp_path, sent):
    own_office.send("first", "second")
    script = f"echo begun; until [ -e {tmp_path}/end ]; do sleep 0.01; done"
    words = ("work", own_office.topic, "-g", own_office.group, "--json", "--", "sh", "-c", script)
    with subprocess.Popen(command_line(own_office, *words), stdout=subprocess.PIPE) as worker:
        assert worker.stdout.readline() == b"begun\n"
        worker.send_signal(sent)
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(0.2)
        (tmp_path / "end").touch()
        assert json.loads(worker.communicate(timeout=PATIENCE)[0]) == {"accepted": 1, "failed": 0}
    assert worker.returncode == 0
    assert drain(own_office.queue()) == [("second", 1)]


def test_mistakes_cost_no_job(own_office, tmp_path):
    own_office.send("tea")
    topic, group = own_office.topic, own_office.group
    own_office.queue(tries=3)
    for words, message in [
        (("work", topic, "-g", group, "--", "no-such-program"), "cannot run no-such-program"),
        (("work", topic[1:], "-g", group, "--", "true"), f"did you mean {topic}?"),
        (("work", topic, "-g", group, "--tries", "4", "--", "true"), "tries=4 conflicts"),
        (("redrive", "nobody"), "there is no group nobody"),
    ]:
        done = run(own_office, *words)
        assert (done.returncode, message in done.stderr) == (1, True), done.stderr
    assert drain(own_office.queue()) == [("tea", 1)]


@pytest.mark.parametrize(
    ("content", "message", "tries"),
    [
        (b"echo hello\n", "lacks a first line such as #!/bin/sh", 1),
        (b"#!/bin/sh\r\necho hello\r\n", r"interpreter '/bin/sh\r' is not found", 1),
        (b"\0no program", "Exec format error", 2),
    ],
)
def test_a_command_that_cannot_start_stops_the_worker(
    own_office, tmp_path, content, message, tries
):
    own_office.send("first", "second")
    own_office.queue().close()  # Without a delay.
    (program := tmp_path / "send").write_bytes(content)
    program.chmod(0o755)
    words = ("work", own_office.topic, "-g", own_office.group, "--until-empty", "--", str(program))
    done = run(own_office, *words)
    assert (done.returncode, message in done.stderr) == (1, True), done.stderr
    assert drain(own_office.queue()) == [("first", tries), ("second", 1)]


def test_a_key_that_is_left_out_is_not_inherited(own_office, monkeypatch):
    monkeypatch.setenv("PABAL_JOB_KEY", "stale")
    own_office.producer.send(own_office.topic, b"tea", key=b"\0").result()
    words = ("work", own_office.topic, "-g", own_office.group, "--until-empty", "--")
    assert run(own_office, *words, "sh", "-c", "echo ${PABAL_JOB_KEY-none}").stdout == "none\n"
