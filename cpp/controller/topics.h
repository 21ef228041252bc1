// Creates and deletes topics and adds partitions. Pure: the image and the random numbers are
// arguments. Requests are checked against all earlier changes, committed or not. Each valid
// change is charged to `quota`; as in Kafka, also if the request only validates.
#pragma once

#include "base/prng.h"
#include "controller/mutation_quota.h"
#include "controller/outcome.h"
#include "metadata/broker_config.h"
#include "wire/create_partitions.h"
#include "wire/create_topics.h"
#include "wire/delete_topics.h"

namespace pabal::controller {

class Topics {
public:
    // `config` is that of the controller's own node and must outlive this object. With
    // `ignores_case`, names that differ only in case collide.
    Topics(const metadata::BrokerConfig& config, Prng random, bool ignores_case = false)
        : config_(config), random_(random), ignores_case_(ignores_case) {}

    // Creates topics, each of which succeeds or fails on its own. A request that needs more than
    // max_records_per_request records fails as a whole with POLICY_VIOLATION.
    Outcome<wire::CreateTopicsResponse> create(const wire::CreateTopicsRequest& request,
                                               const metadata::ClusterImage& image,
                                               MutationQuota quota = {});
    // Deletes topics by name or id (KIP-516). If deletion is disabled, versions below 3 return
    // INVALID_REQUEST.
    Outcome<wire::DeleteTopicsResponse> remove(const wire::DeleteTopicsRequest& request,
                                               int version, const metadata::ClusterImage& image,
                                               MutationQuota quota = {}) const;
    // Adds partitions. Their number cannot decrease: INVALID_PARTITIONS.
    Outcome<wire::CreatePartitionsResponse> add_partitions(
        const wire::CreatePartitionsRequest& request, const metadata::ClusterImage& image,
        MutationQuota quota = {});

private:
    struct Planned;
    Result<Planned> plan(const wire::CreateTopicsRequest::CreatableTopic& topic,
                         const metadata::ClusterImage& image);
    Result<std::vector<metadata::Record>> plan_partitions(
        const wire::CreatePartitionsRequest::CreatePartitionsTopic& topic,
        const metadata::ClusterImage& image);

    const metadata::BrokerConfig& config_;
    Prng random_;
    bool ignores_case_;
};

}  // namespace pabal::controller
