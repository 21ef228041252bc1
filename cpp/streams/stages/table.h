// A table. The state has an entry 'r' + key with the newest version of each key. If a join looks up
// rows as of their time, the versions that were replaced are kept as 'v' + key + time, newest
// first. Timers remove those, and the deletions, when no row can need them any more.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "streams/cells.h"
#include "streams/failure_marks.h"
#include "streams/stages/expiry.h"
#include "streams/stages/stage.h"

namespace pabal::streams {

class TableStage final : public Stage {
public:
    struct Version {
        Time time = no_time;
        bool exists = false;
        std::string_view cells;  // For `layout`.
        // The key has no earlier version, so this one holds before `time` too.
        bool is_first = false;

        // Returns a deletion in place of a row that has failed a join's check.
        Version unless_marked(const FailureMarks& marks) const {
            return marks.are_in(cells) ? Version{time} : *this;
        }
    };

    explicit TableStage(const Setup& setup);

    void accept(std::size_t side, Frame rows) override;
    Progress advance(std::span<const Progress> inputs) override;

    // Returns a layout that reads these columns of the value.
    RowLayout layout(const std::vector<bool>& wanted) const {
        return {node_.shape.schema, wanted, earlier_cells()};
    }
    RowLayout layout() const { return layout(std::vector<bool>(node_.shape.schema.size(), true)); }
    // Tells the table that a join will look up its keys.
    void expect_reads() { state_.expect_reads(); }
    // The cells of these results are valid until the table's next pass.
    Version newest(std::string_view key);
    std::vector<Version> newest(const columns::Column& keys);
    // Returns the version of a key at a time, given its newest.
    Version as_of(std::string_view key, Version newest, Time time, columns::Arena* arena);
    // Returns the earliest time for which a row with this "@seen" is sure to find its version.
    Time horizon(Time seen) const {
        return history_ ? seen - history_->to_microseconds() : no_time;
    }
    // Returns the progress of the stored rows, which is ahead of that of the yielded updates.
    const Progress& own_progress() const { return own_progress_; }
    // Tells the table that a join has no further rows whose "@seen" is below `time`.
    void join_reached(const void* join, Time time) { joins_[join] = time; }

    TableRows get_committed(std::string_view key, columns::Arena* arena);
    TableRows scan_committed(std::string_view from, std::size_t limit, columns::Arena* arena);

private:
    const std::string& newest_key(std::string_view key);
    // Reports the rows that fail a check of a join, and fills `marks_`.
    void check_keys(const Frame& rows);
    // Stores an update, unless it is outdated or fails. Returns the version if that changes the
    // table.
    std::optional<Version> apply(const Frame& rows, const Frame& values, std::uint32_t row,
                                 Slot* slot);
    // Makes a key's first version a later one if `time` is before it, and returns true if so.
    bool demote_first_version(Slot* slot, Time time);
    // Makes `value_` the newest version of a key.
    void replace(Slot* slot, const Version& before);
    // Deletes a key whose time to live is over, and returns when that was.
    Time expire(Slot* slot);
    // Appends the cells of a row, with those of `before` for the columns that it leaves out.
    bool write_merged(const Frame& rows, std::uint32_t row, const Version& before);
    Version replaced_at(std::string_view key, Time time, columns::Arena* arena);
    void keep_version(std::string_view key, std::string_view version, Time until);
    void remove_old_versions();
    void remove_expired_keys(const Progress& input);
    void yield_changes();

    State& state_;
    const std::optional<Duration> history_;
    const RowLayout layout_;
    Timers& timers_;
    std::optional<Expiry> expiry_;
    columns::Rows outdated_;             // Of the current batch.
    std::map<const void*, Time> joins_;  // Only the smallest time is used.
    std::map<std::uint32_t, std::string> marks_;  // By row of the current batch.
    Time latest_ = no_time;
    std::vector<Slot*> changed_;  // Since the last flush, unless updates are passed on at once.
    Progress own_progress_;
    Deferral deferral_;
    std::string key_;
    std::string value_;
};

}  // namespace pabal::streams
