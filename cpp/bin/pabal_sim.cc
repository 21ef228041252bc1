// pabal-sim: runs scenarios on real nodes in a simulated world. A seed determines a run, so the
// command that is printed after a failure reproduces it. With --json, each line is an object with
// one member, for pabal.Simulation.
#include <sys/wait.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#if __has_include(<malloc.h>)
#include <malloc.h>
#endif

#include <algorithm>
#include <charconv>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "bin/commit.h"
#include "sim/cluster/sabotage.h"
#include "sim/cluster/scenario_files.h"
#include "sim/cluster/simulation.h"
#include "sim/node/node_server.h"

namespace {

using namespace pabal;
using Json = nlohmann::json;

enum ExitCode {
    passed = 0,
    misused = 1,
    crashed = 3,
    safety_violated = 4,
    liveness_violated = 5,
    not_deterministic = 6,
    probe_not_reached = 7,
    sabotage_not_noticed = 8,
};

constexpr char usage[] =
    "usage: pabal-sim --scenario NAME|FILE [--seed N|--fresh] [--seeds COUNT] [--trace] [--twice]\n"
    "                 [--sabotage ID] [--regressions] [--until-reached] [--quiet|--json]\n"
    "       pabal-sim --sabotages [--seed N] [--seeds COUNT]\n"
    "       pabal-sim --list [--json]\n"
    "       pabal-sim --version\n"
    "\n"
    "  --scenario       a file, or a name from --list\n"
    "  --seed           the first seed (1; with --sabotages, one that is known to notice each)\n"
    "  --fresh          starts with a random seed\n"
    "  --seeds          the number of seeds to run (1)\n"
    "  --until-reached  stops as soon as the seeds have reached all probes of the scenario\n"
    "  --trace          prints every event of the run\n"
    "  --twice          runs each seed twice and compares the traces\n"
    "  --regressions    runs the seeds that are listed in the scenario file\n"
    "  --sabotage       injects the defect ID into the broker or its simulated world\n"
    "  --sabotages      runs each sabotage in its scenario; each must be noticed\n"
    "  --list           lists the scenarios and sabotages\n"
    "  --json           prints JSON lines, with the history and progress of the run\n"
    "\n"
    "exit code: 0 passed, 1 misused, 3 crash, 4 safety, 5 liveness, 6 not deterministic,\n"
    "7 a probe was not reached, 8 a sabotage was not noticed\n";

struct Arguments {
    std::string scenario;
    std::optional<std::uint64_t> seed;
    std::uint64_t seeds = 1;
    std::string sabotage;
    bool trace = false;
    bool twice = false;
    bool regressions = false;
    bool until_reached = false;
    bool sabotages = false;
    bool quiet = false;
    bool json = false;
    bool list = false;
    bool version = false;
};

// The command that reproduces the current run. Prepared in advance, because signal handlers must
// not format text.
char replay_line[512];

void tell_crash(int signal) {
    const char head[] = "crash; replay with: ";
    static_cast<void>(!write(STDERR_FILENO, head, sizeof head - 1));
    static_cast<void>(!write(STDERR_FILENO, replay_line, std::strlen(replay_line)));
    static_cast<void>(!write(STDERR_FILENO, "\n", 1));
    static_cast<void>(signal);
    _exit(crashed);
}

void note_replay_line(const Arguments& arguments, std::uint64_t seed) {
    std::snprintf(replay_line, sizeof replay_line, "pabal-sim --scenario %s --seed %" PRIu64 "%s%s",
                  arguments.scenario.c_str(), seed,
                  arguments.sabotage.empty() ? "" : " --sabotage ", arguments.sabotage.c_str());
}

Result<sim::Scenario> find_scenario(const std::string& scenario) {
    if (scenario.find('/') != std::string::npos || scenario.ends_with(".toml")) {
        return sim::load_scenario(scenario);
    }
    std::string names;
    for (const auto& file : sim::scenario_files()) {
        if (file.name == scenario) return sim::parse_scenario(file.content, scenario);
        names += (names.empty() ? "" : ", ") + std::string(file.name);
    }
    return Error{ErrorCode::invalid_config, "unknown scenario " + scenario + "; known are " +
                                                names + ", or pass a .toml file"};
}

void print_json(const Json& object) {
    std::puts(object.dump(-1, ' ', false, Json::error_handler_t::replace).c_str());
}

void tell_json(const char* name, const Json& object) {
    print_json({{name, object}});
    std::fflush(stdout);
}

const char* name_of(sim::Verdict verdict) {
    switch (verdict) {
        case sim::Verdict::passed: return "passed";
        case sim::Verdict::safety_violated: return "safety";
        case sim::Verdict::liveness_violated: return "liveness";
    }
    return "unknown";
}

std::uint64_t microseconds(Instant when) {
    return static_cast<std::uint64_t>((when - Instant()).to_microseconds());
}

void report_json(const sim::Scenario& scenario, std::uint64_t seed, const sim::Outcome& outcome) {
    char hash[17];
    std::snprintf(hash, sizeof hash, "%016" PRIx64, outcome.trace_hash);
    tell_json("result", {{"seed", seed},
                         {"verdict", name_of(outcome.verdict)},
                         {"invariant", outcome.invariant},
                         {"what", outcome.what},
                         {"trace_hash", hash},
                         {"events", outcome.event_count},
                         {"simulated_us", microseconds(Instant() + outcome.virtual_time)},
                         {"lives", outcome.broker_lives},
                         {"answers", outcome.answers},
                         {"faults", outcome.faults},
                         {"probes", outcome.probes},
                         {"must_reach", scenario.must_reach}});
}

// Prints all events as they happen.
void tell_as_json(sim::SimulationOptions* options) {
    options->history = [](Instant when, const std::string& what) {
        tell_json("history", {{"at_us", microseconds(when)}, {"what", what}});
    };
    options->progress = [](Instant now, std::uint64_t event_count) {
        tell_json("progress", {{"at_us", microseconds(now)}, {"events", event_count}});
    };
    if (options->sink)
        options->sink = [](const std::string& line) { print_json({{"trace", line}}); };
}

void report(const Arguments& arguments, std::uint64_t seed, const sim::Outcome& outcome) {
    if (outcome.verdict != sim::Verdict::passed) {
        std::printf("seed %" PRIu64 " %s: %s: %s\n", seed,
                    outcome.verdict == sim::Verdict::safety_violated ? "SAFETY" : "LIVENESS",
                    outcome.invariant.c_str(), outcome.what.c_str());
        std::printf("replay with: %s\n", replay_line);
    } else if (!arguments.quiet) {
        std::printf("seed %" PRIu64 " passed: %" PRId64 " ms, %" PRIu64 " lives, %" PRIu64
                    " answers, %" PRIu64 " events, trace %016" PRIx64 "\n",
                    seed, outcome.virtual_time.to_milliseconds(), outcome.broker_lives,
                    outcome.progress, outcome.event_count, outcome.trace_hash);
    }
    std::fflush(stdout);
}

int list_all(const Arguments& arguments) {
    std::vector<Json> scenarios;
    std::vector<Json> sabotages;
    for (const auto& file : sim::scenario_files()) {
        const auto scenario = sim::parse_scenario(file.content, std::string(file.name));
        if (!scenario.ok()) {
            std::fprintf(stderr, "pabal-sim: %s\n", scenario.error().message.c_str());
            return misused;
        }
        scenarios.push_back({{"name", scenario->name},
                             {"description", scenario->description},
                             {"brokers", scenario->brokers},
                             {"content", file.content}});
        if (arguments.json) continue;
        std::printf("%-20s %u broker%s. %s\n", scenario->name.c_str(), scenario->brokers,
                    scenario->brokers == 1 ? "" : "s", scenario->description.c_str());
    }
    for (const auto& sabotage : sim::sabotages()) {
        sabotages.push_back(
            {{"id", sabotage.id}, {"what", sabotage.what}, {"scenario", sabotage.scenario}});
        if (arguments.json) continue;
        std::printf("%-38s a broker that %s: %s\n", sabotage.id.c_str(), sabotage.what.c_str(),
                    sabotage.scenario.c_str());
    }
    if (arguments.json) print_json({{"scenarios", scenarios}, {"sabotages", sabotages}});
    return passed;
}

int run_seed(const Arguments& arguments, const sim::Scenario& scenario, std::uint64_t seed,
             std::map<std::string, std::uint64_t>* probes) {
    note_replay_line(arguments, seed);
    sim::SimulationOptions options;
    options.seed = seed;
    options.sabotage = arguments.sabotage;
    if (arguments.trace) {
        options.sink = [](const std::string& line) { std::puts(line.c_str()); };
    }
    if (arguments.json) tell_as_json(&options);
    const auto servers = sim::node_servers(scenario.broker_config);
    const auto outcome = sim::simulate(scenario, options, servers);
    if (arguments.json) {
        report_json(scenario, seed, outcome);
    } else {
        report(arguments, seed, outcome);
    }
    for (const auto& [id, count] : outcome.probes) (*probes)[id] += count;
    if (arguments.twice) {
        options = {.seed = seed, .sabotage = arguments.sabotage};
        const auto again = sim::simulate(scenario, options, servers);
        if (again.trace_hash != outcome.trace_hash) {
            std::printf("seed %" PRIu64 " gave trace %016" PRIx64 " and then %016" PRIx64
                        "\nreplay with: %s --twice\n",
                        seed, outcome.trace_hash, again.trace_hash, replay_line);
            return not_deterministic;
        }
    }
    switch (outcome.verdict) {
        case sim::Verdict::passed: return passed;
        case sim::Verdict::safety_violated: return safety_violated;
        case sim::Verdict::liveness_violated: return liveness_violated;
    }
    return crashed;
}

int run(const Arguments& arguments) {
    const auto scenario = find_scenario(arguments.scenario);
    const auto checked = scenario.ok() ? sim::check_settings(*scenario) : Status(scenario.error());
    if (!checked.ok()) {
        std::fprintf(stderr, "pabal-sim: %s\n", checked.error().message.c_str());
        return misused;
    }
    std::map<std::string, std::uint64_t> probes;
    if (arguments.regressions) {
        for (const auto& regression : scenario->regressions) {
            const int code = run_seed(arguments, *scenario, regression.seed, &probes);
            if (code != passed) {
                std::printf("this seed once failed with: %s\n", regression.broke.c_str());
                return code;
            }
        }
        return passed;
    }
    const auto is_reached = [&probes](const std::string& id) { return probes.contains(id); };
    for (std::uint64_t i = 0; i < arguments.seeds; ++i) {
        const int code = run_seed(arguments, *scenario, arguments.seed.value_or(1) + i, &probes);
        if (code != passed) return code;
        if (arguments.until_reached && std::ranges::all_of(scenario->must_reach, is_reached)) break;
    }
    if (!arguments.quiet && !arguments.json) {
        for (const auto& [id, count] : probes)
            std::printf("reached %s %" PRIu64 " times\n", id.c_str(), count);
    }
    // A single seed does not need to reach all probes, but many seeds together must.
    int code = passed;
    if (arguments.seeds < 10 || !arguments.sabotage.empty()) return code;
    for (const auto& id : scenario->must_reach) {
        if (is_reached(id)) continue;
        std::printf("%s: none of %" PRIu64 " seeds reached %s\n", arguments.scenario.c_str(),
                    arguments.seeds, id.c_str());
        code = probe_not_reached;
    }
    return code;
}

// Runs each seed in its own process, because a broken broker may crash.
bool is_noticed(const sim::Sabotage& sabotage, const Arguments& all, std::uint64_t* seed) {
    const std::uint64_t first = all.seed.value_or(sabotage.seed);
    for (*seed = first; *seed < first + all.seeds; ++*seed) {
        const pid_t child = fork();
        if (child == 0) {
            std::freopen("/dev/null", "w", stdout);
            std::freopen("/dev/null", "w", stderr);
            Arguments one;
            one.scenario = sabotage.scenario;
            one.seed = *seed;
            one.sabotage = sabotage.id;
            _exit(run(one));
        }
        int status = 0;
        waitpid(child, &status, 0);
        if (!WIFEXITED(status) || WEXITSTATUS(status) >= crashed) return true;
    }
    return false;
}

int run_sabotages(const Arguments& arguments) {
    int code = passed;
    for (const auto& sabotage : sim::sabotages()) {
        std::uint64_t seed = 0;
        if (is_noticed(sabotage, arguments, &seed)) {
            std::printf("%-34s noticed by seed %" PRIu64 " of %s\n", sabotage.id.c_str(), seed,
                        sabotage.scenario.c_str());
        } else {
            std::printf("%-34s NOT NOTICED: a broker that %s passes %" PRIu64 " seeds of %s\n",
                        sabotage.id.c_str(), sabotage.what.c_str(), arguments.seeds,
                        sabotage.scenario.c_str());
            code = sabotage_not_noticed;
        }
        std::fflush(stdout);
    }
    return code;
}

bool is_sabotage(const std::string& id) {
    const auto& all = sim::sabotages();
    return std::any_of(all.begin(), all.end(), [&](const auto& each) { return each.id == id; });
}

// Accepts digits only.
bool parse_number(const std::string& text, std::uint64_t* out) {
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, *out);
    return parsed.ec == std::errc() && parsed.ptr == end;
}

// Parses an option without a value.
bool parse_switch(const std::string& word, Arguments* out) {
    if (word == "--fresh") {
        std::random_device chance;
        out->seed = 1'000'000 + chance();
        return true;
    }
    const std::pair<const char*, bool*> switches[] = {
        {"--trace", &out->trace},
        {"--twice", &out->twice},
        {"--sabotages", &out->sabotages},
        {"--regressions", &out->regressions},
        {"--quiet", &out->quiet},
        {"--json", &out->json},
        {"--list", &out->list},
        {"--version", &out->version},
        {"--until-reached", &out->until_reached},
    };
    for (const auto& [name, flag] : switches) {
        if (word != name) continue;
        *flag = true;
        return true;
    }
    return false;
}

// Returns what is wrong with the arguments, or "".
std::string parse(int count, char** words, Arguments* out) {
    for (int i = 1; i < count; ++i) {
        const std::string word = words[i];
        if (parse_switch(word, out)) continue;
        if (word != "--scenario" && word != "--sabotage" && word != "--seed" && word != "--seeds") {
            return "unknown option " + word;
        }
        if (i + 1 == count) return word + " needs a value";
        const std::string value = words[++i];
        if (word == "--scenario") {
            out->scenario = value;
        } else if (word == "--sabotage") {
            if (!is_sabotage(value)) return "unknown sabotage " + value + "; see --list";
            out->sabotage = value;
        } else if (!parse_number(value, word == "--seed" ? &out->seed.emplace() : &out->seeds)) {
            return word + " is '" + value + "'; it must be a whole number from 0 to 2^64 - 1";
        }
    }
    if (out->seeds == 0) return "--seeds is 0; it must be at least 1";
    const int modes = (out->sabotages ? 1 : 0) + (out->list ? 1 : 0) + (out->version ? 1 : 0) +
                      (out->scenario.empty() ? 0 : 1);
    if (modes == 1) return "";
    return "pass exactly one of --scenario, --sabotages, --list and --version";
}

}  // namespace

int main(int count, char** words) {
    Arguments arguments;
    if (const auto wrong = parse(count, words, &arguments); !wrong.empty()) {
        std::fprintf(stderr, "pabal-sim: %s\n%s", wrong.c_str(), usage);
        return misused;
    }
    if (arguments.version) {
        std::printf("pabal-sim %s (commit %s)\n", PABAL_VERSION, bin::commit);
        return passed;
    }
    if (arguments.list) return list_all(arguments);
#ifdef M_TRIM_THRESHOLD
    // Runs allocate and free memory constantly. These settings avoid system calls for that.
    mallopt(M_MMAP_THRESHOLD, 1 << 30);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    mallopt(M_TOP_PAD, 16 << 20);
#endif
    for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
        std::signal(signal, tell_crash);
    }
    // Line buffering, so that a crash does not lose the last lines.
    if (arguments.trace) std::setvbuf(stdout, nullptr, _IOLBF, 1 << 16);
    return arguments.sabotages ? run_sabotages(arguments) : run(arguments);
}
