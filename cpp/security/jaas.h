// Java's syntax for logins, in which Kafka's brokers and clients keep user names and passwords:
//
//     org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";
//
// Errors give a position and never quote the text.
#pragma once

#include "security/settings.h"

namespace pabal::security {

// Returns the options in sasl.jaas.config. Without that setting, returns those of the module for
// sasl.mechanism in pabal.jaas.file, from its section LISTENER.KafkaServer or KafkaServer, or
// for a client from KafkaClient.
Result<Settings> jaas_options(const Settings& settings);

}  // namespace pabal::security
