// The requests of the operator of links. Each is one attempt in the cluster of its client, and
// waits longer than a fault lasts: a request that was given up could take effect at a later step.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "sim/workloads/load.h"

namespace pabal::sim {

// Settings by topic, or under "" those of the cluster. An empty value removes a setting.
using ConfigChanges = std::map<std::string, std::map<std::string, std::string>>;
io::Task<Status> alter_configs(Client* client, ConfigChanges changes);

// What the leader of a partition says in pabal.link.status.
struct LinkReport {
    std::string state;  // Empty unless exactly one broker has reported the partition.
    std::string stop;
    Offset start;
    Offset end;
    Offset committed;
    Offset stop_offset;
    Offset copied_end;
    bool is_agreed = false;
    bool has_transactions = false;
    std::string text;  // All of it, as the end of an error message.
};
io::Task<std::map<Partition, LinkReport>> read_link_reports(Client* client);

// Writes a record, which is a tombstone if `value` is empty, and returns its offset.
io::Task<std::optional<Offset>> produce_key(Client* client, Partition partition, std::string key,
                                            std::string value);

// Returns the committed offset of a group, which is -1 if it has none.
io::Task<std::optional<Offset>> fetch_position(Client* client, std::string group,
                                               Partition partition);
io::Task<bool> commit_position(Client* client, std::string group, Partition partition,
                               Offset offset);

}  // namespace pabal::sim
