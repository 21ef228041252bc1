// What ShareFetch and ShareAcknowledge have in common: the session, the way to the share partitions
// on their shards, and the acknowledgements. Lives as long as the request, on the first shard.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/access.h"
#include "broker/current_leader.h"
#include "broker/share_sessions.h"
#include "runtime/partitions/split.h"
#include "runtime/shares/share_partition.h"

namespace pabal::broker {

class ShareRequest {
public:
    // What the request asks of one partition, and gets.
    struct Part {
        TopicPartition id;
        std::vector<share::Acknowledgement> acknowledgements;  // They point into the message.
        Status acknowledged;
        bool is_fetched = false;
        runtime::Supply supply;
    };

    // Both outlive this object.
    ShareRequest(Context* context, RequestContext* request)
        : context_(context), request_(request), access_(context, request) {}

    // Finds the session, or opens one if `may_open`, and takes over the acknowledgements. The
    // message outlives this object.
    template <class Message>
    Status begin(const Message& message, bool may_open) {
        bool acknowledges = false;
        for (const auto& topic : message.topics) {
            for (const auto& partition : topic.partitions) {
                for (const auto& batch : partition.acknowledgement_batches) {
                    acknowledges = true;
                    std::optional<Duration> delay;
                    if (batch.delay_ms >= 0) delay = Duration::milliseconds(batch.delay_ms);
                    part({topic.topic_id, partition.partition_index})
                        .acknowledgements.push_back({batch.first_offset, batch.last_offset,
                                                     batch.acknowledge_types, delay,
                                                     batch.is_unstarted});
                }
            }
        }
        may_renew_ = message.is_renew_ack;
        return find_session(message.group_id, message.member_id, message.share_session_epoch,
                            may_open, acknowledges);
    }
    const ShareSessions::Pointer& session() const { return session_; }
    std::int32_t lock_duration_ms() const;

    Part& part(const TopicPartition& id);
    std::map<TopicPartition, Part>& parts() { return parts_; }
    // Returns why the client may not read the partition, or why there is none.
    Status check_readable(const TopicPartition& id) const;
    // Returns whether the client may have other rights than the session's previous fetch had.
    bool note_rights();

    // Applies the acknowledgements, and ends when they are stored.
    io::Task<void> acknowledge();

    // Calls `use` on the shard of each part's partition, for one part after the other. Where there
    // is no share partition, the supply gets the error.
    using Use = std::function<void(runtime::SharePartition*, runtime::Supply*)>;
    io::Task<void> visit(std::vector<Part*> parts, Use use);

    // Appends the part's entry to a response, with the partition's leader if `error` says that it
    // is another broker.
    template <class Response>
    auto& add_entry(const Part& part, ErrorCode error, Response* response) const {
        auto& topics = response->responses;
        if (topics.empty() || topics.back().topic_id != part.id.topic)
            topics.emplace_back().topic_id = part.id.topic;
        auto& entry = topics.back().partitions.emplace_back();
        entry.partition_index = part.id.partition;
        request_->failed(error);
        if (error != ErrorCode::not_leader_or_follower) return entry;
        const auto image = context_->image();
        const auto topic = image->topic(part.id.topic);
        entry.current_leader = {no_broker, no_leader_epoch};
        add_current_leader(response, &entry, topic ? topic->partition(part.id.partition) : nullptr,
                           *image, request_->peer->listener_name, context_->broker_id);
        return entry;
    }

private:
    using Split = runtime::Split<Part*>;

    Status find_session(const std::optional<std::string>& group,
                        const std::optional<std::string>& member, std::int32_t epoch, bool may_open,
                        bool acknowledges);
    // Returns the error that stands unless the part reaches its partition.
    Error route(Part* part, Split* split) const;
    io::Task<void> acknowledge_on(Context* there, std::span<Split::Part> parts) const;

    Context* context_;
    RequestContext* request_;
    Access access_;
    ShareSessions::Pointer session_;
    std::map<TopicPartition, Part> parts_;
    bool may_renew_ = false;
};

// Writes an error into the two fields for it. Without a message, clients show the code's own.
inline void tell(const Status& status, ErrorCode* code, std::optional<std::string>* message) {
    if (status.ok()) return;
    *code = status.error().code;
    if (!status.error().message.empty()) *message = status.error().message;
}

}  // namespace pabal::broker
