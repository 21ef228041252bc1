#include "controller/tokens.h"

#include <algorithm>

#include "metadata/security_records.h"

namespace pabal::controller {
namespace {

using metadata::ClusterImage;
using security::Principal;

constexpr std::int16_t token_level = 14;  // 3.6-IV2

// Returns the end of a period that begins at `now`, but at most `limit`.
WallTime end_of_period(WallTime now, std::int64_t period_ms, WallTime limit) {
    return {now.milliseconds + std::min(period_ms, limit.milliseconds - now.milliseconds)};
}

}  // namespace

ErrorCode check_token_caller(const Principal& caller, const metadata::BrokerConfig& config) {
    if (caller.is_anonymous() || caller.by_token)
        return ErrorCode::delegation_token_request_not_allowed;
    if (config.text("delegation.token.secret.key").empty())
        return ErrorCode::delegation_token_auth_disabled;
    return ErrorCode::none;
}

Principal token_owner(const wire::CreateDelegationTokenRequest& request, const Principal& caller) {
    if (request.owner_principal_name.value_or("").empty()) return caller;
    return {request.owner_principal_type.value_or("") + ':' + *request.owner_principal_name};
}

wire::CreateDelegationTokenResponse token_response(const Principal& owner, const Principal& caller,
                                                   ErrorCode error) {
    wire::CreateDelegationTokenResponse response;
    response.error_code = error;
    response.principal_type = owner.type();
    response.principal_name = owner.name();
    response.token_requester_principal_type = caller.type();
    response.token_requester_principal_name = caller.name();
    return response;
}

std::vector<metadata::Record> remove_expired_tokens(const ClusterImage& image, WallTime now) {
    std::vector<metadata::Record> records;
    for (const auto& [id, token] : image.delegation_tokens())
        if (token.is_expired(now)) records.emplace_back(wire::RemoveDelegationTokenRecord{id});
    return records;
}

ErrorCode Tokens::check_call(const Principal& caller, const ClusterImage& image) const {
    if (auto error = check_token_caller(caller, config_); error != ErrorCode::none) return error;
    return image.metadata_version() < token_level ? ErrorCode::unsupported_version
                                                  : ErrorCode::none;
}

std::string Tokens::hmac_of(const std::string& id) const {
    return security::token_hmac(config_.text("delegation.token.secret.key"), id);
}

std::int64_t Tokens::period_ms(std::string_view setting, std::int64_t requested_ms) const {
    const std::int64_t longest_ms = config_.integer(setting);
    return requested_ms > 0 ? std::min(requested_ms, longest_ms) : longest_ms;
}

Tokens::TokenOrError Tokens::issue(const wire::CreateDelegationTokenRequest& request,
                                   const Principal& owner, const Principal& caller,
                                   const ClusterImage& image, WallTime now) {
    if (auto error = check_call(caller, image); error != ErrorCode::none) return error;
    // A login with the token yields a principal of the type User.
    if (owner.type() != "User") return ErrorCode::invalid_principal_type;
    metadata::DelegationToken token;
    token.owner = owner.text;
    token.requester = caller.text;
    std::size_t name_bytes = token.owner.size() + token.requester.size();
    for (const auto& renewer : request.renewers) {
        if (renewer.principal_type != "User") return ErrorCode::invalid_principal_type;
        token.renewers.push_back(Principal::user(renewer.principal_name).text);
        name_bytes += token.renewers.back().size();
    }
    // Every user may create tokens, and every node keeps them in memory.
    if (name_bytes > max_text_bytes) return ErrorCode::invalid_request;
    do {
        token.id = Uuid::random(random_).text();
    } while (image.delegation_token(token.id));
    token.issued = now;
    token.latest_expiry = end_of_period(
        now, period_ms("delegation.token.max.lifetime.ms", request.max_lifetime_ms), {INT64_MAX});
    token.expires =
        end_of_period(now, config_.integer("delegation.token.expiry.time.ms"), token.latest_expiry);
    return token;
}

Tokens::TokenOrError Tokens::find(const Bytes& hmac, const Principal& caller,
                                  const ClusterImage& image) {
    if (auto error = check_call(caller, image); error != ErrorCode::none) return error;
    const auto key = [](std::string_view secret) { return digest(security::Hash::sha256, secret); };
    const auto update = [&](const std::string& id, const auto* old, const auto* now) {
        if (!old) ids_[key(hmac_of(id))] = id;
        if (!now) ids_.erase(key(hmac_of(id)));
    };
    image.delegation_tokens().for_each_unshared(indexed_, update);
    indexed_ = image.delegation_tokens();
    const auto found = ids_.find(key(hmac.text()));
    if (found == ids_.end()) return ErrorCode::delegation_token_not_found;
    return *image.delegation_token(found->second);
}

Outcome<wire::CreateDelegationTokenResponse> Tokens::create(
    const wire::CreateDelegationTokenRequest& request, const Principal& caller,
    const ClusterImage& image, WallTime now) {
    const Principal owner = token_owner(request, caller);
    const auto token = issue(request, owner, caller, image, now);
    Outcome<wire::CreateDelegationTokenResponse> outcome;
    auto& response = outcome.response;
    response = token_response(owner, caller, token.ok() ? ErrorCode::none : token.error());
    if (!token.ok()) return outcome;
    response.issue_timestamp_ms = token->issued.milliseconds;
    response.expiry_timestamp_ms = token->expires.milliseconds;
    response.max_timestamp_ms = token->latest_expiry.milliseconds;
    response.token_id = token->id;
    response.hmac = Bytes::copy_of(hmac_of(token->id));
    outcome.records.push_back(metadata::token_record(*token));
    return outcome;
}

Outcome<wire::RenewDelegationTokenResponse> Tokens::renew(
    const wire::RenewDelegationTokenRequest& request, const Principal& caller,
    const ClusterImage& image, WallTime now) {
    Outcome<wire::RenewDelegationTokenResponse> outcome;
    auto token = find(request.hmac, caller, image);
    if (!token.ok()) {
        outcome.response.error_code = token.error();
    } else if (token->is_expired(now)) {
        outcome.response.error_code = ErrorCode::delegation_token_expired;
    } else if (!token->is_renewable_by(caller.text)) {
        outcome.response.error_code = ErrorCode::delegation_token_owner_mismatch;
    } else {
        const auto period = period_ms("delegation.token.expiry.time.ms", request.renew_period_ms);
        token->expires = end_of_period(now, period, token->latest_expiry);
        outcome.response.expiry_timestamp_ms = token->expires.milliseconds;
        outcome.records.push_back(metadata::token_record(*token));
    }
    return outcome;
}

Outcome<wire::ExpireDelegationTokenResponse> Tokens::expire(
    const wire::ExpireDelegationTokenRequest& request, const Principal& caller,
    const ClusterImage& image, WallTime now) {
    Outcome<wire::ExpireDelegationTokenResponse> outcome;
    auto token = find(request.hmac, caller, image);
    if (!token.ok()) {
        outcome.response.error_code = token.error();
    } else if (!token->is_renewable_by(caller.text)) {
        outcome.response.error_code = ErrorCode::delegation_token_owner_mismatch;
    } else if (request.expiry_time_period_ms < 0) {
        outcome.response.expiry_timestamp_ms = now.milliseconds;
        outcome.records.emplace_back(wire::RemoveDelegationTokenRecord{token->id});
    } else if (token->is_expired(now)) {
        outcome.response.error_code = ErrorCode::delegation_token_expired;
    } else {
        token->expires = end_of_period(now, request.expiry_time_period_ms, token->latest_expiry);
        outcome.response.expiry_timestamp_ms = token->expires.milliseconds;
        outcome.records.push_back(metadata::token_record(*token));
    }
    return outcome;
}

}  // namespace pabal::controller
