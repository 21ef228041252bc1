"""Prometheus' own tool evaluates the rules for consumer lag and controllers."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

import pabal

ALERTS = Path(__file__).parents[3] / "docs" / "monitoring" / "alerts.yml"

pytestmark = pytest.mark.skipif(
    not shutil.which("promtool"), reason="ALERTS ARE NOT TESTED: promtool is not installed"
)


def partition(committed, end, oldest="0x30", *, index=0, broker="a"):
    """The series of one partition, with a value for each minute in promtool's notation."""
    labels = f'job="pabal",topic="orders",partition="{index}",instance="{broker}"'
    return {
        f'pabal_consumergroup_current_offset{{consumergroup="billing",{labels}}}': committed,
        f"pabal_topic_partition_current_offset{{{labels}}}": end,
        f"pabal_topic_partition_oldest_offset{{{labels}}}": oldest,
    }


def assert_after_20_minutes(folder, series, lags, stuck):
    def expect(query, values):
        samples = [
            {"labels": f'{{consumergroup="{group}"}}', "value": value}
            for group, value in values.items()
        ]
        expression = f"sum by (consumergroup) ({query})"
        return {"expr": expression, "eval_time": "20m", "exp_samples": samples}

    firing = 'ALERTS{alertname="PabalGroupStuck",alertstate="firing"}'
    expected = [expect("pabal:consumergroup_lag", lags), expect(firing, dict.fromkeys(stuck, 1))]
    assert_rules(folder, series, expected)


def assert_rules(folder, series, expectations):
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": expectations,
    }
    path = folder / "test.yml"
    path.write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": [test]}), encoding="utf-8")
    subprocess.run(["promtool", "test", "rules", path], check=True)


BEFORE_MOVE = partition("5x14 stale", "9x14 stale", "0x14 stale")
CASES = {
    "stuck": (partition("5x30", "9x30"), 4, True),
    "slow": (partition("0+1x30", "0+9x30"), 160, False),
    "first record after a quiet time": (partition("5x30", "5x17 6x9"), 1, False),
    "commit is scraped after the end": (partition("9+9x30", "0+9x30"), 0, False),
    "all records have expired": (partition("5x30", "9x30", "9x30"), 0, False),
    "overtaken by retention": (partition("5x30", "20+9x30", "10+9x30"), 10, True),
    "one of two": (partition("5x30", "9x30") | partition("0+1x30", "0+1x30", index=1), 4, True),
    "new broker": (BEFORE_MOVE | partition("_x16 5x9", "_x16 9x9", broker="b"), 4, True),
    "two leaders": (partition("5x30", "7x30") | partition("9x30", "9x30", broker="b"), 0, False),
    "failed scrape": (partition("5x9 stale 5x19", "9x30"), 4, True),
    "deleted": (partition("5x17 stale", "9x30"), None, False),
}


@pytest.mark.parametrize(("series", "lag", "is_stuck"), CASES.values(), ids=list(CASES))
def test_only_a_group_that_has_lag_and_does_not_advance_is_stuck(tmp_path, series, lag, is_stuck):
    lags = {} if lag is None else {"billing": lag}
    assert_after_20_minutes(tmp_path, series, lags, lags if is_stuck else [])


def test_an_idle_group_on_a_transactional_topic_is_not_stuck(tmp_path):
    config = {"pabal.metrics.max.group.offsets": 1000}
    with pabal.Cluster(config=config) as cluster, cluster.producer(transactional_id="till") as till:
        cluster.create_topic("orders")
        for end in (till.commit_transaction, till.abort_transaction, till.flush):
            till.begin_transaction()
            till.send("orders", b"tea").result()
            end()
        with cluster.admin() as admin:
            for group, offset in {"behind": 0, "after-record": 1, "after-markers": 4}.items():
                admin.alter_group_offsets(group, {("orders", 0): offset})
        lines = cluster.broker(0).metrics().replace("{", '{job="pabal",').splitlines()
        till.abort_transaction()
    samples = (line.split() for line in lines if 'partition="' in line)
    series = {name: f"{value}x30" for name, value in samples}
    lags = {"behind": 1, "after-record": 0, "after-markers": 0}
    assert_after_20_minutes(tmp_path, series, lags, ["behind"])


# The gauge of each broker that has the setting, and whether the alert fires for broker a.
LEFT_OUT = {
    "all fit": ({"a": "0x30", "b": "0x30"}, False),
    "too many": ({"a": "1x30", "b": "0x30"}, True),
    "failed scrape": ({"a": "1x17 stale 1x9", "b": "0x30"}, True),
    "limit raised": ({"a": "1x15 0x15", "b": "0x30"}, False),
    "one broker lacks the setting": ({"b": "0x30"}, True),
    "no broker has the setting": ({}, False),
}


@pytest.mark.parametrize(("gauges", "fires"), LEFT_OUT.values(), ids=list(LEFT_OUT))
def test_an_alert_fires_while_groups_are_left_out(tmp_path, gauges, fires):
    series = [("sick_brokers", broker, "0x30") for broker in "ab"]
    series += [("consumergroup_offsets_truncated", *gauge) for gauge in gauges.items()]
    firing = 'sum by (instance) (ALERTS{alertname="PabalGroupsLeftOut",alertstate="firing"})'
    samples = [{"labels": '{instance="a"}', "value": 1}] if fires else []
    test = {
        "interval": "1m",
        "input_series": [
            {"series": f'pabal_{name}{{job="pabal",instance="{broker}"}}', "values": values}
            for name, broker, values in series
        ],
        "promql_expr_test": [{"expr": firing, "eval_time": "20m", "exp_samples": samples}],
    }
    path = tmp_path / "test.yml"
    path.write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": [test]}), encoding="utf-8")
    subprocess.run(["promtool", "test", "rules", path], check=True)


@pytest.mark.parametrize(
    ("active", "alerts"),
    [(0, ["PabalNoActiveController"]), (1, []), (2, ["PabalSeveralActiveControllers"])],
)
def test_exactly_one_controller_has_to_be_active(tmp_path, active, alerts):
    series = {
        f'pabal_active_controller{{job="pabal",instance="{node}"}}': f"{int(node < active)}x5"
        for node in range(3)
    }
    expectation = {
        "expr": 'sum by (alertname) (ALERTS{alertname=~".*Controller.*",alertstate="firing"})',
        "eval_time": "3m",
        "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in alerts],
    }
    assert_rules(tmp_path, series, [expectation])
