#include "security/settings.h"

#include <charconv>

#include "security/text.h"

namespace pabal::security {

std::string Settings::text(std::string_view name, std::string_view otherwise) const {
    const auto found = values.find(name);
    return std::string(found == values.end() ? otherwise : trim(found->second));
}

std::vector<std::string> Settings::list(std::string_view name) const {
    const std::string all = text(name);
    std::vector<std::string> elements;
    for (const std::string_view each : split(all, ','))
        if (!trim(each).empty()) elements.emplace_back(trim(each));
    return elements;
}

std::int64_t Settings::integer(std::string_view name, std::int64_t otherwise) const {
    const std::string digits = text(name);
    std::from_chars(digits.data() + digits.starts_with('+'), digits.data() + digits.size(),
                    otherwise);
    return otherwise;
}

bool Settings::boolean(std::string_view name, bool otherwise) const {
    return to_lower(text(name)) == (otherwise ? "false" : "true") ? !otherwise : otherwise;
}

bool Settings::uses_tls() const {
    return to_upper(text("security.protocol")).ends_with("SSL");
}

bool Settings::uses_sasl() const {
    return to_upper(text("security.protocol")).starts_with("SASL");
}

Status Settings::read_files(const ReadFile& read) {
    Texts paths;
    if (uses_tls()) {
        for (const char* name : {"ssl.keystore.location", "ssl.truststore.location"})
            paths[name] = text(name);
    }
    if (uses_sasl()) paths["pabal.jaas.file"] = text("pabal.jaas.file");
    if (uses_sasl() && text("sasl.mechanism") == "OAUTHBEARER") {
        const char* name = "sasl.oauthbearer.jwks.endpoint.url";
        paths[name] = path_in(text(name)).value_or("");
    }
    for (const auto& [name, path] : paths) {
        if (path.empty()) continue;
        auto content = read(path);
        if (!content.ok()) return invalid_setting(name + ": " + content.error().message);
        files[name] = std::move(*content);
    }
    return {};
}

std::optional<std::string> path_in(std::string_view url) {
    if (!skip(&url, "file://") && !skip(&url, "file:")) return std::nullopt;
    std::string path;
    for (; !url.empty(); url.remove_prefix(1)) {
        auto byte = static_cast<unsigned char>(url[0]);
        if (byte == '%' && url.size() > 2 && std::isxdigit(url[1] & 0xff) &&
            std::isxdigit(url[2] & 0xff)) {
            std::from_chars(url.data() + 1, url.data() + 3, byte, 16);
            url.remove_prefix(2);
        }
        path += static_cast<char>(byte);
    }
    return path;
}

}  // namespace pabal::security
