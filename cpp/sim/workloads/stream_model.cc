#include "sim/workloads/stream_model.h"

#include <charconv>

#include <fmt/format.h>

namespace pabal::sim {
namespace {

constexpr std::int64_t grace_ms = 500;

streams::Program program_with(Duration idle) {
    using namespace streams;
    using columns::column_named;
    const columns::Type integer{columns::Kind::integer};
    const Key user = {{"user", column_named("user")}};
    const Aggregation count{"count", "len", std::nullopt};
    const Aggregation sum{"sum", "sum", column_named("amount")};
    const Window seconds{Window::Kind::fixed, Duration::seconds(1), Duration::seconds(1),
                         Duration::milliseconds(grace_ms), "late"};
    Program program{.id = "sums"};
    const auto add = [&](Action action, std::vector<std::size_t> inputs) {
        const std::string name = "step-" + std::to_string(program.steps.size());
        program.steps.push_back({std::move(action), std::move(inputs), name, name});
        return program.steps.size() - 1;
    };
    const std::size_t events = add(Source{.topic = StreamModel::events,
                                          .schema = {{"id", integer},
                                                     {"user", integer},
                                                     {"amount", integer},
                                                     {"second", integer}},
                                          .idle = idle},
                                   {});
    const std::size_t names = add(Source{.topic = StreamModel::names,
                                         .schema = {{"name", integer}},
                                         .is_table = true,
                                         .is_global = true},
                                  {});
    const std::size_t by_user = add(Table{std::nullopt}, {names});
    add(Sink{"copies"}, {add(JoinTable{user}, {events, by_user})});
    add(Sink{"totals"}, {add(Table{}, {add(Aggregate{user, {}, {count, sum}}, {events})})});
    const Aggregation second{"second", "min", column_named("second")};
    add(Sink{"windows"}, {add(Aggregate{user, seconds, {count, sum, second}}, {events})});
    return program;
}

std::int64_t number_in(std::string_view json, const std::string& field) {
    const std::string name = '"' + field + "\":";
    const std::size_t at = json.find(name);
    ASSERT(at != std::string_view::npos, "the records of the program have all their fields");
    std::int64_t number = 0;
    std::from_chars(json.data() + at + name.size(), json.data() + json.size(), number);
    return number;
}

void add_sums(Results* results, const std::string& of, std::int64_t count, std::int64_t sum) {
    (*results)["the count of " + of] += count;
    (*results)["the sum of " + of] += sum;
}

std::string user_named(std::int64_t user) {
    return fmt::format("user {}", user);
}

std::string window_named(std::int64_t user, std::int64_t second) {
    return fmt::format("user {} in second {}", user, second);
}

std::string copies_of(std::int64_t id) {
    return fmt::format("the number of copies of event {}", id);
}

std::string rejections_of(std::int64_t id) {
    return fmt::format("the number of rejections of event {} as late", id);
}

std::string rows_dropped(streams::Drop reason) {
    return fmt::format("the number of rows dropped as {}",
                       streams::drop_names.at(index_of(reason)));
}

}  // namespace

StreamModel::StreamModel(Ledger* ledger, Prng* random)
    : ledger_(*ledger),
      is_exactly_once_(random->chance(4, 5)),
      uses_clock_(is_exactly_once_ && random->chance(1, 2)) {
    const auto plan = streams::make_plan(program_with(Duration::seconds(uses_clock_ ? 1 : 3600)));
    ASSERT(plan.ok(), plan.error().message.c_str());
    layout_ = streams::lay_out(*plan, {{events, event_partitions}, {names, 2}}).value();
}

std::string StreamModel::event(std::int64_t id, int user, std::int64_t amount, WallTime time) {
    return fmt::format(R"({{"id":{},"user":{},"amount":{},"second":{}}})", id, user, amount,
                       time.milliseconds / 1000);
}

void StreamModel::read(const std::string& topic, std::int32_t partition, WallTime time,
                       std::string_view value) {
    const auto field = [&](const char* name) { return number_in(value, name); };
    if (topic == names) return;
    if (value == malformed) {
        ++malformed_count_;
        return;
    }
    if (topic == events) seen_[partition] = std::max(seen_[partition], time);
    const std::int64_t user = field("user");
    if (user < 0) {
        closing_count_ += topic == events ? 1 : 0;
        late_closing_count_ += topic == "late" ? 1 : 0;
        return;
    }
    if (topic == events) {
        const std::int64_t closes_at = (field("second") + 1) * 1000 + grace_ms;
        events_[field("id")] = {user, field("amount"), field("second"),
                                seen_[partition].milliseconds >= closes_at};
    } else if (topic == "copies") {
        ++effects_[copies_of(field("id"))];
    } else if (topic == "totals") {
        // With at-least-once, a removed instance may write an older total after a newer one.
        std::int64_t& count = effects_["the count of " + user_named(user)];
        if (!is_exactly_once_ && field("count") < count) return;
        count = field("count");
        effects_["the sum of " + user_named(user)] = field("sum");
    } else if (topic == "late") {
        ++windows_[rejections_of(field("id"))];
    } else {
        const std::string window = window_named(user, field("second"));
        if (is_exactly_once_)
            ledger_.each([&](Checker& checker) { checker.window_closed(window); });
        add_sums(&windows_, window, field("count"), field("sum"));
    }
}

Results StreamModel::expected_effects() const {
    Results expected;
    for (const auto& [id, event] : events_) {
        if (event.user < user_count) expected[copies_of(id)] = 1;
        add_sums(&expected, user_named(event.user), 1, event.amount);
    }
    return expected;
}

Results StreamModel::expected_windows() const {
    Results expected;
    for (const auto& [id, event] : events_) {
        if (event.is_late || (uses_clock_ && windows_.contains(rejections_of(id)))) {
            expected[rejections_of(id)] = 1;
        } else {
            add_sums(&expected, window_named(event.user, event.second), 1, event.amount);
        }
    }
    return expected;
}

void StreamModel::read_account(std::span<const application::TaskReport> tasks) {
    // An instance that was removed from its group may still report a task.
    std::map<std::tuple<std::int32_t, std::size_t, std::size_t>, std::uint64_t> counts;
    for (const application::TaskReport& task : tasks) {
        for (const streams::TaskStatus::Step& step : task.status.steps) {
            for (std::size_t reason = 0; reason < step.dropped.size(); ++reason) {
                std::uint64_t& count = counts[{task.id.partition, step.node, reason}];
                count = std::max(count, step.dropped.at(reason));
            }
        }
    }
    account_.clear();
    for (const auto& [key, count] : counts) {
        if (count > 0)
            account_[rows_dropped(streams::Drop(std::get<2>(key)))] +=
                static_cast<std::int64_t>(count);
    }
}

// What the results lack of the events has to be in the account.
Results StreamModel::expected_account() const {
    std::int64_t unmatched = closing_count_;
    std::int64_t late = late_closing_count_;
    for (const auto& [id, event] : events_) {
        unmatched += effects_.contains(copies_of(id)) ? 0 : 1;
        late += windows_.contains(rejections_of(id)) ? 1 : 0;
    }
    Results expected = {{rows_dropped(streams::Drop::failed), malformed_count_},
                        {rows_dropped(streams::Drop::late), late},
                        {rows_dropped(streams::Drop::unmatched), unmatched}};
    std::erase_if(expected, [](const auto& one) { return one.second == 0; });
    return expected;
}

// With at-least-once, a result may be greater than expected, but not less.
Results StreamModel::without_repeats(const Results& found, const Results& expected) const {
    if (is_exactly_once_) return found;
    Results clamped;
    for (const auto& [name, value] : found) {
        if (expected.contains(name)) clamped[name] = std::min(value, expected.at(name));
    }
    return clamped;
}

bool StreamModel::is_complete() const {
    const Results effects = expected_effects();
    const Results windows = expected_windows();
    const Results account = expected_account();
    return without_repeats(effects_, effects) == effects &&
           without_repeats(windows_, windows) == windows &&
           without_repeats(account_, account) == account;
}

void StreamModel::compare() const {
    const Results effects = expected_effects();
    const Results windows = expected_windows();
    ledger_.each(
        [&](Checker& one) { one.effects_read(without_repeats(effects_, effects), effects); });
    ledger_.each(
        [&](Checker& one) { one.windows_read(without_repeats(windows_, windows), windows); });
    const Results account = expected_account();
    ledger_.each(
        [&](Checker& one) { one.account_read(without_repeats(account_, account), account); });
}

}  // namespace pabal::sim
