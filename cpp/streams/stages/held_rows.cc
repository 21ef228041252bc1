// The state has an entry 'h' + place + serial for each run of rows that were stored together, by
// the place of the first. Its value is the mark below, the number of rows, and their columns. Up to
// format 3, an entry had the cells of a single row.
#include "streams/stages/held_rows.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

constexpr std::string_view held_number_key = "n";
// A single row begins with the tag of "@key", "@timestamp" or "@seen", none of which is this.
constexpr std::string_view run_mark = "rows";
constexpr std::size_t most_rows_per_entry = 256;
constexpr std::size_t most_run_bytes = 64 << 10;

// The order of rows. Those without a source record go by their keys.
class RowPlaces {
public:
    RowPlaces(const Frame& rows, std::size_t time)
        : times_(numbers_in(rows, time)),
          partitions_(numbers_in(rows, meta::partition)),
          offsets_(numbers_in(rows, meta::offset)),
          topics_(*rows.columns[meta::topic]),
          keys_(*rows.columns[meta::key]),
          items_(rows.columns[meta::item].get()),
          numbers_(rows.columns.back()->integers) {}

    bool operator()(std::uint32_t a, std::uint32_t b) const {
        if (times_[a] != times_[b]) return times_[a] < times_[b];
        return std::tuple(name(a), partitions_[a], offsets_[a], item(a), numbers_[a]) <
               std::tuple(name(b), partitions_[b], offsets_[b], item(b), numbers_[b]);
    }

    // Returns the beginning of an entry's key, which sorts in the same way.
    std::string key(std::uint32_t row) const {
        std::string bytes = "h";
        put_sortable(times_[row], &bytes);
        columns::put_sortable_text(name(row), &bytes);
        put_sortable(partitions_[row], &bytes);
        put_sortable(offsets_[row], &bytes);
        put_sortable(numbers_[row], &(bytes += item(row)));
        return bytes;
    }

private:
    std::string_view name(std::uint32_t row) const {
        return (topics_.is_valid(row) ? topics_ : keys_).texts[row];
    }
    std::string_view item(std::uint32_t row) const {
        return items_ != nullptr ? items_->texts[row] : "";
    }

    const std::vector<std::int64_t>& times_;
    const std::vector<std::int64_t>& partitions_;
    const std::vector<std::int64_t>& offsets_;
    const columns::Column& topics_;
    const columns::Column& keys_;
    const columns::Column* items_;
    const std::vector<std::int64_t>& numbers_;
};

RowLayout numbered_layout(columns::Schema schema, std::vector<bool> kept, EarlierCells earlier) {
    schema.push_back({"\1held", {columns::Kind::integer}});
    kept.push_back(true);
    return {std::move(schema), kept, std::move(earlier)};
}

columns::Rows rows_from(std::uint32_t first, std::size_t end) {
    columns::Rows rows(end - first);
    std::iota(rows.begin(), rows.end(), first);
    return rows;
}

}  // namespace

HeldRows::HeldRows(State* state, columns::Schema schema, std::vector<bool> kept,
                   EarlierCells earlier, std::size_t time)
    : state_(*state),
      kept_(std::move(kept)),
      layout_(numbered_layout(std::move(schema), kept_, std::move(earlier))),
      time_(time) {
    if (const auto stored = state_.get(held_number_key))
        next_number_ = PartReader(*stored).get_signed();
    take_stored(no_time, 0, nullptr);  // Finds the earliest row.
}

void HeldRows::add(Frame rows) {
    for (std::size_t index = 0; index < kept_.size(); ++index) {
        if (!kept_[index]) rows.columns[index].reset();
    }
    std::vector<std::int64_t> numbers(rows.row_count);
    for (std::int64_t& number : numbers) number = next_number_++;
    rows.columns.resize(kept_.size());
    rows.columns.push_back(share(column_of(columns::Kind::integer, std::move(numbers))));
    if (rows.row_count > 0) added_.push_back(std::move(rows));
}

Frame HeldRows::release(Time limit, std::size_t most, columns::Arena* arena) {
    std::vector<Frame> frames = std::exchange(added_, {});
    next_entry_.clear();
    released_ = {};
    const bool takes_stored = earliest_ < limit;
    if (takes_stored) frames.insert(frames.begin(), take_stored(limit, most, arena));
    if (frames.empty()) return {};
    const Frame all = frames.size() == 1 ? frames.front() : columns::concatenate(frames);

    columns::Rows rows = rows_from(0, all.row_count);
    const RowPlaces places(all, time_);
    const bool is_sorted = std::ranges::is_sorted(rows, places);
    if (!is_sorted) std::ranges::stable_sort(rows, places);
    const std::vector<Time>& times = numbers_in(all, time_);
    // No row may overtake those that are still in the state.
    const auto may_leave = [&](std::uint32_t row) {
        return times[row] < limit && (next_entry_.empty() || places.key(row) <= next_entry_);
    };
    auto end = std::ranges::partition_point(rows, may_leave);
    if (takes_stored && end - rows.begin() > static_cast<std::ptrdiff_t>(most))
        end = rows.begin() + static_cast<std::ptrdiff_t>(most);
    released_ = is_sorted && end == rows.end() ? all : take(all, {rows.begin(), end});
    // The next rows go into small entries, so that each later pass does not write them all again.
    store(all, {end, rows.end()}, takes_stored ? 4 : most_rows_per_entry);
    return {released_.row_count, {released_.columns.begin(), released_.columns.end() - 1}};
}

void HeldRows::put_back(std::uint32_t first) {
    store(released_, rows_from(first, released_.row_count), most_rows_per_entry);
}

Frame HeldRows::take_stored(Time limit, std::size_t most, columns::Arena* arena) {
    RowReader reader(&layout_);
    std::vector<std::string_view> keys;
    std::string from = "h";
    put_sortable(std::exchange(earliest_, end_of_time), &from);
    state_.scan("h", from, [&](std::string_view key, std::string_view value) {
        const Time first = PartReader(key.substr(1)).get_sortable();
        if (first >= limit || reader.row_count() >= most) {
            earliest_ = first;
            if (first < limit) next_entry_ = key;
            return false;
        }
        keys.push_back(arena->copy(key));
        if (value.starts_with(run_mark)) {
            PartReader parts(arena->copy(value.substr(run_mark.size())));
            const std::size_t count = parts.get_unsigned();
            const bool is_whole =
                count <= most_rows_per_entry && reader.read_rows(parts.rest(), count);
            ASSERT(is_whole, "a task can read the rows that it has stored");
        } else {
            reader.read_row(arena->copy(value));
        }
        return true;
    });
    for (const std::string_view key : keys) state_.erase_found(key);
    return std::move(reader).finish();
}

// The first entry gets `first_count` of the sorted rows, and each further one twice as many.
void HeldRows::store(const Frame& frame, std::span<const std::uint32_t> rows,
                     std::size_t first_count) {
    if (rows.empty()) return;
    earliest_ = std::min(earliest_, numbers_in(frame, time_)[rows.front()]);
    const RowPlaces places(frame, time_);
    std::string value;
    for (std::size_t most = first_count; !rows.empty();) {
        const std::size_t count = std::min(most, rows.size());
        value = run_mark;
        columns::put_unsigned(count, &value);
        layout_.write_rows(frame, rows.first(count), &value);
        if (value.size() > most_run_bytes && count > 1) {
            most = count / 2;
            continue;
        }
        std::string key = places.key(rows.front());
        put_sortable(next_number_++, &key);
        state_.insert(key, value);
        rows = rows.subspan(count);
        if (2 * value.size() <= most_run_bytes) most = std::min(2 * most, most_rows_per_entry);
    }
    value.clear();
    put_signed(next_number_, &value);
    state_.put(held_number_key, value);
}

Progress HeldRows::behind(Progress input) const {
    return empty() ? input : input.held_at(earliest_);
}

}  // namespace pabal::streams
