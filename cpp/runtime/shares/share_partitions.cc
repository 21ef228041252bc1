#include "runtime/shares/share_partitions.h"

#include <algorithm>

#include "metadata/metric_names.h"

namespace pabal::runtime {

SharePartitions::SharePartitions(ShareContext* context, ShareStates* states)
    : context_(context), states_(states), hold_(&context->clock(), [this] {
          return std::ranges::any_of(all_,
                                     [](const auto& each) { return each.second->awaits_worker(); });
      }) {}

Result<std::shared_ptr<SharePartition>> SharePartitions::find_or_create(const std::string& group,
                                                                        Partition* partition) {
    ErrorCode error = partition->check_leads(no_leader_epoch);
    if (context_->background.stopping()) error = ErrorCode::not_leader_or_follower;
    if (error != ErrorCode::none) return Error{error, ""};
    share::Key key{group, partition->id()};
    std::shared_ptr<SharePartition>& known = all_[key];
    if (known && known->is_current()) return known;
    if (known) known->close();
    known = std::make_shared<SharePartition>(context_, states_, &tally_, &slicer_, std::move(key),
                                             partition->shared_from_this());
    schedule_review();
    return known;
}

std::shared_ptr<SharePartition> SharePartitions::find(const std::string& group,
                                                      const TopicPartition& partition) const {
    const auto found = all_.find({group, partition});
    return found != all_.end() && found->second->is_current() ? found->second : nullptr;
}

void SharePartitions::release_all(const std::string& group, share::Holder holder) {
    for (auto at = all_.lower_bound({group, {}}); at != all_.end() && at->first.group == group;
         ++at) {
        if (at->second->is_current()) at->second->release_all(holder);
    }
}

void SharePartitions::apply(const metadata::ClusterDelta& delta) {
    for (const auto& [key, each] : all_) {
        if (!each->is_current()) continue;
        const metadata::ConfigResource group{metadata::ResourceType::group, key.group};
        if (!delta.features.empty() || delta.configs.contains(group)) each->reconfigure();
    }
}

// Nobody tells a leader that a group was deleted or reset, so it looks from time to time.
void SharePartitions::schedule_review() {
    constexpr Duration interval = Duration::seconds(30);
    if (review_timer_ != 0 || all_.empty()) return;
    review_timer_ = context_->clock().at(context_->clock().now() + interval, [this] {
        review_timer_ = 0;
        slicer_.clear();
        std::erase_if(all_, [](const auto& each) {
            if (each.second->review()) return false;
            each.second->close();
            return true;
        });
        schedule_review();
    });
}

void SharePartitions::stop() {
    context_->clock().cancel(review_timer_);
    for (const auto& [key, each] : all_) each->close();
    all_.clear();
}

void SharePartitions::add_metrics(Metrics* sum) const {
    const auto outcome = [sum](std::string_view name, std::uint64_t count) {
        sum->counter("pabal_share_outcomes_total", "How deliveries to share groups ended.",
                     {{"outcome", name}})
            .add(count);
    };
    outcome("accepted", tally_.accepted);
    outcome("released", tally_.released);
    outcome("rejected", tally_.rejected);
    outcome("expired", tally_.expired);
    const auto total = [sum](std::string_view name, std::string_view help, std::uint64_t count) {
        sum->counter(name, help).add(count);
    };
    total("pabal_share_deliveries_total", "Records handed to share groups.", tally_.delivered);
    total("pabal_share_redeliveries_total", "Records handed to share groups again.",
          tally_.redelivered);
    total("pabal_share_exhausted_total", "Records given up after their last try.",
          tally_.exhausted);
    total("pabal_share_deleted_total", "Records deleted before a share group had finished them.",
          tally_.deleted);
    total("pabal_share_dead_letters_total", "Dead letters written.", tally_.dead_letters);
    total("pabal_share_lost_dead_letters_total", "Dead letters lost for lack of a usable topic.",
          tally_.lost_dead_letters);

    const bool shows_names = metadata::metrics_show_names(*context_->config);
    for (const auto& [key, each] : all_) {
        const auto state = each->is_current() ? each->describe() : std::nullopt;
        if (!state) continue;
        std::int64_t held_count = 0;
        std::int64_t retried_count = 0;
        for (const share::StateBatch& batch : state->batches) {
            const bool is_held = batch.state == share::DeliveryState::acquired;
            const bool waits = batch.state == share::DeliveryState::available;
            const std::int64_t size = batch.last - batch.first + 1;
            if (is_held) held_count += size;
            if ((is_held && batch.delivery_count > 1) || (waits && batch.delivery_count > 0))
                retried_count += size;
        }
        const Partition& partition = each->partition();
        const std::string group = shows_names ? key.group : "";
        const std::string topic = shows_names ? partition.topic_name() : "";
        const auto gauge = [&](std::string_view name, std::string_view help, std::int64_t value) {
            sum->gauge(name, help, {{"group", group}, {"topic", topic}}).add(value);
        };
        gauge("pabal_share_in_flight_records", "Records that members hold.", held_count);
        gauge("pabal_share_retried_records", "Unfinished records that have had a failed try.",
              retried_count);
        gauge("pabal_share_lag_records", "Records that the group has not finished.",
              std::max<std::int64_t>(
                  partition.high_watermark() - state->start - state->finished_count, 0));
    }
}

}  // namespace pabal::runtime
