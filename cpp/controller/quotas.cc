#include "controller/quotas.h"

#include <cmath>
#include <map>
#include <set>

#include "metadata/security_records.h"

namespace pabal::controller {
namespace {

using metadata::QuotaEntity;
using metadata::Record;
using QuotaChanges = wire::AlterClientQuotasRequest::EntryData;

struct QuotaKey {
    std::string_view name;
    bool of_address;
    std::optional<std::int64_t> max_whole;  // Nothing if the rate may have a fraction.
};

constexpr QuotaKey quota_keys[] = {
    {metadata::producer_byte_rate, false, INT64_MAX},
    {metadata::consumer_byte_rate, false, INT64_MAX},
    {metadata::request_percentage, false, std::nullopt},
    {metadata::controller_mutation_rate, false, std::nullopt},
    {metadata::connection_creation_rate, true, INT32_MAX},
};

Result<QuotaEntity> entity_of(const QuotaChanges& changes) {
    if (changes.entity.empty())
        return invalid_request("The entity is empty; name a user, a client-id or an ip.");
    QuotaEntity entity;
    for (const auto& [type, name] : changes.entity) {
        const QuotaEntity::Part part = QuotaEntity::part(type);
        if (!part)
            return invalid_request("Entity type '" + type + "' is not user, client-id or ip.");
        if (entity.*part) return invalid_request("The entity has more than one " + type + ".");
        if (name == "") return invalid_request("The " + type + " is empty; null is the default.");
        entity.*part = name.value_or("");
    }
    if (entity.address && (entity.user || entity.client_id))
        return invalid_request("An ip cannot be combined with a user or a client-id.");
    return entity;
}

Status check_rate(const QuotaKey& key, double rate) {
    const std::string quota = "Quota " + std::string(key.name);
    if (!(rate > 0)) return invalid_request(quota + " must be greater than 0.");
    if (key.max_whole && (rate > static_cast<double>(*key.max_whole) || rate != std::floor(rate)))
        return invalid_request(quota + " must be a whole number of at most " +
                               std::to_string(*key.max_whole) + ".");
    return {};
}

Status check_quota(const QuotaEntity& entity, const std::string& name, double rate) {
    if (entity.address && !entity.address->empty() && entity.host().empty())
        return invalid_request("'" + *entity.address + "' is not an IP address.");
    std::string valid_names;
    for (const QuotaKey& key : quota_keys) {
        if (key.of_address != entity.address.has_value()) continue;
        if (key.name == name) return check_rate(key, rate);
        valid_names.append(valid_names.empty() ? "" : ", ").append(key.name);
    }
    return invalid_request("There is no quota '" + name + "' for this entity; it can have " +
                           valid_names + ".");
}

Result<std::vector<Record>> plan_quotas(const QuotaEntity& entity, const QuotaChanges& changes,
                                        const metadata::Quotas& quotas) {
    std::vector<Record> records;
    std::set<std::string_view> keys;
    for (const auto& change : changes.ops) {
        if (!keys.insert(change.key).second)
            return invalid_request("Quota '" + change.key + "' is listed more than once.");
        if (!change.remove) PABAL_TRY(check_quota(entity, change.key, change.value));
        const auto rate = change.remove ? std::nullopt : std::optional(change.value);
        if (rate != quotas.rate(entity, change.key))
            records.push_back(metadata::quota_record(entity, change.key, rate));
    }
    return records;
}

}  // namespace

Outcome<wire::AlterClientQuotasResponse> alter_quotas(const wire::AlterClientQuotasRequest& request,
                                                      const metadata::ClusterImage& image) {
    Outcome<wire::AlterClientQuotasResponse> outcome;
    std::map<QuotaEntity, std::vector<const QuotaChanges*>> by_entity;
    for (const QuotaChanges& changes : request.entries) {
        if (const auto entity = entity_of(changes); entity.ok()) {
            by_entity[*entity].push_back(&changes);
        } else {
            auto& result = outcome.response.entries.emplace_back();
            for (const auto& [type, name] : changes.entity) result.entity.push_back({type, name});
            set_error(result, entity.error());
        }
    }
    for (const auto& [entity, changes] : by_entity) {
        auto& result = outcome.response.entries.emplace_back();
        entity.write_to(result.entity);
        auto planned = changes.size() > 1 ? invalid_request("The entity is listed more than once.")
                                          : plan_quotas(entity, *changes.front(), image.quotas());
        if (!planned.ok())
            set_error(result, planned.error());
        else if (!outcome.is_too_large())
            std::move(planned->begin(), planned->end(), std::back_inserter(outcome.records));
    }
    outcome.refuse_if_too_large(outcome.response.entries);
    if (request.validate_only) outcome.records.clear();
    return outcome;
}

}  // namespace pabal::controller
