#include "share/stored_state.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <tuple>

namespace pabal::share {

std::string Key::text() const {
    return group + ":" + partition.topic.value().text() + ":" +
           std::to_string(partition.partition.value());
}

// A group id may contain colons, so the text is read from its end.
std::optional<Key> Key::parse(std::string_view text) {
    const std::size_t second = text.rfind(':');
    if (second == std::string_view::npos) return std::nullopt;
    const std::size_t first = text.substr(0, second).rfind(':');
    if (first == std::string_view::npos || first == 0) return std::nullopt;
    const std::optional<Uuid> topic = Uuid::parse(text.substr(first + 1, second - first - 1));
    const std::string_view digits = text.substr(second + 1);
    std::int32_t index = 0;
    const auto [rest, error] = std::from_chars(digits.begin(), digits.end(), index);
    if (!topic || error != std::errc() || rest != digits.end()) return std::nullopt;
    return Key{std::string(text.substr(0, first)), {TopicId(*topic), PartitionIndex(index)}};
}

std::vector<StateBatch> merge(std::span<const StateBatch> older, std::span<const StateBatch> newer,
                              Offset start) {
    using Rank = std::tuple<std::int16_t, DeliveryState, WallTime>;
    struct Edge {
        Offset at;
        bool opens;
        Rank rank;
    };
    const auto rank_of = [](const StateBatch& batch) {
        return Rank{batch.delivery_count, batch.state, batch.retry_at};
    };
    std::vector<Edge> edges;
    for (const auto batches : {older, newer}) {
        for (const StateBatch& each : batches) {
            const Offset first = std::max(each.first, start);
            // A replayed batch was not validated. No record can have the largest offset.
            const Offset last = std::min(each.last, Offset(INT64_MAX - 1));
            if (last < first) continue;
            edges.push_back({first, true, rank_of(each)});
            edges.push_back({last + 1, false, rank_of(each)});
        }
    }
    std::ranges::sort(edges, {}, &Edge::at);

    std::vector<StateBatch> merged;
    std::multiset<Rank> open;
    Offset from;
    for (const Edge& edge : edges) {
        if (!open.empty() && from < edge.at) {
            const auto [count, state, retry_at] = *open.rbegin();
            const bool continues = !merged.empty() && merged.back().last + 1 == from &&
                                   rank_of(merged.back()) == *open.rbegin();
            if (!continues) merged.push_back({from, from, state, count, retry_at});
            merged.back().last = edge.at - 1;
        }
        from = edge.at;
        if (edge.opens) {
            open.insert(edge.rank);
        } else {
            open.erase(open.find(edge.rank));
        }
    }
    return merged;
}

}  // namespace pabal::share
