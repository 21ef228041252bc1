// The security settings of a listener or a client by Kafka's names, with the content of the files
// that they name. If two of them are equal, nothing has to be loaded again.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace pabal::security {

using Texts = std::map<std::string, std::string, std::less<>>;
using ReadFile = std::function<IoResult<std::string>(const std::string& path)>;

constexpr std::size_t max_file_bytes = 16 << 20;

struct Settings {
    Texts values;
    Texts files;  // By the name of the setting.

    bool has(std::string_view name) const { return !text(name).empty(); }
    // Without surrounding spaces.
    std::string text(std::string_view name, std::string_view otherwise = {}) const;
    std::vector<std::string> list(std::string_view name) const;
    std::int64_t integer(std::string_view name, std::int64_t otherwise = 0) const;
    bool boolean(std::string_view name, bool otherwise = false) const;

    bool uses_tls() const;
    bool uses_sasl() const;
    // Reads the files that security.protocol and sasl.mechanism need.
    Status read_files(const ReadFile& read);

    bool operator==(const Settings&) const = default;
};

// Returns the path of a file: URL.
std::optional<std::string> path_in(std::string_view url);

inline Error invalid_setting(std::string message) {
    return {ErrorCode::invalid_config, std::move(message)};
}

}  // namespace pabal::security
