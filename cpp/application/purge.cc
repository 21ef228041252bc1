#include "application/purge.h"

#include <map>

#include "wire/delete_records.h"

namespace pabal::application {

io::Task<void> purge(client::Brokers* brokers, std::vector<client::CommittedPosition> positions) {
    std::map<BrokerId, wire::DeleteRecordsRequest> requests;
    for (const client::CommittedPosition& position : positions) {
        const auto& [topic, partition] = position.partition;
        const auto metadata = brokers->partition(topic, partition);
        if (!metadata || position.offset <= 0 || brokers->is_gone(topic, position.topic_id))
            continue;
        auto& topics = requests[metadata->leader].topics;
        if (topics.empty() || topics.back().name != topic) topics.emplace_back().name = topic;
        topics.back().partitions.push_back({partition, Offset(position.offset)});
    }
    // Their timeout is 0, because nothing depends on when the followers delete the records.
    const Duration limit = brokers->options().request_timeout;
    for (auto next = requests.begin(); next != requests.end(); ++next) {
        auto ignored = co_await brokers->call<wire::DeleteRecordsResponse>(
            next->first, std::move(next->second), limit);
        static_cast<void>(ignored);
    }
}

}  // namespace pabal::application
