#include "controller/cluster_time.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "base/probe.h"

namespace pabal::controller {

void ClusterTime::observed(WallTime own, Instant now) {
    now_ = now;
    // The machine may have been suspended, which moves the origins of all clocks.
    if (!agree(own, own_)) readings_.clear();
    if (agree(own_, origin_)) supported_ = now;
    own_ = own;
    // With a time that is far off, it might reject the certificates of those that could correct it.
    if (basis_ == Basis::majority && now - supported_ > doubt) basis_ = Basis::unconfirmed;
    if (SABOTAGED("own-clock-is-trusted")) origin_ = own_;
    if (basis_ != Basis::majority) follow_own_clock();
}

void ClusterTime::follow_own_clock() {
    if (now_ - jumped_ > doubt) before_jump_.reset();
    if (!agree(own_, origin_)) {
        before_jump_ = before_jump_.value_or(origin_);
        jumped_ = now_;
        if (agree(own_, *before_jump_)) before_jump_.reset();
    }
    origin_ = own_;
}

void ClusterTime::heard(BrokerId broker, std::optional<WallTime> origin) {
    readings_[broker] = {origin, now_};
}

void ClusterTime::count_votes(const std::map<BrokerId, bool>& others) {
    constexpr Duration lifetime = Duration::seconds(60);
    std::vector<WallTime> origins{own_};
    std::ptrdiff_t awaited_count = 0;
    bool is_alone = true;
    for (const auto& [broker, is_running] : others) {
        const auto found = readings_.find(broker);
        if (found == readings_.end() || now_ - found->second.heard > lifetime) {
            is_alone = false;
            if (is_running) ++awaited_count;
        } else if (const std::optional<WallTime> origin = found->second.origin) {
            is_alone = false;
            origins.push_back(*origin);
        }
    }
    std::ranges::sort(origins);
    const WallTime median = origins[(origins.size() - 1) / 2];
    const auto votes =
        std::ranges::count_if(origins, [median](WallTime each) { return agree(each, median); });
    // Invariant: one-clock-deletes-nothing.
    if (votes >= 2 && 2 * votes > std::ssize(origins) + awaited_count) {
        decided(Basis::majority, median);
    } else {
        decided(is_alone ? Basis::alone : Basis::unconfirmed, own_);
    }
}

void ClusterTime::decided(Basis basis, WallTime origin) {
    // What an earlier majority has said still holds.
    if (basis == Basis::unconfirmed && basis_ == Basis::majority) return;
    basis_ = basis;
    if (basis == Basis::majority) {
        origin_ = origin;
        supported_ = now_;
        before_jump_.reset();
    } else {
        follow_own_clock();
    }
}

bool ClusterTime::allows_expiry() const {
    ASSERT(basis_ == Basis::majority || origin_ == own_, "only a majority overrules this clock");
    ASSERT(basis_ != Basis::majority || !before_jump_, "a majority settles every jump");
    return basis_ != Basis::unconfirmed && !before_jump_;
}

}  // namespace pabal::controller
