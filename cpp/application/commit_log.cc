#include "application/commit_log.h"

#include <fmt/format.h>

namespace pabal::application {

CommitEntry read_entry(const client::CommittedPosition& position) {
    const auto& [topic, partition] = position.partition;
    return {fmt::format("read/{}/{}", topic, partition.value()),
            fmt::format(R"({{"topic_id":"{}","offset":{},"leader_epoch":{},"metadata":"{}"}})",
                        position.topic_id.value().text(), position.offset, position.leader_epoch,
                        position.metadata)};
}

CommitEntry written_entry(const client::NamedPartition& partition, TopicId id, std::int64_t end) {
    return {fmt::format("written/{}/{}", partition.topic, partition.partition.value()),
            fmt::format(R"({{"topic_id":"{}","offset":{}}})", id.value().text(), end)};
}

}  // namespace pabal::application
