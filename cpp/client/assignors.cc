#include "client/assignors.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <set>
#include <tuple>
#include <utility>

namespace pabal::client {
namespace {

using Members = std::vector<MemberSubscription>;
using Counts = std::map<std::string, std::int32_t>;

// Static members come first, sorted by instance id, so a returning member gets the same partitions.
bool assigned_before(const MemberSubscription& one, const MemberSubscription& other) {
    if (one.instance_id && other.instance_id) return *one.instance_id < *other.instance_id;
    if (one.instance_id || other.instance_id) return one.instance_id.has_value();
    return one.member_id < other.member_id;
}

bool reads(const MemberSubscription& member, const std::string& topic) {
    return std::find(member.topics.begin(), member.topics.end(), topic) != member.topics.end();
}

std::vector<NamedPartition> partitions_of(const std::string& topic, std::int32_t count) {
    std::vector<NamedPartition> partitions;
    for (std::int32_t index = 0; index < count; ++index) {
        partitions.push_back({topic, PartitionIndex(index)});
    }
    return partitions;
}

Assignments range(const Members& members, const Counts& counts) {
    Assignments assignments;
    for (const auto& [topic, count] : counts) {
        std::vector<const MemberSubscription*> readers;
        for (const auto& member : members) {
            if (reads(member, topic)) readers.push_back(&member);
        }
        if (readers.empty()) continue;
        const auto among = static_cast<std::int32_t>(readers.size());
        std::int32_t next = 0;
        for (std::int32_t index = 0; index < among; ++index) {
            const std::int32_t share = count / among + (index < count % among ? 1 : 0);
            auto& owned_here = assignments[readers[static_cast<std::size_t>(index)]->member_id];
            for (const std::int32_t end = next + share; next < end; ++next) {
                owned_here.push_back({topic, PartitionIndex(next)});
            }
        }
    }
    return assignments;
}

Assignments round_robin(const Members& members, const Counts& counts) {
    Assignments assignments;
    std::size_t turn = 0;
    for (const auto& [topic, count] : counts) {
        const bool read = std::any_of(members.begin(), members.end(),
                                      [&](const auto& member) { return reads(member, topic); });
        if (!read) continue;
        for (auto& partition : partitions_of(topic, count)) {
            while (!reads(members[turn % members.size()], topic)) ++turn;
            assignments[members[turn++ % members.size()].member_id].push_back(std::move(partition));
        }
    }
    return assignments;
}

// Returns the member that may keep each partition: the one that owned it and is still subscribed to
// its topic. If several members claim a partition, the latest generation wins. A claim of two
// members in the same generation is ignored.
std::map<NamedPartition, std::size_t> kept_partitions(const Members& members,
                                                      const Counts& counts) {
    struct Claim {
        std::size_t member = 0;
        std::int32_t generation = -1;
        bool disputed = false;
    };
    std::map<NamedPartition, Claim> claims;
    for (std::size_t index = 0; index < members.size(); ++index) {
        const auto& member = members[index];
        for (const auto& partition : member.owned) {
            const auto count = counts.find(partition.topic);
            if (count == counts.end() || partition.partition.value() < 0 ||
                partition.partition.value() >= count->second || !reads(member, partition.topic)) {
                continue;
            }
            const auto [claim, first] = claims.try_emplace(partition);
            if (!first && claim->second.generation == member.generation) {
                claim->second.disputed = true;
            } else if (first || claim->second.generation < member.generation) {
                claim->second = {index, member.generation, false};
            }
        }
    }
    std::map<NamedPartition, std::size_t> readers;
    for (const auto& [partition, claim] : claims) {
        if (!claim.disputed) readers.emplace(partition, claim.member);
    }
    return readers;
}

// The partitions of the topics that have the same readers. For the balance, they are all alike.
struct Pool {
    struct Share {
        std::size_t owned_count = 0;  // Before this assignment.
        std::size_t count = 0;
    };
    std::vector<NamedPartition> partitions;
    std::map<std::size_t, Share> shares;  // By member, for each reader.
};

std::vector<Pool> pools_of(const Members& members, const Counts& counts,
                           const std::map<NamedPartition, std::size_t>& owners) {
    std::map<std::vector<std::size_t>, std::vector<NamedPartition>> by_readers;
    for (const auto& [topic, count] : counts) {
        std::vector<std::size_t> readers;
        for (std::size_t index = 0; index < members.size(); ++index) {
            if (reads(members[index], topic)) readers.push_back(index);
        }
        if (readers.empty()) continue;
        std::ranges::move(partitions_of(topic, count), std::back_inserter(by_readers[readers]));
    }
    std::vector<Pool> pools;
    for (auto& [readers, partitions] : by_readers) {
        Pool& pool = pools.emplace_back();
        pool.partitions = std::move(partitions);
        for (const std::size_t reader : readers) pool.shares.try_emplace(reader);
        for (const NamedPartition& partition : pool.partitions) {
            const auto owner = owners.find(partition);
            if (owner != owners.end()) ++pool.shares[owner->second].owned_count;
        }
    }
    return pools;
}

// Hands out one more partition of a pool, so that the loads stay as equal as they can be, with as
// few moves as that allows. The member that takes it may pass on a partition of another pool, and
// so on. This is one step of a minimum-cost flow by successive shortest paths.
void hand_out(std::size_t first, std::vector<Pool>* pools, std::vector<std::size_t>* loads) {
    constexpr int unreached = std::numeric_limits<int>::max();
    struct Path {
        int moves = unreached;  // Negative if members get partitions that they owned.
        std::size_t from = 0;   // The pool before a member, or the member before a pool.
    };
    std::vector<Path> to_member(loads->size());
    std::vector<Path> to_pool(pools->size());
    to_pool[first].moves = 0;
    for (bool is_shorter = true; std::exchange(is_shorter, false);) {
        const auto offer = [&](Path* known, Path path) {
            if (path.moves >= known->moves) return;
            *known = path;
            is_shorter = true;
        };
        for (std::size_t pool = 0; pool < pools->size(); ++pool) {
            for (const auto& [member, share] : (*pools)[pool].shares) {
                if (to_pool[pool].moves != unreached) {
                    const int saved = share.count < share.owned_count ? 1 : 0;
                    offer(&to_member[member], {to_pool[pool].moves - saved, pool});
                }
                if (to_member[member].moves != unreached && share.count > 0) {
                    const int added = share.count <= share.owned_count ? 1 : 0;
                    offer(&to_pool[pool], {to_member[member].moves + added, member});
                }
            }
        }
    }

    const auto cost = [&](std::size_t member) {
        const int moves = to_member[member].moves;
        return std::tuple(moves == unreached, (*loads)[member], moves);
    };
    std::size_t member = 0;
    for (std::size_t other = 1; other < loads->size(); ++other) {
        if (cost(other) < cost(member)) member = other;
    }
    ++(*loads)[member];
    while (true) {
        const std::size_t pool = to_member[member].from;
        ++(*pools)[pool].shares[member].count;
        if (pool == first) return;
        member = to_pool[pool].from;
        --(*pools)[pool].shares[member].count;
    }
}

// Chooses the partitions for the shares of a pool. Each topic is spread over the members.
void fill_shares(Pool pool, const std::map<NamedPartition, std::size_t>& owners,
                 std::map<NamedPartition, std::size_t>* places) {
    const auto place = [&](const NamedPartition& partition, std::size_t member) {
        std::size_t& left = pool.shares[member].count;
        if (left > 0 && places->try_emplace(partition, member).second) --left;
    };
    // By number, so that a member with too many gives up some of each topic.
    std::vector<NamedPartition> by_number = pool.partitions;
    std::ranges::stable_sort(by_number, std::greater(), &NamedPartition::partition);
    for (const NamedPartition& partition : by_number) {
        const auto owner = owners.find(partition);
        if (owner != owners.end()) place(partition, owner->second);
    }
    auto turn = pool.shares.begin();
    for (const NamedPartition& partition : pool.partitions) {
        while (!places->contains(partition)) {
            place(partition, turn->first);
            if (++turn == pool.shares.end()) turn = pool.shares.begin();
        }
    }
}

// Makes the loads as equal as the subscriptions allow, and moves as few partitions as that needs.
Assignments sticky(const Members& members, const Counts& counts) {
    const std::map<NamedPartition, std::size_t> owners = kept_partitions(members, counts);
    std::vector<Pool> pools = pools_of(members, counts, owners);
    std::vector<std::size_t> loads(members.size(), 0);
    for (std::size_t pool = 0; pool < pools.size(); ++pool) {
        for (std::size_t left = pools[pool].partitions.size(); left > 0; --left) {
            hand_out(pool, &pools, &loads);
        }
    }
    std::map<NamedPartition, std::size_t> places;
    for (Pool& pool : pools) fill_shares(std::move(pool), owners, &places);

    Assignments assignments;
    for (const auto& [partition, member] : places) {
        assignments[members[member].member_id].push_back(partition);
    }
    return assignments;
}

// Removes partitions that another member still owns.
void remove_moving_partitions(const Members& members, Assignments* assignments) {
    std::set<NamedPartition> owned;
    for (const auto& member : members) owned.insert(member.owned.begin(), member.owned.end());
    for (const auto& member : members) {
        std::erase_if((*assignments)[member.member_id], [&](const auto& partition) {
            const bool owned_here = std::find(member.owned.begin(), member.owned.end(),
                                              partition) != member.owned.end();
            return !owned_here && owned.contains(partition);
        });
    }
}

}  // namespace

Assignments assign(Assignor assignor, std::vector<MemberSubscription> members,
                   const std::map<std::string, std::int32_t>& partition_counts) {
    std::sort(members.begin(), members.end(), assigned_before);
    Assignments assignments;
    switch (assignor) {
        case Assignor::range: assignments = range(members, partition_counts); break;
        case Assignor::round_robin: assignments = round_robin(members, partition_counts); break;
        case Assignor::sticky: assignments = sticky(members, partition_counts); break;
        case Assignor::cooperative_sticky:
            assignments = sticky(members, partition_counts);
            remove_moving_partitions(members, &assignments);
            break;
    }
    for (const auto& member : members) assignments.try_emplace(member.member_id);
    return assignments;
}

}  // namespace pabal::client
