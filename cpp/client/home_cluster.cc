#include "client/home_cluster.h"

#include "base/assert.h"
#include "metadata/ip_address.h"
#include "rpc/identity.h"
#include "security/text.h"

namespace pabal::client {
namespace {

// Returns whether the host is a name for which DNS may still return an old address.
bool may_be_stale(std::string_view written_host) {
    std::string host = security::to_lower(written_host);
    if (host.ends_with('.')) host.pop_back();
    const bool is_local = host.empty() || host == "localhost" || host.ends_with(".localhost");
    return !is_local && metadata::parse_ip_address(host).empty();
}

}  // namespace

std::optional<std::string> HomeCluster::id() const {
    const std::lock_guard lock(mutex_);
    return id_;
}

void HomeCluster::set(std::string id) {
    const std::lock_guard lock(mutex_);
    if (!id_ || (!id.empty() && !is_pinned_)) id_ = std::move(id);
}

void HomeCluster::pin(std::string id) {
    const std::lock_guard lock(mutex_);
    id_ = std::move(id);
    is_pinned_ = true;
}

Status HomeCluster::admit(const io::Address& address, const std::string& reached, Instant now) {
    const std::lock_guard lock(mutex_);
    if (!id_) id_ = reached;
    if (reached.empty() || reached == *id_) {
        others_.clear();
        return {};
    }
    OtherCluster& other = others_[io::text(address)];
    if (other.id != reached) other = {reached, now};
    return Error{ErrorCode::inconsistent_cluster_id,
                 rpc::other_cluster(address, reached, *id_).message};
}

bool HomeCluster::follow(const io::Address& address, Instant now) {
    const std::lock_guard lock(mutex_);
    const auto found = others_.find(io::text(address));
    if (is_pinned_ || found == others_.end()) return false;
    ASSERT(id_ && !found->second.id.empty(), "only clusters with known ids are told apart");
    if (may_be_stale(address.host) && now - found->second.since <= replacement_delay) return false;
    id_ = found->second.id;
    others_.clear();
    confirmed_.clear();
    return true;
}

void HomeCluster::confirm(BrokerId broker, const io::Address& address) {
    const std::lock_guard lock(mutex_);
    // A port forward that stands for all brokers may have moved to this one.
    std::erase_if(confirmed_, [&](const auto& entry) { return entry.second == address; });
    confirmed_[broker] = address;
}

bool HomeCluster::was_confirmed(BrokerId broker, const io::Address& address) const {
    const std::lock_guard lock(mutex_);
    const auto found = confirmed_.find(broker);
    return found != confirmed_.end() && found->second == address;
}

}  // namespace pabal::client
