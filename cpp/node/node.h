// One node. This is the only place where the components of a broker and a controller are assembled.
// It gets its ports from outside, those of an operating system (pabal-server, the Python package)
// or of a simulator, and does not distinguish them. All calls are made on its first shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "io/ports.h"
#include "io/task.h"
#include "node/private_listener.h"

namespace pabal::broker {
class SharedFaults;
}
namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}  // namespace pabal::metadata

namespace pabal::node {

struct NodeOptions {
    // Formatted directories must have this cluster id, and empty ones get it. Without it, an empty
    // directory gets a random id.
    std::optional<std::string> cluster_id;
    // Empty log directories may be formatted for a new cluster. Otherwise they only join one.
    bool may_found = true;
    // Names the misspelt settings with which no cluster is founded; see metadata/setting_slips.h.
    std::string slips;
    // Closes a directory to the other users of the machine. Called on the disk pool, if it is set.
    std::function<IoStatus(const std::string&)> make_private;
    // Holds space for a start or a stop on a full disk; see reserve.h.
    bool reserves_space = false;
    // False if all nodes of the cluster have the same clock, because they run in one process.
    bool compares_clocks = true;
    // The initial voters of a quorum whose voters are stored in its log (KIP-853). They are written
    // when an empty metadata log directory is formatted, and ignored otherwise. `by_configuration`:
    // the voters are static, or this node is the only one. `nobody_yet`: the node joins an existing
    // quorum.
    enum class FirstVoters { by_configuration, this_node, named, nobody_yet };
    FirstVoters first_voters = FirstVoters::by_configuration;
    std::string named_voters;  // ID@HOST:PORT:DIRECTORY, separated by commas.
    // The SCRAM users of a new cluster, as kafka-storage's --add-scram takes them.
    std::vector<std::string> scram_users;
    // The host name for clients of listeners that are bound to all interfaces and have no
    // advertised address.
    std::string host_name = "localhost";
    // Looks up the name that Kafka uses for that purpose. Called on the disk pool, if it is set.
    std::function<std::optional<std::string>()> find_canonical_host_name;
    // Called once, on the first shard, when the node can no longer serve because its metadata log
    // or its last log directory failed. The owner must then stop the node.
    std::function<void(const std::string& why)> on_failure;
    // Called on the first shard whenever `Node::image` has become a newer one.
    std::function<void()> on_metadata;
    // Returns the current values of the properties that come from config providers and that
    // listeners can renew. Called regularly on the disk pool, if it is set.
    std::function<Result<std::map<std::string, std::string, std::less<>>>()> read_provided;
    // Without it, the node accepts no faults. No setting or request can change that.
    std::shared_ptr<broker::SharedFaults> faults;
    // Fails while the process has no descriptors left for the connections of clients, if it is set.
    std::function<IoStatus()> check_descriptors;
    // Decides whom the listeners in pabal.private.listeners admit, if it is set.
    CheckUser check_user;
};

// A listener with the address for clients.
struct Endpoint {
    std::string name;  // "PLAINTEXT"
    std::string host;
    std::uint16_t port = 0;  // The chosen port if port 0 was requested.
    io::Address bound;       // The address of its socket.
};

// What a start would do.
struct DryRun {
    std::vector<Endpoint> advertised;
    std::vector<std::string> formatted;   // The log directories that are empty.
    std::vector<std::string> busy_ports;  // The addresses at which another process listens.
    bool founds_cluster = false;
    std::string slips;  // As in NodeOptions.
};

class Node {
public:
    // `ports` has one entry for each shard.
    Node(std::vector<io::Ports> ports, metadata::BrokerConfig config, NodeOptions options,
         Logger log);
    // Must be called after stop() or kill() has ended, or if start() failed or was never called.
    ~Node();
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // Returns once clients are served. After an error everything is released, and the node cannot
    // be started again. The error says what to do.
    io::Task<Status> start();
    // Takes the place of start(), but opens no partition's log and meets no other node. Fails with
    // the error of the start. Another server may have the ports. The caller passes a disk that only
    // pretends to write.
    io::Task<Result<DryRun>> dry_run();
    // Shuts the node down cleanly: it accepts no new connections, completes waiting requests, sends
    // their responses, flushes the logs and writes Kafka's checkpoint files. Takes a limited time.
    // If start() is still running, it ends as soon as it has to wait for another node.
    io::Task<void> stop();
    // Whether stop() has marked all log directories as cleanly shut down. It logs an error for each
    // of the others.
    bool has_stopped_cleanly() const;
    // Simulates the effect of a SIGKILL within the process: resets the connections without a
    // response, flushes nothing and writes no file; then it ends all waits and frees the memory. If
    // start() is still running, it fails. The ports must reject all further effects from the same
    // moment on.
    io::Task<void> kill();

    // Available from start() on.
    const std::vector<Endpoint>& listeners() const;
    const std::string& cluster_id() const;
    // Returns the metrics of all shards in Prometheus' text format.
    io::Task<std::string> metrics();
    std::shared_ptr<const metadata::ClusterImage> image() const;
    // Acts on a change of the table of faults: wakes the requests that a fault held, and carries
    // out the new faults that happen once.
    io::Task<void> apply_faults();

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace pabal::node
