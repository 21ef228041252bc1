#include "sim/faults/disk_damage.h"

#include <algorithm>
#include <map>

#include "base/probe.h"
#include "base/shuffle.h"
#include "record/record_batch.h"
#include "sim/client/stored_log.h"
#include "sim/disk_port.h"

namespace pabal::sim {
namespace {

// Longer than a background pass of the scenarios with these faults.
constexpr Duration time_to_find_damage = Duration::seconds(2);

using Files = std::map<std::string, std::string>;  // Contents by path.

void read_tree(io::Disk& disk, const std::string& folder, Files* files) {
    const auto entries = disk.list(folder);
    if (!entries.ok()) return;
    for (const io::DirectoryEntry& entry : *entries) {
        const std::string path = folder + '/' + entry.name;
        if (entry.is_directory) {
            read_tree(disk, path, files);
        } else if (auto content = io::read_file(disk, path, entry.size); content.ok()) {
            (*files)[path] = std::move(*content);
        }
    }
}

std::string folder_of(const std::string& path) {
    return path.substr(0, path.rfind('/'));
}

// Replaces the file or folder `path` with what `files` have at or below it, durably.
void replace_tree(io::Disk& disk, const std::string& path, const Files& files) {
    bool is_done = disk.remove(path).ok();
    for (const auto& [name, content] : files) {
        if (name != path && !name.starts_with(path + '/')) continue;
        is_done &= disk.make_directories(folder_of(name)).ok() &&
                   io::replace_file(disk, name, content).ok();
    }
    ASSERT(is_done && disk.sync_file_system("/").ok(), "a disk without faults can be changed");
}

// No checksum covers a batch's base offset and leader epoch. Until a flush, nothing tells an epoch
// from a neighbouring one, or an offset from another one in a gap that a follower has copied.
bool may_change_unnoticed(const Files& files, const std::string& path, std::size_t position) {
    if (!path.ends_with(".log")) return false;
    record::BatchWalker walker(as_bytes(files.at(path)));
    while (walker.position() + record::magic_position <= position) {
        const auto batch = walker.next();
        if (!batch.ok() || !*batch) return false;
    }
    const bool is_compacted = path.find("/__consumer_offsets") != std::string::npos ||
                              path.find("/__transaction_state") != std::string::npos;
    const bool is_active =
        std::none_of(files.upper_bound(path), files.end(), [&](const auto& file) {
            return file.first.ends_with(".log") && folder_of(file.first) == folder_of(path);
        });
    return position + 1 == walker.position() + record::magic_position ||
           (position + 1 == walker.position() + sizeof(Offset) && is_compacted && is_active);
}

class DamageFault : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) final {
        show_copies(stage);
        bool going_on = co_await damage(stage, duration);
        if (going_on) going_on = co_await stage->revive();
        if (going_on) going_on = co_await stage->settle();
        if (going_on) co_await wait(&stage->clock, time_to_find_damage);
        if (going_on) going_on = co_await stage->settle();
        show_copies(stage);
        co_return going_on;
    }

protected:
    virtual io::Task<bool> damage(Stage* stage, Duration duration) = 0;

    // Stops the brokers one after the other, or kills them at once.
    static io::Task<bool> end(Stage* stage, std::vector<Broker*> brokers) {
        shuffle(brokers, stage->random);
        const bool crashes = stage->random.chance(1, 2);
        for (Broker* broker : brokers) {
            stage->hold(broker, true);
            if (crashes) broker->die(Death::killed);
        }
        bool going_on = true;
        for (Broker* broker : brokers) {
            if (going_on) going_on = co_await stage->stop(broker);
        }
        co_return going_on;
    }

    static void remark(Stage* stage, Broker* broker, const std::string& what) {
        stage->scheduler.trace().remark(stage->scheduler.now(), broker->machine().name(),
                                        "the disk " + what);
    }

    static std::string folder_for(const Partition& partition) {
        return std::string(first_log_directory) + '/' + text(partition);
    }

private:
    static void show_copies(Stage* stage) {
        for (const Partition& partition : stage->load.partitions(0)) {
            std::vector<std::vector<StoredBatch>> copies;
            for (Broker* broker : stage->brokers) {
                DiskPort disk(broker->machine().disk(), stage->clock);
                auto batches = read_stored_log(disk, folder_for(partition));
                copies.push_back(batches.ok() ? std::move(*batches) : std::vector<StoredBatch>());
            }
            stage->load.ledger.each(
                [&](Checker& checker) { checker.copies_read(partition, copies); });
        }
    }
};

class DiskDamage final : public DamageFault {
    io::Task<bool> damage(Stage* stage, Duration duration) override {
        Broker* victim = stage->struck.front();
        DiskPort disk(victim->machine().disk(), stage->clock);
        Files old;
        read_tree(disk, first_log_directory, &old);
        co_await wait(&stage->clock, duration);
        const bool all_end = stage->random.chance(2, 3);
        std::vector<Broker*> ending(1, victim);
        if (all_end) ending = stage->brokers;
        const bool going_on = co_await end(stage, ending);
        if (!going_on) co_return false;

        // No vote survives an old copy of the whole disk, so the other voters have to remember.
        if (const auto kind = stage->random.below(8); kind == 0 || (kind == 1 && !all_end)) {
            remark(stage, victim, kind == 0 ? "is wiped" : "is an old copy");
            replace_tree(disk, first_log_directory, kind == 0 ? Files() : old);
            victim->machine().lose_stores();
        } else {
            harm_folders(stage, victim, disk, old);
        }
        shuffle(ending, stage->random);
        for (Broker* broker : ending) {
            stage->hold(broker, false);
            const Duration some = Duration::milliseconds(4000 >> stage->random.below(12));
            co_await wait(&stage->clock, some);
        }
        co_return true;
    }

    // Does one harm to each of some folders.
    static void harm_folders(Stage* stage, Broker* victim, io::Disk& disk, const Files& old) {
        Prng& random = stage->random;
        Files files;
        read_tree(disk, first_log_directory, &files);
        // By folder and suffix, so that a log's many segments do not crowd out its other files.
        std::map<std::string, std::map<std::string, std::vector<std::string>>> paths;
        for (const auto& [path, content] : files) {
            // Without this file, only an operator can say whose disk it is.
            if (path.ends_with("/meta.properties") || content.empty()) continue;
            paths[folder_of(path)][path.substr(path.find_last_of("./"))].push_back(path);
        }
        // The log directory's own files are what tells of a loss in the others.
        const bool harms_top = random.chance(1, 6);
        for (const auto& [folder, kinds] : paths) {
            const bool is_metadata = folder.find("__cluster_metadata") != std::string::npos;
            if (harms_top != (folder == first_log_directory) ||
                (is_metadata && random.chance(2, 3)))
                continue;
            if (!harms_top && random.chance(1, 5)) {
                constexpr const char* harms[] = {"loses ", "gets an old copy of ",
                                                 "gets an old copy over "};
                const auto harm = is_metadata ? 0 : random.below(std::size(harms));
                Files left = harm == 0 ? Files() : old;
                if (harm == 2) left.insert(files.begin(), files.end());
                remark(stage, victim, harms[harm] + folder);
                replace_tree(disk, folder, left);
                continue;
            }
            auto kind = std::next(kinds.begin(), random.between(0, std::ssize(kinds) - 1));
            if (kinds.contains(".log") && random.chance(1, 2)) kind = kinds.find(".log");
            const std::vector<std::string>& names = kind->second;
            const std::string& path =
                random.chance(1, 3) ? names.back() : names[random.below(names.size())];
            remark(stage, victim, harm_file(random, path, &files));
            replace_tree(disk, path, files);
        }
    }

    static std::string harm_file(Prng& random, const std::string& path, Files* files) {
        std::string& content = files->at(path);
        // The first bytes of a batch are those that its checksum does not cover.
        std::size_t position = random.below(
            random.chance(1, 3) ? std::min<std::size_t>(17, content.size()) : content.size());
        if (may_change_unnoticed(*files, path, position)) --position;
        const std::string where = path + " at byte " + std::to_string(position);
        switch (random.below(4)) {
            case 0: files->erase(path); return "loses " + path;
            case 1: content.resize(position); return "cuts " + where;
            default:
                content[position] = static_cast<char>(content[position] ^ (1 << random.below(8)));
                return "flips a bit of " + where;
        }
    }
};

class RotEverywhere final : public DamageFault {
    io::Task<bool> damage(Stage* stage, Duration) override {
        const std::vector<Broker*> brokers = stage->brokers;
        const bool going_on = co_await end(stage, brokers);
        if (!going_on) co_return false;
        for (const Partition& partition : stage->load.partitions(0)) rot(stage, partition);
        co_return true;
    }

    // Replicas have the same bytes, so each gets its own stretch of the log's first half.
    static void rot(Stage* stage, const Partition& partition) {
        constexpr std::uint64_t least_stretch_bytes = 4096;  // More than a batch of the workloads.
        std::uint64_t stretch_bytes = 0;
        for (std::uint64_t stretch = 0; Broker* broker : stage->brokers) {
            DiskPort disk(broker->machine().disk(), stage->clock);
            Files files;
            read_tree(disk, folder_for(partition), &files);
            std::erase_if(files, [](const auto& file) { return !file.first.ends_with(".log"); });
            if (stretch == 0) {
                for (const auto& file : files) stretch_bytes += file.second.size();
                stretch_bytes /= 4 * stage->brokers.size();
            }
            if (stretch_bytes < least_stretch_bytes) return;
            std::uint64_t position = (stretch * stretch_bytes) + stage->random.below(stretch_bytes);
            stretch += 2;
            const auto bit = static_cast<std::uint8_t>(stage->random.below(8));
            for (const auto& [path, content] : files) {
                if (may_change_unnoticed(files, path, position)) --position;
                if (broker->machine().disk().rot(path, position, bit).ok()) {
                    remark(stage, broker,
                           "flips a bit of " + path + " at byte " + std::to_string(position));
                    break;
                }
                position -= content.size();
            }
        }
    }
};

class BadSectors final : public DamageFault {
    io::Task<bool> damage(Stage* stage, Duration duration) override {
        Broker* victim = stage->struck.front();
        const std::uint64_t earlier_count = offline_count();
        bool going_on = true;
        if (stage->random.chance(1, 2)) {
            const std::vector<Broker*> ending(1, victim);
            going_on = co_await end(stage, ending);
        }
        if (going_on) spoil(stage, victim);
        if (going_on) co_await wait(&stage->clock, duration);
        if (going_on) going_on = co_await stage->revive();
        if (going_on) going_on = co_await stage->settle();
        if (going_on) co_await wait(&stage->clock, time_to_find_damage);
        if (going_on) going_on = co_await stage->settle();
        victim->machine().disk().mend_sectors();
        if (offline_count() > earlier_count) stage->fail("a bad sector took a directory offline");
        co_return going_on;
    }

    static std::uint64_t offline_count() {
        const auto counts = probe::counts();
        const auto found = counts.find("directory-goes-offline");
        return found == counts.end() ? 0 : found->second;
    }

    // Spoils one sector in each of some partitions.
    static void spoil(Stage* stage, Broker* victim) {
        Prng& random = stage->random;
        DiskPort disk(victim->machine().disk(), stage->clock);
        Files files;
        read_tree(disk, first_log_directory, &files);
        std::map<std::string, std::vector<std::string>> paths;  // By folder.
        for (const auto& [path, content] : files) {
            std::vector<std::string>& names = paths[folder_of(path)];
            if (!content.empty()) names.insert(names.end(), path.ends_with(".log") ? 4 : 1, path);
        }
        for (const auto& [folder, names] : paths) {
            if (folder == first_log_directory || names.empty() || random.chance(1, 3) ||
                folder.find("__cluster_metadata") != std::string::npos)
                continue;
            const std::string& path = names[random.below(names.size())];
            const std::uint64_t position = random.below(files.at(path).size());
            if (victim->machine().disk().spoil(path, position))
                remark(stage, victim,
                       "cannot read " + path + " at byte " + std::to_string(position));
        }
    }
};

}  // namespace

std::unique_ptr<Fault> make_bad_sectors() {
    return std::make_unique<BadSectors>();
}

std::unique_ptr<Fault> make_disk_damage() {
    return std::make_unique<DiskDamage>();
}

std::unique_ptr<Fault> make_rot_everywhere() {
    return std::make_unique<RotEverywhere>();
}

}  // namespace pabal::sim
