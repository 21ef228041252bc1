#include "security/principal_rules.h"

#include <re2/re2.h>

#include "security/settings.h"
#include "security/text.h"

namespace pabal::security {
namespace {

// Java writes a group as $1, and RE2 as \1.
std::string replacement_for_re2(std::string_view java, int group_count) {
    std::string out;
    for (; !java.empty(); java.remove_prefix(1)) {
        const bool escaped = skip(&java, "\\");
        const bool is_group = !escaped && java[0] == '$' && java.size() > 1 && java[1] >= '0' &&
                              java[1] <= '0' + std::min(group_count, 9);
        out += is_group ? "\\" : java[0] == '\\' ? "\\\\" : java.substr(0, 1);
    }
    return out;
}

}  // namespace

Result<PrincipalRules> PrincipalRules::parse(std::string_view text) {
    const RE2 form(
        R"(\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$))");
    PrincipalRules parsed;
    for (re2::StringPiece rest(text.data(), text.size()); !rest.empty();) {
        const std::string problem =
            "ssl.principal.mapping.rules: rule " + std::to_string(parsed.rules_.size() + 1);
        Rule& rule = parsed.rules_.emplace_back();
        std::string is_default, pattern, replacement;
        if (!RE2::Consume(&rest, form, &is_default, &pattern, &replacement, &rule.letter_case))
            return invalid_setting(problem +
                                   " is malformed; expected DEFAULT or RULE:PATTERN/REPLACEMENT/");
        if (!is_default.empty()) continue;
        rule.pattern = std::make_shared<const RE2>(pattern, RE2::Quiet);
        if (!rule.pattern->ok())
            return invalid_setting(
                problem + " has a pattern that RE2 does not accept: " + rule.pattern->error());
        rule.replacement =
            replacement_for_re2(replacement, rule.pattern->NumberOfCapturingGroups());
    }
    return parsed;
}

std::optional<Principal> PrincipalRules::apply(const std::string& subject) const {
    for (const Rule& rule : rules_) {
        if (!rule.pattern) return Principal::user(subject);
        if (!RE2::FullMatch(subject, *rule.pattern)) continue;
        std::string name = subject;
        RE2::GlobalReplace(&name, *rule.pattern, rule.replacement);
        if (rule.letter_case.empty()) return Principal::user(name);
        return Principal::user(rule.letter_case == "L" ? to_lower(name) : to_upper(name));
    }
    return std::nullopt;
}

}  // namespace pabal::security
