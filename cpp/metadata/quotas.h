// The quotas of users, client ids and addresses, and the order in which they apply (KIP-55,
// KIP-612). Part of the ClusterImage, and like it a value whose copies share structure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "metadata/persistent_map.h"

namespace pabal::metadata {

// The keys of quotas. The last one is for addresses, the others are for users and client ids.
inline constexpr std::string_view producer_byte_rate = "producer_byte_rate";
inline constexpr std::string_view consumer_byte_rate = "consumer_byte_rate";
inline constexpr std::string_view request_percentage = "request_percentage";
inline constexpr std::string_view controller_mutation_rate = "controller_mutation_rate";
inline constexpr std::string_view connection_creation_rate = "connection_creation_rate";

// The clients for which a quota is set. An empty name stands for the default of its type.
struct QuotaEntity {
    using Name = std::optional<std::string>;
    using Part = Name QuotaEntity::*;
    struct View {
        std::optional<std::string_view> user, client_id, address;
        auto operator<=>(const View&) const = default;
    };

    Name user, client_id, address;

    // Returns the member for one of Kafka's entity types, or null.
    static Part part(std::string_view type);
    // Appends the types and names to the `entity` of a message or record, ordered by type.
    template <class EntityData>
    void write_to(std::vector<EntityData>& entity) const {
        for (const char* type : {"client-id", "ip", "user"})
            if (const Name& name = this->*part(type))
                entity.push_back({type, name->empty() ? Name() : name});
    }
    // Returns the address in the form in which the network names peers. Empty for the default, and
    // for host names other than localhost.
    std::string host() const;

    operator View() const { return {user, client_id, address}; }
    auto operator<=>(const QuotaEntity&) const = default;
};

struct Quota {
    double rate = 0;     // Greater than zero.
    std::string bucket;  // The same for all clients that share the rate of this key.
};

class Quotas {
public:
    using Rates = std::map<std::string, double, std::less<>>;  // By key.
    using ByEntity = PersistentMap<QuotaEntity, Rates, std::less<QuotaEntity::View>>;

    // Sets a quota, or removes it if there is no `rate`.
    void set(const QuotaEntity& entity, const std::string& key, std::optional<double> rate);

    bool empty() const { return by_entity_.empty(); }
    const ByEntity& by_entity() const { return by_entity_; }
    // Returns the rate that is set for exactly this entity.
    std::optional<double> rate(const QuotaEntity::View& entity, std::string_view key) const;

    // Return the most specific quota that applies. `user` is a principal's name without its type.
    std::optional<Quota> of_client(std::string_view key, std::string_view user,
                                   std::string_view client_id) const;
    std::optional<Quota> of_address(std::string_view key, std::string_view host) const;

private:
    ByEntity by_entity_;
    // The entities by host() and name, because an IPv6 address has many spellings.
    PersistentMap<std::pair<std::string, std::string>, QuotaEntity> by_address_;
};

}  // namespace pabal::metadata
