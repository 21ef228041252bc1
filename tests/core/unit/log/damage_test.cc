// A log whose files are harmed in any way gives each batch as it was written, or an error. An
// unharmed copy is the oracle, and the replica from which the log heals.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/prng.h"
#include "log/segment_rewrite.h"
#include "tests/core/unit/log/log_world.h"

namespace pabal::log {
namespace {

enum class Ending : std::uint8_t { stop, crash, none };

class HarmedLog {
public:
    HarmedLog(Prng& random, Ending ending, Copies copies) {
        config_.segment_bytes = 700;
        config_.index_interval_bytes = 100;
        checkpoint_.copies = copies;
        log = open_log(disk, config_, checkpoint_);
        for (int i = 0; i < 24; ++i) {
            const LeaderEpoch epoch(i / 5 * 2);
            const ProducerId producer(i);
            must_append(*log,
                        {.records = static_cast<int>(random.between(1, 3)),
                         .timestamp = noon.milliseconds + i,
                         .producer = producer,
                         .epoch = ProducerEpoch(0),
                         .sequence = 0,
                         .transactional = true},
                        epoch);
            if (i == 20) continue;  // Stays open.
            using Type = record::ControlRecordType;
            const auto end =
                marker(i % 3 == 0 ? Type::abort : Type::commit, producer, ProducerEpoch(0));
            EXPECT_TRUE(log->append(end, epoch, noon, AppendOrigin::coordinator).ok());
            EXPECT_TRUE(!random.chance(1, 12) || log->flush().ok());
            if (random.below(static_cast<std::uint64_t>(i) + 1) == 0) old_copy_ = disk;
        }
        EXPECT_TRUE(ending != Ending::stop || log->close(noon).ok());
        checkpoint_ = log->checkpoint();
        checkpoint_.clean_shutdown = ending == Ending::stop;
        checkpoint_.writes_survived = true;
        checkpoint_.high_watermark = log->log_end_offset();
        checkpoint_.leader_epoch = *log->latest_epoch();
        if (ending == Ending::stop) checkpoint_.standing.reset();
        oracle_disk_ = disk;
        oracle = open_log(oracle_disk_, config_, checkpoint_);
        log->forget_recent();
    }

    std::string any_file(Prng& random) const {
        std::vector<std::string> paths;
        for (const auto& [path, content] : disk.files) {
            if (!content->bytes.empty())
                paths.insert(paths.end(), path.ends_with(".log") ? 4 : 1, path);
        }
        return paths[random.below(paths.size())];
    }

    std::string harm(Prng& random) {
        const std::string path = any_file(random);
        std::vector<std::uint8_t>& bytes = disk.bytes(path);
        const std::size_t position = random.below(bytes.size());
        const auto kind = random.below(8);
        if (kind == 0) {
            disk.files.erase(path);
        } else if (kind == 1) {
            bytes.resize(position);
        } else {
            bytes[position] ^= static_cast<std::uint8_t>(1U << random.below(8));
        }
        return "harm " + std::to_string(kind) + " to " + path + " at " + std::to_string(position);
    }

    std::string make_a_byte_unreadable(Prng& random) {
        const std::string path = any_file(random);
        const std::size_t position = random.below(disk.bytes(path).size());
        disk.files.at(path)->unreadable = position;
        return path + " cannot be read at " + std::to_string(position);
    }

    // As `cp -r` does it: files that the copy lacks stay.
    std::string put_old_copy_back() {
        for (const auto& [path, content] : old_copy_.files) disk.files[path] = content;
        return "an old copy";
    }

    void reopen() { log = open_log(disk, config_, checkpoint_); }

    IoStatus try_to_reopen(bool writes_survived, bool is_replaced) {
        checkpoint_.writes_survived = writes_survived;
        checkpoint_.is_replaced = is_replaced;
        PABAL_TRY_ASSIGN(log, PartitionLog::open(disk, directory, config_, checkpoint_, noon));
        return {};
    }

    std::map<std::string, std::vector<std::uint8_t>> segment_files() const {
        std::map<std::string, std::vector<std::uint8_t>> found;
        for (const auto& [path, content] : disk.files) {
            if (path.ends_with(".log") && !content->bytes.empty()) found[path] = content->bytes;
        }
        return found;
    }

    void check_all() const {
        for (const Offset base : log->segment_bases()) {
            SegmentCheck check(*log->plan_check(base));
            while (!check.is_finished()) ASSERT_TRUE(check.step(200).ok());
            ASSERT_TRUE(log->conclude(check, noon).ok());
        }
    }

    // Returns how many offsets give an error.
    int compare_reads() const {
        int error_count = 0;
        for (Offset offset(0); offset < log->log_end_offset(); ++offset) {
            const auto read =
                log->read(offset, log->log_end_offset(), 1, true, Checks::unless_recent);
            error_count += read.ok() ? 0 : 1;
            EXPECT_TRUE(!read.ok() ||
                        read->records.flatten()->text() == batch_at(*oracle, offset).text())
                << "at offset " << offset.value();
        }
        return error_count;
    }

    void heal(bool gives_up) const {
        while (!log->damage().empty()) {
            const auto rewrite = std::move(*log->prepare_rewrite(log->damage().front().segment));
            while (rewrite->next() < rewrite->end()) {
                const auto damage = log->damage_after(rewrite->next());
                const bool is_lost = damage && damage->extent.first <= rewrite->next();
                const Bytes next = batch_at(is_lost ? *oracle : *log, rewrite->next());
                ASSERT_TRUE(rewrite->accepts(next));
                ASSERT_TRUE((is_lost && gives_up ? rewrite->give_up_to(damage->extent.end)
                                                 : rewrite->append(next))
                                .ok());
            }
            ASSERT_TRUE(rewrite->finish().ok() && log->replace_segment(*rewrite).ok());
        }
    }

    static Bytes batch_at(const PartitionLog& source, Offset offset) {
        const auto read = source.read(offset, source.log_end_offset(), 1, true);
        return read.ok() ? *read->records.flatten() : Bytes();
    }

    MemoryDisk disk;
    std::unique_ptr<PartitionLog> log;
    std::unique_ptr<PartitionLog> oracle;

private:
    MemoryDisk oracle_disk_;
    MemoryDisk old_copy_;
    LogConfig config_;
    LogCheckpoint checkpoint_;
};

TEST(LogDamage, is_never_served_and_heals_to_what_was_written) {
    for (std::uint64_t seed = 1; seed <= 900 && !HasFailure(); ++seed) {
        Prng random(seed);
        const auto ending = static_cast<Ending>(seed % 3);
        HarmedLog world(random, ending, Copies::several);
        const bool is_restored = ending != Ending::none && random.chance(1, 6);
        SCOPED_TRACE("seed " + std::to_string(seed) + ": " +
                     (is_restored ? world.put_old_copy_back() : world.harm(random)));
        if (ending != Ending::none) world.reopen();
        ASSERT_TRUE(world.log);
        world.compare_reads();
        world.check_all();
        std::int64_t damaged_count = 0;
        for (const Damage& damage : world.log->damage())
            damaged_count += damage.extent.end - damage.extent.first;
        EXPECT_EQ(world.compare_reads(), damaged_count);
        if (ending == Ending::crash && random.chance(1, 2)) world.reopen();
        world.heal(false);

        PartitionLog& log = *world.log;
        const Offset end = world.oracle->log_end_offset();
        EXPECT_EQ(log.tail().state == LogTail::State::lost, log.log_end_offset() < end);
        while (log.log_end_offset() < end) {
            const Bytes next = HarmedLog::batch_at(*world.oracle, log.log_end_offset());
            ASSERT_TRUE(log.append_as_follower(next, noon).ok());
        }
        EXPECT_FALSE(log.is_damaged());
        EXPECT_EQ(log.log_start_offset(), Offset(0));
        EXPECT_EQ(world.compare_reads(), 0);
        EXPECT_EQ(*log.aborted_transactions(Offset(0), end),
                  *world.oracle->aborted_transactions(Offset(0), end));
        EXPECT_EQ(log.last_stable_offset(end), world.oracle->last_stable_offset(end));
        for (int i = 0; i < 24; ++i) {
            const WallTime time{noon.milliseconds + i};
            const auto expected = **world.oracle->find_timestamp(time, end);
            EXPECT_EQ((*log.find_timestamp(time, end))->offset, expected.offset);
            EXPECT_EQ(log.epoch_of(expected.offset), expected.leader_epoch);
        }
    }
}

TEST(LogDamage, of_an_only_copy_keeps_its_offsets_and_can_be_given_up) {
    for (std::uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
        Prng random(seed);
        HarmedLog world(random, Ending::stop, Copies::one);
        SCOPED_TRACE("seed " + std::to_string(seed) + ": " +
                     (random.chance(1, 6) ? world.put_old_copy_back() : world.harm(random)));
        world.reopen();
        ASSERT_TRUE(world.log);
        world.check_all();
        const std::vector<Damage> lost = world.log->damage();
        world.heal(true);
        world.check_all();
        EXPECT_FALSE(world.log->is_damaged());
        ASSERT_EQ(world.log->log_end_offset(), world.oracle->log_end_offset());
        for (Offset offset(0); offset < world.log->log_end_offset(); ++offset) {
            const bool is_lost = std::ranges::any_of(lost, [&](const Damage& damage) {
                return damage.extent.first <= offset && offset < damage.extent.end;
            });
            const Bytes found = HarmedLog::batch_at(*world.log, offset);
            EXPECT_FALSE(found.empty());
            EXPECT_TRUE(is_lost ||
                        found.text() == HarmedLog::batch_at(*world.oracle, offset).text());
        }
    }
}

TEST(LogDamage, an_unreadable_byte_costs_one_range_and_deletes_nothing) {
    int unknown_end_count = 0;
    int damaged_count = 0;
    for (std::uint64_t seed = 1; seed <= 600 && !HasFailure(); ++seed) {
        Prng random(seed);
        const auto ending = static_cast<Ending>(seed % 3);
        const Copies copies = random.chance(1, 2) ? Copies::one : Copies::several;
        HarmedLog world(random, ending, copies);
        const auto before = world.segment_files();
        SCOPED_TRACE("seed " + std::to_string(seed) + ": " + world.make_a_byte_unreadable(random));
        const Offset end = world.oracle->log_end_offset();
        const bool writes_survived = random.chance(1, 2);
        IoStatus opened;
        if (ending != Ending::none) opened = world.try_to_reopen(writes_survived, false);
        if (!opened.ok()) {
            ++unknown_end_count;
            ASSERT_NE(opened.error().message.find("end of the log is unknown"), std::string::npos)
                << opened.error().message;
            ASSERT_TRUE(world.segment_files() == before);
            if (copies == Copies::one) continue;
            ASSERT_TRUE(world.try_to_reopen(writes_survived, true).ok());
            EXPECT_EQ(world.log->tail().state, LogTail::State::lost);
            EXPECT_EQ(world.compare_reads(), 0);
            continue;
        }
        world.compare_reads();
        world.check_all();
        EXPECT_EQ(world.log->disk_failure(), "");
        ASSERT_EQ(world.log->log_end_offset(), end);
        ASSERT_TRUE(world.segment_files() == before);
        const std::vector<Damage> damage = world.log->damage();
        ASSERT_LE(damage.size(), 1u);
        EXPECT_EQ(world.compare_reads(),
                  damage.empty() ? 0 : damage[0].extent.end - damage[0].extent.first);
        damaged_count += damage.empty() ? 0 : 1;
        if (copies == Copies::several) {
            world.heal(false);
        } else {
            for (const auto& [path, content] : world.disk.files) content->unreadable.reset();
            world.check_all();
            // A recovery cannot learn that a leader epoch begins with an unreadable batch.
            for (const Damage& left : world.log->damage()) {
                EXPECT_NE(ending, Ending::none);
                EXPECT_NE(world.oracle->epoch_of(left.extent.first),
                          world.oracle->epoch_of(left.extent.first - 1));
            }
            world.heal(false);
        }
        ASSERT_FALSE(world.log->is_damaged());
        EXPECT_EQ(world.compare_reads(), 0);
        EXPECT_EQ(*world.log->aborted_transactions(Offset(0), end),
                  *world.oracle->aborted_transactions(Offset(0), end));
        EXPECT_EQ(world.log->last_stable_offset(end), world.oracle->last_stable_offset(end));
        EXPECT_EQ(must_append(*world.log, {}, LeaderEpoch(8)), end);
    }
    EXPECT_GT(unknown_end_count, 0);
    EXPECT_GT(damaged_count, 200);
}

TEST(LogDamage, a_hole_after_a_loss_of_power_is_not_taken_for_compaction) {
    for (const bool keeps_empty_list : {false, true}) {
        MemoryDisk disk;
        LogConfig config;
        config.compacted = true;
        const LogCheckpoint unflushed{.copies = Copies::several};
        const auto log = open_log(disk, config, unflushed);
        for (int i = 0; i < 3; ++i) {
            must_append(*log, {.records = 1}, LeaderEpoch(0));
            ASSERT_TRUE(log->roll(noon).ok());
        }
        const std::string list = log->directory() + "/pabal-segments";
        disk.bytes(log->file_of(Offset(1))).clear();
        disk.bytes(list).clear();
        if (!keeps_empty_list) disk.files.erase(list);
        EXPECT_EQ(open_log(disk, config, unflushed)->log_end_offset(), Offset(1));
    }
}

}  // namespace
}  // namespace pabal::log
