// Decodes the records of a source topic and keeps the time of its partition.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <functional>

#include "base/crc32c.h"
#include "base/plural.h"
#include "columns/append.h"
#include "columns/envelope_reader.h"
#include "columns/epoch_units.h"
#include "columns/headers.h"
#include "columns/json_cursor.h"
#include "columns/json_reader.h"
#include "columns/timestamps.h"
#include "streams/change_records.h"
#include "streams/record_keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

// A record that is further ahead of the clock would close every window. Brokers have the same
// limit.
constexpr Duration furthest_future = Duration::seconds(3600);
// About 30,000 years, in milliseconds. Sums of such times cannot overflow.
constexpr std::int64_t widest_timestamp = 1'000'000'000'000'000;

Time clamped_time(std::int64_t milliseconds) {
    return std::clamp(milliseconds, -widest_timestamp, widest_timestamp) * 1000;
}

// Returns the beginning of the checkpoints of a source whose time has this text.
std::string checkpoint_tag(std::string_view time) {
    return fmt::format("{:08x}:", crc32c(as_bytes(time)));
}

bool names_utc(const columns::Expression& time) {
    return time.function == "dt.replace_time_zone" && text(time).ends_with(R"(("UTC"))");
}

class SourceStage final : public InputStage {
public:
    explicit SourceStage(const Setup& setup)
        : InputStage(setup),
          source_(action<Source>()),
          wanted_(node_.needed.begin() + meta::count, node_.needed.end()),
          tag_(checkpoint_tag(source_.time ? text(*source_.time) : "")) {
        for (const TaskInput& one : inputs_of(context_.layout, context_.id)) {
            if (one.topic != node_.topic) continue;
            times_.emplace(one.partition, SourceTime(source_.idle, plan().beat, context_.started));
        }
        if (!source_.time) return;
        time_ = *columns::Computation::of(*source_.time, with_meta(source_.schema), "");
        for (const std::size_t index : time_->reads()) {
            if (index >= meta::count) wanted_[index - meta::count] = true;
        }
    }

    void read(std::int32_t partition, std::span<const Record> records) override {
        if (plan().topics[node_.topic].needs_default_hash) check_hash(partition, records);
        std::vector<columns::RowError> errors;
        Frame rows = without_resent(rows_of(partition, records));
        if (is_watching_spelling_) watch_spelling(rows);
        rows = with_read_keys(translated(std::move(rows)));
        if (source_.needs_zone) check_zones(rows, &errors);
        rows = decode(std::move(rows), &errors);
        if (time_) rows.columns[meta::processing_time] = times_now(rows.row_count);
        if (time_) rows.columns[meta::timestamp] = extract_times(rows, partition, &errors);
        if (time_ ? time_->type().kind == columns::Kind::integer : node_.is_timed)
            check_units(rows, partition, &errors);
        if (node_.compares_times) check_times(rows, &errors);
        std::ranges::stable_sort(errors, {}, &columns::RowError::row);
        rows = without_failed(std::move(rows), errors);
        if (context_.options.sorts_by_time && node_.compares_times) rows = sorted(rows);

        SourceTime& time = times_.at(partition);
        std::vector<Time> seen = numbers_in(rows, meta::timestamp);
        Time greatest = time.seen();
        for (Time& one : seen) one = greatest = std::max(greatest, one);
        // Where no step looks at times, they were not checked, and a later program may use them.
        time.read(node_.compares_times ? greatest : no_time, context_.now);
        rows.columns[meta::seen] = share(column_of(columns::Kind::timestamp, std::move(seen)));
        yield(std::move(rows));
    }

    void fell_behind(std::int32_t partition) override { times_.at(partition).fell_behind(); }
    void reached_end(std::int32_t partition, Time at, bool has_open_transaction) override {
        times_.at(partition).reached_end(at, has_open_transaction);
    }
    void finish(std::int32_t partition) override {
        times_.at(partition).finish(context_.options.closes_windows);
    }

    Progress advance(std::span<const Progress>) override {
        if (has_no_partition()) return progress_without_partition();
        // Only a global table has several partitions. It has finished when the last one has.
        Progress slowest{end_of_time};
        bool is_finished = true;
        for (const auto& [partition, time] : times_) {
            const Progress progress = time.progress(context_.now);
            if (progress.time <= slowest.time) slowest = progress;
            is_finished = is_finished && progress.is_finished;
        }
        slowest.is_finished = is_finished;
        return slowest;
    }

    // Several steps can read one topic, each with its own time. The tag tells them apart.
    std::string checkpoint(std::int32_t partition) const override {
        const SourceTime& time = times_.at(partition);
        if (time.seen() == no_time) return "";
        return fmt::format("{}{}:{};", tag_, time.seen(), time.arrival());
    }

    void resume(std::int32_t partition, std::string_view checkpoint) override {
        std::size_t at = checkpoint.find(tag_);
        // A time without a zone is read as UTC, so naming that zone keeps the checkpoint.
        if (at == std::string_view::npos && source_.time && names_utc(*source_.time))
            at = checkpoint.find(checkpoint_tag(text(source_.time->arguments.front())));
        if (at == std::string_view::npos) return;
        const char* end = checkpoint.data() + checkpoint.size();
        Time seen = 0;
        Time arrival = 0;
        const auto first = std::from_chars(checkpoint.data() + at + tag_.size(), end, seen);
        if (first.ec != std::errc() || first.ptr == end) return;
        if (std::from_chars(first.ptr + 1, end, arrival).ec != std::errc()) return;
        times_.at(partition).read(seen, arrival);
        has_time_ = true;
    }

    void describe(std::vector<TaskStatus::Lane>* lanes) const override {
        for (const auto& [partition, time] : times_) {
            const Progress progress = time.progress(context_.now);
            lanes->push_back({node_.topic, partition, progress.time, progress.is_idle});
        }
    }

private:
    struct Types {
        std::string header;     // The header "columns" of a record.
        bool are_read = false;  // Records with that header need no translation.
    };

    // Returns rows whose only column of the value is the record's.
    Frame rows_of(std::int32_t partition, std::span<const Record> records) const {
        using columns::Kind;
        const std::size_t count = records.size();
        const auto views = [&](std::string_view Record::* part) {
            std::vector<std::string_view> all(count);
            std::ranges::transform(records, all.begin(), part);
            return all;
        };
        const auto numbers = [&](Kind kind, auto number_of) {
            std::vector<std::int64_t> all(count);
            std::ranges::transform(records, all.begin(), number_of);
            return share(column_of(kind, std::move(all)));
        };
        Frame rows{count, std::vector<columns::ColumnPtr>(meta::count)};
        rows.columns[meta::key] = share(bytes_column(views(&Record::key)));
        rows.columns[meta::timestamp] = rows.columns[meta::seen] =
            numbers(Kind::timestamp, [](const Record& one) { return clamped_time(one.timestamp); });
        rows.columns[meta::topic] =
            share(column_of(Kind::text, std::vector<std::string_view>(count, source_.topic)));
        rows.columns[meta::partition] =
            numbers(Kind::integer, [&](const Record&) { return partition; });
        rows.columns[meta::offset] = numbers(Kind::integer, &Record::offset);
        rows.columns[meta::headers] = share(column_of(Kind::bytes, views(&Record::headers)));
        return with_values(std::move(rows), {share(bytes_column(views(&Record::value)))});
    }

    // A stream would take them for new events. A value that passes on whole keeps its header.
    Frame without_resent(Frame rows) {
        if (source_.is_table || source_.format != columns::Format::json) return rows;
        const columns::ColumnPtr headers = rows.columns[meta::headers];
        const auto is_repeat = [&](std::uint32_t row) {
            return !headers->texts[row].empty() && is_resent(headers->texts[row]);
        };
        std::uint32_t first = 0;
        while (first < rows.row_count && !is_repeat(first)) ++first;
        if (first == rows.row_count) return rows;
        const columns::Rows kept = rows_where(rows.row_count, std::not_fn(is_repeat));
        report({.step = node_.step.label,
                .topic = source_.topic,
                .partition = static_cast<std::int32_t>(numbers_in(rows, meta::partition)[first]),
                .offset = numbers_in(rows, meta::offset)[first],
                .message = "a repair has sent the row again, so it is no new event; if compaction "
                           "removed its first record before the program read that, the results "
                           "lack it, which reading the topic as a table avoids",
                .reason = Drop::ignored,
                .count = rows.row_count - kept.size()});
        return take(rows, kept);
    }

    // A row with a false `__deleted` and no placeholder is read as it is.
    static bool may_delete_or_omit(std::string_view value) {
        if (!columns::may_have_debezium_mark(value)) return false;
        constexpr std::string_view name = R"("__deleted":)";
        const std::size_t at = value.find(name);
        if (at == value.npos) return true;
        const std::string_view rest = value.substr(at + name.size());
        return rest.find("false") != rest.find_first_not_of(" \"") ||
               columns::may_have_debezium_mark(value.substr(0, at)) ||
               columns::may_have_debezium_mark(rest);
    }

    bool needs_translation(const Frame& rows, std::uint32_t row) {
        if (source_.translation == Source::Translation::all) return true;
        if (source_.format == columns::Format::json &&
            looks_foreign(rows.columns.back()->texts[row]))
            return true;
        if (source_.is_table && source_.format == columns::Format::json) {
            // Without schemas, nothing else shows that ExtractNewRecordState has written a record.
            const std::string_view value = rows.columns.back()->texts[row];
            if (may_delete_or_omit(value)) return true;
            const std::string_view headers = rows.columns[meta::headers]->texts[row];
            if (value == "null" && headers.find("__debezium.") != headers.npos) return true;
        }
        if (!source_.key.empty() && looks_foreign(rows.columns[meta::key]->texts[row])) return true;
        if (source_.translation == Source::Translation::foreign) return false;
        const auto types = columns::last_header(rows.columns[meta::headers]->texts[row], "columns");
        if (!types.starts_with('{')) return false;
        if (has_other_key(rows, row)) return true;
        // A tombstone has no columns that could be missing, so it does not speak for the rows.
        Types& last = last_types_.at(rows.columns.back()->is_valid(row) ? 0 : 1);
        if (types == last.header) return !last.are_read;
        // The translator says about the first of a run of records whether they need it.
        const Function::Outcome outcome = source_.translator->call(take(rows, {&row, 1}), arena());
        if (outcome.stop_reason || outcome.sources.empty()) return true;
        last.header = types;
        last.are_read =
            columns::last_header(bytes_in(*outcome.values.columns[2], 0), "columns") == types;
        return !last.are_read;
    }

    // Returns true if a change record may come from a table whose primary key has changed.
    bool has_other_key(const Frame& rows, std::uint32_t row) {
        if (source_.key_form != KeyForm::object) return false;
        const columns::Column& keys = *rows.columns[meta::key];
        if (!keys.is_valid(row)) return source_.is_table;
        if (!rows.columns.back()->is_valid(row) &&
            is_resent(rows.columns[meta::headers]->texts[row]))
            return true;
        return keys.texts[row].starts_with('{') &&
               !is_object_of(source_.key, keys.texts[row], arena());
    }

    Frame translated(Frame rows) {
        if (!source_.translator) return rows;
        const columns::Rows foreign = rows_where(
            rows.row_count, [&](std::uint32_t row) { return needs_translation(rows, row); });
        if (foreign.empty()) return rows;
        const Function::Outcome outcome = call(*source_.translator, take(rows, foreign), raw_);
        const std::size_t targets[] = {meta::key, meta::count, meta::headers};
        // Keys that are not read as columns keep their bytes, by which state is stored.
        for (std::size_t part = source_.key.empty() ? 1 : 0; part < 3; ++part) {
            std::vector<std::string_view> all(rows.row_count);
            for (std::size_t row = 0; row < all.size(); ++row)
                all[row] = bytes_in(*rows.columns[targets[part]], row);
            for (std::size_t result = 0; result < outcome.sources.size(); ++result)
                all[foreign[outcome.sources[result]]] =
                    bytes_in(*outcome.values.columns[part], result);
            rows.columns[targets[part]] = share(bytes_column(std::move(all)));
        }
        if (!context_.error)
            count(Drop::ignored, foreign.size() - outcome.sources.size() - outcome.errors.size());
        std::vector<bool> is_kept(rows.row_count, true);
        for (const std::uint32_t row : foreign) is_kept[row] = false;
        for (const std::uint32_t index : outcome.sources) is_kept[foreign[index]] = true;
        rows = filtered(std::move(rows), [&](std::uint32_t row) { return is_kept[row]; });
        return without_resent(std::move(rows));  // Debezium's operation is in a header only now.
    }

    Frame with_read_keys(Frame rows) {
        const columns::ColumnPtr keys = rows.columns[meta::key];
        if (source_.key.empty()) return rows;
        std::vector<columns::RowError> errors;
        rows.columns[meta::key] = share(read_keys(source_.key, source_.key_form, *keys, arena(),
                                                  &errors, node_.shape.keeps_digits));
        std::ranges::stable_sort(errors, {}, &columns::RowError::row);
        return without_failed(std::move(rows), errors, raw_);
    }

    // When pabal's database sources and programs respell a key, they delete the old spelling.
    static bool may_respell(const Frame& rows, std::size_t row) {
        const std::string_view headers = rows.columns[meta::headers]->texts[row];
        return !columns::last_header(headers, "position").empty() ||
               !columns::last_header(headers, "key_columns").empty();
    }

    void watch_spelling(const Frame& rows) {
        const std::vector<std::string_view>& keys = rows.columns[meta::key]->texts;
        for (std::size_t row = 0; example_key_.empty() && row < keys.size(); ++row) {
            example_key_ = keys[row];
            may_respell_example_ = may_respell(rows, row);
            if (example_key_.empty()) continue;
            if (auto reason = source_.check_first_key(example_key_); !reason.empty())
                return stop(std::move(reason));
        }
        const auto row = find_other_spelling(keys, example_key_);
        if (!row) return;
        is_watching_spelling_ = false;
        if (!may_respell_example_ || !may_respell(rows, *row)) stop(source_.spelling_error);
    }

    Frame decode(Frame rows, std::vector<columns::RowError>* errors) {
        const columns::ColumnPtr values = rows.columns.back();
        if (source_.is_table || source_.deserializer) {
            std::vector<std::int64_t> deleted(rows.row_count);
            for (std::size_t row = 0; row < deleted.size(); ++row)
                deleted[row] = source_.is_table && !values->is_valid(row);
            rows.columns[meta::deleted] =
                share(column_of(columns::Kind::boolean, std::move(deleted)));
        }
        if (source_.is_table) read_change_headers(&rows);
        if (source_.deserializer) {
            rows = call_for_updates(*source_.deserializer, std::move(rows), raw_, true);
            left_out(rows, errors);
            return rows;
        }
        Frame decoded = read_values(rows, wanted_, errors);
        if (!errors->empty() && !source_.unused_times.empty()) {
            errors->clear();
            decoded = read_unused_times_apart(rows, errors);
        }
        if (source_.needs_all_members || !source_.exact_columns.empty())
            stop_at_loss(rows, *errors);
        return with_values(std::move(rows), decoded.columns);
    }

    Frame read_values(const Frame& rows, const std::vector<bool>& wanted,
                      std::vector<columns::RowError>* errors) {
        const columns::ColumnPtr values = rows.columns.back();
        Frame decoded = decode_values(source_.format, source_.schema, wanted, values->texts,
                                      arena(), errors, left_out(rows, errors));
        const auto is_deletion = [&](const auto& error) { return !values->is_valid(error.row); };
        if (source_.is_table) std::erase_if(*errors, is_deletion);
        for (columns::RowError& error : *errors) {
            if (is_deletion(error)) error.message += "; only a table reads that as a deletion";
        }
        return decoded;
    }

    // Microseconds are rejected only in a wanted column. Read alone, it gets a null for them.
    Frame read_unused_times_apart(const Frame& rows, std::vector<columns::RowError>* errors) {
        std::vector<bool> wanted = wanted_;
        for (const std::size_t index : source_.unused_times) wanted[index] = false;
        Frame decoded = read_values(rows, wanted, errors);
        std::vector<bool> has_failed(rows.row_count);
        for (const columns::RowError& error : *errors) has_failed[error.row] = true;
        for (const std::size_t index : source_.unused_times) {
            wanted.assign(wanted.size(), false);
            wanted[index] = wanted_[index];
            std::vector<columns::RowError> rejected;
            decoded.columns[index] = read_values(rows, wanted, &rejected).columns[index];
            std::erase_if(rejected, [&](const auto& error) { return has_failed[error.row]; });
            if (rejected.empty()) continue;
            warn_once(rows, rejected[0].row,
                      fmt::format("the table stores a null in its unused column {} ({})",
                                  source_.schema[index].name, rejected[0].message));
        }
        return decoded;
    }

    // Finds the members that are no columns, and the digits that a column cannot hold.
    void stop_at_loss(const Frame& rows, const std::vector<columns::RowError>& errors) {
        columns::Schema schema = source_.schema;
        std::vector<columns::Column> values(schema.size());
        std::vector<columns::Column*> targets;
        for (std::size_t index = 0; index < schema.size(); ++index) {
            if (!std::ranges::binary_search(source_.exact_columns, index))
                schema[index].type = {columns::Kind::json};
            values[index] = columns::nulls(schema[index].type, 0);
            targets.push_back(&values[index]);
        }
        columns::JsonReader reader(columns::JsonLayout::object, columns::JsonReader::Nulls::allowed,
                                   schema, targets, arena());
        reader.require_exact_values();
        if (!source_.needs_all_members) reader.allow_other_members();
        std::vector<bool> has_failed(rows.row_count);
        for (const columns::RowError& error : errors) has_failed[error.row] = true;
        const columns::Column& texts = *rows.columns.back();
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            if (has_failed[row] || !texts.is_valid(row) || reader.read(texts.texts[row])) continue;
            // That is no character, and a class would not keep it either.
            if (columns::has_half_surrogate(texts.texts[row])) continue;
            return stop(fmt::format(
                "the record at offset {} of {}-{} has more than the columns that were taken from "
                "the topic ({}); if a field is new, define and start the program again. "
                "Otherwise, as for nanoseconds, pass a class after the topic",
                numbers_in(rows, meta::offset)[row], source_.topic,
                numbers_in(rows, meta::partition)[row], reader.error(row).message));
        }
    }

    void read_change_headers(Frame* rows) const {
        const std::vector<std::string_view>& headers = rows->columns[meta::headers]->texts;
        std::vector<std::string_view> unchanged(headers.size());
        std::ranges::transform(headers, unchanged.begin(), unchanged_header);
        rows->columns[meta::unchanged] = share(bytes_column(std::move(unchanged)));
    }

    // Returns the columns that updates leave out. Only a table has their earlier values.
    columns::LeftOut left_out(const Frame& rows, std::vector<columns::RowError>* errors) const {
        columns::LeftOut all;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const std::string_view headers = rows.columns[meta::headers]->texts[row];
            const std::string_view header = headers.empty() ? "" : unchanged_header(headers);
            if (header.empty()) continue;
            const auto fields = unchanged_columns(header, source_.schema);
            if (!fields) {
                errors->push_back({row, "", "the header unchanged is not a JSON array of names"});
                continue;
            }
            if (source_.is_table && source_.format == columns::Format::plain) {
                errors->push_back(
                    {row, "",
                     "the update leaves columns out, which only a table with "
                     "columns can keep; read the topic with a class, or without one"});
            }
            for (const std::size_t field : all[row] = *fields) {
                if (source_.is_table || !wanted_[field]) continue;
                errors->push_back({row, source_.schema[field].name,
                                   "the update leaves this column out because it has not changed; "
                                   "read the topic as a table, which keeps it"});
            }
        }
        return all;
    }

    columns::ColumnPtr extract_times(const Frame& rows, std::int32_t partition,
                                     std::vector<columns::RowError>* errors) {
        const columns::ColumnPtr given = time_->evaluate(rows, arena(), errors);
        std::vector<Time> times(rows.row_count);
        const Time furthest = time_limit();
        Time greatest = std::max<Time>(times_.at(partition).seen(), 0);
        const bool reads_value = !time_->reads().empty() && time_->reads().back() >= meta::count;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const bool is_tombstone = source_.is_table && numbers_in(rows, meta::deleted)[row] != 0;
            if (is_tombstone && (reads_value || !given->is_valid(row))) {
                times[row] = greatest;  // A tombstone has no columns, and follows all earlier rows.
            } else if (!given->is_valid(row)) {
                errors->push_back(
                    {row, "", fmt::format("its time, {}, is null", text(*source_.time))});
            } else {
                const std::int64_t number = given->integers[row];
                times[row] =
                    given->kind == columns::Kind::integer
                        ? clamped_time(number)
                        : std::clamp(number, clamped_time(INT64_MIN), clamped_time(INT64_MAX));
                if (is_tombstone) times[row] = std::max(times[row], greatest);
                if (times[row] <= furthest) greatest = std::max(greatest, times[row]);
            }
        }
        return share(column_of(columns::Kind::timestamp, std::move(times)));
    }

    static Frame sorted(const Frame& rows) {
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        columns::Rows order = rows_where(rows.row_count, [](std::uint32_t) { return true; });
        std::ranges::stable_sort(order, {}, [&](std::uint32_t row) { return times[row]; });
        return take(rows, order);
    }

    // If a partition begins with such a time, the program is wrong, and must not use up its input.
    void refuse_time(std::uint32_t row, const std::string& reason,
                     std::vector<columns::RowError>* errors) {
        if (has_time_) return errors->push_back({row, "", reason});
        stop(fmt::format("{} cannot begin: {}", node_.step.label, reason));
    }

    void check_units(const Frame& rows, std::int32_t partition,
                     std::vector<columns::RowError>* errors) {
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        // Times that begin as small numbers may run on through the range of seconds.
        Time first = times_.at(partition).seen();
        for (std::uint32_t row = 0; row < rows.row_count && !context_.error; ++row) {
            const std::int64_t number = times[row] / 1000;
            const bool is_seconds = columns::in_seconds.has(number);
            const bool are_small = first != no_time && first / 1000 < columns::in_seconds.end;
            if (is_seconds ? !are_small : number >= columns::in_microseconds.begin) {
                const std::string time = time_ ? text(*source_.time) : "column";
                refuse_time(row,
                            fmt::format("a time looks like {} since 1970, not milliseconds; name "
                                        "its unit, as in time=from_epoch({}, '{}')",
                                        is_seconds ? "seconds" : "microseconds or nanoseconds",
                                        time, is_seconds ? "s" : "us"),
                            errors);
            } else if (!has_time_ || first == no_time) {
                const bool is_tombstone = source_.is_table && numbers_in(rows, meta::deleted)[row];
                if (is_tombstone || std::ranges::count(*errors, row, &columns::RowError::row))
                    continue;
                first = times[row];
                has_time_ = true;
            }
        }
    }

    void check_zones(const Frame& rows, std::vector<columns::RowError>* errors) {
        for (const std::size_t index : time_->reads()) {
            if (index < meta::count) continue;
            const columns::Field field{source_.schema[index - meta::count].name,
                                       {columns::Kind::text}};
            std::vector<columns::RowError> not_texts;
            const Frame read = decode_values(source_.format, {field}, {true},
                                             rows.columns.back()->texts, arena(), &not_texts);
            for (std::uint32_t row = 0; row < rows.row_count && !context_.error; ++row) {
                const std::string_view time = bytes_in(*read.columns[0], row);
                if (!columns::parse_timestamp(time)) continue;
                if (columns::has_offset(time)) {
                    has_time_ = true;
                    continue;
                }
                refuse_time(row,
                            fmt::format("the time {} has no time zone; name it, as in "
                                        "time={}.dt.replace_time_zone('UTC')",
                                        time, text(*source_.time)),
                            errors);
            }
        }
    }

    Time time_limit() const { return context_.now + furthest_future.to_microseconds(); }

    void check_times(const Frame& rows, std::vector<columns::RowError>* errors) const {
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        const Time furthest = time_limit();
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            if (times[row] <= furthest) continue;
            errors->push_back(
                {row, "",
                 fmt::format("its time is more than {} ahead of the clock; at most one is allowed",
                             counted((times[row] - context_.now - 1) / 3'600'000'000, "hour"))});
        }
    }

    void check_hash(std::int32_t partition, std::span<const Record> records) {
        for (const Record& one : records) {
            const std::int32_t expected = context_.partition_for(node_.topic, one.key);
            if (expected == partition) continue;
            return stop(fmt::format(
                "{0}-{1} has a record at offset {2} whose key belongs in partition {3}, where a "
                "join would look for it; write {0} with the partitioner murmur2, or read it with "
                "repartition=True",
                source_.topic, partition, one.offset, expected));
        }
    }

    const Source& source_;
    const columns::Schema raw_{{"value", {columns::Kind::bytes}}};
    std::vector<bool> wanted_;
    std::array<Types, 2> last_types_;  // Of the latest row, and of the latest tombstone.
    bool is_watching_spelling_ = !source_.spelling_error.empty();
    std::string example_key_ = source_.example_key;
    bool may_respell_example_ = false;
    bool has_time_ = false;  // A record has had a time that the program can read.
    const std::string tag_;
    std::optional<columns::Computation> time_;
    std::map<std::int32_t, SourceTime> times_;  // By partition.
};

}  // namespace

std::unique_ptr<Stage> make_source(const Stage::Setup& setup) {
    return std::make_unique<SourceStage>(setup);
}

}  // namespace pabal::streams
