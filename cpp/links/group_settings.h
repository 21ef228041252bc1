// Gives a group in this cluster the settings that it has at the source of a link.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "links/cluster_reader.h"
#include "links/finding.h"
#include "metadata/broker_config.h"

namespace pabal::links {

// By the names of the settings. One without a value is deleted.
using SettingChanges = std::map<std::string, std::optional<std::string>>;

// Returns what makes the group's settings here equal to `at_source`.
SettingChanges changes_for(const std::string& group, bool is_queue, const SeenSettings& at_source,
                           const metadata::ConfigView& here);

// Makes the changes that this cluster accepts. The finding is pending if it has accepted any,
// because the brokers learn of them later.
io::Task<Finding> change_settings(ClusterReader* home, std::string group, SettingChanges changes);

// Returns why the group's dead letters cannot be written here; empty if they can, or it has none.
std::string why_no_dead_letters(const std::string& group, const metadata::ConfigView& here);

}  // namespace pabal::links
