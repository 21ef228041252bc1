// ssl.principal.mapping.rules (KIP-371): turns the subject of a certificate into a user name. The
// first rule that matches the whole subject counts. Immutable.
#pragma once

#include <memory>
#include <vector>

#include "base/result.h"
#include "security/principal.h"

namespace re2 {
class RE2;
}

namespace pabal::security {

class PrincipalRules {
public:
    // Parses a list of DEFAULT and RULE:PATTERN/REPLACEMENT/, which may end in L or U.
    static Result<PrincipalRules> parse(std::string_view text);
    // Returns nothing if no rule matches.
    std::optional<Principal> apply(const std::string& subject) const;

private:
    struct Rule {
        std::shared_ptr<const re2::RE2> pattern;  // Null for DEFAULT.
        std::string replacement;                  // In RE2's syntax.
        std::string letter_case;
    };
    std::vector<Rule> rules_;
};

}  // namespace pabal::security
