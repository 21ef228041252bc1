// AddPartitionsToTxn: adds partitions to a transaction (KIP-98).
//
// 0-3   one transaction, sent by its client · 2 PRODUCER_FENCED (KIP-588)
// 4     several transactions, sent by brokers, which may also only verify partitions (KIP-890)
// 5     TRANSACTION_ABORTABLE
//
// The response waits up to a second while the producer's previous transaction is still ending.
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/fenced_producer.h"
#include "broker/routing.h"
#include "metadata/cluster_image.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/add_partitions_to_txn.h"

namespace pabal::broker {
namespace {

using Errors = runtime::TransactionCoordinator::PartitionErrors;
using TopicResults = std::vector<wire::AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult>;

constexpr int first_version_of_brokers = 4;
// The transaction versions (KIP-890). Only clients of the old version add partitions themselves.
constexpr std::int16_t version_of_clients = 0;
constexpr std::int16_t version_of_brokers = 2;

transaction::Partitions partitions_of(
    const wire::AddPartitionsToTxnRequest::AddPartitionsToTxnTransaction& requested) {
    transaction::Partitions partitions;
    for (const auto& topic : requested.topics)
        partitions[topic.name].insert(topic.partitions.begin(), topic.partitions.end());
    return partitions;
}

// Returns an error for every partition if one of them is refused, because then none is added.
// `client` is null for a request of a broker, which has checked the rights of its client.
std::optional<Errors> refused_partitions(const std::string& id,
                                         const transaction::Partitions& partitions,
                                         const Access* client,
                                         const metadata::ClusterImage& image) {
    const Status id_allowed = client ? client->check(AclResource::transactional_id, id) : Status();
    Errors errors;
    bool any = false;
    for (const auto& [name, indexes] : partitions) {
        const Status allowed =
            client && id_allowed.ok() ? client->check(AclResource::topic, name) : id_allowed;
        const ErrorCode error =
            allowed.ok() ? ErrorCode::unknown_topic_or_partition : allowed.error().code;
        const auto topic = allowed.ok() ? image.topic(name) : nullptr;
        for (const PartitionIndex index : indexes) {
            const bool exists = topic && topic->partition(index);
            any = any || !exists;
            errors[{name, index}] = exists ? ErrorCode::operation_not_attempted : error;
        }
        // Even a topic without partitions would become part of the transaction.
        any = any || !allowed.ok();
    }
    if (!any && id_allowed.ok()) return std::nullopt;
    return errors;
}

TopicResults results(const Errors& errors) {
    TopicResults topics;
    for (const auto& [partition, error] : errors) {
        if (topics.empty() || topics.back().name != partition.first)
            topics.emplace_back().name = partition.first;
        topics.back().results_by_partition.push_back({partition.second, error});
    }
    return topics;
}

}  // namespace

io::Task<wire::AddPartitionsToTxnResponse> handle_add_partitions_to_txn(
    Context* context, RequestContext* request, wire::AddPartitionsToTxnRequest message) {
    const Access access(context, request);
    wire::AddPartitionsToTxnResponse response;
    const bool from_client = request->version < first_version_of_brokers;
    if (from_client) {
        auto& only = message.transactions.emplace_back();
        only.transactional_id = std::move(message.v3_and_below_transactional_id);
        only.producer_id = message.v3_and_below_producer_id;
        only.producer_epoch = message.v3_and_below_producer_epoch;
        only.topics = std::move(message.v3_and_below_topics);
    } else if (!access.check(AclResource::cluster, cluster_resource_name).ok()) {
        response.error_code = ErrorCode::cluster_authorization_failed;
        co_return response;
    }
    for (const auto& requested : message.transactions) {
        transaction::Partitions partitions = partitions_of(requested);
        const auto image = context->image();
        const auto refused = refused_partitions(requested.transactional_id, partitions,
                                                from_client ? &access : nullptr, *image);
        Errors errors = refused.value_or(Errors());
        if (!refused) {
            transaction::Producer producer{requested.transactional_id, requested.producer_id,
                                           requested.producer_epoch};
            const std::int16_t version = from_client ? version_of_clients : version_of_brokers;
            const io::ShardId shard = shard_of_transaction(*context, requested.transactional_id);
            errors = co_await context->transactions->siblings.call(
                shard, &runtime::TransactionCoordinator::add_partitions, std::move(producer),
                std::move(partitions), requested.verify_only, version);
        }
        for (auto& [partition, error] : errors) {
            error = fenced_error(*request, error);
            request->failed(error);
        }
        if (from_client) {
            response.results_by_topic_v3_and_below = results(errors);
        } else {
            auto& result = response.results_by_transaction.emplace_back();
            result.transactional_id = requested.transactional_id;
            result.topic_results = results(errors);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
