// The quota controller_mutation_rate: how many partitions a client may create or delete in a second
// (KIP-599). Pure. Usage is not stored, so it begins anew with each controller.
#pragma once

#include <map>
#include <string>

#include "base/result.h"
#include "metadata/broker_config.h"
#include "security/token_bucket.h"

namespace pabal::controller {

// The quota during one request. Unlimited by default.
class MutationQuota {
public:
    // Charges the change of one topic. A change of any size is admitted unless the client is in
    // debt already: THROTTLING_QUOTA_EXCEEDED.
    Status admit(std::size_t partition_count);
    std::int32_t throttle_time_ms() const {
        return static_cast<std::int32_t>(throttle_.to_milliseconds());
    }

private:
    friend class MutationQuotas;

    security::TokenBucket* bucket_ = nullptr;
    double rate_ = 0;
    Duration window_;
    Instant now_;
    bool strict_ = false;
    Duration throttle_;
};

class MutationQuotas {
public:
    explicit MutationQuotas(const metadata::BrokerConfig& config);

    // The result is valid until the next call. `strict` is false for versions of requests that do
    // not know THROTTLING_QUOTA_EXCEEDED; their clients are only told to pause.
    MutationQuota of(std::string_view user, std::string_view client_id, bool strict,
                     const metadata::Quotas& quotas, Instant now);

private:
    Duration window_;
    std::map<std::string, security::TokenBucket> buckets_;
};

}  // namespace pabal::controller
