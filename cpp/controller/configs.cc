#include "controller/configs.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <string>

#include "controller/copies.h"
#include "controller/eligible_leaders.h"
#include "metadata/image_records.h"
#include "metadata/links.h"
#include "metadata/tiers.h"

namespace pabal::controller {
namespace {

using metadata::BrokerConfig;
using metadata::ClusterImage;
using metadata::ConfigMap;
using metadata::ConfigResource;
using metadata::Record;
using metadata::ResourceType;

enum class Operation : std::int8_t { set = 0, remove = 1, append = 2, subtract = 3 };

using Changes = ConfigChanges;

Status check_resource(const ConfigResource& resource, const ClusterImage& image) {
    switch (resource.type) {
        case ResourceType::topic:
            if (!image.topic_ids().contains(resource.name))
                return Error{ErrorCode::unknown_topic_or_partition,
                             "There is no topic '" + resource.name + "'."};
            return {};
        case ResourceType::broker: {
            if (resource.name.empty()) return {};  // The default of all brokers.
            std::int32_t id = 0;
            const char* end = resource.name.data() + resource.name.size();
            auto [rest, error] = std::from_chars(resource.name.data(), end, id);
            if (error != std::errc() || rest != end)
                return invalid_request("A broker id must be a number, not '" + resource.name +
                                       "'.");
            if (!image.broker(BrokerId(id)) && !image.controllers().find(BrokerId(id)))
                return Error{ErrorCode::broker_id_not_registered,
                             "Broker " + resource.name + " is not registered."};
            return {};
        }
        case ResourceType::broker_logger:
            return invalid_request("The loggers of a broker cannot be set through its settings.");
        case ResourceType::group:
            // The group does not have to exist yet.
            if (resource.name.empty()) return invalid_request("The group id must not be empty.");
            return {};
        case ResourceType::client_metrics:
            if (resource.name.empty()) return invalid_request("Subscription name can't be empty");
            return {};
    }
    return invalid_request("There is no resource type " +
                           std::to_string(static_cast<int>(resource.type)) + ".");
}

std::vector<std::string> split(std::string_view list) {
    std::vector<std::string> parts;
    while (!list.empty()) {
        const std::size_t comma = list.find(',');
        std::string_view part = list.substr(0, comma);
        while (part.starts_with(' ')) part.remove_prefix(1);
        while (part.ends_with(' ')) part.remove_suffix(1);
        if (!part.empty()) parts.emplace_back(part);
        if (comma == std::string_view::npos) break;
        list.remove_prefix(comma + 1);
    }
    return parts;
}

// Returns the list with the elements appended or removed.
std::string edit_list(const std::string& list, const std::string& elements, bool add) {
    std::vector<std::string> parts = split(list);
    for (const std::string& element : split(elements)) {
        auto found = std::find(parts.begin(), parts.end(), element);
        if (!add && found != parts.end()) parts.erase(found);
        if (add && found == parts.end()) parts.push_back(element);
    }
    std::string joined;
    for (const std::string& part : parts) joined += (joined.empty() ? "" : ",") + part;
    return joined;
}

// Returns the records of `changes` if all of them are valid.
Result<std::vector<Record>> plan(const ConfigResource& resource, const Changes& changes,
                                 const BrokerConfig& config, const ClusterImage& image) {
    const ConfigMap& current = image.config(resource.type, resource.name);
    const auto imitated = metadata::KafkaRelease::imitated_by(config);
    std::vector<Record> records;
    for (const auto& [name, value] : changes) {
        auto found = current.find(name);
        if (value) PABAL_TRY(metadata::validate_dynamic_config(resource, name, *value, imitated));
        if (name == min_in_sync_replicas)
            PABAL_TRY(check_min_in_sync_change(resource, value, image));
        const bool same =
            value ? found != current.end() && found->second == *value : found == current.end();
        // Brokers reload files when one of their settings is written again, even with the same
        // value.
        if (same && !(value && resource.type == ResourceType::broker)) continue;
        records.push_back(config_record(resource, name, value));
        if (name == min_in_sync_replicas && !same) forget_eligible(resource, image, records);
    }
    // The placement of a copy's new partitions only has to vary.
    Prng random(static_cast<std::uint64_t>(image.offset().value()));
    PABAL_TRY(follow_link_changes(resource, changes, image, random, records));
    return records;
}

// Checks that the group's settings with `changes` stay within the limits of the brokers.
Status check_group(const ConfigResource& resource, const Changes& changes,
                   const BrokerConfig& config, const ClusterImage& image) {
    if (resource.type != ResourceType::group) return {};
    const auto imitated = metadata::KafkaRelease::imitated_by(config);
    for (const auto& [name, value] : changes)
        if (value) PABAL_TRY(metadata::validate_dynamic_config(resource, name, *value, imitated));
    const auto value = [&](const std::string& name) {
        const ConfigMap& current = image.config(resource.type, resource.name);
        const auto changed = changes.find(name);
        const auto stands = current.find(name);
        std::string text = std::to_string(config.integer("group." + name));
        if (changed != changes.end()) {
            if (changed->second) text = *changed->second;
        } else if (stands != current.end()) {
            text = stands->second;
        }
        std::int64_t number = 0;
        std::from_chars(text.data(), text.data() + text.size(), number);
        return number;
    };
    // `least` and `most` name broker settings; `least` may be empty.
    const auto bounded = [&](const std::string& name, const std::string& least,
                             const std::string& most) -> Status {
        if (!changes.contains(name) || !changes.at(name)) return {};
        const std::int64_t number = value(name);
        const bool low = !least.empty() && number < config.integer(least);
        if (!low && number <= config.integer(most)) return {};
        const std::string& broken = low ? least : most;
        return Error{ErrorCode::invalid_config,
                     name + " must be " + (low ? "at least " : "at most ") + broken +
                         ", which is " + std::to_string(config.integer(broken))};
    };
    for (const std::string type : {"consumer", "share", "streams"}) {
        for (const std::string time : {"session.timeout.ms", "heartbeat.interval.ms"}) {
            PABAL_TRY(bounded(type + "." + time, "group." + type + ".min." + time,
                              "group." + type + ".max." + time));
        }
        if (value(type + ".session.timeout.ms") <= value(type + ".heartbeat.interval.ms"))
            return Error{
                ErrorCode::invalid_config,
                type + ".session.timeout.ms must be more than " + type + ".heartbeat.interval.ms"};
    }
    for (const std::string name :
         {"delivery.count.limit", "record.lock.duration.ms", "partition.max.record.locks"})
        PABAL_TRY(bounded("share." + name, "group.share.min." + name, "group.share.max." + name));
    return bounded("streams.num.standby.replicas", "", "group.streams.max.standby.replicas");
}

// Checks that the topic's settings with `changes` are consistent.
Status check_topic(const ConfigResource& resource, const Changes& changes,
                   const BrokerConfig& config, const ClusterImage& image) {
    if (resource.type != ResourceType::topic) return {};
    // Only Kafka knows which changes are safe for the remote records. Moves need throttles.
    const auto is_throttle = [](const auto& change) {
        return change.first.ends_with(".throttled.replicas");
    };
    if (metadata::is_tiered(image, resource.name) && !std::ranges::all_of(changes, is_throttle)) {
        return Error{ErrorCode::invalid_config,
                     "Topic '" + resource.name + "' uses tiered storage, so its settings can be " +
                         "changed only while the active controller is Kafka."};
    }
    const ConfigMap settings = with_changes(image.config(resource.type, resource.name), changes);
    return metadata::ConfigView(config, image).validate_topic(settings);
}

Result<std::vector<Record>> plan_incremental(
    const ConfigResource& resource,
    const wire::IncrementalAlterConfigsRequest::AlterConfigsResource& requested,
    const BrokerConfig& config, const ClusterImage& image) {
    PABAL_TRY(check_resource(resource, image));
    const ConfigMap& current = image.config(resource.type, resource.name);
    const metadata::ConfigView view(config, image);
    Changes changes;
    for (const auto& change : requested.configs) {
        if (changes.contains(change.name))
            return invalid_request("Setting '" + change.name + "' is listed more than once.");
        const auto operation = static_cast<Operation>(change.config_operation);
        if (change.config_operation < 0 || change.config_operation > 3)
            return invalid_request("There is no operation " +
                                   std::to_string(change.config_operation) + " on settings.");
        if (operation == Operation::remove) {
            changes[change.name] = std::nullopt;
            continue;
        }
        if (!change.value) return invalid_request("Setting '" + change.name + "' has no value.");
        if (operation == Operation::set) {
            changes[change.name] = *change.value;
            continue;
        }
        if (!metadata::is_list_config(resource.type, change.name))
            return Error{ErrorCode::invalid_config,
                         "Setting '" + change.name + "' is not a list: it can be set or deleted, " +
                             "not appended to or subtracted from."};
        std::string base;
        if (auto found = current.find(change.name); found != current.end())
            base = found->second;
        else if (resource.type == ResourceType::topic)
            base = view.topic_value(resource.name, change.name).value_or("");
        else if (resource.type == ResourceType::group)
            base = view.group_value(resource.name, change.name).value_or("");
        else if (resource.type == ResourceType::broker)
            base = config.value(change.name).value_or("");
        changes[change.name] = edit_list(base, *change.value, operation == Operation::append);
    }
    PABAL_TRY(check_group(resource, changes, config, image));
    PABAL_TRY(check_topic(resource, changes, config, image));
    return plan(resource, changes, config, image);
}

Result<std::vector<Record>> plan_replacement(
    const ConfigResource& resource,
    const wire::AlterConfigsRequest::AlterConfigsResource& requested, const BrokerConfig& config,
    const ClusterImage& image) {
    PABAL_TRY(check_resource(resource, image));
    Changes changes;
    for (const auto& change : requested.configs) {
        if (changes.contains(change.name))
            return invalid_request("Setting '" + change.name + "' is listed more than once.");
        if (!change.value) return invalid_request("Setting '" + change.name + "' has no value.");
        changes[change.name] = *change.value;
    }
    for (const auto& [name, value] : image.config(resource.type, resource.name)) {
        if (!metadata::is_link_setting(name) && name != metadata::default_replication_factor)
            changes.try_emplace(name, std::nullopt);
    }
    PABAL_TRY(check_group(resource, changes, config, image));
    PABAL_TRY(check_topic(resource, changes, config, image));
    return plan(resource, changes, config, image);
}

template <class Response, class Request, class Plan>
Outcome<Response> alter(const Request& request, const BrokerConfig& config,
                        const ClusterImage& image, Plan plan_resource) {
    Outcome<Response> outcome;
    std::map<ConfigResource, int> times;
    auto resource_of = [](const auto& requested) {
        return ConfigResource{static_cast<ResourceType>(requested.resource_type),
                              requested.resource_name};
    };
    for (const auto& requested : request.resources) ++times[resource_of(requested)];
    for (const auto& requested : request.resources) {
        const ConfigResource resource = resource_of(requested);
        auto& result = outcome.response.responses.emplace_back();
        result.resource_type = requested.resource_type;
        result.resource_name = requested.resource_name;
        auto planned = times[resource] > 1
                           ? Result<std::vector<Record>>(invalid_request(
                                 "Resource '" + resource.name + "' is listed more than once."))
                           : plan_resource(resource, requested, config, image);
        if (planned.ok() && outcome.records.size() + planned->size() > max_records_per_request)
            planned = too_many_records();
        if (!planned.ok()) {
            result.error_code = planned.error().code;
            result.error_message = planned.error().message;
            continue;
        }
        std::move(planned->begin(), planned->end(), std::back_inserter(outcome.records));
    }
    if (request.validate_only) outcome.records.clear();
    return outcome;
}

}  // namespace

Outcome<wire::IncrementalAlterConfigsResponse> alter_configs(
    const wire::IncrementalAlterConfigsRequest& request, const BrokerConfig& config,
    const ClusterImage& image) {
    return alter<wire::IncrementalAlterConfigsResponse>(request, config, image, plan_incremental);
}

Outcome<wire::AlterConfigsResponse> alter_configs(const wire::AlterConfigsRequest& request,
                                                  const BrokerConfig& config,
                                                  const ClusterImage& image) {
    return alter<wire::AlterConfigsResponse>(request, config, image, plan_replacement);
}

}  // namespace pabal::controller
