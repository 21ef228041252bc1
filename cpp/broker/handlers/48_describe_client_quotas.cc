// DescribeClientQuotas: lists the quotas of the entities that match a filter (KIP-546).
#include <algorithm>
#include <set>

#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "controller/outcome.h"
#include "wire/describe_client_quotas.h"

namespace pabal::broker {
namespace {

using metadata::QuotaEntity;

enum class QuotaMatch : std::int8_t { name, default_entity, any };

Status check_quota_filter(const wire::DescribeClientQuotasRequest& filter) {
    using controller::invalid_request;
    std::set<std::string_view> types;
    for (const auto& [type, code, name] : filter.components) {
        if (!QuotaEntity::part(type))
            return Error{type.empty() ? ErrorCode::invalid_request : ErrorCode::unsupported_version,
                         "Entity type '" + type + "' is not user, client-id or ip."};
        if (!types.insert(type).second)
            return invalid_request("The filter has more than one " + type + ".");
        const QuotaMatch match{code};
        if (match < QuotaMatch::name || match > QuotaMatch::any)
            return invalid_request("There is no match type " + std::to_string(code) + ".");
        if (name.has_value() != (match == QuotaMatch::name))
            return invalid_request("Match type " + std::to_string(code) +
                                   (name ? " takes no name." : " needs a name."));
    }
    if (types.contains("ip") && types.size() > 1)
        return invalid_request("An ip cannot be combined with a user or a client-id.");
    return {};
}

bool matches_quota_filter(const std::vector<wire::DescribeClientQuotasResponse::EntityData>& entity,
                          const wire::DescribeClientQuotasRequest& filter) {
    if (filter.strict && entity.size() != filter.components.size()) return false;
    return std::all_of(filter.components.begin(), filter.components.end(), [&](const auto& wanted) {
        const bool any_name = QuotaMatch{wanted.match_type} == QuotaMatch::any;
        return std::any_of(entity.begin(), entity.end(), [&](const auto& part) {
            return part.entity_type == wanted.entity_type &&
                   (any_name || part.entity_name == wanted.match);
        });
    });
}

}  // namespace

io::Task<wire::DescribeClientQuotasResponse> handle_describe_client_quotas(
    Context* context, RequestContext* request, wire::DescribeClientQuotasRequest message) {
    const Status valid = check_quota_filter(message);
    if (!valid.ok())
        co_return refuse<wire::DescribeClientQuotasResponse>(message, request->version,
                                                             valid.error());
    wire::DescribeClientQuotasResponse response;
    response.entries.emplace();
    const auto image = context->image();
    for (const auto& [entity, rates] : image->quotas().by_entity()) {
        wire::DescribeClientQuotasResponse::EntryData entry;
        entity.write_to(entry.entity);
        if (!matches_quota_filter(entry.entity, message)) continue;
        for (const auto& [key, rate] : rates) entry.values.push_back({key, rate});
        response.entries->push_back(std::move(entry));
    }
    co_return response;
}

}  // namespace pabal::broker
