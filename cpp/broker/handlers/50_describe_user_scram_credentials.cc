// DescribeUserScramCredentials: lists the SCRAM mechanisms of the named users, or of all users if
// none is named (KIP-554). Salts and keys are never returned.
#include <map>

#include "broker/dispatch.h"
#include "metadata/cluster_image.h"
#include "wire/describe_user_scram_credentials.h"

namespace pabal::broker {

io::Task<wire::DescribeUserScramCredentialsResponse> handle_describe_user_scram_credentials(
    Context* context, RequestContext* request, wire::DescribeUserScramCredentialsRequest message) {
    const auto image = context->image();
    std::map<std::string, int> counts;
    if (message.users)
        for (const auto& user : *message.users) ++counts[user.name];
    if (counts.empty())
        for (const auto& [name, credentials] : image->scram_users()) ++counts[name];

    wire::DescribeUserScramCredentialsResponse response;
    for (const auto& [name, count] : counts) {
        auto& result = response.results.emplace_back();
        result.user = name;
        const metadata::ScramCredentials* credentials = image->scram_users().find(name);
        if (count > 1) {
            result.error_code = ErrorCode::duplicate_resource;
            result.error_message = "User '" + name + "' is listed more than once.";
        } else if (!credentials) {
            result.error_code = ErrorCode::resource_not_found;
            result.error_message = "User '" + name + "' has no SCRAM credential.";
        } else {
            for (const auto& [mechanism, credential] : *credentials)
                result.credential_infos.push_back(
                    {static_cast<std::int8_t>(mechanism), credential.iterations});
        }
        request->failed(result.error_code);
    }
    co_return response;
}

}  // namespace pabal::broker
