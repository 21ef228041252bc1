#include "links/group_settings.h"

#include <algorithm>
#include <string_view>

#include "wire/incremental_alter_configs.h"

namespace pabal::links {
namespace {

// These decide when a job is given up, so a group takes them over even from the source's defaults.
constexpr std::string_view job_settings[] = {"share.delivery.count.limit",
                                             "share.record.lock.duration.ms"};

io::Task<Status> alter_group(ClusterReader* home, std::string group, SettingChanges changes) {
    constexpr std::int8_t set = 0;
    constexpr std::int8_t remove = 1;
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<std::int8_t>(metadata::ResourceType::group);
    resource.resource_name = group;
    for (const auto& [name, value] : changes)
        resource.configs.push_back({name, value ? set : remove, value});
    const Duration timeout = ClusterReader::timeout;
    auto response = co_await home->brokers.call_any<wire::IncrementalAlterConfigsResponse>(
        std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    for (const auto& each : response->responses) {
        if (each.error_code == ErrorCode::none) continue;
        Error error = refusal(each.error_code, "ALTER_CONFIGS", group);
        if (each.error_code == ErrorCode::invalid_config)
            error.message = each.error_message.value_or(error.message);
        co_return error;
    }
    co_return Status();
}

bool is_invalid(const Status& status) {
    return !status.ok() && status.error().code == ErrorCode::invalid_config;
}

}  // namespace

SettingChanges changes_for(const std::string& group, bool is_queue, const SeenSettings& at_source,
                           const metadata::ConfigView& here) {
    const metadata::ConfigMap& current = here.image().config(metadata::ResourceType::group, group);
    SettingChanges changes;
    for (const auto& [name, value] : current) changes[name] = std::nullopt;
    for (const auto& [name, each] : at_source) {
        const bool decides_jobs = is_queue && std::ranges::count(job_settings, name) > 0;
        if (!each.is_set && (!decides_jobs || here.group_value("", name) == each.value)) continue;
        const auto found = current.find(name);
        if (found != current.end() && found->second == each.value) {
            changes.erase(name);
        } else {
            changes[name] = each.value;
        }
    }
    return changes;
}

io::Task<Finding> change_settings(ClusterReader* home, std::string group, SettingChanges changes) {
    Status status = co_await alter_group(home, group, changes);
    // One value that this cluster refuses must not keep the others out.
    std::string refused;
    if (is_invalid(status)) {
        for (const auto& change : changes) {
            SettingChanges one;
            one.insert(change);
            const Status changed = co_await alter_group(home, group, std::move(one));
            if (is_invalid(changed)) {
                refused += (refused.empty() ? "" : "; ") + changed.error().message;
            } else {
                status = changed;
            }
        }
    }
    if (is_invalid(status))
        co_return Finding{Finding::Kind::note, "settings that are not copied: " + refused};
    if (status.ok() || client::may_succeed_later(status.error().code))
        co_return Finding{Finding::Kind::pending, "its settings are behind"};
    co_return Finding{Finding::Kind::problem, status.error().message};
}

std::string why_no_dead_letters(const std::string& group, const metadata::ConfigView& here) {
    const std::string topic =
        here.group_value(group, "errors.deadletterqueue.topic.name").value_or("");
    const std::string prefix_setting = "errors.deadletterqueue.topic.name.prefix";
    if (topic.empty()) return "";
    if (!topic.starts_with(here.broker_value(prefix_setting).value_or("")))
        return "its dead-letter topic " + topic + " does not match this cluster's " +
               prefix_setting;
    if (here.image().topic(topic)) return "";
    return "its dead-letter topic " + topic + " does not exist here: add it to the link's topics";
}

}  // namespace pabal::links
