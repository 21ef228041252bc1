#include "embedded/broker.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <mutex>
#include <system_error>

#include "base/mistake.h"
#include "client/task_group.h"
#include "embedded/fault_file.h"
#include "embedded/sync_delay.h"
#include "embedded/wires.h"
#include "kv/rocks_store.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "metadata/setting_slips.h"
#include "node/log_directories.h"
#include "node/quorum_recovery.h"
#include "os/cores.h"
#include "os/descriptor_limit.h"
#include "os/dry_disk.h"
#include "os/host_name.h"
#include "os/node_ports.h"
#include "os/policy_time.h"
#include "os/private_directory.h"
#include "os/socket_owner.h"
#include "os/watchdog.h"
#include "replication/stall.h"
#include "wire/config_table.h"

namespace pabal::embedded {

// Blocks the threads of shards.
class Pause {
public:
    explicit Pause(std::size_t shard_count) : running_count_(shard_count) {}

    std::shared_future<void> held() const { return held_; }
    void hold() {
        std::unique_lock lock(mutex_);
        if (--running_count_ == 0) all_hold_.set_value();
        resumed_.wait(lock, [this] { return over_; });
    }
    void end() {
        const std::lock_guard lock(mutex_);
        over_ = true;
        resumed_.notify_all();
    }

private:
    std::mutex mutex_;
    std::condition_variable resumed_;
    std::size_t running_count_;
    std::promise<void> all_hold_;
    std::shared_future<void> held_ = all_hold_.get_future();
    bool over_ = false;
};

std::optional<std::string> unknown_setting(std::string_view name) {
    constexpr auto scope = wire::ConfigScope::broker;
    if (wire::find_config(scope, name) || wire::is_unused_config(scope, name)) return std::nullopt;
    return wire::unknown_config(scope, name).message;
}

namespace {

// By then the controller has elected other leaders, which the clients can turn to.
Duration hang_limit(const metadata::BrokerConfig& config) {
    const Duration patience = replication::Stall::patience(
        Duration::milliseconds(config.integer("broker.session.timeout.ms")));
    return patience + patience;
}

bool has_replicated_partitions(const metadata::ClusterImage& image, BrokerId broker) {
    const auto is_shared = [broker](const metadata::PartitionImage& partition) {
        return partition.replicas.size() > 1 && std::ranges::count(partition.replicas, broker) > 0;
    };
    return std::ranges::any_of(image.topics(), [&](const auto& topic) {
        return std::ranges::any_of(topic->partitions, is_shared);
    });
}

std::size_t shard_count_of(const metadata::BrokerConfig& config, const BrokerOptions& options) {
    if (!config.is_broker()) return 1;
    const auto count = static_cast<std::size_t>(config.integer("pabal.shards"));
    if (count > 0) return count;
    return options.is_server ? os::core_count() : 1;
}

// On a machine with many cores, the shards alone can use up a limit of the process.
std::string fewer_shards_hint(std::size_t shard_count) {
    return fmt::format(
        "set pabal.shards to less than {}, since each shard takes a thread and three open files",
        shard_count);
}

void add_shards(os::NodePorts& ports, std::size_t count) try {
    while (ports.shard_count() < count) ports.add_shard();
} catch (const std::system_error& refused) {
    const char* limit = refused.code().value() == EAGAIN
                            ? "threads or memory (ulimit -u, TasksMax, pids.max or ulimit -v)"
                            : "open files (ulimit -n or LimitNOFILE)";
    throw std::system_error(refused.code(),
                            fmt::format("cannot start shard {}; raise the limit of {}, or {}",
                                        ports.shard_count() + 1, limit, fewer_shards_hint(count)));
}

IoStatus check_descriptors(std::size_t shard_count) {
    IoStatus room = os::check_descriptors_for_clients();
    if (room.ok() || shard_count == 1) return room;
    return IoError{room.error().errno_value,
                   room.error().message + ", or " + fewer_shards_hint(shard_count)};
}

}  // namespace

struct Broker::Parts {
    Parts(metadata::BrokerConfig config, Logger log, node::NodeOptions node_options,
          const BrokerOptions& options)
        : ports("pabal-" + std::to_string(config.node_id().value()),
                options.policy_time ? options.policy_time : std::make_shared<os::PolicyTime>(),
                options.temporary ? kv::open_temporary_store : kv::open_store),
          id(config.node_id()),
          faults(options.faults) {
        const std::size_t count = shard_count_of(config, options);
        add_shards(ports, count);
        node_options.check_descriptors = std::bind_front(check_descriptors, count);
        std::vector<io::Ports> all;
        if (options.faults) wires = std::make_shared<Wires>(options.faults);
        networks.resize(ports.shard_count());
        on_each_shard([&](std::size_t shard) {
            if (config.boolean("pabal.shards.pin")) os::pin_thread(shard);
            io::Ports& own = ports.ports(shard);
            auto& network = networks[shard];
            if (wires) network = wires->network_of(config.node_id(), own.network, own.clock);
            io::Network& reached = network ? static_cast<io::Network&>(*network) : own.network;
            all.push_back({own.clock, reached, own.disk, own.random, own.open_store, own.compute,
                           own.give_way});
            if (!options.faults) return;
            SyncDelay* delay = &sync_delays.emplace_back(options.faults, id, &own.clock);
            ports.disk(shard).delay_syncs([delay] { return delay->wait(); });
        });
        if (config.boolean("pabal.shortcuts.enable"))
            watchdog.emplace(&ports, hang_limit(config), log.with({{"node", id}}));
        node_options.on_metadata = [this] { update_watchdog(); };
        node = std::make_unique<node::Node>(std::move(all), std::move(config),
                                            std::move(node_options), std::move(log));
    }
    ~Parts() {
        ports.shard().run([this] { node.reset(); });
        on_each_shard([this](std::size_t shard) { networks[shard].reset(); });
    }

    void on_each_shard(const std::function<void(std::size_t)>& action) {
        for (std::size_t shard = 0; shard < ports.shard_count(); ++shard)
            ports.shard(shard).run([&] { action(shard); });
    }
    void kill_ports() {
        ports.kill();
        on_each_shard([this](std::size_t shard) {
            if (networks[shard]) networks[shard]->die();
        });
    }
    void tell_sync_delays(void (SyncDelay::*event)()) {
        for (std::size_t shard = 0; shard < sync_delays.size(); ++shard)
            ports.shard(shard).post([delay = &sync_delays[shard], event] { (delay->*event)(); });
    }
    // Stops or kills the node. Its metrics would read the parts that this frees.
    io::Task<void> end_node(bool is_clean, std::shared_ptr<std::promise<void>> ended) {
        co_await metrics_calls.ended();
        auto ending = is_clean ? node->stop() : node->kill();
        co_await ending;
        ended->set_value();
    }
    void begin_end(bool is_clean) {
        auto ended = std::make_shared<std::promise<void>>();
        stopped = ended->get_future();
        ports.shard().post([this, is_clean, ended] { io::detach(end_node(is_clean, ended)); });
    }
    // Runs on the first shard.
    void update_watchdog() {
        if (!watchdog || client_listeners.empty()) return;
        const auto image = node->image();
        if (image->brokers().size() < 2) return;
        watchdog->watch(client_listeners,
                        [image, self = id] { return has_replicated_partitions(*image, self); });
    }
    // Runs on the first shard.
    void node_started() {
        for (const auto& listener : node->listeners()) client_listeners.push_back(listener.bound);
        update_watchdog();
        tell_sync_delays(&SyncDelay::node_started);
    }
    void node_stopping() {
        running = false;
        if (watchdog) watchdog->stop();
        tell_sync_delays(&SyncDelay::node_stopping);
    }

    os::NodePorts ports;
    const BrokerId id;
    const std::shared_ptr<FaultFile> faults;  // May be null.
    std::shared_ptr<Wires> wires;             // Null without faults.
    // Each is used on its shard only, the node on the first.
    std::vector<std::unique_ptr<WiredNetwork>> networks;
    std::deque<SyncDelay> sync_delays;  // Empty without faults.
    std::unique_ptr<node::Node> node;
    std::vector<io::Address> client_listeners;  // Empty until the node has started.
    std::optional<os::Watchdog> watchdog;
    client::TaskGroup metrics_calls{&ports.shard()};
    bool running = false;              // True from start until stop or kill.
    std::shared_future<void> stopped;  // Valid once the node is being stopped or killed.
    std::shared_ptr<Pause> pause;
};

namespace {

io::Task<void> start_node(node::Node* node, std::shared_ptr<std::promise<Status>> result,
                          Broker* broker, void (*serving)(Broker*, node::Node*)) {
    auto status = co_await node->start();
    if (status.ok()) serving(broker, node);
    result->set_value(std::move(status));
}

io::Task<void> render_metrics(node::Node* node, std::shared_ptr<std::promise<std::string>> result) {
    std::string text = co_await node->metrics();
    result->set_value(std::move(text));
}

node::NodeOptions node_options_of(const metadata::Properties& properties,
                                  const BrokerOptions& options) {
    node::NodeOptions node_options;
    node_options.cluster_id = options.cluster_id;
    node_options.reserves_space = !options.temporary;
    node_options.compares_clocks = !options.policy_time;
    node_options.host_name = os::host_name();
    node_options.find_canonical_host_name = os::find_canonical_host_name;
    node_options.may_found = options.may_found;
    node_options.slips = metadata::describe_slips(properties);
    node_options.make_private = os::make_private;
    node_options.check_user = os::check_socket_user;
    node_options.on_failure = options.on_failure;
    node_options.read_provided = options.read_provided;
    node_options.faults = options.faults;
    node_options.scram_users = options.scram_users;
    using FirstVoters = node::NodeOptions::FirstVoters;
    if (options.standalone) node_options.first_voters = FirstVoters::this_node;
    if (options.no_initial_controllers) node_options.first_voters = FirstVoters::nobody_yet;
    if (options.initial_controllers) {
        node_options.first_voters = FirstVoters::named;
        node_options.named_voters = *options.initial_controllers;
    }
    return node_options;
}

Result<metadata::BrokerConfig> parse_and_review(
    const std::map<std::string, std::string>& properties, const Logger& log) {
    metadata::IgnoredSettings ignored;
    PABAL_TRY_ASSIGN(auto config, metadata::BrokerConfig::parse(properties, &ignored));
    for (const auto& warning : ignored.warnings) log.warning(warning);
    if (!ignored.harmless.empty()) {
        log.info("ignoring settings that only tune Kafka",
                 {{"settings", fmt::to_string(fmt::join(ignored.harmless, ","))}});
    }
    return config;
}

using Forecast = Result<node::DryRun>;

io::Task<void> dry_run_node(node::Node* node, std::shared_ptr<std::promise<Forecast>> result) {
    Forecast forecast = co_await node->dry_run();
    result->set_value(std::move(forecast));
}

Forecast start_on_dry_disk(os::NodePorts& ports, const metadata::BrokerConfig& config,
                           node::NodeOptions options, const Logger& log) {
    os::DryDisk disk(&ports.disk(0));
    options.make_private = nullptr;
    std::optional<node::Node> node;
    const auto result = std::make_shared<std::promise<Forecast>>();
    auto ended = result->get_future();
    ports.shard().run([&] {
        io::Ports& own = ports.ports();
        const auto open_store = std::bind_front(&os::DryDisk::open_store, &disk);
        const io::Ports dry{own.clock, own.network, disk, own.random, open_store, own.compute};
        node.emplace(std::vector{dry}, config, options, log);
        io::detach(dry_run_node(&*node, result));
    });
    Forecast forecast = ended.get();
    ports.shard().run([&] { node.reset(); });
    return forecast;
}

std::vector<std::string> metadata_file_names(io::Disk& disk, const metadata::BrokerConfig& config) {
    std::vector<std::string> names;
    const auto entries = disk.list(config.metadata_log_directory() + "/__cluster_metadata-0");
    if (!entries.ok()) return names;
    for (const io::DirectoryEntry& entry : *entries) names.push_back(entry.name);
    return names;
}

}  // namespace

Forecast dry_run(const std::map<std::string, std::string>& properties,
                   const BrokerOptions& options, const Logger& log) {
    PABAL_TRY_ASSIGN(const auto config, parse_and_review(properties, log));
    os::raise_descriptor_limit();
    os::NodePorts ports("pabal-dry-run", std::make_shared<os::PolicyTime>(), kv::open_store);
    const Logger dry_log = log.with({{"dry_run", true}});
    // A running server may replace its snapshot and its segments while they are read.
    constexpr int most_attempts = 10;
    for (int attempt = 1;; ++attempt) {
        const std::vector<std::string> names = metadata_file_names(ports.disk(0), config);
        Forecast forecast =
            start_on_dry_disk(ports, config, node_options_of(properties, options), dry_log);
        if (forecast.ok() || forecast.error().code != ErrorCode::kafka_storage_error ||
            attempt == most_attempts || names == metadata_file_names(ports.disk(0), config))
            return forecast;
        dry_log.info("the running server has changed its metadata files; starting over");
    }
}

Status format_log_directories(const std::map<std::string, std::string>& properties,
                              const BrokerOptions& options) {
    PABAL_TRY_ASSIGN(const auto config, metadata::BrokerConfig::parse(properties, nullptr));
    os::NodePorts ports("pabal-format", std::make_shared<os::PolicyTime>(), kv::open_store);
    Status status;
    ports.shard().run([&] {
        io::Ports& own = ports.ports();
        const auto claimed =
            node::claim_log_directories(own.disk, config, node_options_of(properties, options),
                                        own.random.fork("log directories"), own.clock.wall_now());
        if (!claimed.ok()) status = claimed.error();
    });
    return status;
}

Result<bool> recover_quorum(const std::map<std::string, std::string>& properties,
                            const BrokerOptions& options, const Logger& log,
                            const std::function<bool(const std::string&)>& agrees) {
    PABAL_TRY_ASSIGN(const auto config, metadata::BrokerConfig::parse(properties, nullptr));
    os::NodePorts ports("pabal-recover", std::make_shared<os::PolicyTime>(), kv::open_store);
    Result<bool> result = false;
    ports.shard().run([&] {
        result = node::recover_quorum(ports.ports(), config, node_options_of(properties, options),
                                      log, agrees);
    });
    return result;
}

Broker::Broker(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Broker::~Broker() {
    kill();
}

Result<std::unique_ptr<Broker>> Broker::make(const std::map<std::string, std::string>& properties,
                                             Logger log, BrokerOptions options) {
    PABAL_TRY_ASSIGN(auto config, parse_and_review(properties, log));
    os::raise_descriptor_limit();
    survive_mistakes(std::getenv("PABAL_ABORT_ON_MISTAKE") == nullptr);
    return std::unique_ptr<Broker>(new Broker(std::make_unique<Parts>(
        std::move(config), std::move(log), node_options_of(properties, options), options)));
}

std::future<Status> Broker::start() {
    parts_->running = true;
    auto result = std::make_shared<std::promise<Status>>();
    auto future = result->get_future();
    parts_->ports.shard().post([this, result] {
        const auto serving = [](Broker* broker, node::Node* node) {
            broker->listeners_ = node->listeners();
            broker->cluster_id_ = node->cluster_id();
            broker->parts_->node_started();
            broker->has_started_ = true;
        };
        io::detach(start_node(parts_->node.get(), result, this, serving));
    });
    return future;
}

std::shared_future<void> Broker::stop() {
    resume();
    parts_->node_stopping();
    parts_->begin_end(true);
    return parts_->stopped;
}

bool Broker::has_stopped_cleanly() const {
    return parts_ && parts_->node->has_stopped_cleanly();
}

StopWait Broker::begin_stop() {
    if (has_started_) return stop_wait_of(stop());
    return [](Duration) { return true; };
}

void Broker::kill() {
    if (!parts_) return;
    if (parts_->running) {
        parts_->ports.cut();
        parts_->node_stopping();
        resume();
        parts_->kill_ports();
        parts_->begin_end(false);
    } else if (parts_->stopped.valid() && !stop_wait_of(parts_->stopped)(Duration())) {
        parts_->kill_ports();  // The running stop ends without further effects.
    }
    if (parts_->stopped.valid()) parts_->stopped.wait();
    parts_.reset();
}

std::shared_future<void> Broker::pause() {
    if (parts_->pause) return parts_->pause->held();
    if (parts_->watchdog) parts_->watchdog->set_paused(true);
    parts_->pause = std::make_shared<Pause>(parts_->ports.shard_count());
    for (std::size_t shard = 0; shard < parts_->ports.shard_count(); ++shard)
        parts_->ports.shard(shard).post([pause = parts_->pause] { pause->hold(); });
    return parts_->pause->held();
}

void Broker::resume() {
    if (!parts_->pause) return;
    parts_->pause->end();
    parts_->pause.reset();
    if (parts_->watchdog) parts_->watchdog->set_paused(false);
}

void Broker::apply_faults() {
    if (!parts_->running || !parts_->wires) return;
    if (parts_->faults->skips_syncs()) parts_->ports.skip_syncs();
    parts_->wires->refresh();
    parts_->tell_sync_delays(&SyncDelay::faults_changed);
    parts_->ports.shard().post([node = parts_->node.get()] { io::detach(node->apply_faults()); });
}

std::future<std::string> Broker::metrics() {
    auto result = std::make_shared<std::promise<std::string>>();
    auto future = result->get_future();
    parts_->ports.shard().post([parts = parts_.get(), result] {
        parts->metrics_calls.start(render_metrics(parts->node.get(), result));
    });
    return future;
}

}  // namespace pabal::embedded
