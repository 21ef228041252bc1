// Credentials and certificates, for callers that are not on a shard. Both functions block.
#pragma once

#include "base/exported.h"
#include "rpc/credentials.h"
#include "security/certificate.h"

namespace pabal::embedded {

// Reads the files that a client's settings name, and checks them.
PABAL_EXPORTED Result<std::shared_ptr<rpc::Credentials>> load_credentials(security::Texts settings);

PABAL_EXPORTED Result<std::pair<std::string, std::string>> new_certificate(
    const security::CertificateRequest& request);

// Returns the content of a file of settings or keys.
PABAL_EXPORTED IoResult<std::string> read_small_file(const std::string& path);

}  // namespace pabal::embedded
