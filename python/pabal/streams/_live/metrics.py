"""The metrics of an instance.

Those that Kafka Streams has keep its group, name and tags: ``process-total`` of
``stream-thread-metrics`` is ``kafka_streams_thread_process_total``.
"""

from __future__ import annotations

from collections.abc import Iterator

from pabal._http import prometheus
from pabal._http.prometheus import Sample
from pabal.streams._drops import UNWANTED
from pabal.streams._reports import Report, TaskReport, ThreadReport, lag_of


def metrics_text(report: Report) -> str:
    """Return the figures of a report in Prometheus' text format."""
    return prometheus.text_of(
        (name, value, {"application_id": report["id"], **labels})
        for name, value, labels in _samples(report)
    )


def _samples(report: Report) -> Iterator[Sample]:
    yield "kafka_streams_state", 1, {"state": report["state"]}
    yield "pabal_streams_instances", report["instance_count"], {}
    for number, thread in enumerate(report["threads"]):
        labels = {"thread_id": number}
        yield from ((name, value, labels) for name, value in _of_thread(thread).items())
        roles = [task["role"] for task in report["tasks"] if task["thread"] == number]
        for role in ("active", "restoring", "standby"):
            yield "pabal_streams_tasks", roles.count(role), {**labels, "role": role}
    for task in report["tasks"]:
        yield from _of_task(task)


def _of_thread(thread: ThreadReport) -> dict[str, float]:
    return {
        "kafka_streams_thread_process_total": thread["processed"],
        "kafka_streams_thread_commit_total": thread["commits"],
        "pabal_streams_commit_seconds_total": thread["commit_seconds"],
        "pabal_streams_aborts_total": thread["aborts"],
        "pabal_streams_written_records_total": thread["written"],
        "pabal_streams_restored_records_total": thread["restored"],
        "pabal_streams_memory_bytes": thread["memory_bytes"],
        "pabal_streams_busy_seconds": thread["busy_seconds"],
    }


def _of_task(task: TaskReport) -> Iterator[Sample]:
    ids = {"thread_id": task["thread"], "task_id": f"{task['part']}_{task['partition']}"}
    for read in task["inputs"]:
        labels = {**ids, "topic": read["topic"], "partition": read["partition"]}
        if (lag := lag_of(read)) is not None:
            yield "pabal_streams_records_lag", lag, labels
        yield "pabal_streams_paused", int(read["is_paused"]), labels
    for lane in task["lanes"]:
        if lane["time"] is not None:
            labels = {**ids, "topic": lane["topic"], "partition": lane["partition"]}
            yield "pabal_streams_event_time_seconds", lane["time"] / 1e6, labels
    dropped = sum(step["dropped"][reason] for step in task["steps"] for reason in UNWANTED)
    yield "kafka_streams_task_dropped_records_total", dropped, ids
    for step in task["steps"]:
        labels = {**ids, "processor_node_id": step["node"], "step": step["label"]}
        yield "kafka_streams_processor_node_process_total", step["rows"], labels
        yield "pabal_streams_failed_records_total", step["failed"], labels
        yield "pabal_streams_late_records_total", step["late"], labels
        for reason, count in step["dropped"].items():
            if count:
                yield "pabal_streams_dropped_records_total", count, {**labels, "reason": reason}
