// The links of one broker: a Watch for each link in the metadata, and their status. Records do not
// pass through here, but through the fetchers. Owned by the node; lives on the first shard.
// See docs/decisions/0041-a-link-is-a-set-of-settings.md.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/task_group.h"
#include "links/status.h"
#include "links/watch.h"

namespace pabal::links {

class Links {
public:
    explicit Links(Surroundings broker)
        : broker_(std::move(broker)), tasks_(&broker_.ports->clock) {}

    // After all shards have applied the image.
    void apply(const metadata::ClusterImage& image);
    // Returns what is known now, and makes the links look at their sources again.
    io::Task<StatusEntries> status();
    // Returns the last reading of each source, and makes the links read them again.
    io::Task<StatusEntries> inventories();
    io::Task<void> add_metrics(Metrics* metrics, bool names_topics);

    // `ended` follows once calls to the controller have ended.
    void close();
    io::Task<void> ended() { return tasks_.ended(); }

private:
    io::Task<std::vector<PartitionStatus>> partitions();

    Surroundings broker_;
    std::map<std::string, std::shared_ptr<Watch>> watches_;
    client::TaskGroup tasks_;
    bool closed_ = false;
};

}  // namespace pabal::links
