// The kinds of workloads and their names in scenarios.
#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "sim/workloads/load.h"

namespace pabal::sim {
namespace {

constexpr std::array<std::pair<std::string_view, MakeWorkload>, 18> kinds{{
    {"produce", make_produce},
    {"consume", make_consume},
    {"commit-offsets", make_commit_offsets},
    {"join-groups", make_join_groups},
    {"delete-groups", make_delete_groups},
    {"delete-records", make_delete_records},
    {"change-acls", make_change_acls},
    {"change-topics", make_change_topics},
    {"change-voters", make_change_voters},
    {"misbehave", make_misbehave},
    {"move-replicas", make_move_replicas},
    {"operate-links", make_operate_links},
    {"reassign", make_reassign},
    {"share", make_share},
    {"transact", make_transact},
    {"applications", make_applications},
    {"streams", make_streams},
    {"watch", make_watch},
}};

}  // namespace

MakeWorkload find_workload(const std::string& kind) {
    const auto found = std::find_if(kinds.begin(), kinds.end(),
                                    [&](const auto& each) { return each.first == kind; });
    return found == kinds.end() ? nullptr : found->second;
}

}  // namespace pabal::sim
