// DeleteShareGroupOffsets (KIP-932): makes a share group without members forget topics. It then
// starts there again where share.auto.offset.reset says.
#include <set>

#include "broker/access.h"
#include "broker/audit.h"
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/share_groups.h"
#include "wire/delete_share_group_offsets.h"

namespace pabal::broker {

io::Task<wire::DeleteShareGroupOffsetsResponse> handle_delete_share_group_offsets(
    Context* context, RequestContext* request, wire::DeleteShareGroupOffsetsRequest message) {
    using Response = wire::DeleteShareGroupOffsetsResponse;
    const Status valid = check_share_group(*context, message.group_id);
    if (!valid.ok()) co_return refuse<Response>(message, request->version, valid.error());
    const Access access(context, request);
    const auto image = context->image();
    Response response;
    std::optional<std::set<TopicId>> topics(std::in_place);
    for (const auto& named : message.topics) {
        auto& entry = response.responses.emplace_back();
        entry.topic_name = named.topic_name;
        const auto topic = image->topic(named.topic_name);
        if (const Status allowed = access.check(AclResource::topic, named.topic_name);
            !allowed.ok()) {
            set_error(&entry, allowed.error());
        } else if (!topic) {
            set_error(&entry, {ErrorCode::unknown_topic_or_partition,
                               "There is no topic " + named.topic_name + "."});
        } else {
            entry.topic_id = topic->id;
            topics->insert(topic->id);
        }
    }
    auto removed = co_await context->shares->offsets.remove(message.group_id, std::move(topics));
    if (!removed.ok()) co_return refuse<Response>(message, request->version, removed.error());
    const Logger audit = audit_log(*context, *request).with({{"group", message.group_id}});
    for (auto& entry : response.responses) {
        if (entry.error_code == ErrorCode::none && !removed->contains(entry.topic_id)) {
            entry.topic_id = TopicId();
            set_error(&entry, {ErrorCode::unknown_topic_or_partition,
                               "The group has no offsets in " + entry.topic_name + "."});
        }
        request->failed(entry.error_code);
        if (entry.error_code == ErrorCode::none)
            audit.info("deleted offsets", {{"topic", entry.topic_name}});
    }
    co_return response;
}

}  // namespace pabal::broker
