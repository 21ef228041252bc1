// Quorums of several nodes on simulated machines, with their files and messages.
#include "runtime/quorum/quorum.h"

#include <gmock/gmock.h>

#include <algorithm>

#include "base/log.h"
#include "tests/core/unit/runtime/quorum_cluster.h"
#include "wire/describe_quorum.h"

namespace pabal::runtime {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::Ge;
using testing::HasSubstr;
using testing::Le;

// Three nodes with static voters.
void make_static(QuorumCluster& cluster, const Logger* log = nullptr) {
    for (int id = 0; id < 3; ++id)
        cluster.add_node(id, [log](QuorumOptions& options) {
            options.log = log;
            for (int voter = 0; voter < 3; ++voter)
                options.voters.push_back(
                    {BrokerId(voter), {"node-" + std::to_string(voter), 9093}});
        });
    for (int id = 0; id < 3; ++id) ASSERT_TRUE(cluster.start(id).ok());
}

// A node that finds the quorum through node 0, and becomes a voter once it is added.
void make_joining(QuorumCluster& cluster, int id, bool adds_itself = false) {
    cluster.add_node(id, [adds_itself](QuorumOptions& options) {
        options.joins = true;
        options.adds_itself = adds_itself;
        for (int other = 0; other < 3; ++other)
            options.bootstrap.push_back({"node-" + std::to_string(other), 9093});
    });
}

// Starts node 0 as the only voter, then adds nodes 1 and 2.
void make_dynamic(QuorumCluster& cluster) {
    make_joining(cluster, 0);
    cluster.format_standalone(0);
    ASSERT_TRUE(cluster.start(0).ok());
    ASSERT_EQ(cluster.wait_for_leader(), 0);
    for (int id = 1; id < 3; ++id) {
        make_joining(cluster, id);
        ASSERT_TRUE(cluster.start(id).ok());
        ASSERT_EQ(cluster.add_voter(0, id), ErrorCode::none);
    }
}

TEST(Quorums, keep_one_log_across_kills_and_clean_shutdowns) {
    QuorumCluster cluster;
    make_static(cluster);
    for (int turn = 0; turn < 4; ++turn) {
        cluster.write();
        const int former = cluster.leader();
        if (turn % 2 == 0) {
            cluster.kill(former);
        } else {
            cluster.stop(former);
        }
        ASSERT_NE(cluster.wait_for_leader(), former);
        cluster.write();
        ASSERT_TRUE(cluster.start(former).ok());
        cluster.write();
    }
}

TEST(Quorums, retry_slowly_while_a_disk_is_full) {
    KeptLogSink sink;
    const Logger log{sink};
    QuorumCluster cluster;
    make_static(cluster, &log);
    const Offset first = cluster.write();
    const int leader = cluster.leader();
    const int follower = (leader + 1) % 3;
    sim::Disk& disk = cluster.disk(follower);
    const std::uint64_t capacity = disk.capacity_bytes();
    disk.set_capacity(0);
    ASSERT_TRUE(cluster.quorum(leader).propose({Bytes::copy_of("more")}).ok());
    cluster.wait([] { return false; }, Duration::milliseconds(500));
    EXPECT_THAT(sink.lines(), Contains(HasSubstr("cannot write")).Times(AllOf(Ge(2), Le(100))));
    disk.set_capacity(capacity);
    EXPECT_TRUE(cluster.wait([&] { return cluster.all_have(first + 1); }));
}

TEST(Quorums, start_no_epochs_without_a_majority) {
    QuorumCluster cluster;
    make_static(cluster);
    cluster.write();
    const int left = (cluster.leader() + 1) % 3;
    int changes = 0;
    cluster.quorum(left).on_leader_change([&](BrokerId, LeaderEpoch) { ++changes; });
    const LeaderEpoch epoch = cluster.quorum(left).epoch();
    for (int id = 0; id < 3; ++id)
        if (id != left) cluster.kill(id);
    cluster.wait([] { return false; }, Duration::seconds(60));
    EXPECT_EQ(cluster.leader(), -1);
    EXPECT_EQ(cluster.quorum(left).epoch(), epoch);
    EXPECT_LE(changes, 1);
    ASSERT_TRUE(cluster.start((left + 1) % 3).ok());
    cluster.write();
}

TEST(Quorums, reject_a_node_of_another_cluster) {
    KeptLogSink sink;
    const Logger log{sink};
    QuorumCluster cluster;
    make_static(cluster, &log);
    cluster.write();
    const int stranger = (cluster.leader() + 1) % 3;
    EXPECT_FALSE(cluster.quorum(stranger).is_stranger());
    cluster.stop(stranger);
    cluster.change(stranger, [](QuorumOptions& options) { options.cluster_id = "another"; });
    cluster.replace_disk(stranger);
    ASSERT_TRUE(cluster.start(stranger).ok());
    EXPECT_TRUE(cluster.wait([&] { return cluster.quorum(stranger).is_stranger(); }));
    EXPECT_FALSE(cluster.quorum(cluster.leader()).is_stranger());
    // The node logs each of the others at most once, and each of them logs it.
    cluster.wait([] { return false; }, Duration::seconds(30));
    EXPECT_THAT(sink.lines(), Contains(HasSubstr("another cluster")).Times(AllOf(Ge(2), Le(4))));
}

TEST(Quorums, stop_at_once_if_no_other_node_runs) {
    QuorumCluster cluster;
    make_static(cluster);
    cluster.write();
    const int last = cluster.leader();
    for (int id = 0; id < 3; ++id)
        if (id != last) cluster.kill(id);
    const Instant begun = cluster.now();
    cluster.stop(last);
    EXPECT_LT((cluster.now() - begun).to_milliseconds(), 100);
}

TEST(Quorums, detect_stopped_nodes_by_their_closed_ports) {
    QuorumCluster cluster;
    make_static(cluster);
    cluster.write();
    const int last = cluster.leader();
    cluster.kill((last + 1) % 3);
    EXPECT_FALSE(cluster.resign_if_deserted(last));
    EXPECT_EQ(cluster.leader(), last);
    cluster.kill((last + 2) % 3);
    const Instant begun = cluster.now();
    EXPECT_TRUE(cluster.resign_if_deserted(last));
    EXPECT_LT((cluster.now() - begun).to_milliseconds(), 100);
    EXPECT_EQ(cluster.leader(), -1);
    // A machine without power cannot be distinguished from a slow one.
    ASSERT_TRUE(cluster.start((last + 1) % 3).ok());
    ASSERT_TRUE(cluster.start((last + 2) % 3).ok());
    cluster.write();
    const int next = cluster.leader();
    cluster.kill((next + 1) % 3, sim::Death::power_lost);
    cluster.kill((next + 2) % 3, sim::Death::power_lost);
    EXPECT_FALSE(cluster.resign_if_deserted(next));
}

TEST(Quorums, return_no_high_watermark_that_the_new_leader_has_not_confirmed) {
    QuorumCluster cluster;
    make_static(cluster);
    const Offset written = cluster.write();
    cluster.kill(cluster.leader());
    wire::DescribeQuorumRequest request;
    request.topics.emplace_back().topic_name = "__cluster_metadata";
    request.topics[0].partitions.emplace_back();
    auto high_watermark = [&] {
        const auto response = cluster.quorum(cluster.wait_for_leader()).describe(request);
        return response.topics.at(0).partitions.at(0).high_watermark;
    };
    EXPECT_EQ(high_watermark(), Offset(-1));
    EXPECT_GT(cluster.write(), written);
    EXPECT_GT(high_watermark(), written);
}

TEST(DynamicVoters, are_added_and_removed_while_they_run) {
    QuorumCluster cluster;
    make_dynamic(cluster);
    cluster.write();
    for (int id = 0; id < 3; ++id) EXPECT_EQ(cluster.voters(id), (std::vector<int>{0, 1, 2})) << id;
    EXPECT_EQ(cluster.add_voter(0, 1), ErrorCode::duplicate_voter);
    EXPECT_EQ(cluster.add_voter(1, 1), ErrorCode::not_leader_or_follower);
    // The first node is no longer needed.
    EXPECT_EQ(cluster.remove_voter(0, 0), ErrorCode::none);
    EXPECT_TRUE(cluster.wait([&] { return cluster.leader() > 0; }));
    cluster.kill(0);
    cluster.write();
    EXPECT_EQ(cluster.voters(1), (std::vector<int>{1, 2}));
    // With two voters, both are needed for a majority.
    cluster.kill(1);
    cluster.wait([] { return false; }, Duration::seconds(5));
    EXPECT_EQ(cluster.leader(), -1);
    ASSERT_TRUE(cluster.start(1).ok());
    cluster.write();
}

TEST(DynamicVoters, survive_kills_power_failures_and_clean_shutdowns) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        QuorumCluster cluster(seed);
        make_dynamic(cluster);
        for (int turn = 0; turn < 6; ++turn) {
            cluster.write();
            const int former = cluster.leader();
            if (turn % 3 == 0) cluster.kill(former);
            if (turn % 3 == 1) cluster.stop(former);
            if (turn % 3 == 2) cluster.kill(former, sim::Death::power_lost);
            cluster.wait_for_leader();
            cluster.write();
            ASSERT_TRUE(cluster.start(former).ok());
        }
        cluster.write();
        for (int id = 0; id < 3; ++id)
            EXPECT_EQ(cluster.voters(id), (std::vector<int>{0, 1, 2})) << id;
    }
}

TEST(DynamicVoters, are_part_of_snapshots) {
    QuorumCluster cluster;
    make_dynamic(cluster);
    const Offset last = cluster.write();
    const int leader = cluster.leader();
    const metadata::SnapshotId formatted{Offset(0), LeaderEpoch(0)};
    EXPECT_EQ(cluster.fetch_snapshot(leader, formatted), ErrorCode::snapshot_not_found);
    const metadata::SnapshotId taken{last + 1, cluster.quorum(leader).epoch()};
    for (int id = 0; id < 3; ++id) cluster.take_snapshot(id, last + 1);
    EXPECT_EQ(cluster.fetch_snapshot(leader, taken), ErrorCode::none);
    // A node with an empty disk fetches the snapshot, and a restarted node reads its own.
    make_joining(cluster, 3);
    ASSERT_TRUE(cluster.start(3).ok());
    EXPECT_TRUE(cluster.wait([&] { return cluster.voters(3) == std::vector<int>{0, 1, 2}; }));
    cluster.stop(1);
    ASSERT_TRUE(cluster.start(1).ok());
    EXPECT_EQ(cluster.voters(1), (std::vector<int>{0, 1, 2}));
    cluster.write();
}

TEST(DynamicVoters, can_replace_static_ones) {
    QuorumCluster cluster;
    make_static(cluster);
    cluster.write();
    Quorum& leading = cluster.quorum(cluster.leader());
    // The other voters report their directory ids within a fetch timeout.
    EXPECT_TRUE(cluster.wait([&] {
        auto may = leading.upgrade(1, true);
        return may.ok() && *may;
    }));
    ASSERT_TRUE(leading.upgrade(1, false).ok());
    cluster.write();
    for (int id = 0; id < 3; ++id) EXPECT_EQ(cluster.quorum(id).kraft_version(), 1) << id;
    const int former = cluster.leader();
    cluster.kill(former);
    const int next = cluster.wait_for_leader();
    cluster.write();
    EXPECT_EQ(cluster.remove_voter(next, former), ErrorCode::none);
    EXPECT_EQ(cluster.voters(next).size(), 2u);
    // The configured voters no longer apply.
    ASSERT_TRUE(cluster.start(former).ok());
    cluster.write();
    EXPECT_EQ(cluster.voters(former).size(), 2u);
}

TEST(DynamicVoters, add_themselves_and_replace_a_lost_disk) {
    QuorumCluster cluster;
    make_joining(cluster, 0);
    cluster.format_standalone(0);
    ASSERT_TRUE(cluster.start(0).ok());
    for (int id = 1; id < 3; ++id) {
        make_joining(cluster, id, true);
        ASSERT_TRUE(cluster.start(id).ok());
    }
    EXPECT_TRUE(cluster.wait([&] { return cluster.voters(0).size() == 3; }));
    cluster.write();
    const DirectoryId lost = cluster.directory(2);
    cluster.kill(2);
    cluster.replace_disk(2);
    ASSERT_TRUE(cluster.start(2).ok());
    EXPECT_TRUE(cluster.wait([&] {
        const raft::Voter* voter = raft::find(cluster.quorum(0).voters(), BrokerId(2));
        return voter && voter->directory == cluster.directory(2);
    }));
    EXPECT_NE(cluster.directory(2), lost);
    cluster.write();
}

TEST(DynamicVoters, report_a_changed_address_to_the_leader) {
    QuorumCluster cluster;
    make_dynamic(cluster);
    cluster.write();
    const int moved = (cluster.leader() + 1) % 3;
    cluster.stop(moved);
    cluster.move(moved, 9095);
    ASSERT_TRUE(cluster.start(moved).ok());
    EXPECT_TRUE(cluster.wait([&] {
        const raft::Voter* voter =
            raft::find(cluster.quorum(cluster.leader()).voters(), BrokerId(moved));
        return voter->endpoints.at(0).port == 9095;
    }));
    cluster.write();
}

TEST(DynamicVoters, find_each_other_after_all_addresses_have_changed) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        QuorumCluster cluster(seed);
        make_dynamic(cluster);
        cluster.write();
        for (int id = 0; id < 3; ++id) cluster.stop(id);
        for (int id = 0; id < 3; ++id) cluster.move(id, static_cast<std::uint16_t>(9200 + id));
        for (int id = 0; id < 3; ++id) {
            cluster.change(id, [&](QuorumOptions& options) {
                options.bootstrap.clear();
                for (int other = 0; other < 3; ++other)
                    options.bootstrap.push_back(cluster.address_of(other));
            });
            ASSERT_TRUE(cluster.start(id).ok());
        }
        cluster.write();
        EXPECT_TRUE(cluster.wait([&] {
            const raft::Voters& voters = cluster.quorum(0).voters();
            return std::all_of(voters.begin(), voters.end(), [](const raft::Voter& voter) {
                return voter.endpoints.at(0).port == 9200 + voter.id.value();
            });
        }));
    }
}

}  // namespace
}  // namespace pabal::runtime
