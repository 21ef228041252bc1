// One partition of one store of a program, within the instance's Store. It always holds committed
// state, together with a mark that says how much of its topics that state covers. Only the thread
// that has the task writes it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "application/scratch_directory.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/store.h"
#include "streams/saved_state.h"
#include "streams/slot_table.h"

namespace pabal::application {

// How far saved state covers a partition: its changelog, or a source of a global table.
struct Mark {
    TopicId topic_id;
    std::int64_t offset = -1;  // Of the next record; -1 if nothing was read.
    // Each deletion from `offset` on was written after this time, or concerns no saved key.
    WallTime as_of;
    std::string checkpoint;  // Of a global task.

    bool operator==(const Mark&) const = default;
    // Returns false if the state cannot be brought up to date from a partition with this topic id
    // and end offset: it was recreated or truncated, or may have lost tombstones since.
    bool fits(TopicId id, std::int64_t end_offset, WallTime now, Duration retention) const;
};

class SavedPartition final : public streams::SavedState {
public:
    SavedPartition(io::Store* store, ScratchDirectory* scratch, const std::string& name,
                   std::int32_t partition);

    void get(std::span<const std::string_view> keys, const Found& found) override;
    void scan(std::string_view prefix, std::string_view from, const Visit& visit) override;
    std::unique_ptr<streams::ScratchFile> new_scratch_file() override {
        return scratch_->new_file(&status_);
    }
    // Returns the first error of a read or of a scratch file.
    const IoStatus& status() const { return status_; }

    // Returns no marks if nothing is saved.
    IoResult<std::vector<Mark>> marks() const;

    // This may come before the marks that cover it: the changelog removes the keys too.
    IoStatus remove(std::span<const streams::KeyRange> ranges);
    // Writes the slots, which are sorted, together with the marks.
    IoStatus write(std::span<streams::Slot* const> slots, const std::vector<Mark>& marks);
    // Removes the state and its marks.
    IoStatus wipe();

private:
    std::string key_of(std::string_view key) const;

    io::Store* store_;
    ScratchDirectory* scratch_;
    std::string marks_key_;
    std::string prefix_;
    IoStatus status_;
};

// Returns the error with which an application ends when its store has failed.
Error store_failure(const IoError& error);

}  // namespace pabal::application
