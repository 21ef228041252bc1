#include "runtime/shares/share_states.h"

#include <algorithm>
#include <map>
#include <utility>

#include "io/gate.h"
#include "runtime/shares/state_messages.h"

namespace pabal::runtime {

using share::StateCall;

bool is_retriable(const StateCall& call) {
    if (call.outcome.ok()) return false;
    switch (call.outcome.error().code) {
        case ErrorCode::not_coordinator:
        case ErrorCode::coordinator_not_available:
        case ErrorCode::coordinator_load_in_progress:
        // The coordinator may not have heard of a new topic yet.
        case ErrorCode::unknown_topic_or_partition: return true;
        default: return false;
    }
}

ShareStates::ShareStates(ShareContext* context, ShareCoordinator* coordinator)
    : context_(context),
      coordinator_(coordinator),
      timeout_(
          Duration::milliseconds(context->config->integer("share.coordinator.write.timeout.ms")) +
          Duration::seconds(2)),
      queues_(&context->clock(), [this](BrokerId broker, std::vector<Queued> batch) {
          return send(broker, std::move(batch));
      }) {}

io::Task<void> ShareStates::carry_out(std::span<StateCall> calls, Instant deadline) {
    constexpr Duration longest_pause = Duration::milliseconds(50);
    Calls open;
    for (StateCall& call : calls) open.push_back(&call);
    Duration pause = Duration::milliseconds(1);
    while (!open.empty()) {
        co_await attempt(open);
        std::erase_if(open, [this](const StateCall* call) {
            return !is_retriable(*call) || !context_->image().topic(call->key.partition.topic);
        });
        if (open.empty() || context_->clock().now() >= deadline) break;
        const bool slept = co_await context_->background.sleep(pause);
        if (!slept) break;
        pause = std::min(pause + pause, longest_pause);
    }
}

io::Task<void> ShareStates::attempt(Calls calls) {
    Error unavailable{ErrorCode::coordinator_not_available,
                      std::string(share_topic) + " has no leader for this share partition."};
    if (!context_->image().topic(share_topic) && !context_->background.stopping()) {
        ShareContext::NewTopic topic;
        topic.name = share_topic;
        io::Task<Status> creation = context_->create_topic(std::move(topic));
        const Status created = co_await creation;
        if (!created.ok()) unavailable.message = created.error().message;
    }
    const metadata::ClusterImage& image = context_->image();
    Attempt remote(context_->clock());
    Calls local;
    for (StateCall* call : calls) {
        call->outcome = unavailable;
        const auto index = share_state_partition(call->key, image);
        const BrokerId leader =
            index ? image.topic(share_topic)->partition(*index)->leader : no_broker;
        if (leader == no_broker || context_->background.stopping()) continue;
        if (leader == context_->config->node_id()) {
            local.push_back(call);
        } else {
            ++remote.open_count;
            queues_.push(leader, {call, &remote});
        }
    }
    co_await coordinator_->serve(std::move(local));
    // Each request has a timeout.
    if (remote.open_count > 0) co_await remote.answered.opened(Instant::never());
}

io::Task<void> ShareStates::send(BrokerId broker, std::vector<Queued> batch) {
    // A request is about one group.
    std::map<std::pair<StateCall::Kind, std::string>, std::vector<Queued>> requests;
    for (const Queued& each : batch)
        requests[{each.call->kind, each.call->key.group}].push_back(each);
    Result<io::Address> address = address_of(broker, context_->image(), *context_->config);
    for (const auto& request : requests) {
        if (address.ok()) {
            Calls calls;
            for (const Queued& each : request.second) calls.push_back(each.call);
            io::Task<Status> asking = ask(broker, *address, std::move(calls));
            const Status asked = co_await asking;
            if (!asked.ok()) address = asked.error();
        }
        for (const Queued& each : request.second) {
            if (!address.ok())
                each.call->outcome =
                    Error{ErrorCode::coordinator_not_available, address.error().message};
            if (--each.attempt->open_count == 0) each.attempt->answered.open();
        }
    }
}

io::Task<Status> ShareStates::ask(BrokerId broker, io::Address address, Calls calls) {
    using namespace wire;
    switch (calls.front()->kind) {
        case StateCall::Kind::initialize:
            return ask_with<InitializeShareGroupStateRequest, InitializeShareGroupStateResponse>(
                broker, std::move(address), std::move(calls));
        case StateCall::Kind::read:
            return ask_with<ReadShareGroupStateRequest, ReadShareGroupStateResponse>(
                broker, std::move(address), std::move(calls));
        case StateCall::Kind::write:
            return ask_with<WriteShareGroupStateRequest, WriteShareGroupStateResponse>(
                broker, std::move(address), std::move(calls));
        case StateCall::Kind::remove:
            return ask_with<DeleteShareGroupStateRequest, DeleteShareGroupStateResponse>(
                broker, std::move(address), std::move(calls));
        case StateCall::Kind::summarize: break;
    }
    return ask_with<ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse>(
        broker, std::move(address), std::move(calls));
}

template <class Request, class Response>
io::Task<Status> ShareStates::ask_with(BrokerId broker, io::Address address, Calls calls) {
    Request request = request_for<Request>(calls);
    const Instant deadline = context_->clock().now() + timeout_;
    auto response = co_await context_->peers->call<Response>(
        std::move(address), Purpose::share_state, std::move(request), deadline, broker);
    if (!response.ok()) co_return response.error();
    take_response(*response, calls);
    co_return Status();
}

}  // namespace pabal::runtime
