// The access policy of one shard, and the log and counters of its refusals. Both are bounded, since
// clients decide how often they are refused. Handlers use it through Access.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>

#include "broker/context.h"
#include "broker/log_limit.h"
#include "broker/request.h"
#include "io/task.h"
#include "metadata/access_policy.h"

namespace pabal::broker {

class Authorizer {
public:
    // Returns null if authorizer.class.name is empty. `context` must outlive the authorizer.
    static std::unique_ptr<Authorizer> create(Context* context);
    Authorizer(Context* context, metadata::AccessPolicy policy);

    const metadata::AccessPolicy& policy() const { return policy_; }
    // Waits until this broker has the ACLs of the active controller. Kafka judges forwarded
    // requests only there, so a client can use a new right at once, through any broker.
    io::Task<void> catch_up(const Peer* peer);
    void refused(const RequestContext& request, const metadata::Action& action, std::string rule);

private:
    // The refusals of one principal from one host by one rule. Each series has its own limit in the
    // log, so that a client in a loop does not hide the others.
    struct Series {
        Counter* counter = nullptr;
        LogLimit lines{10, Duration::seconds(60)};
    };
    using SeriesKey = std::array<std::string, 3>;
    Series& series_of(SeriesKey key);

    Context* context_;
    metadata::AccessPolicy policy_;
    std::map<SeriesKey, Series> series_;
};

}  // namespace pabal::broker
