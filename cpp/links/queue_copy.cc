#include "links/queue_copy.h"

#include <algorithm>
#include <functional>
#include <vector>

#include "client/find_coordinator.h"
#include "links/share_calls.h"
#include "wire/alter_share_group_offsets.h"

namespace pabal::links {
namespace {

using share::StateBatch;
using share::StoredState;

constexpr Offset no_end{INT64_MAX};
// Comparing so many batches takes about as long as handing them to another thread.
constexpr std::size_t most_batches_on_shard = 64;

// Returns the batches below `end`. Where batches overlap, the higher delivery count wins, so the
// finished ones get the highest.
std::vector<StateBatch> batches_below(const StoredState& state, Offset end) {
    std::vector<StateBatch> batches;
    for (StateBatch batch : state.batches) {
        batch.last = std::min(batch.last, end - 1);
        if (share::is_finished(batch.state)) batch.delivery_count = INT16_MAX;
        if (batch.first <= batch.last && batch.delivery_count > 0) batches.push_back(batch);
    }
    return batches;
}

// Returns all of `here`, with the progress of `there` below `end`.
StoredState unite(const StoredState& here, const StoredState& there, Offset end) {
    StoredState united{here.state_epoch, no_leader_epoch,
                       std::max(here.start, std::min(there.start, end))};
    std::int64_t finished_count = 0;
    for (const StateBatch& batch :
         share::merge(batches_below(here, no_end), batches_below(there, end), united.start)) {
        const bool is_finished = share::is_finished(batch.state);
        if (is_finished && batch.first == united.start) {
            united.start = batch.last + 1;
            continue;
        }
        united.batches.push_back(batch);
        if (is_finished) finished_count += batch.last - batch.first + 1;
    }
    united.finished_count =
        static_cast<std::int32_t>(std::min<std::int64_t>(finished_count, INT32_MAX));
    return united;
}

// Creates the group and these of its partitions.
io::Task<Status> set_start_offsets(ClusterReader* home,
                                   wire::AlterShareGroupOffsetsRequest request) {
    const Duration timeout = ClusterReader::timeout;
    const std::string group = request.group_id;
    std::string key = group;
    auto coordinator = co_await client::find_coordinator(
        &home->brokers, client::CoordinatorKind::group, std::move(key), timeout);
    if (!coordinator.ok()) co_return coordinator.error();
    auto response = co_await home->brokers.call<wire::AlterShareGroupOffsetsResponse>(
        *coordinator, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none)
        co_return Error{response->error_code, response->error_message.value_or("")};
    for (const auto& topic : response->responses) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != ErrorCode::none)
                co_return refusal(partition.error_code, "READ", group);
        }
    }
    co_return Status();
}

// Returns the one form that all states with the same progress have. The next two functions need it.
StoredState normal_form(const StoredState& state) {
    return unite(state, {}, no_end);
}

bool is_ahead(const StoredState& here, const StoredState& there) {
    const StoredState both = unite(here, there, no_end);
    return both.start > there.start || both.finished_count > there.finished_count;
}

std::optional<StoredState> progress_to_add(const StoredState& here, const StoredState& there,
                                           Offset end) {
    StoredState write = unite(here, there, end);
    // A state can have many thousands of batches, of which few change.
    std::erase_if(write.batches, [&here](const StateBatch& batch) {
        const auto stored =
            std::ranges::lower_bound(here.batches, batch.first, {}, &StateBatch::first);
        return stored != here.batches.end() && *stored == batch;
    });
    if (write.start == here.start && write.batches.empty()) return std::nullopt;
    return write;
}

}  // namespace

io::Task<QueueDifference> compare_queue_states(io::Ports* ports, const StoredState* here,
                                               const StoredState* there, Offset end) {
    QueueDifference difference;
    std::function<void()> work = [&] {
        const StoredState own = normal_form(*here);
        const StoredState theirs = normal_form(*there);
        if (own.start == theirs.start && own.batches == theirs.batches) return;
        difference = {true, is_ahead(own, theirs), progress_to_add(own, theirs, end)};
    };
    if (here->batches.size() + there->batches.size() <= most_batches_on_shard) {
        work();
    } else {
        co_await ports->compute(work);
    }
    co_return difference;
}

// A reset and a write are two steps, between which the finished jobs are forgotten. So only a
// partition that is new to the group is reset.
io::Task<Status> store_queue_states(ClusterReader* home, const SeenCluster* cluster,
                                    std::string group, const SeenQueues* known,
                                    QueueStates states) {
    wire::AlterShareGroupOffsetsRequest reset;
    reset.group_id = group;
    std::vector<share::StateCall> writes;
    for (auto& [name, state] : states) {
        const auto found = known->find(name);
        if (found == known->end() || found->second.state.start == share::no_start_offset) {
            if (reset.topics.empty() || reset.topics.back().topic_name != name.topic)
                reset.topics.push_back({name.topic, {}});
            reset.topics.back().partitions.push_back({name.partition, state.start});
            if (state.batches.empty()) continue;
            state.state_epoch = -1;
        }
        writes.push_back({share::StateCall::Kind::write,
                          {group, {cluster->topics.at(name.topic).id, name.partition}},
                          std::move(state)});
    }
    if (!reset.topics.empty()) {
        const Status started = co_await set_start_offsets(home, std::move(reset));
        if (!started.ok()) co_return started;
    }
    co_await call_share_coordinators(home, &writes);
    for (const share::StateCall& write : writes) {
        if (!write.outcome.ok()) co_return write.outcome;
    }
    co_return Status();
}

}  // namespace pabal::links
