#include "node/ineffective_settings.h"

#include <map>
#include <vector>

#include "metadata/features.h"
#include "metadata/setting_review.h"

namespace pabal::node {

void log_ineffective(const metadata::BrokerConfig& config, const metadata::ClusterImage& image,
                     const Logger& log) {
    for (const std::string_view name :
         {"auto.leader.rebalance.enable", "delete.topic.enable", "unclean.leader.election.enable",
          "default.replication.factor", "num.partitions"}) {
        if (!config.is_controller() && config.is_set(name))
            log.info("the controllers need this setting in their files too", {{"setting", name}});
    }
    const auto in_sync = metadata::ConfigView(config, image).broker_integer("min.insync.replicas");
    if (in_sync < config.integer("min.insync.replicas")) {
        log.warning("a lower dynamic min.insync.replicas overrides the one in this node's file",
                    {{"value", in_sync}});
    }
    if (metadata::ConfigView(config, image).broker_integer("log.cleaner.threads") == 0)
        log.warning("cleanup.policy=compact has no effect, because log.cleaner.threads is 0");
    for (const auto& [name, level] : image.features()) {
        const std::int16_t supported = metadata::highest_level_of(name);
        if (level <= supported) continue;
        log.warning("a feature level is too new for this version of pabal, and is ignored",
                    {{"feature", name}, {"value", level}, {"supported", supported}});
    }
}

void log_unusable_settings(const metadata::BrokerConfig& config,
                           const metadata::ClusterDelta& delta, const metadata::ClusterImage& image,
                           const Logger& log) {
    const auto imitated = metadata::KafkaRelease::imitated_by(config);
    std::map<std::string, std::vector<const metadata::ConfigResource*>> by_problem;
    for (const metadata::ConfigResource& resource : delta.configs) {
        for (const auto& [name, value] : image.config(resource.type, resource.name)) {
            const auto review =
                metadata::review_stored_setting(resource.type, name, value, imitated);
            if (!review.text.empty()) by_problem[review.text].push_back(&resource);
        }
    }
    for (const auto& [problem, resources] : by_problem) {
        const auto& [type, name] = *resources.front();
        std::string_view kind = "broker";
        if (type == metadata::ResourceType::topic) kind = "topic";
        if (type == metadata::ResourceType::group) kind = "group";
        log.warning("a stored setting cannot be used", {{kind, name.empty() ? "all" : name},
                                                        {"others", resources.size() - 1},
                                                        {"why", problem}});
    }
}

}  // namespace pabal::node
