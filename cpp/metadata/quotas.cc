#include "metadata/quotas.h"

#include <array>

#include "metadata/ip_address.h"

namespace pabal::metadata {
namespace {

// Returns the ways in which an entity can cover `name`: by name, by default, and by not having a
// part of that type.
std::array<std::optional<std::string_view>, 3> by_precedence(std::string_view name) {
    return {name, std::string_view(), std::nullopt};
}

// Returns one part of a bucket's name. The length delimits names, which may contain any character.
std::string bucket_part(bool is_used, std::string_view name) {
    return is_used ? std::to_string(name.size()).append(":").append(name) : "*";
}

}  // namespace

QuotaEntity::Part QuotaEntity::part(std::string_view type) {
    if (type == "user") return &QuotaEntity::user;
    if (type == "client-id") return &QuotaEntity::client_id;
    return type == "ip" ? &QuotaEntity::address : nullptr;
}

std::string QuotaEntity::host() const {
    if (address == "localhost") return "127.0.0.1";
    return ip_address_text(parse_ip_address(address.value_or("")));
}

void Quotas::set(const QuotaEntity& entity, const std::string& key, std::optional<double> rate) {
    const std::string host = entity.host();
    if (!by_entity_.contains(entity)) {
        by_entity_.insert_or_assign(entity, {});
        if (!host.empty()) by_address_.insert_or_assign({host, *entity.address}, entity);
    }
    Rates& rates = *by_entity_.edit(entity);
    if (rate)
        rates[key] = *rate;
    else
        rates.erase(key);
    if (!rates.empty()) return;
    by_entity_.erase(entity);
    if (!host.empty()) by_address_.erase(std::pair(host, *entity.address));
}

std::optional<double> Quotas::rate(const QuotaEntity::View& entity, std::string_view key) const {
    const Rates* rates = by_entity_.find(entity);
    if (!rates) return std::nullopt;
    const auto found = rates->find(key);
    return found == rates->end() ? std::nullopt : std::optional(found->second);
}

std::optional<Quota> Quotas::of_client(std::string_view key, std::string_view user,
                                       std::string_view client_id) const {
    for (const auto& of_user : by_precedence(user)) {
        for (const auto& of_id : by_precedence(client_id)) {
            // Kafka also stores NaN, which limits nothing.
            if (const auto found = rate({of_user, of_id, std::nullopt}, key); found > 0.0)
                return Quota{*found, bucket_part(of_user.has_value(), user) +
                                         bucket_part(of_id.has_value(), client_id)};
        }
    }
    return std::nullopt;
}

std::optional<Quota> Quotas::of_address(std::string_view key, std::string_view host) const {
    std::optional<double> found;
    const auto named = by_address_.lower_bound(std::pair(std::string(host), std::string()));
    if (named != by_address_.end() && named->first.first == host) found = rate(named->second, key);
    if (!found) found = rate({std::nullopt, std::nullopt, std::string_view()}, key);
    if (found > 0.0) return Quota{*found, std::string(host)};
    return std::nullopt;
}

}  // namespace pabal::metadata
