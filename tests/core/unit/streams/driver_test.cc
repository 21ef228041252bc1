// Whole programs on the driver. tests/python/streams compares each kind of step with a model; these
// tests cover what is hard to reach from Python, and let the sanitizers see every stage.
#include "streams/driver.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/crc32c.h"
#include "base/prng.h"

namespace pabal::streams {
namespace {

using columns::column_named;
using columns::Kind;
using testing::ElementsAre;

constexpr WallTime noon{1'767'268'800'000};
const Key by_shop = {{"shop", column_named("shop")}};

// Builds a program over the topics "a" and "b", whose records have a shop and an amount.
class Sketch {
public:
    std::size_t add(Action action, std::vector<std::size_t> inputs = {}, std::string name = "") {
        program_.steps.push_back({std::move(action), std::move(inputs), "step", std::move(name)});
        return program_.steps.size() - 1;
    }
    std::size_t source(std::string topic, bool is_table = false) {
        Source source{std::move(topic), {{"shop", {Kind::text}}, {"amount", {Kind::integer}}}};
        source.is_table = source.repartitions = is_table;
        source.idle = Duration::seconds(1);
        return add(std::move(source));
    }
    std::size_t sums(std::size_t input, Window window = {}) {
        return add(Aggregate{by_shop, std::move(window), {{"sum", "sum", column_named("amount")}}},
                   {input});
    }
    std::unique_ptr<Driver> start(std::size_t last, Driver::Options options) {
        add(Sink{"out"}, {last});
        const auto plan = make_plan(program_);
        EXPECT_TRUE(plan.ok()) << plan.error().message;
        options.now = noon;
        return *Driver::start(*plan, std::move(options));
    }

private:
    Program program_{"shop"};
};

Window fixed(std::int64_t size_ms, std::int64_t step_ms, std::int64_t grace_ms = 0) {
    return {Window::Kind::fixed, Duration::milliseconds(size_ms), Duration::milliseconds(step_ms),
            Duration::milliseconds(grace_ms)};
}

Driver::StoredRecord order(std::string key, const std::string& shop, std::int64_t amount,
                           std::int64_t at_ms) {
    return {std::move(key), fmt::format(R"({{"shop":"{}","amount":{}}})", shop, amount), "", at_ms};
}

// Some of the timestamps are far out of order.
std::vector<Driver::StoredRecord> random_orders(Prng random, std::int64_t furthest = 400) {
    std::vector<Driver::StoredRecord> orders;
    for (std::int64_t index = 0; index < 150; ++index) {
        const std::int64_t at =
            1000 + index * 10 - random.between(0, random.chance(1, 8) ? furthest : 20);
        const std::string key = std::to_string(random.below(12));
        orders.push_back(order(key, std::to_string(random.below(12)), index, at));
    }
    return orders;
}

// Returns the sorted results of a stream, or the last value of each key of a table.
std::vector<std::string> results_of(Driver* driver, bool is_table = false) {
    std::vector<std::string> results;
    std::map<std::string, std::optional<std::string>> table;
    for (const auto& record : driver->read("out")) {
        table[*record.key] = record.value;
        if (!is_table)
            results.push_back(
                fmt::format("{} {} {}", *record.key, *record.value, record.timestamp));
    }
    for (const auto& [key, value] : table) {
        if (is_table && value) results.push_back(key + " " + *value);
    }
    std::ranges::sort(results);
    return results;
}

struct Replayed {
    const char* name;
    std::size_t (*write)(Sketch* sketch);
    bool is_table = false;
    std::int64_t furthest = 400;  // How far its rows may be out of order, in milliseconds.
};

const Replayed replayed[] = {
    {"tumbling", [](Sketch* s) { return s->sums(s->source("a"), fixed(100, 100, 15)); }},
    {"hopping", [](Sketch* s) { return s->sums(s->source("a"), fixed(300, 120)); }},
    {"sessions",
     [](Sketch* s) {
         return s->sums(s->source("a"), {Window::Kind::session, Duration::milliseconds(90)});
     }},
    {"windows_of_windows",
     [](Sketch* s) {
         const Select renamed{{{"shop", column_named("shop")}, {"amount", column_named("sum")}}};
         return s->sums(s->add(renamed, {s->sums(s->source("a"), fixed(50, 50, 30))}),
                        fixed(200, 200));
     }},
    {"unique",
     [](Sketch* s) {
         const std::size_t both = s->add(Merge(), {s->source("a"), s->source("b")});
         return s->add(Unique{by_shop, Duration::milliseconds(200)}, {both});
     },
     false, 150},
    {"over",
     [](Sketch* s) {
         const auto over = [&](std::size_t input, const char* function, Window window) {
             const Aggregation one{function, function, column_named("amount")};
             return s->add(Over{{by_shop, std::move(window), {one}}}, {input});
         };
         const Window sliding{Window::Kind::sliding, Duration::milliseconds(80)};
         const Window rows{.kind = Window::Kind::rows, .row_count = 3};
         const std::size_t held =
             over(over(s->source("a"), "max", fixed(100, 100)), "min", sliding);
         return over(over(held, "sum", {}), "n_unique", rows);
     }},
    {"streams",
     [](Sketch* s) {
         const Duration within = Duration::milliseconds(60);
         const JoinStreams join{by_shop, by_shop, JoinKind::full, within, within};
         return s->add(join, {s->source("a"), s->source("b")});
     }},
    {"stream_and_table",
     [](Sketch* s) {
         const std::size_t table =
             s->add(Table{Duration::milliseconds(100)}, {s->source("b", true)});
         return s->add(JoinTable{by_shop, JoinKind::left}, {s->source("a"), table});
     }},
    {"stream_and_aggregate",
     [](Sketch* s) {
         return s->add(JoinTable{by_shop}, {s->source("a"), s->sums(s->source("b"))});
     }},
    {"stream_and_own_aggregate",
     [](Sketch* s) {
         const std::size_t orders = s->source("a");
         return s->add(JoinTable{by_shop}, {orders, s->sums(orders)});
     }},
    {"tables",
     [](Sketch* s) {
         return s->add(JoinTables(), {s->sums(s->source("a")), s->source("b", true)});
     },
     true},
    {"aggregate", [](Sketch* s) { return s->sums(s->source("a")); }, true},
};

TEST(Driver, EverySeedGivesTheSameFinalResults) {
    for (const Replayed& program : replayed) {
        std::vector<std::string> expected;
        for (std::uint64_t seed = 0; seed < 6; ++seed) {
            Sketch sketch;
            Driver::Options options{3};
            if (seed > 0) options = {3, {}, {}, seed, true};
            const auto driver = sketch.start(program.write(&sketch), options);
            ASSERT_TRUE(driver->append("a", random_orders(Prng(1), program.furthest)).ok());
            // Not all read it.
            static_cast<void>(driver->append("b", random_orders(Prng(2), program.furthest)));
            ASSERT_TRUE(
                (seed % 2 == 0 ? driver->finish() : driver->advance(Duration::seconds(60))).ok());
            const auto results = results_of(driver.get(), program.is_table);
            if (seed == 0) expected = results;
            ASSERT_GE(results.size(), 10u) << program.name;
            ASSERT_EQ(results, expected) << program.name << ", seed " << seed;
        }
    }
}

TEST(Driver, AWindowWithManyKeysClosesInPiecesAndSurvivesCrashesBetweenThem) {
    constexpr std::size_t key_count = 9000;
    Sketch sketch;
    const auto driver =
        sketch.start(sketch.sums(sketch.source("a"), fixed(200, 100)), {1, {}, {}, 3, true});
    std::vector<Driver::StoredRecord> orders;
    for (const std::int64_t at : {1000, 1100}) {
        for (std::size_t key = 0; key < key_count; ++key)
            orders.push_back(order("", std::to_string(key), 1, at));
    }
    ASSERT_TRUE(driver->append("a", std::move(orders)).ok());
    ASSERT_TRUE(driver->finish().ok());
    const auto results = results_of(driver.get());
    EXPECT_EQ(std::set(results.begin(), results.end()).size(), 3 * key_count);
    EXPECT_EQ(results.size(), 3 * key_count);
    EXPECT_EQ(
        std::ranges::count_if(results, [](auto& one) { return one.find("\"sum\":2") != one.npos; }),
        std::int64_t{key_count});
}

TEST(Driver, AWindowThatTheEndOfARunClosedIsNotYieldedAgain) {
    Sketch sketch;
    const auto driver = sketch.start(sketch.sums(sketch.source("a"), fixed(1000, 1000)), {});
    ASSERT_TRUE(driver->append("a", {order("", "x", 1, 100)}).ok());
    ASSERT_TRUE(driver->finish().ok());
    ASSERT_TRUE(driver->append("a", {order("", "x", 2, 200), order("", "x", 4, 1200)}).ok());
    ASSERT_TRUE(driver->finish().ok());
    EXPECT_THAT(results_of(driver.get()),
                ElementsAre(testing::HasSubstr("\"sum\":1}"), testing::HasSubstr("\"sum\":4}")));
}

TEST(Driver, AGroupedTableTakesReplacedRowsBack) {
    Sketch sketch;
    const auto driver =
        sketch.start(sketch.sums(sketch.add(Table(), {sketch.source("a", true)})), {2});
    ASSERT_TRUE(
        driver->append("a", {order("1", "x", 5, 1), order("2", "x", 7, 2), order("3", "x", 9, 3)})
            .ok());
    ASSERT_TRUE(driver->settle().ok());
    ASSERT_TRUE(driver->append("a", {order("1", "y", 6, 4), {"3", std::nullopt, "", 5}}).ok());
    ASSERT_TRUE(driver->settle().ok());
    EXPECT_THAT(results_of(driver.get(), true),
                ElementsAre(R"(x {"shop":"x","sum":7})", R"(y {"shop":"y","sum":6})"));
}

TEST(Driver, ARowIsJoinedWithAnUpdateThatWasFetchedTogetherWithIt) {
    Sketch sketch;
    const std::size_t orders = sketch.source("a");
    const auto driver =
        sketch.start(sketch.add(JoinTable{by_shop}, {orders, sketch.sums(sketch.source("b"))}), {});
    ASSERT_TRUE(driver->settle().ok());
    ASSERT_TRUE(driver->append("b", {order("", "x", 5, 1)}).ok());
    ASSERT_TRUE(driver->append("a", {order("", "x", 1, 2)}).ok());
    ASSERT_TRUE(driver->settle().ok());
    EXPECT_THAT(results_of(driver.get()), ElementsAre(R"(x {"shop":"x","amount":1,"sum":5} 2)"));
}

// If this fails, the format has changed, and the earlier one must still be read; see upgrading.md.
TEST(Driver, InternalTopicsKeepTheirNamesAndForms) {
    std::uint32_t checksum = 0;
    for (const Replayed& program : replayed) {
        Sketch sketch;
        const auto driver = sketch.start(program.write(&sketch), {});
        ASSERT_TRUE(driver->append("a", {order("x", "x", 1, 100), order("y", "y", 2, 110)}).ok());
        static_cast<void>(driver->append("b", {order("x", "x", 3, 90), order("x", "x", 4, 105)}));
        ASSERT_TRUE(driver->settle().ok());
        std::set<std::string> all;
        for (const Plan::Topic& topic : driver->layout().plan->topics) {
            if (topic.kind == Plan::Topic::Kind::source || topic.kind == Plan::Topic::Kind::sink)
                continue;
            for (const auto& record : driver->read(topic.name)) {
                all.insert(topic.name + record.key.value_or("") + record.value.value_or(""));
            }
        }
        for (const Plan::Store& store : driver->layout().plan->stores) all.insert(store.definition);
        for (const std::string& one : all) checksum = crc32c(checksum, as_bytes(one));
    }
    EXPECT_EQ(checksum, 509494364u);
}

TEST(Failure, AWarningNamesItsSourceRecordIfItHasOne) {
    Failure warning{"join", "orders", 2, 17};
    warning.message = "it has no match";
    warning.reason = Drop::ignored;
    warning.count = 0;
    EXPECT_EQ(text(warning), "join: orders-2 at offset 17: it has no match");
    warning.topic.clear();
    EXPECT_EQ(text(warning), "join: it has no match");
}

}  // namespace
}  // namespace pabal::streams
