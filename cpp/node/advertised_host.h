// Chooses the host that a node advertises for a listener whose settings name no host. Kafka then
// advertises the machine's canonical name, such as kafka1.example.com, while pabal advertises the
// plain host name, such as kafka1. Clients and certificates depend on the advertised name, so a
// node that pabal has taken over from Kafka goes on advertising the canonical name.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "io/disk.h"
#include "metadata/broker_config.h"

namespace pabal::node {

struct NodeOptions;
class StoredMetadata;

struct HostNames {
    std::string own;                       // As `hostname` prints it.
    std::optional<std::string> canonical;  // Set only if the node advertises the canonical name.
    std::optional<std::string> of_kafka;   // What Kafka advertised, if it was the last to run.
};

// Returns the names that `advertised_host` chooses from. If pabal takes the node over from Kafka, a
// marker file in the metadata log directory makes later starts use the canonical name too. Blocks
// on the disk and on DNS.
IoResult<HostNames> settle_host_names(io::Disk& disk, const metadata::BrokerConfig& config,
                                      const NodeOptions& options, const StoredMetadata& stored);

std::string advertised_host(const metadata::ListenerConfig& listener, const HostNames& names);

}  // namespace pabal::node
