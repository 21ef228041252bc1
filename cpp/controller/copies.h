// Decides on the settings by which links create, change and release the topics that they copy.
// Pure. See docs/decisions/0041-a-link-is-a-set-of-settings.md.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "controller/outcome.h"

namespace pabal::controller {

// New values by setting; nothing deletes the setting.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;

metadata::ConfigMap with_changes(metadata::ConfigMap settings, const ConfigChanges& changes);

// Checks the settings of a new topic. Returns the source's id if they describe a copy.
Result<std::optional<TopicId>> id_of_new_copy(const std::string& topic,
                                              const metadata::ConfigMap& settings,
                                              const metadata::ClusterImage& image);
// Returns the leader epoch with which a new partition of a topic with these settings starts.
LeaderEpoch first_leader_epoch(const metadata::ConfigMap& settings);

// Checks `changes` against the rules of links, and adds the records that follow from them: more
// partitions, and the leader epochs of a copy or of its fail-over.
Status follow_link_changes(const metadata::ConfigResource& resource, const ConfigChanges& changes,
                           const metadata::ClusterImage& image, Prng& random,
                           std::vector<metadata::Record>& records);

// Adds the record that keeps a link from creating this topic again, if it is a copy. A broker that
// missed the deletion would take its old log for the new one, because the id is the same.
void remember_deleted_copy(const std::string& topic, const metadata::ClusterImage& image,
                           std::vector<metadata::Record>& records);

}  // namespace pabal::controller
