// The identity of a client, as ACLs and quotas name it.
#pragma once

#include <string>
#include <string_view>

namespace pabal::security {

struct Principal {
    static constexpr std::string_view anonymous = "User:ANONYMOUS";

    std::string text{anonymous};  // TYPE:NAME
    bool by_token = false;        // The client logged in with a delegation token.

    static Principal user(std::string_view name) { return {"User:" + std::string(name)}; }
    std::string_view type() const { return std::string_view(text).substr(0, text.find(':')); }
    std::string_view name() const { return std::string_view(text).substr(text.find(':') + 1); }
    bool is_anonymous() const { return text == anonymous; }
    bool operator==(const Principal&) const = default;
};

}  // namespace pabal::security
