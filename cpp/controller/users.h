// Sets and removes the SCRAM credentials of users (KIP-554). Only the keys that are derived from a
// salted password are stored.
#pragma once

#include <string_view>

#include "base/exported.h"
#include "controller/outcome.h"
#include "wire/alter_user_scram_credentials.h"

namespace pabal::controller {

// Pure. Returns one result for each user. As in Kafka, a request may change only one credential of
// a user: DUPLICATE_RESOURCE.
Outcome<wire::AlterUserScramCredentialsResponse> alter_users(
    const wire::AlterUserScramCredentialsRequest& request, const metadata::ClusterImage& image);

// For each user whose last credential `records` remove, adds the removal of the delegation tokens
// that the user owns or has requested.
void revoke_tokens(const metadata::ClusterImage& image, std::vector<metadata::Record>& records);

// Parses an argument of --add-scram (KIP-900), such as SCRAM-SHA-256=[name=alice,password=secret].
// Further keys are iterations, salt and saltedpassword. Values may be in double quotes. Takes
// milliseconds to salt the password. Errors never quote the argument.
PABAL_EXPORTED Result<metadata::Record> parse_scram_user(std::string_view argument);

}  // namespace pabal::controller
