// The cost of SCRAM's steps. Most hash no password, and take less time than a change of threads.
#pragma once

#include "security/sasl.h"

namespace pabal::security {

// Returns true if `server` is one of SCRAM, and answers `message` without hashing a password.
bool is_quick_scram_step(const SaslServer& server, std::string_view message);

}  // namespace pabal::security
