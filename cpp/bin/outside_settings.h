// The two ways in which Kafka's installations keep secrets out of server.properties.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "security/settings.h"

namespace pabal::bin {

using ReadProvided = std::function<Result<security::Texts>()>;

// Replaces ${NAME:[PATH:]KEY} for the providers in config.providers (KIP-421), and removes their
// settings. Kafka's providers for files, directories and the environment are supported.
// Returns the function that asks them again for the stores and logins; empty if none has a
// provider.
Result<ReadProvided> resolve_providers(std::map<std::string, std::string>* properties);

// Reads two options in KAFKA_OPTS: -Djava.security.auth.login.config sets pabal.jaas.file, and
// -Djava.security.krb5.conf sets the variable KRB5_CONFIG. Call it before any thread starts.
void apply_java_options(std::map<std::string, std::string>* properties);

}  // namespace pabal::bin
