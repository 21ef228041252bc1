// The errors of requests that a broker's authorizer refused. Most responses carry only the code,
// so the client names the operation and the resource.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error_code.h"
#include "base/result.h"

namespace pabal::client {

// Returns nothing if `code` is another kind of error. The code gives the type of the resource.
inline std::optional<Error> not_authorized(ErrorCode code, std::string_view operation,
                                           const std::string& name) {
    const auto on = [&](const std::string& resource) {
        return Error{code, "not authorized for " + std::string(operation) + " on " + resource};
    };
    switch (code) {
        case ErrorCode::topic_authorization_failed: return on("topic " + name);
        case ErrorCode::group_authorization_failed: return on("group " + name);
        case ErrorCode::cluster_authorization_failed: return on("the cluster");
        case ErrorCode::transactional_id_authorization_failed:
            return on("transactional id " + name);
        default: return std::nullopt;
    }
}

// Returns that message, or the usual one of another code.
inline std::string refusal_text(ErrorCode code, std::string_view operation,
                                const std::string& name) {
    const auto refused = not_authorized(code, operation, name);
    return refused ? refused->message : std::string(error_message(code));
}

}  // namespace pabal::client
