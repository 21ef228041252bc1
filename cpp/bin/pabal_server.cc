// pabal-server: one broker as a process, with Kafka's property names. SIGTERM and SIGINT shut it
// down cleanly; a second SIGINT ends it immediately. With --faults, SIGUSR1 says that the faults
// have changed. The exit status is 0 only if Kafka could rely on the log directories afterwards.
#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cctype>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "base/log.h"
#include "bin/commit.h"
#include "bin/outside_settings.h"
#include "embedded/broker.h"
#include "embedded/fault_file.h"
#include "embedded/security.h"
#include "metadata/properties.h"
#include "os/crash_report.h"
#include "security/text.h"

namespace {

using pabal::LogLevel;
using pabal::metadata::Properties;

constexpr int exit_failure = 1;
constexpr int exit_usage = 2;

pabal::WallTime wall_now() {
    auto now = std::chrono::system_clock::now().time_since_epoch();
    return {std::chrono::duration_cast<std::chrono::milliseconds>(now).count()};
}

pabal::Result<Properties> gather(const std::string& config_path,
                                 const std::vector<std::string>& overrides,
                                 pabal::bin::ReadProvided* read_provided) {
    using pabal::Error;
    using pabal::ErrorCode;
    Properties properties;
    if (!config_path.empty()) {
        const auto text = pabal::embedded::read_small_file(config_path);
        if (!text.ok()) return Error{ErrorCode::invalid_config, text.error().message};
        auto parsed = pabal::metadata::parse_properties(*text);
        if (!parsed.ok())
            return Error{ErrorCode::invalid_config, config_path + ": " + parsed.error().message};
        properties = std::move(*parsed);
    }
    for (const std::string& each : overrides) {
        std::size_t equals = each.find('=');
        if (equals == std::string::npos || equals == 0)
            return Error{ErrorCode::invalid_config,
                         "--override " + each + " is not of the form NAME=VALUE"};
        properties[each.substr(0, equals)] = each.substr(equals + 1);
    }
    PABAL_TRY_ASSIGN(*read_provided, pabal::bin::resolve_providers(&properties));
    pabal::bin::apply_java_options(&properties);
    // As in Kafka, blanks around a value do not count.
    for (auto& [name, value] : properties) value = std::string(pabal::security::trim(value));
    return properties;
}

// Returns whether the next start would read the same id from meta.properties.
bool is_storable(std::string_view cluster_id) {
    return !cluster_id.empty() && pabal::security::trim(cluster_id) == cluster_id &&
           cluster_id.find_first_of("\\\r\n") == cluster_id.npos;
}

// Reports the port to the process that started this one.
void tell_ready(int descriptor, const pabal::embedded::Broker& broker, const std::string& text) {
    std::string line = "ready port=" +
                       std::to_string(broker.listeners().empty() ? 0 : broker.listeners()[0].port) +
                       " cluster.id=" + broker.cluster_id() + "\n";
    if (!text.empty()) line += text + "\n";
    const char* at = line.data();
    std::size_t left = line.size();
    while (left != 0) {
        ssize_t count = write(descriptor, at, left);
        if (count < 0 && errno == EINTR) continue;
        if (count <= 0) break;
        at += count;
        left -= static_cast<std::size_t>(count);
    }
    if (descriptor > 2) close(descriptor);
}

// Returns whether a blocked SIGTERM or SIGINT has arrived. macOS has no sigtimedwait.
bool is_ending_pending() {
    sigset_t pending;
    sigpending(&pending);
    return sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

int refuse(const std::string& why) {
    std::fprintf(stderr, "pabal-server: %s\n", why.c_str());
    return exit_usage;
}

int recover(const Properties& properties, const pabal::embedded::BrokerOptions& options,
            const pabal::Logger& log, bool has_agreed) {
    const auto agrees = [has_agreed](const std::string& losses) {
        std::fputs(losses.c_str(), stdout);
        if (has_agreed || !isatty(STDIN_FILENO)) return has_agreed;
        std::fputs("Make this node the only voter? [y/N] ", stdout);
        std::fflush(stdout);
        return std::tolower(std::getchar()) == 'y';
    };
    const auto recovered = pabal::embedded::recover_quorum(properties, options, log, agrees);
    if (!recovered.ok()) return refuse(recovered.error().message);
    if (!*recovered) {
        std::puts("The voters are unchanged. To go on, repeat the command with --yes.");
        return exit_failure;
    }
    std::puts("This node is now the only voter. Start it first, and then the others.\n"
              "Never start the lost disks again: together, they would form a second cluster.\n"
              "Unless controllers join by themselves, add each with pabal quorum add.");
    return 0;
}

int report_dry_run(const Properties& properties, const pabal::embedded::BrokerOptions& options,
                   const pabal::Logger& log) {
    const auto forecast = pabal::embedded::dry_run(properties, options, log);
    if (!forecast.ok()) {
        const bool is_login =
            forecast.error().code == pabal::ErrorCode::sasl_authentication_failed;
        std::fprintf(stderr, "pabal-server: %s: %s\n",
                     is_login ? "logins would fail" : "this node would not start",
                     forecast.error().message.c_str());
        return exit_failure;
    }
    for (const std::string& path : forecast->formatted)
        fmt::print("This node would format the empty directory {}\n", path);
    if (forecast->founds_cluster) std::puts("This node would found a new cluster.");
    for (const std::string& address : forecast->busy_ports)
        fmt::print("Another process listens at {}, and would have to stop first.\n", address);
    for (const auto& listener : forecast->advertised) {
        const bool is_ipv6 = listener.host.find(':') != std::string::npos;
        const std::string host = is_ipv6 ? '[' + listener.host + ']' : listener.host;
        fmt::print("This node would advertise {}://{}:{}\n", listener.name, host, listener.port);
    }
    if (!forecast->slips.empty()) {
        std::fprintf(stderr, "pabal-server: this node would start, but ignore a setting: %s\n",
                     forecast->slips.c_str());
        return exit_failure;
    }
    std::puts("This node would start. Nothing was written.");
    return 0;
}

// Returns whether a start has ended only because the node was asked to stop.
bool is_caused_by_stop(const pabal::Error& error) {
    return error.code == pabal::ErrorCode::broker_not_available ||
           error.code == pabal::ErrorCode::not_controller;
}

int report_failed_start(const pabal::Error& error, const pabal::Logger& log) {
    log.error("could not start", {{"reason", error.message}});
    return exit_failure;
}

}  // namespace

int main(int argument_count, char** arguments) try {
    CLI::App app("A broker of pabal, with Kafka's property names.", "pabal-server");
    std::string config_path;
    std::vector<std::string> overrides;
    std::string level_name = "info";
    std::optional<std::string> cluster_id;
    int ready_descriptor = 1;
    auto* file =
        app.add_option("FILE", config_path, "The properties file, as Kafka's server.properties");
    app.add_option("--config", config_path, "The same as FILE")->excludes(file);
    app.add_option("--override", overrides,
                   "NAME=VALUE, overrides the properties file; may be repeated")
        ->expected(1)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll)
        ->allow_extra_args(false);
    app.add_option(
        "--cluster-id", cluster_id,
        "The cluster id: empty log directories are formatted with it, others must already have it");
    bool standalone = false;
    bool no_initial_controllers = false;
    std::optional<std::string> initial_controllers;
    auto* alone =
        app.add_flag("--standalone", standalone,
                     "With --format: make this controller the only voter, as kafka-storage "
                     "does; other voters can be added later");
    auto* named = app.add_option("--initial-controllers", initial_controllers,
                                 "ID@HOST:PORT:DIRECTORY,...: With --format: make these "
                                 "controllers the initial voters; pass the same list to each");
    auto* none = app.add_flag("--no-initial-controllers", no_initial_controllers,
                              "Let a controller with an empty directory join an existing quorum");
    alone->excludes(named)->excludes(none);
    named->excludes(none);
    std::vector<std::string> scram_users;
    auto* users = app.add_option(
        "--add-scram", scram_users,
        "'SCRAM-SHA-256=[name=NAME,password=PASSWORD]': a user of a new cluster; may be "
        "repeated; pass the same to each controller");
    users->allow_extra_args(false);
    bool only_format = false;
    app.add_flag("--format", only_format,
                 "Format the empty log directories, and exit. A new cluster needs this step once")
        ->excludes(users);
    // Not in the help: it is for the container and for the clusters that Python starts, which
    // choose their directories themselves.
    bool formats_at_start = false;
    app.add_flag("--format-at-start", formats_at_start)->group("");
    bool recovers = false;
    bool has_agreed = false;
    auto* recovery = app.add_flag("--recover-quorum", recovers,
                                  "After the loss of a majority: say what may be lost, make this "
                                  "stopped controller the only voter, and exit");
    recovery->excludes("--format")->excludes(users);
    app.add_flag("--yes", has_agreed, "Do not ask before --recover-quorum")->needs(recovery);
    bool is_dry_run = false;
    app.add_flag("--dry-run", is_dry_run,
                 "Check the settings, key stores and directories as a start does, print the "
                 "advertised addresses, and exit. Writes nothing, so Kafka may still be running")
        ->excludes("--format")
        ->excludes(recovery);
    std::optional<std::string> faults_path;
    app.add_option("--faults", faults_path,
                   "For tests only: accept faults, and log requests, through this file; pabal "
                   "cluster up --faults passes it");
    app.add_option("--log-level", level_name, "The least severe level that is logged to stderr")
        ->check(CLI::IsMember({"debug", "info", "warning", "error"}));
    app.add_option(
        "--ready-fd", ready_descriptor,
        "The file descriptor that receives one line when the broker is ready; stdout by default");
    std::string ready_text;
    app.add_option("--ready-text", ready_text,
                   "A further line to write when the broker is ready, for tools that wait for one");
    app.set_version_flag(
        "--version", fmt::format("pabal-server {} (commit {})", PABAL_VERSION, pabal::bin::commit));
    try {
        app.parse(argument_count, arguments);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? 0 : exit_usage;  // --help and --version end up here too.
    }
    if (app.count("--cluster-id") > 0 && !is_storable(cluster_id.value_or("")))
        return refuse("invalid --cluster-id '" + cluster_id.value_or("") +
                      "': expected an id as pabal kafka-storage random-uuid prints it");

    // Blocked before any thread starts, so that only this thread receives these signals.
    sigset_t endings;
    sigemptyset(&endings);
    sigaddset(&endings, SIGTERM);
    sigaddset(&endings, SIGINT);
    sigset_t awaited = endings;
    if (faults_path) sigaddset(&awaited, SIGUSR1);
    pthread_sigmask(SIG_BLOCK, &awaited, nullptr);
    signal(SIGPIPE, SIG_IGN);
    pabal::os::report_crashes({});

    const std::map<std::string, LogLevel> levels = {{"debug", LogLevel::debug},
                                                    {"info", LogLevel::info},
                                                    {"warning", LogLevel::warning},
                                                    {"error", LogLevel::error}};
    pabal::StreamLogSink sink(stderr, levels.at(level_name), &wall_now);
    pabal::Logger log(sink);

    pabal::embedded::BrokerOptions options;
    auto properties = gather(config_path, overrides, &options.read_provided);
    if (!properties.ok()) return refuse(properties.error().message);
    volatile sig_atomic_t failed = 0;
    options.is_server = true;
    options.may_found = only_format || formats_at_start;
    options.cluster_id = cluster_id;
    options.standalone = standalone;
    options.scram_users = scram_users;
    options.no_initial_controllers = no_initial_controllers;
    options.initial_controllers = initial_controllers;
    // Neither has anything to shut down, so Ctrl-C may end it at once.
    if (recovers || is_dry_run) pthread_sigmask(SIG_UNBLOCK, &endings, nullptr);
    if (recovers) return recover(*properties, options, log, has_agreed);
    if (is_dry_run) return report_dry_run(*properties, options, log);
    if (only_format) {
        const auto formatted = pabal::embedded::format_log_directories(*properties, options);
        return formatted.ok() ? 0 : refuse(formatted.error().message);
    }
    if (faults_path) {
        auto faults = pabal::embedded::FaultFile::open(*faults_path);
        if (!faults.ok()) return refuse(faults.error().message);
        options.faults = *faults;
        log.warning("this broker accepts faults; use it for tests only");
    }
    options.on_failure = [&failed](const std::string&) {
        failed = 1;
        kill(getpid(), SIGTERM);
    };
    auto made = pabal::embedded::Broker::make(*properties, log, std::move(options));
    if (!made.ok()) return refuse(made.error().message);
    std::unique_ptr<pabal::embedded::Broker> broker = std::move(*made);

    // The start can take forever without a majority of the voters, so it must be possible to end
    // it.
    auto starting = broker->start();
    bool is_starting = true;
    while (is_starting && !is_ending_pending())
        is_starting = starting.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready;
    if (is_starting) {
        log.info("stopping before the start has finished");
    } else if (const auto started = starting.get(); started.ok()) {
        tell_ready(ready_descriptor, *broker, ready_text);
    } else {
        return report_failed_start(started.error(), log);
    }

    int received = 0;
    while (sigwait(&awaited, &received) == 0 && received == SIGUSR1) broker->apply_faults();
    if (!failed) log.info("ending", {{"signal", received == SIGINT ? "SIGINT" : "SIGTERM"}});
    // A second Ctrl-C ends the process immediately. A second SIGTERM is ignored, because
    // supervisors send it both to the process and to its group.
    sigdelset(&endings, SIGTERM);
    signal(SIGINT, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &endings, nullptr);
    broker->stop().get();
    if (is_starting) {
        const auto started = starting.get();
        if (!started.ok() && !is_caused_by_stop(started.error()))
            return report_failed_start(started.error(), log);
    }
    return failed || !broker->has_stopped_cleanly() ? exit_failure : 0;
} catch (const std::system_error& refused) {
    std::fprintf(stderr, "pabal-server: %s\n", refused.what());
    return exit_failure;
}
