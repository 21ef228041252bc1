// The SASL mechanisms and the types of key stores that pabal supports, as Kafka's settings name
// them. `pabal cluster check --replace` compares a Kafka's settings with these lists.
#pragma once

#include <array>
#include <string_view>

namespace pabal::security {

inline constexpr auto sasl_mechanisms = std::to_array<std::string_view>(
    {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"});
inline constexpr auto key_store_types = std::to_array<std::string_view>({"JKS", "PKCS12", "PEM"});

}  // namespace pabal::security
