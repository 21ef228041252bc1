#include "controller/users.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include "base/base64.h"
#include "metadata/security_records.h"
#include "security/principal.h"

namespace pabal::controller {
namespace {

using metadata::ClusterImage;
using metadata::Record;
using security::ScramCredential;
using security::ScramMechanism;

constexpr std::int16_t scram_level = 11;  // 3.5-IV2
constexpr std::size_t salt_bytes = 24;

Status check_user(const std::string& name, ScramMechanism mechanism) {
    if (name.empty() || name.size() > max_text_bytes)
        return Error{ErrorCode::unacceptable_credential, "The user name is empty or too long."};
    if (mechanism != ScramMechanism::sha256 && mechanism != ScramMechanism::sha512)
        return Error{ErrorCode::unsupported_sasl_mechanism,
                     "The mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512."};
    return {};
}

Status check_iterations(int count) {
    if (count >= security::min_scram_iterations && count <= security::max_scram_iterations)
        return {};
    return Error{ErrorCode::unacceptable_credential,
                 "The number of iterations must be " +
                     std::to_string(security::min_scram_iterations) + " to " +
                     std::to_string(security::max_scram_iterations) + "; it is " +
                     std::to_string(count) + "."};
}

Result<Record> plan_credential(
    const wire::AlterUserScramCredentialsRequest::ScramCredentialUpsertion& change,
    const ClusterImage& image) {
    const ScramMechanism mechanism{change.mechanism};
    PABAL_TRY(require_metadata_version(image, scram_level, "SCRAM users"));
    PABAL_TRY(check_user(change.name, mechanism));
    PABAL_TRY(check_iterations(change.iterations));
    // Anybody could log in with the keys of an empty salted password.
    if (change.salted_password.empty())
        return Error{ErrorCode::unacceptable_credential, "The salted password is empty."};
    return metadata::credential_record(
        change.name, mechanism,
        ScramCredential::of(mechanism, change.salted_password.text(),
                            std::string(change.salt.text()), change.iterations));
}

Result<Record> plan_credential(
    const wire::AlterUserScramCredentialsRequest::ScramCredentialDeletion& change,
    const ClusterImage& image) {
    const ScramMechanism mechanism{change.mechanism};
    PABAL_TRY(require_metadata_version(image, scram_level, "SCRAM users"));
    PABAL_TRY(check_user(change.name, mechanism));
    if (!image.scram_credential(change.name, mechanism))
        return Error{ErrorCode::resource_not_found, "User '" + change.name + "' has no " +
                                                        std::string(name_of(mechanism)) +
                                                        " credential."};
    return Record(wire::RemoveUserScramCredentialRecord{change.name, change.mechanism});
}

using ScramOptions = std::map<std::string_view, std::string_view>;

Error invalid_scram_user(const std::string& problem) {
    return {ErrorCode::invalid_config,
            problem + ": expected the form SCRAM-SHA-256=[name=alice,password=secret]"};
}

// Parses KEY=VALUE pairs that are separated by commas.
Result<ScramOptions> parse_scram_options(std::string_view text) {
    constexpr std::string_view keys[] = {"name", "password", "iterations", "salt",
                                         "saltedpassword"};
    ScramOptions options;
    while (!text.empty()) {
        while (text.starts_with(' ')) text.remove_prefix(1);
        const std::string_view key = text.substr(0, text.find('='));
        if (key == text || std::find(std::begin(keys), std::end(keys), key) == std::end(keys))
            return invalid_scram_user(
                "option " + std::to_string(options.size() + 1) +
                " does not set name, password, iterations, salt or saltedpassword");
        text.remove_prefix(key.size() + 1);
        const std::size_t quote = text.starts_with('"') ? text.find('"', 1) : text.npos;
        std::string_view value = text.substr(0, text.find(',', quote == text.npos ? 0 : quote));
        text.remove_prefix(std::min(text.size(), value.size() + 1));
        if (quote != text.npos && value.ends_with('"')) value = value.substr(1, value.size() - 2);
        if (value.empty()) return invalid_scram_user(std::string(key) + " is empty");
        if (!options.emplace(key, value).second)
            return invalid_scram_user(std::string(key) + " is set twice");
    }
    return options;
}

Result<ScramCredential> credential_from(ScramMechanism mechanism, const ScramOptions& options) {
    int iterations = security::min_scram_iterations;
    if (options.contains("iterations")) {
        const std::string_view text = options.at("iterations");
        const char* end = text.data() + text.size();
        const auto [rest, error] = std::from_chars(text.data(), end, iterations);
        if (error != std::errc() || rest != end)
            return invalid_scram_user("iterations is not a number");
        PABAL_TRY(check_iterations(iterations));
    }
    const std::string salt = options.contains("salt") ? from_base64(options.at("salt")).value_or("")
                                                      : security::secret_random(salt_bytes);
    if (salt.empty()) return invalid_scram_user("salt is not base64");
    std::string salted;
    if (options.contains("password"))
        salted = security::pbkdf2(hash_of(mechanism), options.at("password"), salt, iterations);
    else if (options.contains("saltedpassword") && options.contains("salt"))
        salted = from_base64(options.at("saltedpassword")).value_or("");
    else
        return invalid_scram_user("password is missing, or saltedpassword with its salt");
    if (salted.empty()) return invalid_scram_user("saltedpassword is not base64");
    return ScramCredential::of(mechanism, salted, salt, iterations);
}

}  // namespace

Outcome<wire::AlterUserScramCredentialsResponse> alter_users(
    const wire::AlterUserScramCredentialsRequest& request, const ClusterImage& image) {
    const bool too_many =
        request.deletions.size() + request.upsertions.size() > max_records_per_request;
    std::map<std::string, Result<Record>> by_user;
    const auto add = [&](const auto& change) {
        const auto earlier = by_user.find(change.name);
        if (earlier == by_user.end())
            by_user.emplace(change.name,
                            too_many ? too_many_records() : plan_credential(change, image));
        else if (earlier->second.ok())
            earlier->second = Error{ErrorCode::duplicate_resource,
                                    "User '" + change.name + "' is listed more than once; " +
                                        "send one request for each credential."};
    };
    for (const auto& deletion : request.deletions) add(deletion);
    for (const auto& upsertion : request.upsertions) add(upsertion);

    Outcome<wire::AlterUserScramCredentialsResponse> outcome;
    for (auto& [user, planned] : by_user) {
        auto& result = outcome.response.results.emplace_back();
        result.user = user;
        if (planned.ok())
            outcome.records.push_back(std::move(*planned));
        else
            set_error(result, planned.error());
    }
    return outcome;
}

void revoke_tokens(const ClusterImage& image, std::vector<Record>& records) {
    std::set<std::string> removed;
    for (const Record& record : records) {
        const auto* removal = std::get_if<wire::RemoveUserScramCredentialRecord>(&record.content);
        if (!removal) continue;
        const bool is_sha256 = ScramMechanism{removal->mechanism} == ScramMechanism::sha256;
        const auto other = is_sha256 ? ScramMechanism::sha512 : ScramMechanism::sha256;
        if (!image.scram_credential(removal->name, other))
            removed.insert(security::Principal::user(removal->name).text);
    }
    for (const auto& [id, token] : image.delegation_tokens()) {
        if (removed.contains(token.owner) || removed.contains(token.requester))
            records.emplace_back(wire::RemoveDelegationTokenRecord{id});
    }
}

Result<Record> parse_scram_user(std::string_view argument) {
    const std::size_t opening = argument.find("=[");
    if (opening == argument.npos || !argument.ends_with(']'))
        return invalid_scram_user("the brackets are missing");
    const auto mechanism = security::scram_mechanism(argument.substr(0, opening));
    if (!mechanism)
        return invalid_scram_user("the mechanism is neither SCRAM-SHA-256 nor SCRAM-SHA-512");
    argument.remove_suffix(1);
    PABAL_TRY_ASSIGN(const ScramOptions options, parse_scram_options(argument.substr(opening + 2)));
    if (!options.contains("name")) return invalid_scram_user("name is missing");
    const std::string name(options.at("name"));
    PABAL_TRY(check_user(name, *mechanism));
    PABAL_TRY_ASSIGN(const ScramCredential credential, credential_from(*mechanism, options));
    return metadata::credential_record(name, *mechanism, credential);
}

}  // namespace pabal::controller
