// One broker on its own thread in this process: a node with its shard and ports, whose functions
// are called from other threads. pabal-server consists of one broker and signal handling; the
// Python package can have several.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/exported.h"
#include "base/log.h"
#include "base/result.h"
#include "base/time.h"
#include "embedded/stoppable.h"
#include "node/node.h"

namespace pabal::os {
class PolicyTime;
}

namespace pabal::embedded {

class FaultFile;

struct BrokerOptions {
    // Called on the broker's thread when it can no longer serve, because its last log directory
    // failed.
    std::function<void(const std::string& why)> on_failure;
    // The directory is deleted with the broker, so its store does not sync: a loss of power
    // destroys all of it anyway.
    bool temporary = false;
    // The process is there for this broker, so by default it has a shard for each core.
    bool is_server = false;
    // The time of the broker's cluster, which the user can advance. By default it has its own.
    std::shared_ptr<os::PolicyTime> policy_time;
    // The faults of the broker's cluster. Without it, the broker accepts none.
    std::shared_ptr<FaultFile> faults;
    bool may_found = true;  // As in NodeOptions.
    // Formatted directories must have this cluster id, and empty ones get it.
    std::optional<std::string> cluster_id;
    // The initial voters of the metadata quorum if they are dynamic (KIP-853), as in NodeOptions.
    bool standalone = false;
    bool no_initial_controllers = false;
    std::optional<std::string> initial_controllers;
    std::vector<std::string> scram_users;  // As in NodeOptions.
    decltype(node::NodeOptions::read_provided) read_provided;
};

// Returns the error for an unknown broker setting, with the most similar name. Returns nothing if
// Kafka has the setting, even if pabal does not use it.
PABAL_EXPORTED std::optional<std::string> unknown_setting(std::string_view name);

// Checks and logs what a start would, but writes nothing, so another server may be running on the
// same settings.
PABAL_EXPORTED Result<node::DryRun> dry_run(const std::map<std::string, std::string>& properties,
                                            const BrokerOptions& options, const Logger& log);

// Formats the empty log directories of a node, and checks the others.
PABAL_EXPORTED Status format_log_directories(const std::map<std::string, std::string>& properties,
                                             const BrokerOptions& options);

// Makes a stopped controller the only voter, if the operator `agrees` to a text on what may be
// lost. Returns that answer.
PABAL_EXPORTED Result<bool> recover_quorum(const std::map<std::string, std::string>& properties,
                                           const BrokerOptions& options, const Logger& log,
                                           const std::function<bool(const std::string&)>& agrees);

class PABAL_EXPORTED Broker final : public Stoppable {
public:
    // Validates `properties` (Kafka's names) and creates the node without starting it. Logs
    // settings that Kafka has and this broker does not use. Errors: invalid_config.
    static Result<std::unique_ptr<Broker>> make(
        const std::map<std::string, std::string>& properties, Logger log,
        BrokerOptions options = {});
    ~Broker() override;

    // Starts the broker. The future is ready when clients are served, or when the start has failed.
    // Call it once.
    std::future<Status> start();
    // Shuts the broker down cleanly. The future is ready when everything is on disk and freed. Call
    // it once, after start().
    std::shared_future<void> stop();
    // After that future is ready: whether Kafka could rely on all log directories.
    bool has_stopped_cleanly() const;
    // Calls stop() if the broker has started. Otherwise there is nothing to shut down cleanly.
    StopWait begin_stop() override;
    // Ends the broker like a SIGKILL: it has no further effects, then everything is freed. Also
    // ends a running stop().
    void kill() override;
    // Stops and continues the broker's shards, like SIGSTOP and SIGCONT. May be called repeatedly.
    // The future is ready when all shards have stopped.
    std::shared_future<void> pause();
    void resume();
    // Makes the broker act on a change of its FaultFile, without waiting for that.
    void apply_faults();

    bool has_started() const { return has_started_; }
    // Available after a successful start.
    const std::vector<node::Endpoint>& listeners() const { return listeners_; }
    const std::string& cluster_id() const { return cluster_id_; }
    // Returns the metrics in Prometheus' text format. A pause holds the future up.
    std::future<std::string> metrics();

private:
    struct Parts;
    explicit Broker(std::unique_ptr<Parts> parts);

    std::unique_ptr<Parts> parts_;  // Null after `kill`.
    std::atomic<bool> has_started_ = false;
    std::vector<node::Endpoint> listeners_;
    std::string cluster_id_;
};

}  // namespace pabal::embedded
