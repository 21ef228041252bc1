// The broker process on a simulated machine: a real node, or a small substitute in the simulator's
// own tests. Owned by the Cluster, with one object per start; lives on its process's shard.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "io/ports.h"
#include "io/task.h"

namespace pabal::sim {

// Values for log.dirs in scenarios with two log directories.
inline constexpr char first_log_directory[] = "/data";
inline constexpr char second_log_directory[] = "/more";

inline constexpr std::uint16_t broker_port = 9092;
// For controllers in runs with several brokers.
inline constexpr std::uint16_t controller_port = 9093;
// Brokers with an authorizer have a further listener, on which one user logs in with SASL PLAIN.
inline constexpr std::uint16_t user_port = 9094;
inline constexpr char user_name[] = "alice";
inline constexpr char user_password[] = "simulated";

inline std::string cluster_id_of(std::int32_t cluster) {
    return "simulated-cluster-000" + std::to_string(cluster);
}

class Server {
public:
    virtual ~Server() = default;
    virtual io::Task<Status> start() = 0;
    virtual io::Task<void> stop() = 0;
    // Ends all waits. The ports are already disabled.
    virtual io::Task<void> kill() = 0;
};

// Everything that a server needs.
struct ServerSeat {
    io::Ports ports;
    std::string host;  // The host name for clients.
    Logger log;
    // Must be called on the shard when the server can no longer serve; it is then killed.
    std::function<void(const std::string& why)> on_failure;
    std::function<io::Ports()> add_shard;
    std::int32_t id = 0;
    std::vector<std::string> hosts{host};  // The hosts of the cluster's brokers, ordered by id.
    std::int32_t cluster = 0;
};

using MakeServer = std::function<Result<std::unique_ptr<Server>>(ServerSeat seat)>;

}  // namespace pabal::sim
