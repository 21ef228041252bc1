// Says on which shard the handler of a request runs, and takes it there.
#pragma once

#include <memory>
#include <string_view>

#include "broker/context.h"
#include "broker/request.h"
#include "wire/api_key.h"

namespace pabal::broker {

enum class HandledOn {
    connection,   // The handler itself calls the shards of the partitions or ids in the request.
    group,        // The shard of the coordinator of the request's group.
    transaction,  // The same for its transactional id; without one, the first shard.
    first_shard,
};

constexpr HandledOn handled_on(wire::ApiKey api) {
    using enum wire::ApiKey;
    switch (api) {
        case produce:
        case fetch:
        case list_offsets:
        case delete_records:
        case offset_for_leader_epoch:
        case describe_producers:
        case write_txn_markers:
        case offset_fetch:
        case describe_groups:
        case consumer_group_describe:
        case streams_group_describe:
        case share_group_describe:
        case describe_share_group_offsets:
        case write_share_group_state:
        case delete_groups:
        case add_partitions_to_txn:
        case describe_transactions: return HandledOn::connection;
        case offset_commit:
        case txn_offset_commit:
        case offset_delete:
        case join_group:
        case sync_group:
        case heartbeat:
        case leave_group:
        case consumer_group_heartbeat:
        case share_group_heartbeat:
        case alter_share_group_offsets:
        case delete_share_group_offsets:
        case streams_group_heartbeat:
        case streams_group_topology_description_update: return HandledOn::group;
        case init_producer_id:
        case add_offsets_to_txn:
        case end_txn: return HandledOn::transaction;
        default: return HandledOn::first_shard;
    }
}

// Return the shard of the id's coordinator; this shard if the broker does not have its partition.
io::ShardId shard_of_group(const Context& context, std::string_view id);
io::ShardId shard_of_transaction(const Context& context, std::optional<std::string_view> id);

template <class Request>
io::ShardId shard_for(const Context& context, const Request& message) {
    constexpr HandledOn place = handled_on(Request::api_key);
    if constexpr (place == HandledOn::group) {
        return shard_of_group(context, message.group_id);
    } else if constexpr (place == HandledOn::transaction) {
        return shard_of_transaction(context, message.transactional_id);
    } else {
        return place == HandledOn::connection ? context.siblings.here() : io::first_shard;
    }
}

// Returns a task that calls a method of the group coordinator on `shard`.
template <class Method, class... Arguments>
auto ask_groups(Context* context, io::ShardId shard, Method method, Arguments... arguments) {
    const auto ask = [method](Context* there, Arguments... passed) {
        return (there->groups.*method)(std::move(passed)...);
    };
    return context->siblings.call(shard, ask, std::move(arguments)...);
}

// The stay of a handler on its shard, which may be the connection's. Created and destroyed on the
// connection's shard. Only requests that are not pipelined leave it, so the handler may use the
// Peer.
class Visit {
public:
    Visit(Context* home, RequestContext* request, io::ShardId shard);
    ~Visit() { request_->release_elsewhere = nullptr; }
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;

    io::Mailbox::Hop begin() const { return home_->siblings.hop_to(shard_); }
    Context* context() const { return home_->siblings[shard_]; }
    io::Mailbox::Hop end();

private:
    Context* home_;
    RequestContext* request_;
    io::ShardId shard_;
    // Used on the visited shard, which a release may reach after the handler has left.
    std::shared_ptr<RequestContext*> present_;
};

}  // namespace pabal::broker
