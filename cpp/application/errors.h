// Tells the errors that end an application from those after which it tries again.
#pragma once

#include <string>
#include <utility>

#include "base/result.h"

namespace pabal::application {

// A cause that has no code in Kafka. No broker sends this value, and only its message is reported.
inline constexpr auto application_failed = static_cast<ErrorCode>(-2);

// Returns an error that ends the application.
inline Error fatal(std::string message) {
    return {application_failed, std::move(message)};
}

// Returns true if the error would come again until somebody changes the program or the cluster.
inline bool is_fatal(ErrorCode code) {
    if (code == application_failed) return true;
    switch (code) {
        case ErrorCode::cluster_authorization_failed:
        case ErrorCode::group_authorization_failed:
        case ErrorCode::group_max_size_reached:
        case ErrorCode::illegal_sasl_state:
        case ErrorCode::inconsistent_group_protocol:
        case ErrorCode::invalid_commit_offset_size:
        case ErrorCode::invalid_config:
        case ErrorCode::invalid_group_id:
        case ErrorCode::invalid_record:
        case ErrorCode::invalid_session_timeout:
        case ErrorCode::invalid_timestamp:
        case ErrorCode::invalid_topic_exception:
        case ErrorCode::invalid_transaction_timeout:
        case ErrorCode::message_too_large:
        case ErrorCode::offset_metadata_too_large:
        case ErrorCode::policy_violation:
        case ErrorCode::record_list_too_large:
        case ErrorCode::sasl_authentication_failed:
        case ErrorCode::topic_authorization_failed:
        case ErrorCode::transactional_id_authorization_failed:
        case ErrorCode::unsupported_compression_type:
        case ErrorCode::unsupported_for_message_format:
        case ErrorCode::unsupported_sasl_mechanism:
        case ErrorCode::unsupported_version: return true;
        default: return false;
    }
}

}  // namespace pabal::application
