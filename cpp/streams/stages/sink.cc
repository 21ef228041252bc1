// Encodes rows and writes them to a topic.
#include <fmt/core.h>

#include <algorithm>

#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

// Brokers refuse timestamps that are more than an hour ahead, as that of a day's window can be.
constexpr Duration furthest_written = Duration::seconds(1800);

class SinkStage final : public Stage {
public:
    using Stage::Stage;

    void accept(std::size_t, Frame rows) override {
        std::vector<std::string_view> encoded;
        if (!node_.is_verbatim) {
            encoded =
                encode_values(action<Sink>().format, input().schema, values_of(rows), arena());
        }
        const columns::Column& keys = *rows.columns[meta::key];
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        const bool is_table = input().is_table;
        const Time furthest = context_.now + furthest_written.to_microseconds();
        std::vector<Record> records;
        std::vector<columns::RowError> errors;
        records.reserve(rows.row_count);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            Record record{bytes_in(keys, row), {}, rows.columns[meta::headers]->texts[row]};
            if (!is_table || numbers_in(rows, meta::deleted)[row] == 0) {
                record.value =
                    node_.is_verbatim ? bytes_in(*rows.columns[meta::value], row) : encoded[row];
            }
            record.timestamp = std::clamp<Time>(times[row], 0, furthest) / 1000;
            record.partition = context_.partition_for(node_.topic, record.key);
            const std::size_t size =
                record.key.size() + record.value.size() + record.headers.size();
            if (size <= context_.options.max_record_bytes) {
                records.push_back(record);
            } else {
                errors.push_back({row, "",
                                  fmt::format("the result has {} bytes, but a record may have {}",
                                              size, context_.options.max_record_bytes)});
            }
        }
        counts_.rows += records.size();
        context_.write(node_.topic, records);
        without_failed(std::move(rows), errors);
    }
};

}  // namespace

std::unique_ptr<Stage> make_sink(const Stage::Setup& setup) {
    return std::make_unique<SinkStage>(setup);
}

}  // namespace pabal::streams
