#include "broker/routing.h"

#include "runtime/coordinators/group_coordinator.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "runtime/partitions/partitions.h"

namespace pabal::broker {
namespace {

io::ShardId shard_of_id(const Context& context, std::string_view topic_name, std::string_view id) {
    const auto* topic =
        context.siblings.count() > 1 ? context.partitions.topic(topic_name) : nullptr;
    if (!topic) return context.siblings.here();
    const auto count = static_cast<std::int32_t>(topic->image->partitions.size());
    return context.partitions.shard_of(topic, runtime::coordinating_partition(id, count));
}

}  // namespace

io::ShardId shard_of_group(const Context& context, std::string_view id) {
    return shard_of_id(context, runtime::group_topic, id);
}

io::ShardId shard_of_transaction(const Context& context, std::optional<std::string_view> id) {
    return id ? shard_of_id(context, runtime::transaction_topic, *id) : io::first_shard;
}

Visit::Visit(Context* home, RequestContext* request, io::ShardId shard)
    : home_(home), request_(request), shard_(shard) {
    const HandledOn place = handled_on(wire::ApiKey{request->api_key});
    if (place == HandledOn::group || place == HandledOn::transaction)
        request->peer->affinity.used(shard);
    if (shard == home->siblings.here()) return;
    present_ = std::make_shared<RequestContext*>(request);
    request->release_elsewhere = [this, sent = false]() mutable {
        if (std::exchange(sent, true)) return;
        home_->siblings.mailbox()->send(shard_, [present = present_] {
            if (*present) (*present)->release();
        });
    };
}

io::Mailbox::Hop Visit::end() {
    if (present_) *present_ = nullptr;
    return home_->siblings.back_from(shard_);
}

}  // namespace pabal::broker
