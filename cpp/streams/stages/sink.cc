// Encodes rows and writes them to their topic. If a table may delete keys that it never had, as a
// filtered one does, the state has an entry 'r' + key for each key that the topic has.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "columns/headers.h"
#include "columns/json_cursor.h"
#include "streams/change_records.h"
#include "streams/record_keys.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

// Brokers refuse timestamps that are more than an hour ahead, as that of a day's window can be.
constexpr Duration furthest_written = Duration::seconds(1800);

// Exists if the state knows all keys that were ever written.
constexpr std::string_view complete_key = "c";
// In the store's history: a version without the store has written to the topic.
constexpr const char* gap_mark = "gap";

class SinkStage final : public Stage {
public:
    explicit SinkStage(const Setup& setup)
        : Stage(setup), sink_(action<Sink>()), headers_(input(), sink_) {
        for (const std::size_t topic : node_.topics) topics_[plan().topics[topic].name] = topic;
        if (setup.state == nullptr) return;
        // Without exactly-once, a crash leaves records that the state has not heard of.
        const bool has_gap = plan().stores[node_.store].history.contains(gap_mark);
        if (!context_.options.is_exactly_once || has_gap) {
            setup.state->erase(complete_key);
        } else if (context_.options.is_first_start) {
            setup.state->put(complete_key, "");
        }
        if (setup.state->get(complete_key)) written_ = setup.state;
    }

    void accept(std::size_t, Frame rows) override {
        if (written_ != nullptr) rows = without_idle_deletions(std::move(rows));
        rows = with_written_keys(std::move(rows));
        const std::vector<std::string_view> encoded =
            encode_values(sink_.format, input().schema, values_of(rows), arena());
        const columns::Column& keys = *rows.columns[meta::key];
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        const bool has_deletions = may_delete(input());
        const Time furthest = context_.now + furthest_written.to_microseconds();
        std::map<std::size_t, std::vector<Record>> records;  // By topic.
        std::vector<columns::RowError> errors;
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const std::size_t topic =
                sink_.topic.empty() ? topic_of(rows, row, &errors) : node_.topic;
            if (topic == none) continue;
            Record record{bytes_in(keys, row),
                          {},
                          headers_.of(rows.columns[meta::headers]->texts[row], arena())};
            if (!has_deletions || numbers_in(rows, meta::deleted)[row] == 0) {
                record.value = encoded[row];
            } else if (sink_.row_key && sink_.format == columns::Format::json) {
                record.headers = with_deleted_row(record.headers, rows, row);
            }
            record.timestamp = std::clamp<Time>(times[row], 0, furthest) / 1000;
            record.partition = partition_of(topic, record.key);
            const std::size_t size =
                record.key.size() + record.value.size() + record.headers.size();
            if (size <= context_.limit_of(topic)) {
                records[topic].push_back(record);
            } else {
                errors.push_back({row, "",
                                  fmt::format("the result has {} bytes, but a record may have {}",
                                              size, context_.limit_of(topic))});
            }
        }
        counts_.rows += rows.row_count - errors.size();
        for (const auto& [topic, written] : records) context_.write(topic, written);
        without_failed(std::move(rows), errors);
    }

private:
    std::int32_t partition_of(std::size_t topic, std::string_view key) const {
        if (sink_.partitioner == record::KeyPartitioner::murmur2 || key.empty())
            return context_.partition_for(topic, key);
        const std::int32_t count = context_.layout.partitions[topic];
        return record::partition_for_key(sink_.partitioner, as_bytes(key), count)->value();
    }

    Frame without_idle_deletions(Frame rows) {
        const auto slots = written_->slots(entry_keys(*rows.columns[meta::key], arena()));
        const columns::ColumnPtr deleted = rows.columns[meta::deleted];
        return filtered(std::move(rows), [&](std::uint32_t row) {
            const bool existed = slots[row]->exists();
            if (deleted->integers[row] != 0) {
                written_->erase(slots[row]);
            } else if (!existed) {
                written_->put(slots[row], "");
            }
            return existed || slots[row]->exists();
        });
    }

    // The key of a session's tombstone does not tell which row it deletes, so a header has to.
    std::string_view with_deleted_row(std::string_view headers, const Frame& rows,
                                      std::uint32_t row) {
        columns::Schema schema;
        Frame identity{1, {}};
        for (const std::string& name : *sink_.row_key) {
            const std::size_t index = *find_field(input().schema, name, "");
            schema.push_back(input().schema[index]);
            identity.columns.push_back(share(take(*rows.columns[meta::count + index], {&row, 1})));
        }
        // The last column is the session's start. A deletion loses it in a Python function.
        if (schema.empty() || !identity.columns.back()->is_valid(0)) return headers;
        const columns::Header before{
            "before", encode_values(columns::Format::json, schema, identity, arena()).front()};
        return arena()->copy(columns::changed_headers(headers, {}, {&before, 1}));
    }

    std::size_t topic_of(const Frame& rows, std::uint32_t row,
                         std::vector<columns::RowError>* errors) const {
        const columns::Column& names = *rows.columns[meta::destination];
        const auto found = topics_.find(names.texts[row]);
        if (found != topics_.end()) return found->second;
        errors->push_back(
            {row, "",
             !names.is_valid(row)
                 ? "its topic is null"
                 : fmt::format("its topic, {}, is not one that the step may write to; list it in "
                               "topics=, or create it and restart",
                               columns::excerpt_of(names.texts[row]))});
        return none;
    }

    Frame with_written_keys(Frame rows) {
        const columns::ColumnPtr keys = rows.columns[meta::key];
        if (sink_.key_serializer) {
            const columns::Schema schema = input().key.empty()
                                               ? columns::Schema{{"key", {columns::Kind::bytes}}}
                                               : input().key;
            const Frame parts = decode_keys(schema, *keys, arena());
            const Function::Outcome outcome =
                call(*sink_.key_serializer, with_values(rows, parts.columns), schema);
            rows = take(rows, outcome.sources);
            if (rows.row_count > 0) rows.columns[meta::key] = outcome.values.columns.front();
        } else if (input().key_form == KeyForm::object) {
            rows.columns[meta::key] = share(object_keys(input().key, *keys, arena()));
        }
        return rows;
    }

    const Sink& sink_;
    const ResultHeaders headers_;
    std::map<std::string_view, std::size_t> topics_;
    State* written_ = nullptr;
};

}  // namespace

std::unique_ptr<Stage> make_sink(const Stage::Setup& setup) {
    return std::make_unique<SinkStage>(setup);
}

}  // namespace pabal::streams
