// The state of a share partition as the share coordinator keeps it (KIP-932). Offsets from the
// start offset on that no batch covers were never delivered, as far as the coordinator knows.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace pabal::share {

// One partition as one share group reads it.
struct Key {
    std::string group;
    TopicPartition partition;

    auto operator<=>(const Key&) const = default;
    // The text whose hash selects the coordinator: "group:topic id:partition".
    std::string text() const;
    static std::optional<Key> parse(std::string_view text);
};

// The numbers are those in requests and records.
enum class DeliveryState : std::int8_t {
    available = 0,
    acquired = 1,
    acknowledged = 2,
    archiving = 3,  // Its dead letter has not been written yet.
    archived = 4,
};

inline bool is_finished(DeliveryState state) {
    return state == DeliveryState::acknowledged || state == DeliveryState::archived;
}

// Consecutive offsets with the same state.
struct StateBatch {
    Offset first;
    Offset last;
    DeliveryState state = DeliveryState::available;
    std::int16_t delivery_count = 0;
    WallTime retry_at{};  // The end of the delay, if the records were released with one.

    bool operator==(const StateBatch&) const = default;
};

// The offsets that the log has lost before the group had finished them, since the last reset.
struct Deletions {
    std::int64_t count = 0;
    WallTime latest{};

    auto operator<=>(const Deletions&) const = default;
};

// As a start offset: share.auto.offset.reset decides.
inline constexpr Offset no_start_offset{-1};

struct StoredState {
    std::int32_t state_epoch = 0;  // Increases when the group's offsets are reset.
    LeaderEpoch leader_epoch{0};   // Of the partition's leader that has read or written last.
    Offset start = no_start_offset;
    std::int32_t finished_count = -1;  // Of the offsets from `start` on; -1 if unknown.
    std::vector<StateBatch> batches{};
    Deletions deletions{};

    bool operator==(const StoredState&) const = default;
};

// Returns ordered batches without overlaps, from `start` on. Where batches overlap, the higher
// delivery count wins, and then the later state, so the order of two writes does not matter.
std::vector<StateBatch> merge(std::span<const StateBatch> older, std::span<const StateBatch> newer,
                              Offset start);

template <class Batches>
std::vector<StateBatch> batches_from_wire(const Batches& listed) {
    std::vector<StateBatch> batches;
    batches.reserve(listed.size());
    for (const auto& each : listed) {
        batches.push_back({each.first_offset, each.last_offset, DeliveryState{each.delivery_state},
                           each.delivery_count, WallTime{each.retry_at}});
    }
    return batches;
}

template <class Batches>
void batches_to_wire(const std::vector<StateBatch>& batches, Batches* listed) {
    listed->reserve(batches.size());
    for (const StateBatch& each : batches) {
        listed->push_back({each.first, each.last, static_cast<std::int8_t>(each.state),
                           each.delivery_count, each.retry_at.milliseconds});
    }
}

template <class Item>
Deletions deletions_from_wire(const Item& item) {
    return {item.deleted_count, WallTime{item.deleted_at}};
}

template <class Item>
void deletions_to_wire(const Deletions& deletions, Item* item) {
    item->deleted_count = deletions.count;
    item->deleted_at = deletions.latest.milliseconds;
}

}  // namespace pabal::share
