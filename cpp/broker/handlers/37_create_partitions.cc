// CreatePartitions: adds partitions to topics. Partitions cannot be removed.
#include "broker/access.h"
#include "broker/control_calls.h"
#include "broker/dispatch.h"
#include "wire/create_partitions.h"

namespace pabal::broker {

io::Task<wire::CreatePartitionsResponse> handle_create_partitions(
    Context* context, RequestContext* request, wire::CreatePartitionsRequest message) {
    const Access access(context, request);
    wire::CreatePartitionsResponse response, refused;
    refuse_topics(access, &message.topics, &refused.results);
    if (!message.topics.empty() || refused.results.empty()) {
        const std::int32_t timeout_ms = message.timeout_ms;
        response = co_await ask_controller<wire::CreatePartitionsResponse>(
            context, request, std::move(message), timeout_ms);
    }
    for (auto& topic : refused.results) response.results.push_back(std::move(topic));
    for (const auto& topic : response.results) request->failed(topic.error_code);
    co_return response;
}

}  // namespace pabal::broker
