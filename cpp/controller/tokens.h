// Issues, renews and expires delegation tokens (KIP-48, KIP-373). Pure: the image, the time and the
// random numbers are arguments. The broker has already authorized a token for another owner.
#pragma once

#include <map>
#include <string>

#include "base/prng.h"
#include "controller/outcome.h"
#include "metadata/broker_config.h"
#include "security/principal.h"
#include "wire/create_delegation_token.h"
#include "wire/expire_delegation_token.h"
#include "wire/renew_delegation_token.h"

namespace pabal::controller {

// Returns the error for any request of `caller` about tokens, or none. A client must have logged
// in, and not with a token, which could otherwise outlive its expiry through new tokens.
ErrorCode check_token_caller(const security::Principal& caller,
                             const metadata::BrokerConfig& config);

security::Principal token_owner(const wire::CreateDelegationTokenRequest& request,
                                const security::Principal& caller);
// Returns a response that names owner and requester, but has no token.
wire::CreateDelegationTokenResponse token_response(const security::Principal& owner,
                                                   const security::Principal& caller,
                                                   ErrorCode error);

// Returns the records that remove all expired tokens.
std::vector<metadata::Record> remove_expired_tokens(const metadata::ClusterImage& image,
                                                    WallTime now);

class Tokens {
public:
    // `config` is that of the controller's own node and must outlive this object.
    Tokens(const metadata::BrokerConfig& config, Prng random) : config_(config), random_(random) {}

    Outcome<wire::CreateDelegationTokenResponse> create(
        const wire::CreateDelegationTokenRequest& request, const security::Principal& caller,
        const metadata::ClusterImage& image, WallTime now);
    // Only the owner and the renewers of a token may renew or expire it.
    Outcome<wire::RenewDelegationTokenResponse> renew(
        const wire::RenewDelegationTokenRequest& request, const security::Principal& caller,
        const metadata::ClusterImage& image, WallTime now);
    // A negative period removes the token.
    Outcome<wire::ExpireDelegationTokenResponse> expire(
        const wire::ExpireDelegationTokenRequest& request, const security::Principal& caller,
        const metadata::ClusterImage& image, WallTime now);

private:
    // These responses have no error messages.
    using TokenOrError = Expected<metadata::DelegationToken, ErrorCode>;

    ErrorCode check_call(const security::Principal& caller,
                         const metadata::ClusterImage& image) const;
    TokenOrError issue(const wire::CreateDelegationTokenRequest& request,
                       const security::Principal& owner, const security::Principal& caller,
                       const metadata::ClusterImage& image, WallTime now);
    TokenOrError find(const Bytes& hmac, const security::Principal& caller,
                      const metadata::ClusterImage& image);
    std::string hmac_of(const std::string& id) const;
    // Returns the period in `setting`, unless the requested one is positive and shorter.
    std::int64_t period_ms(std::string_view setting, std::int64_t requested_ms) const;

    const metadata::BrokerConfig& config_;
    Prng random_;
    // The ids of the tokens in `indexed_`, by a digest of their HMAC: the duration of a search for
    // the HMAC itself could reveal it.
    std::map<std::string, std::string> ids_;
    metadata::ClusterImage::TokensById indexed_;
};

}  // namespace pabal::controller
