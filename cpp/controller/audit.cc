#include "controller/audit.h"

#include <fmt/format.h>

#include "metadata/links.h"
#include "metadata/security_records.h"
#include "wire/config_table.h"

namespace pabal::controller {
namespace {

using metadata::ResourceType;

std::string_view resource_field(ResourceType type) {
    switch (type) {
        case ResourceType::topic: return "topic";
        case ResourceType::group: return "group";
        case ResourceType::client_metrics: return "client_metrics";
        default: return "broker";
    }
}

// A broker setting that pabal does not use may be a password too.
bool may_be_secret(ResourceType type, std::string_view name) {
    if (type != ResourceType::broker) return false;
    if (metadata::is_link_setting(name)) return metadata::is_secret_link_setting(name);
    const wire::ConfigRow* row = wire::find_config(wire::ConfigScope::broker, name);
    return !row || row->sensitive;
}

struct AuditLine {
    const Logger& log;
    const metadata::ClusterImage& before;

    void operator()(const auto&) const {}

    void operator()(const wire::TopicRecord& record) const {
        log.info("created a topic",
                 {{"topic", record.name}, {"id", record.topic_id.value().text()}});
    }
    void operator()(const wire::RemoveTopicRecord& record) const {
        log.info("deleted a topic", {{"topic", before.topic(record.topic_id)->name},
                                     {"id", record.topic_id.value().text()}});
    }
    void operator()(const wire::PartitionChangeRecord& record) const {
        if (record.leader.value() < 0 || record.leader_recovery_state <= 0) return;
        log.info("elected an unclean leader", {{"topic", before.topic(record.topic_id)->name},
                                               {"partition", record.partition_id.value()},
                                               {"leader", record.leader}});
    }
    void operator()(const wire::ConfigRecord& record) const {
        const ResourceType type{record.resource_type};
        const metadata::ConfigMap& settings = before.config(type, record.resource_name);
        std::optional<std::string> previous;
        if (settings.contains(record.name)) previous = settings.at(record.name);
        if (previous == record.value) return;
        const auto shown = [&](const std::optional<std::string>& value) -> std::string {
            return value && may_be_secret(type, record.name) ? "(hidden)"
                                                             : value.value_or("(default)");
        };
        const std::string resource = record.resource_name.empty() ? "(all)" : record.resource_name;
        log.info("changed a setting", {{resource_field(type), resource},
                                       {"setting", record.name},
                                       {"value", shown(record.value)},
                                       {"previous", shown(previous)}});
    }
    void operator()(const wire::AccessControlEntryRecord& record) const {
        log.info("created an ACL", {{"acl", metadata::acl_of(record).text()}});
    }
    void operator()(const wire::RemoveAccessControlEntryRecord& record) const {
        if (const auto* acl = before.acls().by_id().find(record.id))
            log.info("deleted an ACL", {{"acl", (*acl)->text()}});
    }
    void operator()(const wire::UserScramCredentialRecord& record) const {
        log.info("set a password",
                 {{"user", record.name},
                  {"mechanism", name_of(security::ScramMechanism{record.mechanism})}});
    }
    void operator()(const wire::RemoveUserScramCredentialRecord& record) const {
        log.info("deleted a password",
                 {{"user", record.name},
                  {"mechanism", name_of(security::ScramMechanism{record.mechanism})}});
    }
    void operator()(const wire::DelegationTokenRecord& record) const {
        log.info(before.delegation_token(record.token_id) ? "changed the expiry of a token"
                                                          : "created a token",
                 {{"token_id", record.token_id}, {"owner", record.owner}});
    }
    void operator()(const wire::RemoveDelegationTokenRecord& record) const {
        log.info("deleted a token", {{"token_id", record.token_id}});
    }
    void operator()(const wire::ClientQuotaRecord& record) const {
        std::string entity;
        for (const auto& [type, name] : record.entity)
            entity += (entity.empty() ? "" : ", ") + type + ' ' + name.value_or("(default)");
        if (record.remove)
            return log.info("deleted a quota", {{"entity", entity}, {"quota", record.key}});
        log.info(
            "set a quota",
            {{"entity", entity}, {"quota", record.key}, {"value", fmt::to_string(record.value)}});
    }
    void operator()(const wire::FeatureLevelRecord& record) const {
        log.info("changed a feature", {{"feature", record.name},
                                       {"value", record.feature_level},
                                       {"previous", before.feature(record.name)}});
    }
    void operator()(const wire::UnregisterBrokerRecord& record) const {
        log.info("unregistered a broker", {{"broker", record.broker_id}});
    }
    void operator()(const wire::UnregisterControllerRecord& record) const {
        log.info("unregistered a controller", {{"controller", record.controller_id}});
    }
};

}  // namespace

void log_changes(const Logger& log, const std::vector<metadata::Record>& records,
                 const metadata::ClusterImage& before) {
    for (const metadata::Record& record : records)
        std::visit(AuditLine{log, before}, record.content);
}

}  // namespace pabal::controller
