// DescribeDelegationToken: lists delegation tokens with their secrets (KIP-48). A client sees those
// that it owns, requested or may renew, and those that an ACL lets it describe.
//
// 3     the requester of each token (KIP-373)
#include <algorithm>
#include <set>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "controller/tokens.h"
#include "wire/describe_delegation_token.h"

namespace pabal::broker {
namespace {

using metadata::DelegationToken;

bool names_one_of(const DelegationToken& token, const std::set<std::string>& principals) {
    const auto is_listed = [&](const std::string& each) { return principals.contains(each); };
    return is_listed(token.owner) || is_listed(token.requester) ||
           std::any_of(token.renewers.begin(), token.renewers.end(), is_listed);
}

bool may_describe_token(const Access& access, const DelegationToken& token) {
    return access.allows(AclResource::delegation_token, token.id) ||
           access.allows(AclResource::user, token.owner);
}

wire::DescribeDelegationTokenResponse::DescribedDelegationToken describe_token(
    const DelegationToken& token, std::string_view secret_key, int version) {
    wire::DescribeDelegationTokenResponse::DescribedDelegationToken result;
    const security::Principal owner{token.owner}, requester{token.requester};
    result.principal_type = owner.type();
    result.principal_name = owner.name();
    if (version >= 3) {
        result.token_requester_principal_type = requester.type();
        result.token_requester_principal_name = requester.name();
    }
    result.issue_timestamp = token.issued.milliseconds;
    result.expiry_timestamp = token.expires.milliseconds;
    result.max_timestamp = token.latest_expiry.milliseconds;
    result.token_id = token.id;
    result.hmac = Bytes::copy_of(security::token_hmac(secret_key, token.id));
    for (const std::string& text : token.renewers) {
        const security::Principal renewer{text};
        result.renewers.push_back({std::string(renewer.type()), std::string(renewer.name())});
    }
    return result;
}

}  // namespace

io::Task<wire::DescribeDelegationTokenResponse> handle_describe_delegation_token(
    Context* context, RequestContext* request, wire::DescribeDelegationTokenRequest message) {
    wire::DescribeDelegationTokenResponse response;
    response.error_code = controller::check_token_caller(request->peer->principal, context->config);
    if (response.error_code != ErrorCode::none) co_return response;
    std::set<std::string> caller, owners;
    caller.insert(request->peer->principal.text);
    if (message.owners)
        for (const auto& owner : *message.owners)
            owners.insert(owner.principal_type + ':' + owner.principal_name);
    const Access access(context, request);
    const std::string secret_key = context->config.text("delegation.token.secret.key");
    const auto image = context->image();
    for (const auto& [id, token] : image->delegation_tokens()) {
        if (message.owners && !names_one_of(token, owners)) continue;
        if (names_one_of(token, caller) || may_describe_token(access, token))
            response.tokens.push_back(describe_token(token, secret_key, request->version));
    }
    co_return response;
}

}  // namespace pabal::broker
