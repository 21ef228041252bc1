// What a start and a dry run check, once the node's files are open. A `check` fails with an error
// that says what to do. A `review` only logs a warning.
#pragma once

#include "base/log.h"
#include "base/result.h"
#include "io/disk.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "node/advertised_host.h"
#include "node/listeners.h"

namespace pabal::broker {
class Security;
}
namespace pabal::runtime {
class Partitions;
}

namespace pabal::node {

// Fails if the metadata's version cannot express that a log directory is offline, and one is.
Status check_offline_directories(const runtime::Partitions& partitions,
                                 const metadata::ClusterImage& image);

// For a dry run: takes the log directories offline that have a file which this process may not use,
// as a start would. Fails if the node cannot do without them. Blocks.
Status check_access(io::Disk& disk, const metadata::BrokerConfig& config,
                    DirectoryId metadata_directory, const runtime::Partitions& partitions,
                    const metadata::ClusterImage& image, const Logger& log);

// Warns of a host that clients would not find again, or would not trust.
void review_advertised_hosts(const Listeners& listeners, const HostNames& names,
                             const metadata::BrokerConfig& config, const broker::Security& security,
                             const Logger& log);

void review_absent_disks(const runtime::Partitions& partitions, const metadata::ClusterImage& image,
                         const Logger& log);

}  // namespace pabal::node
