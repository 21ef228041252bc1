// Keeps Kafka's log-start-offset-checkpoint of each log directory current while the broker runs, so
// that Kafka serves no deleted records if it is started after a crash. pabal reads it then only if
// its store is lost. Each shard's Partitions owns one; that of the first shard writes the files.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "base/time.h"
#include "io/siblings.h"
#include "io/task.h"
#include "io/turnstile.h"
#include "runtime/storage/checkpoint_files.h"

namespace pabal::runtime {

class Topics;
struct LogDirectory;
struct Storage;

class LogStartFiles {
public:
    // Both outlive this object.
    LogStartFiles(Storage* storage, const Topics* topics) : storage_(storage), topics_(topics) {}

    // Writes the files that are outdated. They know topics only by name, so this must also happen
    // before a name is used again.
    io::Task<void> update();
    // On the first shard: calls update() at this interval until the broker stops.
    io::Task<void> watch(Duration interval);
    // On the first shard. Kafka needs a line only for a log that starts within a segment. But a
    // clean shutdown lists all logs, and its checksum must hold until the store has its offsets.
    void list_all_logs(bool lists_all) { lists_all_ = lists_all; }

    io::Siblings<LogStartFiles> siblings{this};

private:
    struct Revision;

    io::Task<void> update_here();
    io::Task<Revision> begin_revision(const LogDirectory* directory);
    // Brings the lines of this shard's open logs up to date. The others keep their lines.
    void revise(std::vector<Revision>* by_directory, bool lists_all) const;
    io::Task<void> write(const LogDirectory* directory, Revision revision);

    Storage* storage_;
    const Topics* topics_;
    io::Turnstile writers_;
    std::map<std::size_t, OffsetsByName> written_;  // By log directory, once its file was read.
    bool lists_all_ = false;
    bool is_failing_ = false;
};

}  // namespace pabal::runtime
