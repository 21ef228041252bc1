// Compares the topics of a link's source with this cluster's, and returns the requests that make
// the copies alike. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "links/cluster_reader.h"
#include "links/finding.h"
#include "metadata/broker_config.h"
#include "metadata/links.h"
#include "metadata/topic_pattern.h"
#include "wire/create_topics.h"
#include "wire/incremental_alter_configs.h"

namespace pabal::links {

using SettingsOfTopics = std::map<std::string, Result<SeenSettings>>;

struct TopicPlan {
    std::vector<wire::CreateTopicsRequest::CreatableTopic> created;
    std::vector<wire::IncrementalAlterConfigsRequest::AlterConfigsResource> changed;
    Findings findings;
};

// Returns the topics that are copies of this link, ordered by name.
std::vector<std::string> copies_of(const std::string& link, const metadata::ClusterImage& image);
// Returns why the source's topic of that name is not the original of this copy; empty if it is.
std::string why_not_original(const metadata::TopicImage& copy, const SeenCluster& source);

class TopicPlanner {
public:
    // All arguments outlive this object.
    TopicPlanner(const std::string& name, const metadata::LinkSettings& link,
                 const SeenCluster& source, const metadata::ConfigView& here,
                 const std::string& own_id)
        : name_(name),
          link_(link),
          source_(source),
          here_(here),
          own_id_(own_id),
          exclude_(metadata::TopicPattern::parse(link.exclude)) {}

    // The source's topics that are copied or should be. `plan` needs their settings.
    std::vector<std::string> wanted() const;
    TopicPlan plan(const SettingsOfTopics& settings, WallTime now) const;

private:
    bool is_excluded(const std::string& topic) const;
    std::vector<std::string> matching() const;
    // Returns why a matching topic is left alone, or nothing if it is copied.
    std::optional<Finding> exception_for(const std::string& topic) const;
    std::string origin_of(const SeenSettings& seen) const;
    metadata::ConfigMap settings_of_copy(const std::string& topic, const SeenSettings& seen,
                                         Findings* findings) const;
    // Raises the minimum of in-sync replicas to the source's, as far as the copy has replicas.
    void raise_minimum(const std::string& topic, const SeenSettings& seen,
                       metadata::ConfigMap* settings) const;
    std::int64_t replica_count(const std::string& topic) const;
    // Notes how a copy differs from its source on purpose.
    void note_differences(const std::string& topic, const SeenSettings& seen,
                          Findings* findings) const;
    void create(const std::string& topic, metadata::ConfigMap settings, WallTime now,
                TopicPlan* plan) const;
    void adjust(const std::string& topic, metadata::ConfigMap settings, TopicPlan* plan) const;

    const std::string& name_;
    const metadata::LinkSettings& link_;
    const SeenCluster& source_;
    const metadata::ConfigView& here_;
    const std::string& own_id_;  // Of this cluster.
    Result<metadata::TopicPattern> exclude_;
};

}  // namespace pabal::links
