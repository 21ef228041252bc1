// Streams groups (KIP-1071). The conformance tests compare single responses with Kafka's; these
// cover time, the log, and what holds for every order of requests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "group/shard.h"
#include "group/streams/assignor.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "tests/core/unit/metadata/image_with.h"

namespace pabal::group {
namespace {

using Beat = wire::StreamsGroupHeartbeatRequest;
using Sizes = std::map<std::string, int>;
using metadata::image_with;

std::size_t count_of(const Tasks& tasks, TaskRole role) {
    return std::ranges::count(tasks, role, &Tasks::value_type::second);
}

// --- topologies

// Joins "left" with "right", which is repartitioned twice before.
Topology joining_topology() {
    Topology topology;
    topology.subtopologies = {
        {"0", {"left"}, {}, {{"state"}}, {}, {{"second"}}, {{{0}, {}, {0}}}},
        {"1", {}, {}, {}, {"second"}, {{"first"}}, {}},
        {"2", {"right"}, {}, {}, {"first"}, {}, {}},
    };
    return topology;
}

TEST(StreamsTopology, internal_topics_follow_their_writers_and_their_joins) {
    const TaskLayout layout = lay_out(joining_topology(), *image_with({{"left", 2}, {"right", 5}}));
    Sizes missing;
    for (const auto& topic : layout.missing_topics) missing[topic.name] = topic.partitions;
    EXPECT_EQ(missing, (Sizes{{"first", 5}, {"second", 2}, {"state", 2}}));

    missing.insert({{"left", 2}, {"right", 5}});
    EXPECT_EQ(lay_out(joining_topology(), *image_with(missing)).task_counts,
              (Sizes{{"0", 2}, {"1", 5}, {"2", 5}}));
}

TEST(StreamsTopology, a_topic_of_the_wrong_size_is_named) {
    const auto problem = [](const Topology& topology, const Sizes& topics) {
        const TaskLayout layout = lay_out(topology, *image_with(topics));
        EXPECT_TRUE(layout.missing_topics.empty());
        return layout.problem.value_or(StreamsStatus()).status_detail;
    };
    Topology topology = joining_topology();
    EXPECT_EQ(problem(topology, {{"left", 2}, {"right", 5}, {"state", 3}}),
              "Internal topic state has 3 partitions, but needs 2.");
    topology.subtopologies[0].repartition_source_topics[0].partitions = 4;
    EXPECT_EQ(problem(topology, {{"left", 2}, {"right", 5}}),
              "Joined topics need the same number of partitions, but left has 2, second has 4.");
}

TEST(StreamsTopology, malformed_topologies_are_refused) {
    const auto error_after = [](void (*damage)(std::vector<Topology::Subtopology>&)) {
        Topology topology = joining_topology();
        damage(topology.subtopologies);
        const Status status = check_topology(topology);
        return status.ok() ? "" : status.error().message;
    };
    using testing::HasSubstr;
    EXPECT_EQ(error_after([](auto&) {}), "");
    EXPECT_THAT(error_after([](auto& all) { all[1].subtopology_id = "0"; }), HasSubstr("twice"));
    EXPECT_THAT(error_after([](auto& all) { all[2].source_topics = {}; }), HasSubstr("no source"));
    EXPECT_THAT(error_after([](auto& all) { all[0].copartition_groups[0].source_topics = {1}; }),
                HasSubstr("copartition"));
    EXPECT_THAT(error_after([](auto& all) {
                    all[2].repartition_sink_topics = {};
                    all[1].repartition_sink_topics = {"first", "second"};
                }),
                HasSubstr("No source topic leads"));
}

// --- the assignor

struct AssignedThread {
    std::string process;
    std::string zone;
    Tasks target{};
    std::map<TaskId, Offset> offsets{};
};

// Assigns `count` stateful and `count` stateless tasks.
void assign(std::vector<AssignedThread>* threads, int count, int standbys) {
    TaskAssignorInput input{{{"stateful", count, true}, {"stateless", count, false}}, {}, standbys};
    for (const auto& each : *threads)
        input.members.push_back({each.process, &each.target, &each.offsets, {each.zone}});
    const std::vector<Tasks> targets = assign_sticky(input);
    for (std::size_t i = 0; i < targets.size(); ++i) (*threads)[i].target = targets[i];
}

TEST(StickyTasks, are_balanced_and_each_process_has_a_task_once) {
    Prng random(1);
    for (int round = 0; round < 30; ++round) {
        const int count = 1 + static_cast<int>(random.next() % 9);
        std::vector<AssignedThread> threads;
        for (int step = 0; step < 8; ++step) {
            if (threads.size() > 1 && random.next() % 3 == 0) {
                threads.erase(threads.begin() + random.next() % threads.size());
            } else {
                threads.push_back({std::to_string(random.next() % 4), ""});
            }
            assign(&threads, count, 2);
            std::map<TaskId, std::multiset<std::string>> copies;
            std::set<std::string> processes;
            std::size_t active = 0;
            for (const auto& [process, zone, target, offsets] : threads) {
                processes.insert(process);
                for (const auto& [task, role] : target) copies[task].insert(process);
                active += count_of(target, TaskRole::active);
                EXPECT_LE(count_of(target, TaskRole::active) - 2 * count / threads.size(), 1u);
            }
            EXPECT_EQ(active, 2u * count);
            for (const auto& [task, holders] : copies) {
                const std::size_t wanted = task.subtopology == "stateful" ? 3 : 1;
                EXPECT_EQ(holders.size(), std::min(wanted, processes.size()));
                EXPECT_EQ(std::set(holders.begin(), holders.end()).size(), holders.size());
            }
        }
    }
}

TEST(StickyTasks, move_only_to_a_new_member_or_to_their_standbys) {
    std::vector<AssignedThread> threads{{"a", ""}, {"b", ""}};
    assign(&threads, 6, 0);
    const auto before = threads;
    threads.push_back({"c", ""});
    assign(&threads, 6, 0);
    for (const int old : {0, 1})
        EXPECT_THAT(threads[old].target, testing::IsSubsetOf(before[old].target));

    assign(&threads, 6, 1);
    const auto with_standbys = threads;
    threads.pop_back();
    assign(&threads, 6, 1);
    for (const int old : {0, 1}) {
        for (const auto& [task, role] : threads[old].target) {
            if (role != TaskRole::active || task.subtopology != "stateful") continue;
            EXPECT_TRUE(with_standbys[old].target.contains(task));
        }
    }
}

TEST(StickyTasks, return_to_the_most_recent_state_on_a_disk) {
    const TaskId task{"stateful", PartitionIndex(0)};
    std::vector<AssignedThread> threads{
        {"a", ""}, {"b", "", {}, {{task, Offset(5)}}}, {"c", "", {}, {{task, Offset(9)}}}};
    assign(&threads, 3, 0);
    EXPECT_TRUE(threads[2].target.contains(task));
}

TEST(StickyTasks, have_their_standby_in_another_zone) {
    std::vector<AssignedThread> threads{{"a", "east"}, {"b", "east"}, {"c", "east"}, {"d", "west"}};
    assign(&threads, 4, 1);
    EXPECT_EQ(count_of(threads[3].target, TaskRole::standby), 3u);
}

// --- the group

class StreamsGroups : public testing::Test {
protected:
    // What a member knows.
    struct Client {
        std::string process;
        std::int32_t epoch = 0;
        std::int32_t endpoint_epoch = 0;
        Tasks tasks{};
    };

    void SetUp() override { load(); }

    // Replaces the coordinator by one that replays the log.
    void load() {
        shard.emplace(&settings, Prng(1));
        for (const auto& record : log.records) ASSERT_TRUE(shard->replay(record, moment).ok());
        shard->learn(image, moment, &log);
    }
    // Keeps the last record of each key, unless it is a tombstone.
    void compact() {
        std::set<std::string> keys;
        std::vector<record::KeyValue> kept;
        for (auto record = log.records.rbegin(); record != log.records.rend(); ++record) {
            if (keys.emplace(record->key.text()).second && record->value) kept.push_back(*record);
        }
        log.records.assign(kept.rbegin(), kept.rend());
    }
    void pass(int milliseconds) {
        moment.now = moment.now + Duration::milliseconds(milliseconds);
        moment.wall.milliseconds += milliseconds;
        shard->elapsed(moment, &log);
    }

    Beat request_of(const std::string& id) {
        const Client& client = clients.try_emplace(id, Client{id}).first->second;
        Beat request{"app", id, client.epoch, client.endpoint_epoch};
        tasks_to_wire(client.tasks, &request.active_tasks.emplace(),
                      &request.standby_tasks.emplace(), &request.warmup_tasks.emplace());
        if (client.epoch != join_epoch) return request;
        request.rebalance_timeout_ms = 5'000;
        request.process_id = client.process;
        request.user_endpoint = {client.process, 80};
        request.topology = {0, {{"0", {"in"}, {}, {{"state"}}}}};
        return request;
    }
    Result<StreamsReply> send(const Beat& request) {
        EXPECT_TRUE(check_streams_heartbeat(request).ok());
        return shard->streams_heartbeat(request, 1, Caller(), moment, &log);
    }
    wire::StreamsGroupHeartbeatResponse beat(const std::string& id) {
        return follow(send(request_of(id)).value().response);
    }
    wire::StreamsGroupHeartbeatResponse follow(wire::StreamsGroupHeartbeatResponse response) {
        Client& client = clients.at(response.member_id);
        client.epoch = response.member_epoch;
        client.endpoint_epoch = response.endpoint_information_epoch;
        if (response.active_tasks)
            client.tasks = tasks_from_wire(*response.active_tasks, *response.standby_tasks,
                                           *response.warmup_tasks);
        return response;
    }
    void leave(const std::string& id) {
        EXPECT_TRUE(send({"app", id, leave_epoch}).ok());
        clients.erase(id);
    }
    void settle() {
        for (int round = 0; round < 5; ++round) {
            for (const auto& [id, client] : clients) beat(id);
        }
        EXPECT_EQ(described().group_state, "Stable");
    }
    StreamsGroup::Described described() const {
        return shard->describe_streams("app", true).value();
    }
    ErrorCode commit_in_transaction(const std::string& member, std::int32_t epoch,
                                    PartitionIndex partition) {
        wire::TxnOffsetCommitRequest request;
        request.group_id = "app";
        request.member_id = member;
        request.generation_id_or_member_epoch = epoch;
        request.producer_id = ProducerId(7);
        request.topics.emplace_back().name = "in";
        request.topics[0].partitions.emplace_back().partition_index = partition;
        const auto response = shard->commit_in_transaction(request, moment, &log);
        shard->end_transaction(request.producer_id, true);
        return response.topics.at(0).partitions.at(0).error_code;
    }

    Settings settings;
    std::shared_ptr<metadata::ClusterImage> image = image_with({{"in", 4}, {"state", 4}});
    Moment moment;
    Effects log;
    std::optional<Shard> shard;
    std::map<std::string, Client> clients;
};

TEST_F(StreamsGroups, tasks_stay_exclusive_whatever_members_and_coordinators_do) {
    settings.streams.standby_count = 1;
    Prng random(1);
    beat("0");
    for (int step = 0; step < 1'000; ++step) {
        const int number = static_cast<int>(random.next() % 6);
        const std::string id = std::to_string(number);
        clients.try_emplace(id, Client{std::to_string(number / 2)});
        const auto choice = random.next() % 20;
        if (choice == 0 && clients.at(id).epoch > 0) {
            leave(id);
        } else if (choice == 1) {
            const auto before = described();
            compact();
            load();
            ASSERT_EQ(described(), before);
        } else if (const auto reply = send(request_of(id)); !reply.ok()) {
            // A member that has missed responses may be fenced, and then joins again.
            ASSERT_EQ(reply.error().code, ErrorCode::fenced_member_epoch);
            clients.at(id) = Client{clients.at(id).process};
        } else if (choice > 3) {  // Otherwise the response is lost.
            follow(reply->response);
        }
        std::set<TaskId> active;
        std::set<std::pair<std::string, TaskId>> in_process;
        for (const auto& [name, client] : clients) {
            for (const auto& [task, role] : client.tasks) {
                ASSERT_TRUE(role != TaskRole::active || active.insert(task).second) << step;
                ASSERT_TRUE(in_process.emplace(client.process, task).second) << step;
            }
        }
    }
}

TEST_F(StreamsGroups, a_standby_runs_until_it_becomes_active) {
    settings.streams.standby_count = 1;
    beat("a");
    beat("b");
    settle();
    EXPECT_EQ(count_of(clients["b"].tasks, TaskRole::standby), 2u);
    leave("a");
    beat("b");
    EXPECT_EQ(count_of(clients["b"].tasks, TaskRole::active), 4u);
}

TEST_F(StreamsGroups, a_silent_member_and_one_that_does_not_revoke_are_removed) {
    beat("a");
    beat("b");
    const Beat stubborn = request_of("a");
    ASSERT_TRUE(send(stubborn).ok());
    pass(5'999);
    ASSERT_TRUE(send(stubborn).ok());
    pass(1);
    EXPECT_EQ(send(stubborn).error().code, ErrorCode::unknown_member_id);
    beat("b");
    EXPECT_EQ(clients["b"].tasks.size(), 4u);
    pass(44'999);
    EXPECT_EQ(described().group_state, "Stable");
    pass(1);
    EXPECT_EQ(described().group_state, "Empty");
}

TEST_F(StreamsGroups, the_first_assignment_waits_for_the_initial_delay) {
    settings.streams.initial_rebalance_delay_ms = 3'000;
    EXPECT_EQ(StatusCode(beat("a").status->at(0).status_code), StatusCode::assignment_delayed);
    pass(2'999);
    beat("b");
    EXPECT_TRUE(clients["a"].tasks.empty() && clients["b"].tasks.empty());
    pass(1);
    EXPECT_TRUE(beat("a").status->empty());
    EXPECT_EQ(clients["a"].tasks.size(), 2u);
}

TEST_F(StreamsGroups, tasks_are_revoked_while_a_topic_is_missing) {
    beat("a");
    shard->learn(image_with({{"in", 4}}), moment, &log);
    EXPECT_EQ(send(request_of("a"))->missing_topics.at(0).name, "state");
    beat("a");
    EXPECT_TRUE(clients["a"].tasks.empty());
    EXPECT_EQ(described().group_state, "NotReady");
    shard->learn(image, moment, &log);
    settle();
    EXPECT_EQ(clients["a"].tasks.size(), 4u);
}

TEST_F(StreamsGroups, limits_and_missing_tags_are_reported) {
    settings.streams.max_size = 1;
    settings.streams.rack_tags = {"zone"};
    EXPECT_THAT(beat("a").status->at(0).status_detail, testing::HasSubstr("client.tag.zone"));
    EXPECT_EQ(send(request_of("b")).error().code, ErrorCode::group_max_size_reached);
}

TEST_F(StreamsGroups, endpoints_are_sent_after_a_change_and_by_a_new_coordinator) {
    beat("a");
    beat("b");
    settle();
    EXPECT_FALSE(beat("a").partitions_by_user_endpoint);
    leave("b");
    const auto endpoints = beat("a").partitions_by_user_endpoint;
    ASSERT_EQ(endpoints.value().size(), 1u);
    EXPECT_EQ(endpoints->at(0).active_partitions.at(0).partitions.size(), 4u);
    load();
    clients["a"].endpoint_epoch = 0;
    EXPECT_EQ(beat("a").partitions_by_user_endpoint, endpoints);
}

TEST_F(StreamsGroups, each_coordinator_asks_for_the_description_once) {
    EXPECT_TRUE(beat("a").topology_description_required);
    wire::StreamsGroupTopologyDescriptionUpdateRequest update{
        "app", "a", 1, {{{"0", {{"source"}}}}, {}}};
    EXPECT_EQ(shard->set_topology_description(update).error().code, ErrorCode::invalid_request);
    update.topology_epoch = 0;
    ASSERT_TRUE(shard->set_topology_description(update).ok());
    EXPECT_FALSE(beat("a").topology_description_required);
    EXPECT_EQ(described().topology_description.value().subtopologies.at(0).nodes.at(0).name,
              "source");
    load();
    EXPECT_TRUE(beat("a").topology_description_required);
}

TEST_F(StreamsGroups, a_transaction_cannot_commit_for_a_task_that_has_moved) {
    const std::int32_t old_epoch = beat("a").member_epoch;
    beat("b");
    settle();
    load();
    const auto partition_of = [&](const char* id) {
        return clients[id].tasks.begin()->first.partition;
    };
    EXPECT_EQ(commit_in_transaction("a", old_epoch, partition_of("a")), ErrorCode::none);
    EXPECT_EQ(commit_in_transaction("a", old_epoch, partition_of("b")),
              ErrorCode::stale_member_epoch);
}

TEST_F(StreamsGroups, a_classic_group_of_an_older_release_replaces_the_group) {
    beat("a");
    log.records.push_back(group_metadata_record("app", {}));
    load();
    EXPECT_EQ(shard->summary("app")->listed.group_type, "classic");
}

TEST_F(StreamsGroups, a_snapshot_restores_the_group) {
    beat("a");
    beat("b");
    beat("a");
    const auto before = described();
    log.records.clear();
    shard->snapshot("app",
                    [&](record::KeyValue record, ProducerId) { log.records.push_back(record); });
    load();
    EXPECT_EQ(described(), before);
    EXPECT_FALSE(shard->idle_bytes("app"));
    settle();
}

TEST_F(StreamsGroups, an_empty_group_expires_with_its_offsets_and_leaves_no_record) {
    settings.offsets_retention = Duration::seconds(1);
    ASSERT_EQ(commit_in_transaction("a", beat("a").member_epoch, PartitionIndex(0)),
              ErrorCode::none);
    pass(1'000);
    shard->expire_offsets(moment, &log);
    EXPECT_EQ(shard->summary("app")->topics, std::set<std::string>{"in"});
    leave("a");
    EXPECT_TRUE(shard->idle_bytes("app"));
    shard->expire_offsets(moment, &log);
    EXPECT_EQ(shard->group_count(), 0u);
    load();
    EXPECT_EQ(shard->group_count(), 0u);
    compact();
    EXPECT_TRUE(log.records.empty());
}

}  // namespace
}  // namespace pabal::group
