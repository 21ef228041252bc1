// Splits a request by the shards that own its partitions, and runs its parts there at the same
// time. An Item says what is asked of one partition and points to its place in the response, so the
// response needs no joining. While the parts run, their partitions do not move. Lives on the
// request's shard.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "runtime/partitions/partitions.h"

namespace pabal::runtime {

template <class Item>
class Split {
public:
    struct Part {
        Item item;
        TopicPartition id;
        std::shared_ptr<Route> route;
        std::shared_ptr<Partition> partition;  // Set while the work runs.
    };
    // Called on each shard with its parts, in the order in which they were added.
    using Work = std::function<io::Task<void>(io::ShardId, std::span<Part>)>;
    using Visit = std::function<void(Partition&, Item&)>;
    using VisitOn = std::function<void(io::ShardId, Partition&, Item&)>;

    explicit Split(Partitions* here) : here_(here) {}

    // Adds a partition, unless this broker does not have it. Returns the error for that case, which
    // also stands if the partition is deleted before its work runs. `topic` may be null.
    ErrorCode add(const Topic* topic, PartitionIndex index, Item item) {
        if (topic && topic->route(index)) {
            parts_.push_back({std::move(item),
                              {topic->id(), index},
                              topic->routes[static_cast<std::size_t>(index.value())],
                              nullptr});
        } else if (!topic || !topic->image->partition(index)) {
            return ErrorCode::unknown_topic_or_partition;
        }
        return ErrorCode::not_leader_or_follower;
    }
    // Parts may be removed between two runs.
    std::vector<Part>& parts() { return parts_; }

    // Returns the shard that has all parts, if there is one and none of them is about to move.
    std::optional<io::ShardId> only_shard() const {
        if (parts_.empty() || is_moving()) return std::nullopt;
        const io::ShardId shard = parts_.front().route->shard;
        const auto is_there = [shard](const Part& part) { return part.route->shard == shard; };
        return std::ranges::all_of(parts_, is_there) ? std::optional(shard) : std::nullopt;
    }

    // A second run must follow without suspending in between.
    io::Task<void> run(Work work, bool in_turn = false) {
        if (parts_.empty()) co_return;
        while (!began_ && is_moving()) co_await here_->move_ended();
        began_ = true;
        for (const Part& part : parts_) here_->use(part.route.get());
        const io::ShardId first_shard = parts_.front().route->shard;
        const auto by_shard = [](const Part& a, const Part& b) {
            return a.route->shard < b.route->shard;
        };
        if (!std::is_sorted(parts_.begin(), parts_.end(), by_shard))
            std::stable_sort(parts_.begin(), parts_.end(), by_shard);
        const auto& shards = here_->siblings();
        if (parts_.front().route->shard == parts_.back().route->shard) {
            Partitions* owner = shards[first_shard];
            const io::Mailbox::Hop back = shards.back_from(first_shard);
            co_await shards.hop_to(first_shard);
            co_await run_on(owner, parts_, &work);
            co_await back;
        } else {
            std::vector<io::Mailbox::Job> jobs;
            for (auto first = parts_.begin(); first != parts_.end();) {
                const auto last = std::upper_bound(first, parts_.end(), *first, by_shard);
                const io::ShardId shard = first->route->shard;
                jobs.push_back({shard, run_on(shards[shard], {first, last}, &work)});
                first = last;
            }
            io::Task<void> all = in_turn ? one_by_one(std::move(jobs), first_shard)
                                         : shards.run_all(std::move(jobs));
            co_await all;
        }
        for (const Part& part : parts_) here_->end_use(part.route.get());
    }

    // For work that does not suspend.
    io::Task<void> each(Visit visit) {
        return run(visiting(
            [visit](io::ShardId, Partition& partition, Item& item) { visit(partition, item); }));
    }
    // The same on one shard after the other, from that of the first part on, so that the visits
    // may share their data.
    io::Task<void> each_in_turn(VisitOn visit) { return run(visiting(std::move(visit)), true); }

private:
    bool is_moving() const {
        return std::any_of(parts_.begin(), parts_.end(),
                           [](const Part& part) { return part.route->moving; });
    }

    static io::Task<void> run_on(Partitions* owner, std::span<Part> parts, const Work* work) {
        std::size_t found_count = 0;
        for (Part& part : parts) {
            part.partition = owner->find(part.id);
            if (!part.partition) continue;
            Part& place = parts[found_count++];
            if (&place != &part) std::swap(place, part);
        }
        io::Task<void> task = (*work)(owner->siblings().here(), parts.first(found_count));
        co_await task;
        for (Part& part : parts) part.partition = nullptr;
    }

    io::Task<void> one_by_one(std::vector<io::Mailbox::Job> jobs, io::ShardId first) const {
        std::ranges::rotate(jobs, std::ranges::find(jobs, first, &io::Mailbox::Job::shard));
        for (io::Mailbox::Job& job : jobs) {
            std::vector<io::Mailbox::Job> one;
            one.push_back(std::move(job));
            co_await here_->siblings().run_all(std::move(one));
        }
    }

    static Work visiting(VisitOn visit) {
        return [visit = std::move(visit)](io::ShardId shard, std::span<Part> parts) {
            return visit_all(&visit, shard, parts);
        };
    }

    static io::Task<void> visit_all(const VisitOn* visit, io::ShardId shard,
                                    std::span<Part> parts) {
        for (Part& part : parts) (*visit)(shard, *part.partition, part.item);
        co_return;
    }

    Partitions* here_;
    std::vector<Part> parts_;
    bool began_ = false;
};

}  // namespace pabal::runtime
