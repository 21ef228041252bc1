"""Steps over tables give the rows of the same query in SQLite, under changes and crashes."""

import json
import random
import sqlite3
from collections import Counter
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime, timedelta

import pytest

from pabal.streams import Streams, TestDriver, col, lit, record, tumbling
from support.seed import SEED


@dataclass
class Post:
    id: int
    author: int | None
    city: str | None
    likes: int
    tags: list[str] | None


@dataclass
class Person:
    author: int
    city: str | None


def per_like(post: Post) -> int:
    return 60 // post.likes


QUERIES = {
    "select posts.id, value from posts, json_each(tags)": (
        lambda posts, _: posts.explode("tags").select("id", "tags")
    ),
    "select value, count(*), sum(likes) from posts, json_each(tags) group by 1": (
        lambda posts, _: (
            posts.explode("tags").group_by("tags").agg(n=col("id").len(), likes=col("likes").sum())
        )
    ),
    "select count(*), coalesce(sum(likes), 0) + 1, max(likes), avg(likes) from posts": (
        lambda posts, _: posts.select(
            n=col("id").len(),
            more=col("likes").sum() + 1,
            most=col("likes").max(),
            mean=col("likes").mean(),
        )
    ),
    "select author, people.city, id, posts.city from people join posts using (author)": (
        lambda posts, people: people.join(posts, on="author").drop("likes", "tags")
    ),
    "select author, id from people left join posts using (author)": (
        lambda posts, people: people.join(posts, on="author", how="left").select("author", "id")
    ),
    "select id, people.author from posts join people using (city)": (
        lambda posts, people: posts.join(people, on="city").select("id", "author_right")
    ),
    "select a.id, b.id from posts a left join posts b on a.author = b.likes and a.city = b.city": (
        lambda posts, _: posts.join(
            posts, left_on=["author", "city"], right_on=["likes", "city"], how="left"
        ).select("id", "id_right")
    ),
    "select people.city, sum(likes) from people join posts using (city) group by 1": (
        lambda posts, people: people.join(posts, on="city").group_by("city").agg(col("likes").sum())
    ),
    "select a.id, b.id from posts a join posts b on a.id = b.likes + 1": (
        lambda posts, _: posts.join(posts, left_on="id", right_on=col("likes") + 1).select(
            "id", "id_right"
        )
    ),
    "select a.id, b.id from posts a, posts b, people p where a.id = b.likes and a.id = p.author": (
        lambda posts, people: (
            posts.join(posts, left_on="id", right_on="likes")
            .select("id", "id_right")
            .join(people, left_on="id", right_on="author")
            .select("id", "id_right")
        )
    ),
    "select a.id, b.id, c.id from posts a, posts b, posts c where a.city = b.city "
    "and a.city = c.city and c.likes > 1": (
        lambda posts, _: (
            posts.join(posts, left_on="city", right_on="city", suffix="_b")
            .join(posts.filter(col("likes") > 1), left_on="city", right_on="city", suffix="_c")
            .select("id", "id_b", "id_c")
        )
    ),
    "select id, n from posts join (select likes b, count(*) n from posts group by 1) on b = id": (
        lambda posts, _: posts.join(
            posts.group_by(a="likes", b="likes").agg(n=col("id").len()), left_on="id", right_on="b"
        ).select("id", "n")
    ),
    "select id from posts where id in (select max(id) from posts group by city)": (
        lambda posts, _: posts.join(posts.group_by("city").agg(col("id").max()), on="id").select(
            "id"
        )
    ),
    "select a.city, n from (select distinct city from posts) a "
    "left join (select city, count(*) n from people group by 1) using (city)": (
        lambda posts, people: (
            posts.select("city")
            .unique()
            .join(people.group_by("city").agg(n=col("city").len()), on="city", how="left")
        )
    ),
    "select id from posts union all select id from posts": (
        lambda posts, _: posts.merge(posts).select("id")
    ),
    "select id from posts where city in (select city from people)": (
        lambda posts, people: posts.join(people, on="city", how="semi").select("id")
    ),
    "select author from people where author > (select max(likes) - 2 from posts)": (
        lambda posts, people: (
            people.join(posts.select(col("likes").max() - 2), how="cross")
            .filter(col("author") > col("likes"))
            .select("author")
        )
    ),
    "select id from posts order by city nulls last, id desc limit 5": (
        lambda posts, _: posts.top_k(5, by=["city", "id"], reverse=[True, False]).select("id")
    ),
    "select id, likes from posts group by author having count(*) = 1": (
        lambda posts, _: posts.unique("author", keep="none").select("id", "likes")
    ),
    "select id from posts where likes > (select avg(likes) from posts)": (
        lambda posts, _: posts.filter(col("likes") > col("likes").mean()).select("id")
    ),
    # The rows for which these three fail are in no result.
    "select city, sum(60 / likes) from posts where likes > 0 group by 1": (
        lambda posts, _: (
            posts.select("city", share=(60.0 / col("likes")).cast(int))
            .group_by("city")
            .agg(col("share").sum())
        )
    ),
    "select id from posts where likes > 0 and 60 / likes > 20": (
        lambda posts, _: posts.filter((60.0 / col("likes")).cast(int) > 20).select("id")
    ),
    "select 60 / likes from posts where likes > 0": (
        lambda posts, _: posts.map(per_like).select(share="value")
    ),
}


def change(database, test, chance):
    city = chance.choice([None, "Bonn", "Lyon"])
    if chance.random() < 0.7:
        tags = chance.choice([None, *(chance.choices("abc", k=size) for size in range(4))])
        author = chance.choice([None, *range(4)])
        table, row = "posts", Post(chance.randrange(8), author, city, chance.randrange(4), tags)
    else:
        table, row = "people", Person(chance.randrange(4), city)
    (column, key), *_ = vars(row).items()
    if chance.random() < 0.3:
        database.execute(f"delete from {table} where {column} = ?", [key])
        test.send(table, None, key=key)
    else:
        values = [json.dumps(one) if isinstance(one, list) else one for one in vars(row).values()]
        database.execute(f"replace into {table} values ({', '.join('?' * len(values))})", values)
        test.send(table, row, key=key)


@pytest.mark.parametrize("query", QUERIES)
def test_a_result_equals_its_query(query):
    chance = random.Random(f"{SEED} {query}")
    blog = Streams("blog", on_error="skip") if "60 / likes" in query else Streams("blog")
    posts, people = blog.table("posts", Post, key="id"), blog.table("people", Person, key="author")
    QUERIES[query](posts, people).to("out")
    test, written = TestDriver(blog, partitions=3, seed=SEED, crashes=True), {}
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("create table posts (id integer primary key, author, city, likes, tags)")
        database.execute("create table people (author integer primary key, city)")

        def compare():
            written.update({one.key: one.value for one in test.read_records("out")})
            rows = [tuple(row.values()) for row in written.values() if row is not None]
            assert Counter(rows) == Counter(database.execute(query))

        compare()
        database.execute("insert into posts values (0, 0, null, 1, null)")
        test.send("posts", Post(0, 0, None, 1, None), key=0)
        for _ in range(25):
            for _ in range(chance.choice([1, 2, 9])):
                change(database, test, chance)
            compare()
        database.execute("delete from posts")
        for key in range(8):
            test.send("posts", None, key=key)
        compare()


@dataclass
class Bill:
    due: datetime
    amount: int


def test_a_row_takes_back_what_the_clock_had_made_of_it():
    shop = Streams("shop")
    is_overdue = col("due") < record.processing_time
    bills = shop.table("bills", Bill)
    bills.group_by(overdue=is_overdue).agg(col("amount").sum()).table("groups")
    bills.select(overdue=col("amount").filter(is_overdue).sum()).to("total")
    test = TestDriver(shop)
    test.send("bills", Bill(test.clock.now + timedelta(days=1), 5), key="1")
    test.clock.advance(days=2)
    test.send("bills", None, key="1")
    assert len(test.table("groups").scan()) == 0
    assert test.read("total")[-1] == {"overdue": 0}


def test_names_tell_two_totals_and_two_joins_of_the_same_tables_apart():
    blog = Streams("blog")
    posts, people = blog.table("posts", Post, key="id"), blog.table("people", Person, key="author")
    for name, least in (("all", 0), ("liked", 1)):
        chosen = posts.filter(col("likes") >= least)
        chosen.select(n=col("id").len(), name=f"{name}-total").to(name)
        people.join(chosen, on="city", name=f"{name}-pairs").select("id").to(f"{name}_pairs")
    test = TestDriver(blog)
    test.send("people", Person(1, "Bonn"), key=1)
    for number in range(2):
        test.send("posts", Post(number, 1, "Bonn", number, None), key=number)
    assert (test.read("all")[-1], test.read("liked")[-1]) == ({"n": 2}, {"n": 1})
    assert test.read("liked_pairs") == [{"id": 1}]


def test_a_total_of_no_rows_is_written_once_and_can_be_joined():
    blog = Streams("blog")
    liked = blog.table("posts", Post, key="id").filter(col("likes") > 0)
    total = liked.select(n=col("id").len(), most=col("likes").max())
    total.to("total")
    blog.stream("people", Person).join(total, left_on=lit("all_rows")).select("n").to("seen")
    test = TestDriver(blog, partitions=3, seed=SEED, crashes=True)
    test.send("posts", Post(1, 1, "Bonn", 0, None), key=1)
    test.send("people", Person(1, "Bonn"))
    test.finish()
    assert (test.read("total"), test.read("seen")) == ([{"n": 0, "most": None}], [{"n": 0}])


def minutes(blog):
    windows = blog.stream("posts", Post).group_by("city").window(tumbling(60), emit="updates")
    return windows.agg(n=col("id").len())


def test_updates_of_windows_are_not_counted_again():
    updates = minutes(Streams("blog")).filter(col("n") > 0)
    with pytest.raises(TypeError, match=r"each update of .* as a new row in 'n'.*emit='final'"):
        updates.group_by("city").window(tumbling(3600)).agg(col("n").sum())
    assert updates.group_by("city").agg(col("n").max()).columns == ["city", "n"]
    newest = updates.with_key("city", "window_start").table("minutes")
    assert newest.group_by("city").agg(col("n").sum()).columns == ["city", "n"]


@pytest.mark.parametrize(
    ("build", "header"),
    [
        (minutes, '["city","window_start"]'),
        (lambda blog: minutes(blog).rename({"window_start": "at"}), '["city","at"]'),
        (lambda blog: minutes(blog).drop("window_start"), "[]"),
        (lambda blog: blog.stream("posts", Post).explode("tags").select("tags"), "[]"),
        (lambda blog: blog.stream("posts", Post).flat_map(lambda x: [x, x], returns=Post), "[]"),
        (lambda blog: blog.stream("posts", Post).explode("tags").with_key("id", "tags"), None),
        (lambda blog: blog.stream("posts", Post), None),
    ],
)
def test_results_say_what_identifies_their_rows(build, header):
    blog = Streams("blog")
    build(blog).to("out")
    test = TestDriver(blog)
    test.send("posts", Post(1, 1, "Bonn", 1, ["a", "b"]), key="1")
    assert test.read_records("out")[0].headers.get("row_key") == header


@pytest.mark.parametrize("first", ["", "a\0", "é\1\2", "Oslo"])
def test_keys_that_are_joined_with_text_are_text(first):
    blog = Streams("blog")
    blog.stream("people", Person).join(blog.table("zones", int), on="city").to("out")
    test = TestDriver(blog)
    for city in (first, "Bergen"):
        test.send("zones", 1, key=city, at=1)
        test.send("people", Person(1, city), at=2)
    test.finish()
    assert [row["city"] for row in test.read("out")] == [first, "Bergen"]
