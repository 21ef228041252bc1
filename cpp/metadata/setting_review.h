// What pabal does with a setting that it did not validate itself: one in a properties file, or one
// that Kafka has stored in the metadata. Servers and `pabal cluster check --replace` share these
// verdicts. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/exported.h"
#include "metadata/cluster_image.h"
#include "metadata/kafka_release.h"

namespace pabal::metadata {

enum class Verdict : std::uint8_t {
    works,
    harmless,  // Ignored, but it only tunes Kafka.
    differs,   // Ignored or replaced, so pabal behaves differently.
    refused,   // The server does not start.
};

struct SettingReview {
    Verdict verdict = Verdict::works;
    std::string text;  // Names the setting and the consequence, if it differs or is refused.
};

PABAL_EXPORTED SettingReview review_file_setting(std::string_view name, std::string_view value,
                                                 const std::optional<KafkaRelease>& imitated = {});
PABAL_EXPORTED SettingReview
review_stored_setting(ResourceType type, std::string_view name, std::string_view value,
                      const std::optional<KafkaRelease>& imitated = {});

// Returns whether ignoring this value of the setting changes nothing.
bool is_harmless(const wire::UnusedConfig& unused, std::string_view value);

// Returns whether the setting names a Java class that decides who a client is or what it may do.
bool names_security_class(std::string_view name);

}  // namespace pabal::metadata
