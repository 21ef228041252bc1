#include "runtime/shares/share_offsets.h"

#include <algorithm>
#include <utility>

#include "runtime/shares/end_offsets.h"

namespace pabal::runtime {
namespace {

using Call = share::StateCall;
using Image = metadata::ClusterImage;
using UseGroup = group::Shard::UseShareGroup;

// How long a change is tried again while a share coordinator moves.
constexpr Duration change_patience = Duration::seconds(5);

std::vector<Call> calls_for(const std::string& group, const group::ShareChores& chores,
                            const Image& image) {
    std::vector<Call> calls;
    for (const TopicId& id : chores.to_delete) {
        const auto topic = image.topic(id);
        for (std::int32_t i = 0; topic && i < std::ssize(topic->partitions); ++i)
            calls.push_back({Call::Kind::remove, {group, {id, PartitionIndex(i)}}});
    }
    group::for_each(chores.to_initialize, [&](const TopicPartition& partition) {
        // The group has missed nothing in a partition that was added to one of its topics.
        const bool is_added = chores.known_topics.contains(partition.topic);
        calls.push_back({Call::Kind::initialize,
                         {group, partition},
                         {.state_epoch = chores.state_epoch,
                          .start = is_added ? Offset(0) : share::no_start_offset}});
    });
    return calls;
}

bool is_done(const Call& call, const Image& image) {
    return call.outcome.ok() || !image.topic(call.key.partition.topic) ||
           call.outcome.error().code == ErrorCode::fenced_state_epoch;
}

}  // namespace

// A change's place among those of its group.
class ShareOffsets::Turn {
public:
    Turn(ShareOffsets* owner, const std::string& group)
        : running_(&owner->context_->background),
          changing_(&owner->changing_),
          place_(changing_->try_emplace(group).first),
          pass_(&place_->second, &owner->context_->clock()) {}
    ~Turn() {
        pass_.leave();
        if (place_->second.is_free()) changing_->erase(place_);
    }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    io::Turnstile::Pass::Awaiter admitted() { return pass_.admitted(); }

private:
    BackgroundWork::Running running_;
    std::map<std::string, io::Turnstile>* changing_;
    std::map<std::string, io::Turnstile>::iterator place_;
    io::Turnstile::Pass pass_;
};

void ShareOffsets::attend_to(const std::string& group) {
    // Otherwise the change under way does them, or the next heartbeat asks again.
    if (!changing_.contains(group) && !context_->background.stopping()) io::detach(attend(group));
}

io::Task<void> ShareOffsets::attend(std::string group) {
    Turn turn(this, group);
    co_await turn.admitted();
    // The group's machine is still at work.
    io::Turn later(context_->clock());
    co_await later;
    const Status done = co_await do_chores(group);
    if (done.ok() || done.error().code == ErrorCode::not_coordinator) co_return;
    context_->log->warning("cannot prepare the state of a share group yet; its members wait",
                           {{"group", group}, {"reason", done.error().message}});
}

io::Task<void> ShareOffsets::carry_out(std::vector<Call>* calls) {
    return states_->carry_out(*calls, context_->clock().now() + change_patience);
}

io::Task<Status> ShareOffsets::do_chores(std::string group) {
    while (true) {
        group::ShareChores chores;
        UseGroup look = [&chores](group::ShareGroup* found, const Image&, auto, auto) {
            chores = found->chores();
            return Status();
        };
        Status status = co_await groups_->use_share_group(group, false, look);
        if (!status.ok() || chores.empty()) co_return status;
        std::vector<Call> calls = calls_for(group, chores, context_->image());
        co_await carry_out(&calls);
        for (const Call& call : calls) {
            if (!is_done(call, context_->image()))
                co_return Error{ErrorCode::coordinator_not_available, call.outcome.error().message};
        }
        status = co_await report(group, std::move(chores));
        if (!status.ok()) co_return status;
    }
}

io::Task<Status> ShareOffsets::report(std::string group, group::ShareChores done) {
    return groups_->use_share_group(
        std::move(group), false,
        [done = std::move(done)](group::ShareGroup* found, const Image& image, group::Moment moment,
                                 group::Effects* effects) {
            found->chores_done(done, image, moment, effects);
            return Status();
        });
}

io::Task<Result<std::vector<Call>>> ShareOffsets::reset(std::string group,
                                                        std::map<TopicPartition, Offset> starts) {
    Turn turn(this, group);
    co_await turn.admitted();
    // An unfinished deletion would undo the reset.
    Status status = co_await do_chores(group);
    if (!status.ok() && status.error().code != ErrorCode::group_id_not_found)
        co_return status.error();

    group::ShareChores done;
    UseGroup begin = [&](group::ShareGroup* found, const Image& image, group::Moment moment,
                         group::Effects* effects) -> Status {
        group::Assignment partitions;
        for (const auto& [partition, start] : starts) group::add(&partitions, partition);
        PABAL_TRY(found->begin_reset(partitions, image, moment, effects));
        done.state_epoch = found->chores().state_epoch;
        return Status();
    };
    status = co_await groups_->use_share_group(group, true, begin);
    if (!status.ok()) co_return status.error();

    std::vector<Call> calls;
    for (const auto& [partition, start] : starts) {
        calls.push_back({Call::Kind::initialize,
                         {group, partition},
                         {.state_epoch = done.state_epoch, .start = start}});
    }
    co_await carry_out(&calls);
    for (const Call& call : calls) {
        if (call.outcome.ok()) group::add(&done.to_initialize, call.key.partition);
    }
    status = co_await report(group, std::move(done));
    if (!status.ok()) co_return status.error();
    co_return calls;
}

io::Task<Result<std::set<TopicId>>> ShareOffsets::remove(std::string group,
                                                         std::optional<std::set<TopicId>> topics) {
    Turn turn(this, group);
    co_await turn.admitted();
    std::set<TopicId> removed;
    UseGroup begin = [&](group::ShareGroup* found, const Image&, group::Moment,
                         group::Effects* effects) -> Status {
        PABAL_TRY(found->begin_deletion(topics, effects));
        removed = found->chores().to_delete;
        return Status();
    };
    Status status = co_await groups_->use_share_group(group, false, begin);
    if (status.ok()) {
        status = co_await do_chores(group);
    }
    if (!status.ok()) co_return status.error();
    co_return removed;
}

io::Task<Result<std::vector<ShareOffsets::Standing>>> ShareOffsets::describe(
    std::string group, std::optional<std::vector<TopicPartition>> partitions) {
    const BackgroundWork::Running running(&context_->background);
    std::vector<TopicPartition> known;
    UseGroup look = [&known](group::ShareGroup* found, const Image& image, auto, auto) {
        group::for_each(found->initialized(), [&](const TopicPartition& partition) {
            if (image.topic(partition.topic)) known.push_back(partition);
        });
        return Status();
    };
    const Status found = co_await groups_->use_share_group(group, false, look);
    if (!found.ok() && found.error().code != ErrorCode::group_id_not_found) co_return found.error();

    std::vector<Standing> standings;
    std::vector<Call> calls;
    std::vector<std::size_t> places;
    for (const TopicPartition& partition : partitions ? *partitions : known) {
        if (std::ranges::binary_search(known, partition)) {
            calls.push_back({Call::Kind::summarize, {group, partition}});
            places.push_back(standings.size());
        }
        standings.push_back({partition});
    }
    // The state is read first, so that the lag is never too low.
    co_await carry_out(&calls);
    std::vector<TopicPartition> started;
    for (const Call& call : calls) {
        if (call.outcome.ok() && call.state.start != share::no_start_offset)
            started.push_back(call.key.partition);
    }
    const EndOffsets ends = co_await end_offsets(context_, std::move(started));
    for (std::size_t i = 0; i < calls.size(); ++i) {
        Standing& standing = standings[places[i]];
        const share::StoredState& state = calls[i].state;
        standing.outcome = calls[i].outcome;
        if (!standing.outcome.ok()) continue;
        standing.start = state.start;
        standing.leader_epoch = state.leader_epoch;
        standing.deletions = state.deletions;
        const auto end = ends.find(standing.partition);
        if (end != ends.end() && state.finished_count >= 0)
            standing.lag =
                std::max<std::int64_t>(end->second - state.start - state.finished_count, 0);
    }
    co_return standings;
}

}  // namespace pabal::runtime
