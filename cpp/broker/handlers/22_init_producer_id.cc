// InitProducerId: returns a new producer id to an idempotent producer. A transactional producer
// gets the next epoch of its transactional id, which fences earlier producers with this id
// (KIP-98).
//
// 3     the current id and epoch, to continue after an error (KIP-360)
// 4     PRODUCER_FENCED instead of INVALID_PRODUCER_EPOCH (KIP-588) · 5 (KIP-890)
//
// A transaction that the previous producer left open is aborted first. The response waits up to a
// second for that; Kafka makes the client retry.
#include "broker/access.h"
#include "broker/dispatch.h"
#include "broker/fenced_producer.h"
#include "broker/producer_ids.h"
#include "runtime/coordinators/transaction_coordinator.h"
#include "wire/init_producer_id.h"

namespace pabal::broker {
namespace {

Status check_producer(const Access& access, const std::optional<std::string>& transactional_id) {
    if (transactional_id) return access.check(AclResource::transactional_id, *transactional_id);
    if (access.allows_some(AclOperation::write, AclResource::topic)) return Status();
    return access.check(AclResource::cluster, cluster_resource_name);
}

}  // namespace

io::Task<wire::InitProducerIdResponse> handle_init_producer_id(
    Context* context, RequestContext* request, wire::InitProducerIdRequest message) {
    wire::InitProducerIdResponse response;
    response.producer_epoch = no_producer_epoch;
    const Status allowed = check_producer(Access(context, request), message.transactional_id);
    if (!allowed.ok()) {
        response.error_code = allowed.error().code;
        co_return response;
    }
    bool has_id = message.producer_id != no_producer_id;
    bool has_epoch = message.producer_epoch != no_producer_epoch;
    if (has_id != has_epoch) {
        response.error_code = ErrorCode::invalid_request;
        co_return response;
    }
    if (message.transactional_id) {
        if (message.transactional_id->empty()) {
            response.error_code = ErrorCode::invalid_request;
            co_return response;
        }
        response = co_await context->transactions->init_producer_id(std::move(message));
        response.error_code = fenced_error(*request, response.error_code);
        co_return response;
    }
    Instant deadline = context->clock.now() + Duration::seconds(30);
    Result<ProducerId> id = co_await context->producer_ids->next(deadline);
    if (id.ok()) {
        response.producer_id = *id;
        response.producer_epoch = ProducerEpoch(0);
    } else {
        response.error_code = id.error().code;
    }
    co_return response;
}

}  // namespace pabal::broker
