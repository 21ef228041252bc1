// Voters that lose their disk, or a part of one file: nothing committed is lost, and they heal.
#include <gmock/gmock.h>

#include "log/file_name.h"
#include "tests/core/unit/runtime/quorum_cluster.h"

namespace pabal::runtime {
namespace {

constexpr char quorum_folder[] = "/data/__cluster_metadata-0/";

class ThreeVoters : public QuorumCluster {
public:
    explicit ThreeVoters(std::uint64_t seed = 1, bool dynamic = false) : QuorumCluster(seed) {
        for (int id = 0; id < 3; ++id) {
            add_node(id, [dynamic](QuorumOptions& options) {
                options.segment_bytes = 400;
                for (int voter = 0; voter < 3 && !dynamic; ++voter)
                    options.voters.push_back(
                        {BrokerId(voter), {"node-" + std::to_string(voter), 9093}});
            });
        }
        for (int id = 0; id < 3 && dynamic; ++id) format(id, {0, 1, 2});
    }

    void start_each(std::initializer_list<int> ids) {
        for (const int id : ids) {
            const Status started = start(id);
            ASSERT_TRUE(started.ok()) << started.error().message;
        }
    }
    Offset write_many(int count) {
        for (int i = 1; i < count; ++i) write();
        return write();
    }
    bool elects_a_leader() {
        return wait([this] { return leader() >= 0; }, Duration::seconds(2));
    }
    // The epochs and values of the records from `from` to `last`.
    std::string records(int id, Offset from, Offset last) {
        std::string all;
        const IoStatus read = quorum(id).read(from, last + 1, [&all](const MetadataEntry& entry) {
            all += std::to_string(entry.epoch.value()) + std::string(entry.value.text());
            return Status();
        });
        return read.ok() ? all : read.error().message;
    }
    void expect_whole(Offset from, Offset last, const std::string& expected) {
        ASSERT_TRUE(wait([&] { return all_have(last); }));
        for (int id = 0; id < 3; ++id) {
            EXPECT_TRUE(wait([&] { return quorum(id).why_incomplete().empty(); })) << id;
            EXPECT_EQ(records(id, from, last), expected) << id;
        }
    }
};

// Returns the files in the quorum's folder, or in one below it, by their names.
std::map<std::string, std::string> quorum_files(io::Disk& disk, const std::string& below = "") {
    std::map<std::string, std::string> files;
    const auto entries = disk.list(quorum_folder + below);
    if (!entries.ok()) return files;
    for (const io::DirectoryEntry& entry : *entries)
        if (!entry.is_directory)
            files[entry.name] = *io::read_file(disk, quorum_folder + below + entry.name, 1 << 20);
    return files;
}

// Removes, cuts or flips a random file, or puts back its old copy. Returns what it did.
std::string harm_quorum_file(io::Disk& disk, Prng& random,
                             const std::map<std::string, std::string>& old) {
    auto files = quorum_files(disk);
    const char* const suffixes[] = {"", "", ".log", ".log", "checkpoint", "quorum-state"};
    const char* suffix = suffixes[random.below(std::size(suffixes))];
    std::erase_if(files, [suffix](const auto& file) { return !file.first.ends_with(suffix); });
    auto [name, content] = *std::next(files.begin(), random.between(0, std::ssize(files) - 1));
    const std::uint64_t kind = random.below(5);
    if (kind == 0 || content.empty()) {
        EXPECT_TRUE(disk.remove(quorum_folder + name).ok());
        return name + " removed";
    }
    const std::size_t position = random.below(content.size());
    std::string harm = " flipped at ";
    if (kind == 1) {
        content.resize(position);
        harm = " cut at ";
    } else if (kind == 2 && old.contains(name)) {
        content = old.at(name);
        harm = " outdated ";
    } else {
        content[position] = static_cast<char>(content[position] ^ (1 << random.below(8)));
    }
    EXPECT_TRUE(io::replace_file(disk, quorum_folder + name, content).ok());
    return name + harm + std::to_string(position);
}

// Node 1 is damaged, and then meets node 2, which lacks the last records, before node 0.
TEST(DamagedVoter, loses_nothing_and_heals_whichever_file_is_harmed) {
    int healed_count = 0;
    for (std::uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
        Prng random(seed);
        ThreeVoters cluster(seed, random.chance(1, 2));
        cluster.start_each({0, 1, 2});
        const Offset from = cluster.write_many(3) + 1;
        for (int id = 0; id < 3; ++id)
            if (random.chance(1, 2)) cluster.take_snapshot(id, from);
        cluster.write_many(6);
        for (int id = 0; id < 3; ++id) cluster.stop(id);
        std::map<std::string, std::string> files;
        cluster.use_disk(1, [&](io::Disk& disk) { files = quorum_files(disk); });
        cluster.start_each({0, 1});
        const Offset last = cluster.write_many(6);
        const std::string expected = cluster.records(0, from, last);
        cluster.wait([] { return false; }, Duration::milliseconds(500));
        cluster.kill(1, random.chance(1, 2) ? sim::Death::killed : sim::Death::power_lost);
        cluster.kill(0);
        std::string harm;
        cluster.use_disk(1, [&](io::Disk& disk) {
            harm = harm_quorum_file(disk, random, files);
            files = quorum_files(disk);
        });
        SCOPED_TRACE("seed " + std::to_string(seed) + ": " + harm);

        cluster.start_each({1});
        const bool is_incomplete = !cluster.quorum(1).why_incomplete().empty();
        healed_count += is_incomplete ? 1 : 0;
        if (harm.starts_with("pabal-") || harm.starts_with("leader-") ||
            harm.find("index") != std::string::npos) {
            EXPECT_FALSE(is_incomplete);
        }
        cluster.kill(1, sim::Death::power_lost);
        cluster.use_disk(1, [&](io::Disk& disk) {
            auto kept = quorum_files(disk, "damaged-1/");
            kept.merge(quorum_files(disk));
            for (const auto& [name, content] : files) {
                if (!name.ends_with(".log") && !name.ends_with(".checkpoint")) continue;
                EXPECT_EQ(kept[name], content) << name;
            }
        });
        cluster.start_each({1, 2});
        EXPECT_EQ(cluster.elects_a_leader(), !is_incomplete);
        cluster.start_each({0});
        cluster.expect_whole(from, last, expected);
    }
    EXPECT_GT(healed_count, 40);
}

TEST(WipedVoters, wait_for_the_voter_that_has_the_records) {
    for (const bool dynamic : {false, true}) {
        ThreeVoters cluster(1, dynamic);
        cluster.start_each({0, 1, 2});
        cluster.write_many(3);
        cluster.stop(2);
        const Offset last = cluster.write();
        const std::string expected = cluster.records(0, Offset(0), last);
        cluster.kill(0);
        cluster.kill(1);
        cluster.use_disk(1, [](io::Disk& disk) { EXPECT_TRUE(disk.remove("/data").ok()); });
        if (dynamic) cluster.format(1, {0, 1, 2});
        cluster.start_each({1, 2});
        EXPECT_FALSE(cluster.elects_a_leader());
        EXPECT_THAT(cluster.quorum(1).why_incomplete(), testing::HasSubstr("majority"));
        cluster.start_each({0});
        cluster.expect_whole(Offset(0), last, expected);
        cluster.kill(0);
        cluster.write();
    }
}

TEST(WipedVoters, found_no_second_quorum_beside_a_running_voter) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        ThreeVoters cluster(seed);
        cluster.start_each({0, 1, 2});
        cluster.write_many(3);
        for (int id = 0; id < 3; ++id) cluster.kill(id);
        for (int id = 0; id < 2; ++id) cluster.replace_disk(id);
        cluster.start_each({2, 1, 0});
        EXPECT_FALSE(cluster.elects_a_leader()) << seed;
        EXPECT_THAT(cluster.quorum(2).connection_failure(), testing::HasSubstr("lacks metadata"));
    }
}

TEST(WipedVoters, cannot_make_the_last_voter_drop_committed_records) {
    for (const bool with_snapshot : {false, true}) {
        ThreeVoters cluster;
        cluster.start_each({0, 1, 2});
        const Offset last = cluster.write_many(20);
        for (int id = 2; id >= 0; --id) cluster.stop(id);
        for (int id = 0; id < 2; ++id) cluster.replace_disk(id);
        // Until the new quorum has a later epoch than the old one.
        for (int round = 0; round < 5; ++round) {
            for (int id = 0; id < 2 && round > 0; ++id) cluster.kill(id);
            cluster.start_each({0, 1});
            const Offset end = cluster.write() + 1;
            for (int id = 0; id < 2 && with_snapshot; ++id) cluster.take_snapshot(id, end);
        }
        cluster.start_each({2});
        EXPECT_TRUE(cluster.wait([&] { return cluster.quorum(2).failure().has_value(); }));
        EXPECT_EQ(cluster.quorum(2).log_end_offset(), last + 1);
    }
}

TEST(NewQuorum, forms_with_a_majority_and_takes_in_a_late_voter) {
    for (const bool dynamic : {false, true}) {
        ThreeVoters cluster(1, dynamic);
        cluster.start_each({2});
        EXPECT_FALSE(cluster.elects_a_leader());
        cluster.kill(2);
        cluster.start_each({2, 1});
        const Offset last = cluster.write();
        cluster.start_each({0});
        cluster.expect_whole(Offset(0), last, cluster.records(1, Offset(0), last));
        cluster.kill(cluster.leader());
        cluster.write();
    }
}

// These nodes have no image in memory from which they could write a snapshot.
TEST(DamagedLeader, hands_over_and_fetches_the_log_again) {
    // The offset, the length and the epoch of a batch, which have no checksum, and a record.
    for (const std::uint64_t position : {7, 11, 15, 70}) {
        SCOPED_TRACE(position);
        ThreeVoters cluster(position, position > 11);
        cluster.start_each({0, 1, 2});
        const Offset from = cluster.write_many(3) + 1;
        const int damaged = cluster.leader();
        const int behind = (damaged + 1) % 3;
        cluster.stop(behind);
        cluster.take_snapshot(damaged, from);
        const Offset last = cluster.write_many(3);
        const std::string expected = cluster.records(damaged, from, last);
        const std::string segment = quorum_folder + log::file_name(from, log::log_suffix);
        ASSERT_TRUE(cluster.disk(damaged).rot(segment, position, 1).ok());
        cluster.start_each({behind});
        ASSERT_TRUE(cluster.wait([&] { return cluster.all_have(last + 1); }));
        EXPECT_NE(cluster.leader(), damaged);
        cluster.expect_whole(from, last, expected);
    }
}

}  // namespace
}  // namespace pabal::runtime
