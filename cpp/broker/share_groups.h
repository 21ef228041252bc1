// What the handlers of share groups (KIP-932) have in common.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "broker/context.h"
#include "broker/routing.h"
#include "metadata/cluster_image.h"
#include "metadata/features.h"
#include "runtime/shares/shares.h"
#include "runtime/shares/state_messages.h"

namespace pabal::broker {

// Older brokers ignore the records of share groups, so a cluster has to enable them.
inline Status check_share_feature(const Context& context) {
    if (context.shares && context.image()->feature(metadata::share_feature) > 0) return Status();
    return Error{
        ErrorCode::unsupported_version,
        "Share groups are disabled in this cluster; raise the feature share.version to 2."};
}

// For requests that name a group.
inline Status check_share_group(const Context& context, const std::string& group) {
    PABAL_TRY(check_share_feature(context));
    if (group.empty()) return Error{ErrorCode::invalid_group_id, "The group id is empty."};
    return Status();
}

// Returns a task that calls a method of ShareOffsets on the shard of the group's coordinator.
template <class Method, class... Arguments>
auto ask_share_offsets(Context* context, Method method, const std::string& group,
                       Arguments... arguments) {
    const auto ask = [method](Context* there, std::string id, Arguments... passed) {
        return (there->shares->offsets.*method)(std::move(id), std::move(passed)...);
    };
    return context->siblings.call(shard_of_group(*context, group), ask, group,
                                  std::move(arguments)...);
}

// Has this broker's share coordinator carry out the calls.
io::Task<void> serve_state_calls(Context* context, RequestContext* request,
                                 std::vector<share::StateCall>* calls);

template <class Response>
io::Task<Response> answer_state_calls(Context* context, RequestContext* request,
                                      std::vector<share::StateCall> calls) {
    co_await serve_state_calls(context, request, &calls);
    co_return runtime::response_to<Response>(calls);
}

}  // namespace pabal::broker
