#include "controller/mutation_quota.h"

namespace pabal::controller {

Status MutationQuota::admit(std::size_t partition_count) {
    if (!bucket_) return {};
    if (strict_) {
        throttle_ = bucket_->take(0, rate_, window_, now_);
        if (throttle_time_ms() > 0)
            return Error{ErrorCode::throttling_quota_exceeded,
                         "The client has exceeded its controller_mutation_rate; retry in " +
                             std::to_string(throttle_time_ms()) + " ms."};
    }
    const Duration debt = bucket_->take(static_cast<double>(partition_count), rate_, window_, now_);
    if (!strict_) throttle_ = debt;
    return {};
}

MutationQuotas::MutationQuotas(const metadata::BrokerConfig& config)
    : window_(Duration::seconds(config.integer("controller.quota.window.num") *
                                config.integer("controller.quota.window.size.seconds"))) {}

MutationQuota MutationQuotas::of(std::string_view user, std::string_view client_id, bool strict,
                                 const metadata::Quotas& quotas, Instant now) {
    std::erase_if(buckets_, [now](const auto& entry) { return entry.second.is_full(now); });
    MutationQuota result;
    if (const auto quota = quotas.of_client(metadata::controller_mutation_rate, user, client_id)) {
        result.bucket_ = &buckets_[quota->bucket];
        result.rate_ = quota->rate;
        result.window_ = window_;
        result.now_ = now;
        result.strict_ = strict;
    }
    return result;
}

}  // namespace pabal::controller
