// Chooses the host that a node advertises for a listener whose settings name none. Kafka uses the
// machine's canonical name, which has a domain, and pabal uses its host name. Clients and
// certificates rely on either, so a node that pabal has taken over keeps Kafka's choice.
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
    std::optional<std::string> canonical;  // Only if the node names itself as Kafka does.
    std::optional<std::string> of_kafka;   // What Kafka advertised, if it was the last to run.
};

// Notes a takeover in the metadata log directory, and looks up the name if needed. Blocks.
IoResult<HostNames> settle_host_names(io::Disk& disk, const metadata::BrokerConfig& config,
                                      const NodeOptions& options, const StoredMetadata& stored);

std::string advertised_host(const metadata::ListenerConfig& listener, const HostNames& names);

}  // namespace pabal::node
