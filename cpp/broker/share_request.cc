#include "broker/share_request.h"

#include "broker/share_groups.h"

namespace pabal::broker {
namespace {

// Long enough for the share coordinator to move, and shorter than the clients' request timeouts.
constexpr Duration acknowledgement_patience = Duration::seconds(15);

}  // namespace

Status ShareRequest::find_session(const std::optional<std::string>& group,
                                  const std::optional<std::string>& member, std::int32_t epoch,
                                  bool may_open, bool acknowledges) {
    const auto invalid = [](const char* why) { return Error{ErrorCode::invalid_request, why}; };
    PABAL_TRY(check_share_feature(*context_));
    if (!group || group->empty()) return invalid("The group id is missing.");
    PABAL_TRY(group::check_share_member_id(member.value_or("")));
    ShareSessions* sessions = context_->share_sessions;
    if (epoch != opening_share_epoch) {
        PABAL_TRY_ASSIGN(session_, sessions->resume(*group, *member, epoch));
        return Status();
    }
    if (!may_open) return Error{ErrorCode::invalid_share_session_epoch, ""};
    if (acknowledges) return invalid("A request that opens a session cannot acknowledge records.");
    PABAL_TRY_ASSIGN(session_, sessions->open(*group, *member, &request_->peer->share_connection));
    return Status();
}

std::int32_t ShareRequest::lock_duration_ms() const {
    const auto image = context_->image();
    if (session_->configured_at != image->offset()) {
        session_->configured_at = image->offset();
        session_->lock_duration =
            share::Rules::of({context_->config, *image}, session_->group).lock_duration;
    }
    return static_cast<std::int32_t>(session_->lock_duration.to_milliseconds());
}

ShareRequest::Part& ShareRequest::part(const TopicPartition& id) {
    Part& found = parts_[id];
    found.id = id;
    return found;
}

Status ShareRequest::check_readable(const TopicPartition& id) const {
    const auto topic = context_->image()->topic(id.topic);
    if (!topic) {
        // It was deleted during the session.
        const auto known = session_->partitions.find(id);
        const bool existed = known != session_->partitions.end() && known->second.has_existed;
        return Error{existed ? ErrorCode::unknown_topic_or_partition : ErrorCode::unknown_topic_id,
                     ""};
    }
    if (access_.is_restricted()) PABAL_TRY(access_.check_topic_id(id.topic, topic->name));
    if (!topic->partition(id.partition)) return Error{ErrorCode::unknown_topic_or_partition, ""};
    return Status();
}

bool ShareRequest::note_rights() {
    if (!access_.is_restricted()) return false;
    if (request_->peer->share_connection != session_->connection) return true;
    const metadata::Acls& acls = access_.image().acls();
    return !acls.is_copy_of(std::exchange(session_->judged_by, acls));
}

Error ShareRequest::route(Part* part, Split* split) const {
    // The metadata has the partition, so if this broker lacks it, others hold it.
    split->add(context_->partitions.topic(part->id.topic), part->id.partition, part);
    return {ErrorCode::not_leader_or_follower, ""};
}

io::Task<void> ShareRequest::acknowledge() {
    Split split(&context_->partitions);
    for (auto& [id, part] : parts_) {
        if (part.acknowledgements.empty()) continue;
        part.acknowledged = check_readable(id);
        if (part.acknowledged.ok())
            part.acknowledged = share::check_acknowledgements(part.acknowledgements, may_renew_);
        if (part.acknowledged.ok()) part.acknowledged = route(&part, &split);
    }
    Split::Work work = [this](io::ShardId shard, auto parts) {
        return acknowledge_on(context_->siblings[shard], parts);
    };
    co_await split.run(work);
}

io::Task<void> ShareRequest::acknowledge_on(Context* there, std::span<Split::Part> parts) const {
    struct Applied {
        Part* part;
        std::shared_ptr<runtime::SharePartition> partition;
        runtime::SharePartition::Receipt receipt;
    };
    std::vector<Applied> all;
    for (Split::Part& each : parts) {
        Part* part = each.item;
        const auto partition = there->shares->partitions.find(session_->group, part->id);
        if (!partition) {
            if (each.partition->leads() && !each.partition->is_superseded()) {
                part->acknowledged = Error{ErrorCode::unknown_topic_or_partition,
                                           "No member has fetched the partition from this leader."};
            }
            continue;
        }
        const auto receipt = partition->acknowledge(session_->holder, part->acknowledgements);
        if (receipt.ok()) {
            all.push_back({part, partition, *receipt});
        } else {
            part->acknowledged = receipt.error();
        }
    }
    const Instant deadline = there->clock.now() + acknowledgement_patience;
    for (Applied& applied : all) {
        Status stored = co_await applied.partition->stored(applied.receipt, deadline);
        applied.part->acknowledged = std::move(stored);
    }
}

io::Task<void> ShareRequest::visit(std::vector<Part*> parts, Use use) {
    Split split(&context_->partitions);
    for (Part* part : parts) part->supply.outcome = route(part, &split);
    Split::VisitOn on_shard = [&](io::ShardId shard, runtime::Partition& partition, Part*& part) {
        runtime::Shares* shares = context_->siblings[shard]->shares;
        const auto found = shares->partitions.find_or_create(session_->group, &partition);
        part->supply.outcome = found.ok() ? Status() : Status(found.error());
        if (found.ok()) use(found->get(), &part->supply);
    };
    co_await split.each_in_turn(on_shard);
}

}  // namespace pabal::broker
