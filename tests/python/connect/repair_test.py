"""A table is repaired by a snapshot that is compared with its topic, or is named as a problem."""

from dataclasses import replace

import pytest

from pabal.connect import ConfigError, Offset
from pabal.connect._repair.snapshot_diff import Comparison
from pabal.connect._tasks.pipeline import Converted
from python.connect.samples import records_of

ROWS = "insert into {0} values (1, 1), (2, 2), (3, 3)"
PLAIN = "create table {0} (id int primary key, n int);" + ROWS
KEYLESS = "create table {0} (id int, n int); alter table {0} replica identity full;" + ROWS
PARTS = (
    "create table {0} (id int primary key, n int) partition by range (id);"
    "create table {0}_low partition of {0} for values from (0) to (2);"
    "create table {0}_high partition of {0} for values from (2) to (9);" + ROWS
)
# For each table, its definition and what happens to it.
CHANGES = {
    "defaulted": (PLAIN, "alter table {0} add region text not null default 'north'"),
    "renamed": (PLAIN, "alter table {0} rename n to cost"),
    "cents": (PLAIN, "alter table {0} alter n type int using n * 100"),
    "anew": (PLAIN, "alter table {0} drop n, add n int default 5"),
    "emptied": (PLAIN, "truncate {0}; insert into {0} values (3, 0), (4, 4)"),
    "rekeyed": (
        PLAIN,
        "alter table {0} drop constraint {0}_pkey, add primary key (id, n);"
        "insert into {0} values (1, 7)",
    ),
    "rekeyed_back": (
        PLAIN + "; alter table {0} replica identity full",
        "alter table {0} drop constraint {0}_pkey; insert into {0} values (1, 9);"
        "delete from {0} where n = 9; alter table {0} add primary key (id)",
    ),
    "swapped": (
        PLAIN,
        "create table spare (like {0} including all); insert into spare values (2, 0), (4, 4);"
        "drop table {0}; alter table spare rename to {0}",
    ),
    "visits": (
        KEYLESS + ", (3, 3)",
        "alter table {0} add page text default 'a'; delete from {0} where id = 1",
    ),
    "reloaded": (
        KEYLESS + ", (3, 3)",
        "truncate {0}; insert into {0} values (2, 2), (2, 2), (3, 3)",
    ),
    "emptied_part": (PARTS, "truncate {0}_high"),
    "dropped_part": (PARTS, "drop table {0}_low"),
    "attached": (
        PARTS,
        "create table top (id int primary key, n int); insert into top values (9, 9);"
        "alter table {0} attach partition top default",
    ),
}


@pytest.mark.parametrize("setup", ["running", "stopped", "debezium", "avro"])
def test_the_copy_is_equal_after_each_kind_of_ddl(shop, setup):
    for table, (definition, _) in CHANGES.items():
        shop.run(definition.format(table))
    if setup == "avro":
        registry = shop.cluster.registry().url
        shop.start({"key_converter": "avro", "value_converter": "avro", "registry": registry})
    else:
        shop.start(topic_partitions=3, format="debezium" if setup == "debezium" else "row")
    if setup == "stopped":
        shop.worker.stop("shop")
    for table, (_, change) in CHANGES.items():
        shop.run(change.format(table))
    shop.run("alter table t rename to u; insert into u values (4, 4)")
    shop.worker.resume("shop")
    queries = []
    for table in (*CHANGES, "u"):
        columns = [column.name for column in shop.run(f"table {table}").description]
        queries.append(f"select {', '.join(columns)} from {table}")
    shop.assert_equal(*queries)


def test_only_the_difference_is_sent_and_deletes_come_first(shop):
    shop.start()
    shop.news()
    for harmless in ("vacuum full t", "alter table t alter id type bigint"):
        shop.run(harmless)
        assert shop.news() == []
    shop.run("alter table t alter n type int using n * (id % 2)")
    assert shop.news() == [("snapshot", '{"id":2}')]
    shop.worker.stop("shop")
    shop.run("alter publication pabal_shop drop table t; update t set id = 0 where id = 3")
    shop.worker.resume("shop")
    assert shop.news() == [("delete", '{"id":3}'), ("snapshot", '{"id":0}')]


@pytest.mark.parametrize("table", [PLAIN, KEYLESS], ids=["with a key", "without"])
def test_changes_during_a_repair_outlive_it(shop, monkeypatch, table):
    shop.run("drop table t;" + table.format("t"))
    shop.start()
    finish = Comparison.finish

    def finish_after_changes(comparison, position):
        monkeypatch.undo()
        with shop.connect() as other:
            other.execute("update t set n = 0 where id = 2; delete from t where id = 3")
            other.execute("insert into t values (1, 7); insert into other values (1, 1)")
        # The log is followed meanwhile.
        while not shop.cluster.topic("shop.public.other").offsets()[0][1]:
            yield Offset(None)
        yield from finish(comparison, position)

    shop.run("create table other (id int primary key, n int)")
    shop.worker.wait_until_caught_up()
    monkeypatch.setattr(Comparison, "finish", finish_after_changes)
    shop.run("truncate t; insert into t values (2, 2), (3, 4), (4, 4); alter table t add m int")
    shop.cluster.wait_until(lambda: shop.run("table other").fetchall())
    shop.assert_equal()


def test_a_repair_that_is_cut_short_begins_again(shop, monkeypatch):
    shop.run("insert into t select n, n from generate_series(4, 3000) n")
    shop.start()
    finish = Comparison.finish

    def fail_after_a_page(comparison, position):
        monkeypatch.undo()
        yield next(finish(comparison, position))
        yield Converted(None, "", None)  # Fails the whole task.

    monkeypatch.setattr(Comparison, "finish", fail_after_a_page)
    shop.run("truncate t; insert into t values (1, 0)")
    shop.assert_equal()
    assert Comparison.finish is finish


def test_a_request_sends_a_table_or_some_keys_again(shop):
    shop.start()
    shop.news()
    shop.worker.snapshot("shop", "public.t")
    assert shop.news() == [("snapshot", f'{{"id":{n}}}') for n in (1, 2, 3)]
    shop.run("delete from t where id = 1")
    shop.news()
    shop.worker.snapshot("shop", "t", keys=[{"id": 1}, {"id": 3}, {"id": 2.0}])
    assert shop.news() == [("delete", '{"id":1}'), ("snapshot", '{"id":3}')]
    assert 'such as {"id":2.0}' in shop.warning()


def test_a_mistaken_request_is_refused(shop):
    shop.start()
    for arguments, message in [
        (("shop", "public.tt"), r"no table public\.tt.*did you mean public\.t"),
        (("shop", "t", [{"n": 1}]), r"the key of public\.t has id, not n"),
        (("copy", "t"), "copy is a sink"),
    ]:
        with pytest.raises(ConfigError, match=message):
            shop.worker.snapshot(*arguments)


def test_a_request_for_keys_does_not_hide_ddl(shop):
    shop.start()
    shop.worker.stop("shop")
    shop.worker.snapshot("shop", "t", keys=[{"id": 1}])
    shop.run("alter table t alter n type bigint using n * 100")
    shop.worker.resume("shop")
    shop.assert_equal()


def test_changed_settings_reach_the_old_rows(shop):
    shop.start(column_pattern=r".*\.id")
    shop.start()
    shop.assert_equal()
    shop.start(topic_prefix="other")
    assert len(records_of(shop.cluster, "other.public.t")) == 3


def test_a_routed_table_loses_only_its_own_rows(shop):
    shop.run("create table u (id int primary key, n int); insert into u values (1, 7), (7, 7)")
    # The copy does not read this topic: it would stop at the second table.
    shop.start(transforms=[lambda record: replace(record, topic="all")])
    shop.run("truncate t")
    shop.worker.wait_until_caught_up()
    deletes = [one for one in records_of(shop.cluster, "all") if one.value is None]
    assert [one.key for one in deletes] == [b'{"id":1}', b'{"id":2}', b'{"id":3}']
    assert {dict(one.headers)["table"] for one in deletes} == {b"public.t"}


def test_topics_keep_each_row_unless_the_settings_say_otherwise(shop):
    def policy(topic):
        return shop.cluster.admin().describe_configs("topic", topic)["cleanup.policy"].value

    shop.start()
    assert "compact" in policy("shop.public.t")
    shop.run("alter table t replica identity full, drop constraint t_pkey")
    shop.assert_equal()
    assert "compact" not in policy("shop.public.t")
    shop.run(PLAIN.format("u"))
    shop.start(topic_settings={"retention.ms": "3600000"}, tables=["u"], topic_prefix="brief")
    assert "compact" not in policy("brief.public.u")


def test_deletes_that_retention_hides_are_a_problem_until_the_copy_is_verified(shop):
    shop.start()
    shop.expire()
    shop.run("alter table t add m int default 5")
    shop.assert_equal()
    shop.run("truncate t; insert into t values (1, 0)")
    assert "deletes may be missing: run pabal connect verify --repair" in shop.problem()
    shop.worker.restart("shop")
    assert "it was truncated, and retention" in shop.problem()
    assert 'problem{connector="shop",name="public.t"' in shop.worker.metrics()
    shop.worker.snapshot("shop", "t")
    shop.assert_equal()


def test_a_table_without_a_key_needs_its_whole_topic(shop):
    shop.run("drop table t;" + KEYLESS.format("t"))
    shop.start()
    shop.expire()
    shop.run("truncate t")
    assert "empty its copies and run pabal connect snapshot" in shop.problem()
    shop.worker.snapshot("shop", "t")
    shop.worker.wait_until_caught_up()


def test_records_of_an_earlier_converter_are_a_problem(shop):
    shop.start()
    shop.start({"value_converter": "avro", "registry": shop.cluster.registry().url})
    shop.run("truncate t")
    assert "has records in another format" in shop.problem()


def test_without_repairs_there_is_a_warning_and_rows_without_a_key_stay_in_order(shop):
    shop.run("drop table t;" + KEYLESS.format("t"))
    shop.start(repair=False, topic_partitions=4)
    shop.run("insert into t select n, repeat('1', 9)::int from generate_series(1, 9000) n")
    shop.run("truncate t")
    shop.worker.wait_until_caught_up()
    assert "public.t was truncated, so its copies may differ" in shop.warning()
    assert {one.partition for one in records_of(shop.cluster, "shop.public.t")} == {0}


def test_a_row_that_is_too_large_stops_only_its_table_until_the_limit_is_raised(shop):
    shop.run("create table big (id int primary key, text text); insert into big values (1, '')")
    shop.start()
    shop.run("insert into big values (2, repeat('x', 20000000)); delete from t where id = 1")
    shop.run("delete from big where id = 1")
    assert "raise the topic's max.message.bytes" in shop.problem()
    assert len(shop.copied()) == 2
    shop.cluster.admin().alter_configs("topic", "shop.public.big", {"max.message.bytes": 32 << 20})
    shop.worker.restart("shop")
    shop.assert_equal("select id, length(text) from big")


def test_tables_whose_topics_would_collide_get_one_each(shop):
    shop.run("create schema a; create schema a_b;" + PLAIN.format("a.b_c") + ";")
    shop.run(PLAIN.format("a_b.c"))
    shop.start()
    topics = [topic for topic in shop.cluster.topics() if topic.startswith("shop.a")]
    assert [len(records_of(shop.cluster, topic)) for topic in topics] == [3, 3]


def test_a_lost_log_can_be_made_up_for(shop):
    shop.start(resnapshot=True)
    shop.worker.stop("shop")
    is_idle = f"select from pg_replication_slots where slot_name = '{shop.name}' and not active"
    shop.cluster.wait_until(lambda: shop.run(is_idle).rowcount)
    shop.run(f"select pg_drop_replication_slot('{shop.name}')")
    shop.run("update t set id = 4 where id = 1")
    shop.worker.resume("shop")
    shop.assert_equal()
    assert "the tables are copied again" in shop.warning()
