// The part of `Stage` that accounts for rows which are missing from the results: it counts them,
// reports them to the program, and writes their dead letters.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/plural.h"
#include "columns/headers.h"
#include "columns/timestamps.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

constexpr std::size_t longest_error_header = 8 << 10;

// Returns the headers of the record, followed by those of Kafka Streams' dead letters (KIP-1034),
// and by what resending needs: the program, whether the letter lacks the source's record, and
// whether other steps may have used that record.
std::string dead_letter_headers(std::string_view original, const Failure& failure, const Plan& plan,
                                const Plan::Node& node, bool is_copy) {
    const bool has_record = !failure.topic.empty();
    const auto added = std::to_array<std::pair<std::string_view, std::string>>({
        {"__streams.errors.exception",
         failure.exception.empty() ? "ValueError" : failure.exception},
        {"__streams.errors.message", text(failure)},
        {"__streams.errors.stacktrace", failure.trace},
        {"__streams.errors.topic", failure.topic},
        {"__streams.errors.partition", has_record ? std::to_string(failure.partition) : ""},
        {"__streams.errors.offset", has_record ? std::to_string(failure.offset) : ""},
        {"__streams.errors.reason", std::string(drop_names.at(index_of(failure.reason)))},
        {"__streams.errors.group", plan.id},
    });
    std::vector<columns::Header> headers;
    headers.reserve(added.size() + 2);
    for (const auto& [name, value] : added)
        headers.push_back({name, std::string_view(value).substr(0, longest_error_header)});
    if (!is_copy) headers.push_back({"__streams.errors.copy.omitted", "not available"});
    if (failure.reason == Drop::partly_late ||
        (has_record && !node.unused_topics.contains(failure.topic)))
        headers.push_back({"__streams.errors.partly.handled", "true"});
    return columns::changed_headers(original, {}, headers);
}

std::size_t size_of(const Record& record) {
    return record.key.size() + record.value.size() + record.headers.size();
}

std::string_view explanation_of(Drop reason) {
    if (reason == Drop::outdated)
        return "is before that of its key's row, so it is ignored; with history=None, the last "
               "update wins";
    if (reason == Drop::partly_late)
        return "is so far behind that it may have missed some of its windows, partners or "
               "duplicates; raise grace=, history= or unique's within=, and end a run with "
               "close_windows=False if another one follows";
    return "is too far behind, so it is left out; raise grace= or history=, or idle= if that is "
           "set, and end a run with close_windows=False if another one follows";
}

}  // namespace

std::string text(const Failure& failure) {
    if (failure.step.empty()) return failure.message;  // A log was truncated.
    std::string all = failure.step;
    if (failure.reason == Drop::failed) {
        all += failure.topic.empty() ? " failed" : " failed for";
    } else if (failure.count == 0) {  // A warning about a record that is not dropped.
        if (!failure.topic.empty()) all += ':';
    } else {
        std::string reason(drop_names.at(index_of(failure.reason)));
        std::ranges::replace(reason, '_', ' ');
        all += fmt::format(": {} {} {}", counted(failure.count, "row"),
                           failure.count == 1 ? "is" : "are", reason);
        if (!failure.topic.empty()) all += failure.count == 1 ? ", from" : ", the first from";
    }
    if (!failure.topic.empty())
        all += fmt::format(" {}-{} at offset {}", failure.topic, failure.partition, failure.offset);
    const bool names_field = failure.message.starts_with("field ");
    if (!failure.field.empty() && !names_field) all += ", field " + failure.field;
    if (!failure.exception.empty()) all += ": " + failure.exception;
    return all + ": " + failure.message;
}

Frame Stage::without_failed(Frame rows, const std::vector<columns::RowError>& errors,
                            std::size_t side) {
    return without_failed(std::move(rows), errors,
                          node_.step.inputs.empty() ? node_.shape.schema : input(side).schema);
}

Frame Stage::without_failed(Frame rows, const std::vector<columns::RowError>& errors,
                            const columns::Schema& schema) {
    if (errors.empty()) return rows;
    // A row that an aggregate takes back was reported when it came.
    const bool has_old_rows = !node_.step.inputs.empty() && aggregates_table(plan(), node_);
    std::vector<bool> has_failed(rows.row_count);
    for (const columns::RowError& error : errors) {
        const bool is_old = has_old_rows && numbers_in(rows, meta::deleted)[error.row] != 0;
        if (!has_failed[error.row] && !is_old) fail(rows, {error}, schema);
        has_failed[error.row] = true;
    }
    return filtered(std::move(rows), [&](std::uint32_t row) { return !has_failed[row]; });
}

Frame Stage::with_failed_deleted(Frame rows, std::vector<columns::RowError> errors) {
    if (may_delete(input())) {
        std::erase_if(errors, [&](const columns::RowError& error) {
            return numbers_in(rows, meta::deleted)[error.row] != 0;
        });
    }
    if (errors.empty() || !input().is_table) return without_failed(std::move(rows), errors);
    without_failed(rows, errors);
    std::vector<bool> has_failed(rows.row_count);
    for (const columns::RowError& error : errors) has_failed[error.row] = true;
    mark_deleted(&rows, [&](std::uint32_t row) -> bool { return has_failed[row]; });
    return rows;
}

void Stage::fail(const Frame& rows, const FunctionError& error, const columns::Schema& schema) {
    Failure failure = failure_of(rows, error.row);
    failure.field = error.field;
    failure.message = error.message;
    failure.exception = error.exception;
    failure.trace = error.trace;
    failure.needs_letter = true;
    if (report(failure) && plan().dead_letters != none)
        write_dead_letter(record_of(rows, error.row, schema), failure);
}

void Stage::drop(Drop reason, const Frame& rows, std::span<const std::uint32_t> dropped,
                 std::size_t side) {
    if (dropped.empty()) return;
    Failure first = failure_of(reason, rows, dropped.front());
    first.count = dropped.size();
    // An outdated row changes no table, but a table that is made of this one lacks its version.
    const bool has_late_topic = node_.late_topic != none;
    first.needs_letter = reason == Drop::outdated ? node_.is_eager : !has_late_topic;
    if (!report(first)) return;
    if (first.needs_letter ? plan().dead_letters == none : reason != Drop::late) return;
    for (const std::uint32_t row : dropped) {
        Record record = record_of(rows, row, input(side).schema);
        if (!has_late_topic) {
            write_dead_letter(record, failure_of(reason, rows, row));
        } else if (size_of(record) > context_.limit_of(node_.late_topic)) {
            fail(rows, {{row, "", "it is late, and too large for the topic of late rows"}},
                 input(side).schema);
        } else {
            record.partition = context_.partition_for(node_.late_topic, record.key);
            context_.write(node_.late_topic, {&record, 1});
        }
    }
}

void Stage::warn_once(const Frame& rows, std::uint32_t row, std::string_view message) {
    if (std::exchange(has_warned_, true)) return;
    Failure warning = failure_of(rows, row);
    warning.message = message;
    warning.reason = Drop::ignored;
    warning.count = 0;
    report(warning);
}

bool Stage::report(const Failure& failure) {
    if (context_.error) return false;
    count(failure.reason, failure.count);
    if (plan().on_failure && !plan().on_failure(failure)) stop(text(failure));
    return !context_.error;
}

void Stage::write_dead_letter(Record record, const Failure& failure) {
    const bool is_copy = record.offset >= 0;  // It was read, not computed.
    std::string headers = dead_letter_headers(record.headers, failure, plan(), node_, is_copy);
    record.headers = headers;
    const std::size_t limit = context_.limit_of(plan().dead_letters);
    if (size_of(record) > limit) {
        if (is_copy) {
            return stop(fmt::format(
                "{}; its dead letter has {} bytes, but the limit is {}: raise max_request_size, "
                "and max.message.bytes of {}",
                text(failure), size_of(record), limit, plan().topics[plan().dead_letters].name));
        }
        record.key = record.value = {};  // The headers still say which record the row came from.
        record.headers = headers = dead_letter_headers("", failure, plan(), node_, is_copy);
    }
    record.partition = context_.partition_for(plan().dead_letters, record.key);
    context_.write(plan().dead_letters, {&record, 1});
}

Failure Stage::failure_of(const Frame& rows, std::uint32_t row) const {
    Failure failure{node_.step.label};
    if (const columns::Column& topics = *rows.columns[meta::topic]; topics.is_valid(row)) {
        failure.topic = topics.texts[row];
        failure.partition = static_cast<std::int32_t>(numbers_in(rows, meta::partition)[row]);
        failure.offset = numbers_in(rows, meta::offset)[row];
    }
    return failure;
}

Failure Stage::failure_of(Drop reason, const Frame& rows, std::uint32_t row) const {
    std::array<char, columns::max_time_bytes> time{};
    columns::write_timestamp(time.data(), numbers_in(rows, meta::timestamp)[row]);
    Failure failure = failure_of(rows, row);
    failure.reason = reason;
    failure.message = fmt::format("its time, {}, {}", time.data(), explanation_of(reason));
    return failure;
}

// Returns the source record of a row while the task still has it, or else the row as JSON. Its
// timestamp is the current time, so that retention does not delete it at once.
Record Stage::record_of(const Frame& rows, std::uint32_t row, const columns::Schema& schema) {
    const std::int64_t offset = numbers_in(rows, meta::offset)[row];
    const auto source = std::ranges::lower_bound(context_.records, offset, {}, &Record::offset);
    const bool has_source =
        source != context_.records.end() && source->offset == offset &&
        numbers_in(rows, meta::partition)[row] == context_.source.partition &&
        rows.columns[meta::topic]->texts[row] == plan().topics[context_.source.topic].name;
    Record record;
    if (has_source) {
        record = *source;
    } else {
        Frame values = take(values_of(rows), {&row, 1});
        values.columns.resize(schema.size());
        record.key = bytes_in(*rows.columns[meta::key], row);
        record.value = encode_values(columns::Format::json, schema, values, arena()).front();
        if (const auto& headers = rows.columns[meta::headers]) record.headers = headers->texts[row];
    }
    record.timestamp = context_.now / 1000;
    return record;
}

void InputStage::lost(std::int32_t partition, std::int64_t first, std::int64_t end) {
    const Failure failure{
        .step = node_.step.label,
        .topic = plan().topics[node_.topic].name,
        .partition = partition,
        .offset = first,
        .message = fmt::format("the records before offset {} were deleted before they were read, "
                               "so results lack them; keep them for longer with retention.ms",
                               end),
        .reason = Drop::lost,
        .count = static_cast<std::uint64_t>(end - first),
        .needs_letter = true};
    if (report(failure) && plan().dead_letters != none)
        write_dead_letter({.timestamp = context_.now / 1000}, failure);
}

bool TimedStage::is_behind(const Frame& rows, std::uint32_t row, std::int64_t delay) const {
    const Time now = std::max(numbers_in(rows, meta::seen)[row], time_);
    return numbers_in(rows, meta::timestamp)[row] + delay < now;
}

Frame TimedStage::without_late(Frame rows, std::int64_t delay, std::size_t side) {
    const auto is_late = [&](std::uint32_t row) { return is_behind(rows, row, delay); };
    const columns::Rows late = rows_where(rows.row_count, is_late);
    drop(Drop::late, rows, late, side);
    if (late.empty()) return rows;
    return take(rows, rows_where(rows.row_count, std::not_fn(is_late)));
}

void TimedStage::report_partly_late(const Frame& rows, std::int64_t delay, std::size_t side) {
    const auto is_late = [&](std::uint32_t row) { return is_behind(rows, row, delay); };
    drop(Drop::partly_late, rows, rows_where(rows.row_count, is_late), side);
}

}  // namespace pabal::streams
