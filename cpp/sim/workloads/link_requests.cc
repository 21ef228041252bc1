#include "sim/workloads/link_requests.h"

#include <algorithm>
#include <cstdlib>

#include "wire/describe_configs.h"
#include "wire/incremental_alter_configs.h"
#include "wire/produce.h"

namespace pabal::sim {
namespace {

constexpr std::int8_t topic_resource = 2;
constexpr std::int8_t broker_resource = 4;
constexpr std::int8_t set_operation = 0;
constexpr std::int8_t delete_operation = 1;
constexpr Duration operator_patience = Duration::seconds(20);
constexpr Duration status_patience = Duration::seconds(1);

// Reads lines of key=value.
LinkReport parse_link_report(const std::string& lines) {
    const std::string all = "\n" + lines + "\n";
    const auto word = [&all](const std::string& key) {
        const auto line = all.find("\n" + key + "=");
        if (line == std::string::npos) return std::string();
        const auto value = line + key.size() + 2;
        return all.substr(value, all.find('\n', value) - value);
    };
    const auto offset = [&word](const std::string& key) {
        const std::string digits = word(key);
        return Offset(digits.empty() ? -1 : std::strtoll(digits.c_str(), nullptr, 10));
    };
    LinkReport report;
    report.state = word("state");
    report.stop = word("stop");
    report.start = offset("start");
    report.end = offset("end");
    report.committed = offset("committed");
    report.stop_offset = offset("stop.offset");
    report.copied_end = offset("copied.end");
    report.is_agreed = word("agreed") == "true";
    report.has_transactions = word("open") != "0";
    report.text = ": " + lines;
    std::ranges::replace(report.text, '\n', ' ');
    return report;
}

}  // namespace

io::Task<Status> alter_configs(Client* client, ConfigChanges changes) {
    wire::IncrementalAlterConfigsRequest request;
    for (const auto& [topic, settings] : changes) {
        auto& resource = request.resources.emplace_back();
        resource.resource_type = topic.empty() ? broker_resource : topic_resource;
        resource.resource_name = topic;
        for (const auto& [name, value] : settings)
            resource.configs.push_back(
                {name, value.empty() ? delete_operation : set_operation, value});
    }
    auto* broker = &client->wire();
    using Response = wire::IncrementalAlterConfigsResponse;
    auto answer = co_await broker->ask<Response>(request, 1, operator_patience);
    if (!answer.ok()) co_return Error{ErrorCode::network_exception, answer.error().message};
    for (const auto& response : answer->responses) {
        if (response.error_code != ErrorCode::none)
            co_return Error{response.error_code, response.error_message.value_or("no reason")};
    }
    co_return Status();
}

io::Task<std::map<Partition, LinkReport>> read_link_reports(Client* client) {
    const std::string prefix = "partition/";
    std::map<Partition, LinkReport> reports;
    for (std::size_t id = 0; id < client->route().broker_count(); ++id) {
        wire::DescribeConfigsRequest request;
        auto& resource = request.resources.emplace_back();
        resource.resource_type = broker_resource;
        resource.resource_name = std::to_string(id);
        resource.configuration_keys.emplace().emplace_back("pabal.link.status");
        auto* broker = &client->route().broker(BrokerId(static_cast<std::int32_t>(id)));
        auto answer =
            co_await broker->ask<wire::DescribeConfigsResponse>(request, 4, status_patience);
        if (!answer.ok() || answer->results.size() != 1) continue;
        for (const auto& entry : answer->results[0].configs) {
            if (!entry.name.starts_with(prefix)) continue;
            const auto slash = entry.name.rfind('/');
            const auto index = std::strtol(entry.name.c_str() + slash + 1, nullptr, 10);
            const Partition partition{entry.name.substr(prefix.size(), slash - prefix.size()),
                                      static_cast<std::int32_t>(index), client->cluster()};
            const auto [known, is_first] =
                reports.emplace(partition, parse_link_report(entry.value.value_or("")));
            if (!is_first) known->second.state.clear();
        }
    }
    co_return reports;
}

io::Task<std::optional<Offset>> produce_key(Client* client, Partition partition, std::string key,
                                            std::string value) {
    record::RecordBatchBuilder builder;
    builder.append(client->clock().wall_now(), as_bytes(key),
                   value.empty() ? std::nullopt : std::optional(as_bytes(value)));
    wire::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 1000;
    auto& topic = request.topic_data.emplace_back();
    topic.name = partition.topic;
    auto& data = topic.partition_data.emplace_back();
    data.index = PartitionIndex(partition.index);
    data.records = Rope(builder.build());
    auto* leader = co_await client->route().to_leader(partition);
    if (!leader) co_return std::nullopt;
    auto answer =
        co_await leader->ask<wire::ProduceResponse>(request, newest_by_name, operator_patience);
    if (answer.ok() && answer->responses.size() == 1) {
        const auto& result = answer->responses[0].partition_responses.at(0);
        if (result.error_code == ErrorCode::none) co_return result.base_offset;
    }
    client->route().forget(partition);
    co_return std::nullopt;
}

io::Task<std::optional<Offset>> fetch_position(Client* client, std::string group,
                                               Partition partition) {
    auto* coordinator = co_await client->route().to_coordinator(group);
    if (!coordinator) co_return std::nullopt;
    const auto offset =
        co_await fetch_offset(client, coordinator, group, partition, operator_patience);
    if (!offset) client->route().forget_coordinator(group);
    co_return offset;
}

io::Task<bool> commit_position(Client* client, std::string group, Partition partition,
                               Offset offset) {
    auto* coordinator = co_await client->route().to_coordinator(group);
    if (!coordinator) co_return false;
    const ErrorCode error =
        co_await commit_offset(client, coordinator, group, partition, offset, operator_patience);
    if (error != ErrorCode::none) client->route().forget_coordinator(group);
    co_return error == ErrorCode::none;
}

}  // namespace pabal::sim
