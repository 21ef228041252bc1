// Both ends of a repartition topic. Each of its records has a kind and the number of the task that
// wrote it. The rest is either many rows, column by column, or a mark: that task's progress.
#include <fmt/format.h>

#include "streams/cells.h"
#include "streams/keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

enum RecordKind : std::int64_t { rows_kind = 1, mark_kind = 2 };

constexpr std::size_t most_rows_per_record = 4096;
// A commit cannot come within a record, and a function may take long for each row.
constexpr std::size_t most_rows_for_functions = 16;

class SendStage final : public Stage {
public:
    explicit SendStage(const Setup& setup)
        : Stage(setup),
          maker_(*KeyMaker::of(action<Send>().key, input())),
          layout_(with_meta(node_.shape.schema), node_.needed, {}),
          by_partition_(static_cast<std::size_t>(context_.layout.partitions[node_.topic])) {
        for (const Plan::Node& reader : plan().nodes) {
            if (!is_one_of<Receive>(reader.step) || reader.topic != node_.topic) continue;
            if (plan().parts[reader.part].calls_functions)
                rows_per_record_ = most_rows_for_functions;
        }
    }

    void accept(std::size_t, Frame rows) override {
        std::vector<columns::RowError> ignored;  // The step that needs the key reports them.
        const columns::ColumnPtr keys = maker_.keys(rows, KeyUse::group, arena(), &ignored);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            // A later step may group the rows that a join has found no key for.
            const auto key = keys->is_valid(row) ? bytes_in(*keys, row) : columns::null_group_key;
            by_partition_[static_cast<std::size_t>(context_.partition_for(node_.topic, key))]
                .push_back(row);
        }
        std::vector<columns::RowError> errors;
        for (std::size_t partition = 0; partition < by_partition_.size(); ++partition) {
            send(rows, by_partition_[partition], partition, &errors);
            by_partition_[partition].clear();
        }
        counts_.rows += rows.row_count - errors.size();
        has_sent_rows_ = true;
        without_failed(std::move(rows), errors);
    }

    Progress advance(std::span<const Progress> inputs) override {
        progress_ = inputs.front();
        if (context_.is_flushing && wants_flush()) send_marks();
        return progress_;
    }

    bool wants_flush() const override {
        if (!node_.is_timed && !context_.options.stops_at_end) return false;
        return has_sent_rows_ || flags_of(progress_) != flags_of(marked_) ||
               progress_.reach != marked_.reach ||
               (!progress_.is_idle && progress_.time != marked_.time) ||
               context_.now >= shifted(marked_at_, plan().beat.to_microseconds());
    }

private:
    static std::int64_t flags_of(const Progress& progress) {
        return progress.was_at_end | progress.is_idle << 1 | progress.is_finished << 2;
    }

    void begin_record(RecordKind kind) {
        value_.clear();
        put_signed(kind, &value_);
        put_signed(context_.id.partition, &value_);
    }

    void write_record(std::size_t partition) {
        const Record record{
            {}, value_, {}, context_.now / 1000, -1, static_cast<std::int32_t>(partition)};
        context_.write(node_.topic, {&record, 1});
    }

    void send(const Frame& frame, std::span<const std::uint32_t> rows, std::size_t partition,
              std::vector<columns::RowError>* errors) {
        if (rows.empty()) return;
        if (rows.size() <= rows_per_record_) {
            begin_record(rows_kind);
            put_signed(std::ssize(rows), &value_);
            layout_.write_rows(frame, rows, &value_);
            if (value_.size() <= context_.options.max_record_bytes) return write_record(partition);
        }
        if (rows.size() == 1) {
            errors->push_back({rows.front(), "",
                               fmt::format("the row has {} bytes, but a record may have {}",
                                           value_.size(), context_.options.max_record_bytes)});
            return;
        }
        send(frame, rows.first(rows.size() / 2), partition, errors);
        send(frame, rows.subspan(rows.size() / 2), partition, errors);
    }

    void send_marks() {
        begin_record(mark_kind);
        put_signed(progress_.time, &value_);
        put_signed(progress_.reach, &value_);
        put_signed(flags_of(progress_), &value_);
        put_signed(progress_.as_of, &value_);
        put_signed(progress_.last, &value_);
        for (std::size_t partition = 0; partition < by_partition_.size(); ++partition)
            write_record(partition);
        marked_ = progress_;
        marked_at_ = context_.now;
        has_sent_rows_ = false;
    }

    const KeyMaker maker_;
    const RowLayout layout_;
    std::size_t rows_per_record_ = most_rows_per_record;
    std::vector<columns::Rows> by_partition_;
    std::string value_;
    Progress progress_;
    Progress marked_;
    Time marked_at_ = no_time;
    bool has_sent_rows_ = false;
};

// It stores no progress: every sender repeats its mark once in a beat.
class ReceiveStage final : public InputStage {
public:
    explicit ReceiveStage(const Setup& setup)
        : InputStage(setup),
          layout_(with_meta(node_.shape.schema), needed_or_old(), earlier_cells()),
          senders_(static_cast<std::size_t>(
              context_.layout.tasks[plan().nodes[node_.step.inputs[0]].part])),
          heard_at_(senders_.size(), no_time) {}

    void fell_behind(std::int32_t) override { is_behind_ = true; }
    void reached_end(std::int32_t, Time, bool) override { is_behind_ = false; }

    void read(std::int32_t partition, std::span<const Record> records) override {
        is_behind_ = false;
        RowReader reader(&layout_);
        for (const Record& record : records) {
            if (read_record(record.value, &reader)) continue;
            return stop(fmt::format(
                "{}-{} has a record at offset {} that this application did not write; start over "
                "with `pabal streams reset`",
                plan().topics[node_.topic].name, partition, record.offset));
        }
        yield(with_old_values(std::move(reader).finish()));
    }

    Progress advance(std::span<const Progress>) override {
        if (has_no_partition()) return progress_without_partition();
        const Time oldest = context_.now - report_lifetime.to_microseconds();
        for (std::size_t sender = 0; sender < senders_.size(); ++sender) {
            if (heard_at_[sender] < oldest && !senders_[sender].is_finished)
                senders_[sender].reach = senders_[sender].time;
        }
        const Progress all = watermark_.combine(senders_);
        return is_behind_ && !all.is_finished ? all.held_at(all.time) : all;
    }

    void describe(std::vector<TaskStatus::Lane>* lanes) const override {
        if (!node_.is_timed || has_no_partition()) return;
        for (std::int32_t index = 0; const Progress& sender : senders_) {
            lanes->push_back({node_.topic, index++, sender.time, sender.is_idle});
        }
    }

private:
    bool read_record(std::string_view value, RowReader* reader) {
        PartReader parts(value);
        const std::int64_t kind = parts.get_signed();
        const auto sender = static_cast<std::size_t>(parts.get_signed());
        if (kind == mark_kind) {
            const Time time = parts.get_signed();
            const Time reach = parts.get_signed();
            const std::int64_t flags = parts.get_signed();
            Progress mark{time, reach, (flags & 1) != 0, (flags & 2) != 0, parts.get_signed()};
            mark.is_finished = (flags & 4) != 0 || time == end_of_time;
            if (parts.remaining_bytes() > 0) mark.last = parts.get_signed();
            if (parts.ok() && sender < senders_.size()) take_mark(sender, mark);
            return parts.ok();
        }
        const auto count = static_cast<std::size_t>(parts.get_signed());
        if (sender < senders_.size())
            senders_[sender].is_idle = senders_[sender].is_finished = false;
        return kind == rows_kind && parts.ok() && count <= most_rows_per_record &&
               reader->read_rows(parts.rest(), count);
    }

    void take_mark(std::size_t sender, Progress mark) {
        // Records may have come to the sender's input since a mark from before this task's start.
        const bool is_old = mark.as_of < context_.started;
        if (mark.is_finished && (is_old || !context_.options.stops_at_end)) return;
        if (is_old) mark.reach = mark.time;
        mark.was_at_end = (mark.was_at_end && !is_old) || senders_[sender].was_at_end;
        senders_[sender] = mark;
        heard_at_[sender] = context_.now;
    }

    const RowLayout layout_;
    std::vector<Progress> senders_;
    std::vector<Time> heard_at_;
    bool is_behind_ = false;
    Watermark watermark_{plan().beat};
};

}  // namespace

std::unique_ptr<Stage> make_repartition(const Stage::Setup& setup) {
    if (is_one_of<Send>(setup.node->step)) return std::make_unique<SendStage>(setup);
    return std::make_unique<ReceiveStage>(setup);
}

}  // namespace pabal::streams
