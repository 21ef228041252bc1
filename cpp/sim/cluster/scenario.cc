#include "sim/cluster/scenario.h"

#include <algorithm>
#include <fstream>
#include <limits>
#include <set>
#include <sstream>
#include <type_traits>

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

#include "sim/faults/fault.h"
#include "sim/workloads/load.h"

namespace pabal::sim {
namespace {

// One day, longer than any phase may take.
constexpr std::int64_t longest_milliseconds = 24 * 3600 * 1000;
constexpr std::int64_t brokers_max = 64;
constexpr std::int64_t partitions_max = 10'000;
constexpr std::int64_t clients_max = 1000;

// Reads a table and remembers its first error, such as an unknown key or a wrong type.
class Section {
public:
    Section(const toml::table& table, std::string where)
        : table_(table), where_(std::move(where)) {}

    void read(std::string_view key, std::string& out) { take<std::string>(key, out); }
    void read(std::string_view key, bool& out) { take<bool>(key, out); }
    // Reads a number between `least` and `most`.
    template <class Integer>
    void read_integer(
        std::string_view key, Integer& out,
        std::int64_t least = sizeof(Integer) == 8 && std::is_unsigned_v<Integer>
                                 ? 0
                                 : static_cast<std::int64_t>(std::numeric_limits<Integer>::min()),
        std::int64_t most = sizeof(Integer) == 8
                                ? INT64_MAX
                                : static_cast<std::int64_t>(std::numeric_limits<Integer>::max())) {
        std::int64_t value = static_cast<std::int64_t>(out);
        take<std::int64_t>(key, value);
        if (value < least || value > most) {
            fail(key, "must be from " + std::to_string(least) + " to " + std::to_string(most));
            return;
        }
        out = static_cast<Integer>(value);
    }
    // Reads a duration in milliseconds.
    void read(std::string_view key, Duration& out) {
        std::int64_t value = out.to_milliseconds();
        take<std::int64_t>(key, value);
        if (value < 0 || value > longest_milliseconds) {
            fail(key, "must be from 0 to " + std::to_string(longest_milliseconds));
            return;
        }
        out = Duration::milliseconds(value);
    }
    void read_microseconds(std::string_view key, Duration& out) {
        std::int64_t value = out.to_microseconds();
        take<std::int64_t>(key, value);
        if (value < 0 || value > longest_milliseconds * 1000) {
            fail(key, "must be from 0 to " + std::to_string(longest_milliseconds * 1000));
            return;
        }
        out = Duration::microseconds(value);
    }
    // Reads [least, most] in milliseconds.
    void read(std::string_view key, DurationRange& out) {
        std::vector<std::int64_t> both;
        if (!read_list(key, both)) return;
        if (both.size() != 2 || both[0] < 0 || both[1] < both[0] ||
            both[1] > longest_milliseconds) {
            fail(key, "must be [least, most] in milliseconds, up to " +
                          std::to_string(longest_milliseconds));
            return;
        }
        out = {Duration::milliseconds(both[0]), Duration::milliseconds(both[1])};
    }
    template <class Element>
    bool read_list(std::string_view key, std::vector<Element>& out) {
        known_.insert(std::string(key));
        const auto* node = table_.get(key);
        if (!node) return false;
        const auto* array = node->as_array();
        if (!array) {
            fail(key, "must be a list");
            return false;
        }
        for (const auto& element : *array) {
            const auto value = element.template value<Element>();
            if (!value) {
                fail(key, "has an element of another type");
                return false;
            }
            out.push_back(*value);
        }
        return true;
    }
    // Reads a table of settings; numbers and booleans become text.
    void read(std::string_view key, std::map<std::string, std::string>& out) {
        known_.insert(std::string(key));
        const auto* node = table_.get(key);
        if (!node) return;
        const auto* table = node->as_table();
        if (!table) {
            fail(key, "must be a table");
            return;
        }
        for (const auto& [name, value] : *table) {
            const std::string setting(name.str());
            if (const auto text = value.value_exact<std::string>()) {
                out[setting] = *text;
            } else if (const auto number = value.value_exact<std::int64_t>()) {
                out[setting] = std::to_string(*number);
            } else if (const auto flag = value.value_exact<bool>()) {
                out[setting] = *flag ? "true" : "false";
            } else {
                fail(key, "has a setting that is neither text nor number: " + setting);
            }
        }
    }
    // Reads a table of integers.
    template <class Integer>
    void read_integers(std::string_view key, std::map<std::string, Integer>& out) {
        with(key, [&](const toml::table& table) {
            Section section(table, where_ + ": " + std::string(key));
            for (const auto& [name, value] : table)
                section.read_integer(name.str(), out[std::string(name.str())]);
            if (const auto wrong = section.finish(); !wrong.empty() && error_.empty())
                error_ = wrong;
        });
    }
    // Calls `visit` with the table, if it exists.
    template <class Visit>
    void with(std::string_view key, Visit visit) {
        known_.insert(std::string(key));
        const auto* node = table_.get(key);
        if (!node) return;
        if (const auto* table = node->as_table()) {
            visit(*table);
        } else {
            fail(key, "must be a table");
        }
    }
    // Calls `visit` with each table in a list of tables.
    template <class Visit>
    void for_each(std::string_view key, Visit visit) {
        known_.insert(std::string(key));
        const auto* node = table_.get(key);
        if (!node) return;
        const auto* array = node->as_array();
        if (!array) {
            fail(key, "must be a list of tables");
            return;
        }
        for (const auto& element : *array) {
            if (const auto* table = element.as_table()) visit(*table);
        }
    }
    void fail(std::string_view key, const std::string& why) {
        if (error_.empty()) error_ = where_ + ": " + std::string(key) + " " + why;
    }
    // Returns the first error, or "".
    std::string finish() {
        for (const auto& [key, value] : table_) {
            if (!known_.contains(std::string(key.str()))) fail(key.str(), "is not a known key");
        }
        return error_;
    }

private:
    template <class Value>
    void take(std::string_view key, Value& out) {
        known_.insert(std::string(key));
        const auto* node = table_.get(key);
        if (!node) return;
        const auto value = node->value_exact<Value>();
        if (!value) {
            fail(key, "has the wrong type");
        } else {
            out = *value;
        }
    }

    const toml::table& table_;
    std::string where_;
    std::set<std::string> known_;
    std::string error_;
};

// Returns what keeps a scenario from running with two clusters, or "".
std::string check_linked(const Scenario& scenario) {
    if (scenario.brokers < 3) return "operate-links needs at least three brokers";
    int operators = 0;
    for (const auto& workload : scenario.workloads) {
        const std::string& kind = workload.kind;
        if (kind == "operate-links") {
            operators += workload.clients;
        } else if (kind != "produce" && kind != "consume" && kind != "transact" &&
                   kind != "delete-records") {
            return "operate-links cannot be combined with " + kind;
        }
    }
    return operators == 1 ? "" : "operate-links needs exactly one client";
}

}  // namespace

bool Scenario::syncs_by_default() const {
    const auto has_flush_setting = [](const std::map<std::string, std::string>& settings) {
        return std::ranges::any_of(settings, [](const auto& setting) {
            return setting.first.find("flush.") != std::string::npos ||
                   (setting.first == "pabal.sync.replicas" && setting.second == "none");
        });
    };
    return !has_flush_setting(broker_config) &&
           std::ranges::none_of(topics, has_flush_setting, &TopicSpec::config);
}

bool Scenario::is_linked() const {
    return std::any_of(workloads.begin(), workloads.end(),
                       [](const auto& workload) { return workload.kind == "operate-links"; });
}

std::vector<std::string> Scenario::hosts(std::int32_t cluster) const {
    std::vector<std::string> all;
    if (cluster > 0 && !is_linked()) return all;
    for (std::uint32_t id = 0; id < brokers; ++id)
        all.push_back((cluster == 0 ? "broker-" : "linked-") + std::to_string(id));
    return all;
}

Result<Scenario> parse_scenario(std::string_view content, const std::string& name) {
    const auto parsed = toml::parse(content);
    if (!parsed) {
        std::ostringstream position;
        position << parsed.error().source().begin;
        return Error{
            ErrorCode::invalid_config,
            name + ": " + std::string(parsed.error().description()) + " at " + position.str()};
    }
    Scenario scenario;
    scenario.name = name;
    std::string error;
    const auto note = [&error](std::string found) {
        if (error.empty()) error = std::move(found);
    };
    Section top(parsed.table(), name);
    top.read("description", scenario.description);
    top.read("safety_ms", scenario.safety);
    top.read("liveness_ms", scenario.liveness);
    top.read_integer("brokers", scenario.brokers, 1, brokers_max);
    top.read("broker", scenario.broker_config);
    top.read_integers("features", scenario.features);
    top.read_integer("disk_bytes", scenario.disk_bytes, 1);
    top.read_list("must_reach", scenario.must_reach);
    top.for_each("regression", [&](const toml::table& table) {
        RegressionSeed regression;
        Section section(table, name + ": regression");
        section.read_integer("seed", regression.seed);
        section.read("broke", regression.broke);
        note(section.finish());
        scenario.regressions.push_back(std::move(regression));
    });
    top.with("network", [&](const toml::table& table) {
        Section section(table, name + ": network");
        section.read_microseconds("latency_least_us", scenario.network.latency_least);
        section.read_microseconds("latency_most_us", scenario.network.latency_most);
        section.read_microseconds("latency_tail_us", scenario.network.latency_tail);
        section.read_integer("tail_one_in", scenario.network.tail_one_in);
        section.read_integer("window_bytes", scenario.network.window_bytes, 1);
        section.read_integer("resets_per_million", scenario.network.resets_per_million);
        note(section.finish());
    });
    top.for_each("topic", [&](const toml::table& table) {
        TopicSpec topic;
        Section section(table, name + ": topic");
        section.read("name", topic.name);
        section.read_integer("partitions", topic.partitions, 1, partitions_max);
        section.read_integer("replication_factor", topic.replication_factor, 1, scenario.brokers);
        section.read("config", topic.config);
        note(section.finish());
        scenario.topics.push_back(std::move(topic));
    });
    top.for_each("workload", [&](const toml::table& table) {
        WorkloadSpec workload;
        Section section(table, name + ": workload");
        section.read("kind", workload.kind);
        if (!find_workload(workload.kind))
            section.fail("kind", "is '" + workload.kind + "', which is not a workload");
        section.read_integer("clients", workload.clients, 0, clients_max);
        section.read("idempotent", workload.idempotent);
        section.read_integer("transaction_version", workload.transaction_version);
        section.read("vanishes", workload.vanishes);
        section.read("reuses_sequences", workload.reuses_sequences);
        section.read("commits", workload.commits);
        std::vector<std::int64_t> acks;
        if (section.read_list("acks", acks)) {
            const auto is_wrong = [](std::int64_t each) { return each < -1 || each > 1; };
            if (acks.empty() || std::any_of(acks.begin(), acks.end(), is_wrong))
                section.fail("acks", "must be a list of -1, 0 and 1");
            workload.acks.assign(acks.begin(), acks.end());
        }
        section.read_integer("batch_records_max", workload.batch_records_max, 1, 10'000);
        section.read("pause_ms", workload.pause);
        note(section.finish());
        scenario.workloads.push_back(std::move(workload));
    });
    top.for_each("fault", [&](const toml::table& table) {
        FaultSpec fault;
        Section section(table, name + ": fault");
        section.read("kind", fault.kind);
        if (!make_fault(fault.kind))
            section.fail("kind", "is '" + fault.kind + "', which is not a fault");
        const bool is_of_several = fault.kind == "come-and-go" || fault.kind == "stale-names" ||
                                   fault.kind == "kill-behind-split" ||
                                   fault.kind == "sickness" || fault.kind == "slow-everywhere" ||
                                   fault.kind == "slow-syncs" || fault.kind == "relapses" ||
                                   fault.kind == "bad-sectors" ||
                                   fault.kind == "disk-damage" || fault.kind == "rot-everywhere";
        if (is_of_several && scenario.brokers == 1)
            section.fail("kind", "is '" + fault.kind + "', which needs more than one broker");
        section.read_integer("most", fault.most, 1);
        section.read("every_ms", fault.every);
        section.read("lasts_ms", fault.lasts);
        note(section.finish());
        scenario.faults.push_back(std::move(fault));
    });
    note(top.finish());
    if (scenario.topics.empty()) note(name + ": a scenario needs a topic");
    if (scenario.is_linked()) {
        if (const auto wrong = check_linked(scenario); !wrong.empty()) note(name + ": " + wrong);
    }
    if (!error.empty()) return Error{ErrorCode::invalid_config, error};
    return scenario;
}

Result<Scenario> load_scenario(const std::string& path) {
    std::ifstream file(path);
    if (!file) return Error{ErrorCode::invalid_config, "cannot read the scenario " + path};
    std::ostringstream content;
    content << file.rdbuf();
    const auto slash = path.rfind('/');
    auto name = slash == std::string::npos ? path : path.substr(slash + 1);
    if (name.ends_with(".toml")) name.resize(name.size() - 5);
    return parse_scenario(content.str(), name);
}

}  // namespace pabal::sim
