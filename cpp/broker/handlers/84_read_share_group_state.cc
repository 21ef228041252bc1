// ReadShareGroupState (KIP-932): a partition's leader loads the stored state of share partitions,
// and fences earlier leaders.
//
// Leader epoch -2 is pabal's own. It is sent to the partition's leader instead of the coordinator,
// and returns the state in its memory, with the records that members hold.
#include <algorithm>

#include "broker/dispatch.h"
#include "broker/share_groups.h"
#include "runtime/partitions/split.h"

namespace pabal::broker {
namespace {

constexpr LeaderEpoch live_state_epoch{-2};

io::Task<wire::ReadShareGroupStateResponse> read_live_state(Context* context,
                                                            std::vector<share::StateCall> calls) {
    using Calls = runtime::Split<share::StateCall*>;
    Calls split(&context->partitions);
    for (share::StateCall& call : calls) {
        const auto& [topic, index] = call.key.partition;
        call.outcome = Error{split.add(context->partitions.topic(topic), index, &call), ""};
    }
    Calls::VisitOn look = [context](io::ShardId shard, runtime::Partition& partition,
                                    share::StateCall*& call) {
        if (!partition.leads()) return;
        const runtime::Shares* shares = context->siblings[shard]->shares;
        const auto found = shares->partitions.find(call->key.group, partition.id());
        call->outcome = Status();
        if (const auto live = found ? found->describe() : std::nullopt) call->state = *live;
    };
    co_await split.each_in_turn(look);
    // Where nothing is in memory, nothing is held, and the stored state says it all.
    const Instant deadline = context->clock.now() + Duration::seconds(1);
    for (share::StateCall& call : calls) {
        if (!call.outcome.ok() || call.state.leader_epoch != live_state_epoch) continue;
        call.state.leader_epoch = no_leader_epoch;
        std::span<share::StateCall> one(&call, 1);
        co_await context->shares->states.carry_out(one, deadline);
    }
    co_return runtime::response_to<wire::ReadShareGroupStateResponse>(calls);
}

}  // namespace

io::Task<wire::ReadShareGroupStateResponse> handle_read_share_group_state(
    Context* context, RequestContext* request, wire::ReadShareGroupStateRequest message) {
    std::vector<share::StateCall> calls = runtime::calls_in(message);
    const auto is_live = [](const auto& call) {
        return call.state.leader_epoch == live_state_epoch;
    };
    if (check_share_feature(*context).ok() && std::ranges::all_of(calls, is_live))
        return read_live_state(context, std::move(calls));
    return answer_state_calls<wire::ReadShareGroupStateResponse>(context, request,
                                                                 std::move(calls));
}

}  // namespace pabal::broker
