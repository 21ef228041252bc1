#include <gtest/gtest.h>

#include "application/commit_metadata.h"
#include "application/local_state.h"
#include "application/pace.h"
#include "application/state_directory.h"
#include "application/transactional_ids.h"
#include "sim/machine.h"

namespace pabal::application {
namespace {

class StateTest : public testing::Test {
protected:
    Result<std::unique_ptr<StateDirectory>> open(const std::string& application) {
        return StateDirectory::open(&ports, "/state", application, "", true);
    }

    sim::Scheduler scheduler{1};
    sim::Network network{scheduler};
    sim::Machine machine{scheduler, network, "host", 1 << 20, {}};
    std::unique_ptr<sim::Process> process = machine.boot();
    io::Ports ports = process->ports();
};

TEST_F(StateTest, a_restart_finds_the_identity_of_its_predecessor) {
    auto first = open("shop").value();
    const Uuid id = first->process();
    first->store_member_id("member-1");
    first.reset();
    ports.random = Prng(2);
    const auto second = open("shop").value();
    EXPECT_EQ(second->process(), id);
    EXPECT_EQ(second->member_id(), "member-1");
}

TEST_F(StateTest, a_directory_has_one_user_and_one_application) {
    auto first = open("shop").value();
    EXPECT_EQ(open("shop").error().code, ErrorCode::resource_not_found);
    first.reset();
    EXPECT_EQ(open("bank").error().message,
              "cannot use the state directory /state: it belongs to the application shop, not to "
              "bank; choose another directory");
}

TEST_F(StateTest, partitions_with_similar_names_do_not_mix) {
    const auto directory = open("shop").value();
    SavedPartition one(directory->store(), directory->scratch(), "sums", 1);
    SavedPartition other(directory->store(), directory->scratch(), "sums", 11);
    const std::vector<Mark> marks = {{TopicId(Uuid{{1}}), 17, WallTime{5}, "time"}};
    for (const SavedPartition& saved : {one, other}) {
        LocalState local(saved, false);
        local.state().put("kept", "1");
        local.state().committed();
        ASSERT_TRUE(local.save(marks).ok());
    }
    std::vector<std::string> keys;
    one.scan("", "", [&](std::string_view key, std::string_view) {
        keys.emplace_back(key);
        return true;
    });
    EXPECT_EQ(keys, std::vector<std::string>{"kept"});

    ASSERT_TRUE(one.wipe().ok());
    EXPECT_TRUE(one.marks()->empty());
    EXPECT_EQ(LocalState(one, false).state().get("kept"), std::nullopt);
    EXPECT_EQ(*other.marks(), marks);
    EXPECT_EQ(LocalState(other, false).state().get("kept"), "1");
}

TEST_F(StateTest, scratch_files_end_with_their_state_or_at_the_next_start) {
    ASSERT_TRUE(ports.disk.make_directories("/state/scratch").ok());
    ASSERT_TRUE(io::replace_file(ports.disk, "/state/scratch/1", "left by a crash").ok());
    const auto directory = open("shop").value();
    {
        LocalState local({directory->store(), directory->scratch(), "sums", 0}, false);
        local.state().expect_reads();
        local.state().put("key", "1");
        local.state().committed();
        ASSERT_TRUE(local.shrink(0, {}).ok());
        EXPECT_EQ(ports.disk.list("/state/scratch")->size(), 1U);
        EXPECT_EQ(local.state().get("key"), "1");
    }
    EXPECT_TRUE(ports.disk.list("/state/scratch")->empty());
}

TEST_F(StateTest, a_scratch_file_that_cannot_be_written_fails_the_state) {
    const auto directory = open("shop").value();
    ASSERT_TRUE(io::replace_file(ports.disk, "/state/scratch", "not a directory").ok());
    LocalState local({directory->store(), directory->scratch(), "sums", 0}, false);
    local.state().expect_reads();
    local.state().put("key", "1");
    local.state().committed();
    EXPECT_FALSE(local.shrink(0, {}).ok());
    EXPECT_FALSE(local.status().ok());
}

TEST(FairShare, only_the_largest_states_shrink) {
    EXPECT_EQ(fair_share({100, 5000, 900}, 800), 300U);
    EXPECT_EQ(fair_share({100, 200}, 800), SIZE_MAX);
}

TEST(Pace, stays_low_for_a_while_after_a_long_call) {
    Pace pace;
    const auto hurry = [&] {
        for (int call = 0; call < 9; ++call) pace.took(pace.row_count(), Duration::microseconds(9));
    };
    pace.took(pace.row_count(), Duration::seconds(30));  // A function loads its model.
    hurry();
    EXPECT_GT(pace.row_count(), 8192U);
    pace.took(8000, Duration::seconds(80));
    EXPECT_EQ(pace.row_count(), 5U);
    hurry();
    EXPECT_EQ(pace.row_count(), 100U);
    for (int call = 0; call < 2000; ++call) pace.took(100, Duration::milliseconds(40));
    hurry();
    EXPECT_GT(pace.row_count(), 8192U);
}

TEST(Mark, state_fits_only_a_changelog_that_continues_it) {
    const TopicId id(Uuid{{1}});
    const Mark mark{id, 100, WallTime{0}};
    const Duration retention = Duration::seconds(60);
    EXPECT_TRUE(mark.fits(id, 500, WallTime{59'000}, retention));
    EXPECT_FALSE(mark.fits(TopicId(Uuid{{2}}), 500, WallTime{0}, retention));
    EXPECT_FALSE(mark.fits(id, 99, WallTime{0}, retention));
    EXPECT_FALSE(mark.fits(id, 500, WallTime{61'000}, retention));
    EXPECT_TRUE(mark.fits(id, 101, WallTime{61'000}, retention));
}

TEST(CommitMetadata, the_checkpoint_comes_back_without_the_ends_of_the_changelogs) {
    const TopicId one(Uuid{{1}});
    const TopicId other(Uuid{{2}});
    const std::vector<Mark> marks = {{one, 17}, {TopicId(), 5}, {other, 0}};
    std::string metadata = with_changelog_ends("12 34", marks);
    ChangelogEnds ends = {{other, 3}};
    take_changelog_ends(&metadata, &ends);
    EXPECT_EQ(metadata, "12 34");
    EXPECT_EQ(ends, (ChangelogEnds{{one, 17}, {other, 3}}));
}

TEST(TransactionalIds, only_own_ids_without_a_thread_are_orphans) {
    Prng random(1);
    const Uuid here = Uuid::random(random);
    const Uuid gone = Uuid::random(random);
    const std::vector<Peer> peers = {{here, 2, ""}};
    EXPECT_FALSE(is_orphan(transactional_id("shop", here, 1), "shop", peers));
    EXPECT_TRUE(is_orphan(transactional_id("shop", here, 2), "shop", peers));
    EXPECT_TRUE(is_orphan(transactional_id("shop", gone, 0), "shop", peers));
    for (const char* other : {"shop-2", "bank", "s"}) {
        EXPECT_FALSE(is_orphan(transactional_id(other, gone, 0), "shop", peers));
    }
    for (const char* other : {"", "shop", "shop-", "shop-1"}) {
        EXPECT_FALSE(is_orphan(other, "shop", peers));
    }
}

}  // namespace
}  // namespace pabal::application
