// Tumbling and hopping windows. A row is added to one pane, however many windows it is in, and a
// window merges its panes when it closes. The state has an entry 'w' + bucket + key for each key of
// a pane.
#include <algorithm>
#include <set>

#include "streams/stages/groups.h"
#include "streams/window_grid.h"

namespace pabal::streams {
namespace {

constexpr std::string_view closing_key = "p";

// The rows of one pane that count in the same windows. Those that came late for some of the pane's
// windows are in buckets of their own.
struct Bucket {
    Time pane_end = no_time;
    Time first_end = no_time;  // Of the first window in which they count.

    auto operator<=>(const Bucket&) const = default;
    std::string prefix() const {
        std::string bytes = "w";
        put_sortable(pane_end, &bytes);
        put_sortable(first_end, &bytes);
        return bytes;
    }
};
constexpr std::size_t bucket_prefix_bytes = 1 + 2 * sizeof(Time);

class FixedWindowsStage final : public GroupingStage {
public:
    explicit FixedWindowsStage(const Setup& setup)
        : GroupingStage(setup),
          grid_(aggregate_.window),
          grace_(aggregate_.window.grace.to_microseconds()) {
        if (const auto stored = state_.get(closing_key)) {
            PartReader parts(*stored);
            closed_end_ = parts.get_signed();
            next_key_ = parts.rest();
        }
        find_buckets();
    }

    void accept(std::size_t, Frame given) override {
        const Frame rows = with_arguments(std::move(given));
        const std::vector<Time>& times = numbers_in(rows, meta::timestamp);
        const std::vector<Time>& seen = numbers_in(rows, meta::seen);
        const auto& keys = rows.columns[meta::key]->texts;
        Placed placed;
        columns::Rows late;
        columns::Rows partly_late;
        std::vector<std::string_view> entries(rows.row_count);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            // Windows that end at or before this are closed.
            const Time closed = std::max(std::max(seen[row], time()) - grace_, closed_end_);
            if (!placed.holds(times[row], closed)) placed = place(times[row], closed);
            if (placed.is_late) {
                late.push_back(row);
                continue;
            }
            if (placed.is_partly_late) partly_late.push_back(row);
            if (aggregate_.emits_updates) note_change(placed.bucket, keys[row]);
            entries[row] = prefixed(placed.prefix, keys[row], arena());
        }
        drop(Drop::late, rows, late);
        drop(Drop::partly_late, rows, partly_late);
        update_entries(rows, state_.group(entries));
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Progress& input = inputs.front();
        move_time_to(input.time);
        const Time limit = std::max(input.time, time());
        const auto is_due = [&] { return !buckets_.empty() && due() <= limit; };
        if (context_.is_flushing || is_due()) yield_updates();
        for (std::size_t done = 0; done < rows_per_pass() && is_due();)
            done += 1 + close(next_end());
        if (!aggregate_.emits_updates) return delayed(input, grace_);
        return deferral_.behind(delayed(input, grid_.longest() + grace_), !changed_.empty());
    }

    Time due() const override { return shifted(next_end(), grace_); }

private:
    struct Partial {
        std::string_view entry;
        std::string_view value;
        const Bucket* bucket;

        std::string_view key() const { return entry.substr(bucket_prefix_bytes); }
    };

    // Where a row goes. Mostly the next row goes there too.
    struct Placed {
        Bucket bucket;
        Time pane_start = no_time;
        Time closed = no_time;  // Or the start of the pane, if that is later.
        bool is_late = false;
        bool is_partly_late = false;
        std::string prefix;

        bool holds(Time at, Time now_closed) const {
            now_closed = std::max(now_closed, pane_start);
            return at >= pane_start && at < bucket.pane_end && now_closed >= closed &&
                   now_closed < bucket.first_end;
        }
    };

    Placed place(Time at, Time closed) {
        const WindowGrid::Pane pane = grid_.pane_of(at);
        closed = std::max(closed, pane.start);
        const Bucket bucket{pane.end, end_after(closed)};
        const bool is_late = bucket.first_end > last_end(bucket);
        if (!is_late) buckets_.insert(bucket);
        return {bucket,         pane.start, closed, is_late, bucket.first_end > end_after(at),
                bucket.prefix()};
    }

    Time end_after(Time time) const { return grid_.end_after(time); }
    Time last_end(const Bucket& bucket) const { return grid_.last_end(bucket.pane_end); }

    // Returns the end of the next window that has rows.
    Time next_end() const {
        const Time open = closed_end_ == no_time ? no_time : end_after(closed_end_);
        Time next = end_of_time;
        for (const Bucket& bucket : buckets_) {
            if (bucket.pane_end >= next || next == open) break;
            next = std::min(next, std::max(bucket.first_end, open));
        }
        return next;
    }

    std::vector<const Bucket*> buckets_of(Time end) const {
        std::vector<const Bucket*> all;
        for (auto one = buckets_.lower_bound({grid_.start_of(end) + 1});
             one != buckets_.end() && one->pane_end <= end; ++one) {
            if (one->first_end <= end) all.push_back(&*one);
        }
        return all;
    }

    void find_buckets() {
        for (std::optional<Bucket> from = Bucket(); from;) {
            state_.scan(
                "w", std::exchange(from, std::nullopt)->prefix(),
                [&](std::string_view key, std::string_view) {
                    PartReader parts(key.substr(1));
                    from = *buckets_.insert({parts.get_sortable(), parts.get_sortable()}).first;
                    ++from->first_end;
                    return false;
                });
        }
    }

    // Closes the next keys of a window, and returns how many entries it has read. A window with
    // many keys takes several calls, with commits between them.
    std::size_t close(Time end) {
        const std::vector<const Bucket*> buckets = buckets_of(end);
        const std::size_t most =
            std::max<std::size_t>(rows_per_pass() / std::max<std::size_t>(buckets.size(), 1),
                                  std::min<std::size_t>(rows_per_pass(), 16));
        std::vector<Partial> partials;
        std::optional<std::string> rest;  // The first key that is left for the next call.
        for (const Bucket* bucket : buckets) {
            const std::string prefix = bucket->prefix();
            const std::size_t full = partials.size() + most;
            state_.scan(prefix, prefix + next_key_,
                        [&](std::string_view entry, std::string_view value) {
                            const std::string_view key = entry.substr(bucket_prefix_bytes);
                            if (rest && key >= *rest) return false;
                            if (partials.size() == full) {
                                rest = key;
                                return false;
                            }
                            partials.push_back(
                                {arena()->copy(entry), arena()->copy(value), bucket});
                            return true;
                        });
        }
        if (rest) std::erase_if(partials, [&](const Partial& one) { return one.key() >= *rest; });
        remove_finished(partials, buckets, end, rest);
        if (buckets.size() > 1) std::ranges::stable_sort(partials, {}, &Partial::key);
        if (!aggregate_.emits_updates) yield_window(partials, end);

        next_key_ = rest.value_or("");
        if (!rest) closed_end_ = end;
        while (!rest && !buckets_.empty() && last_end(*buckets_.begin()) <= end)
            buckets_.erase(buckets_.begin());
        store_progress(end);
        return partials.size();
    }

    // `partials` are sorted by bucket. `rest` is the first key that they lack.
    void remove_finished(const std::vector<Partial>& partials,
                         std::span<const Bucket* const> buckets, Time end,
                         const std::optional<std::string>& rest) {
        auto next = partials.begin();
        std::vector<std::string_view> entries;
        for (const Bucket* bucket : buckets) {
            const bool is_finished = last_end(*bucket) == end;
            entries.clear();
            for (; next != partials.end() && next->bucket == bucket; ++next) {
                if (is_finished) discard(next->value);
                entries.push_back(next->entry);
            }
            if (!is_finished) continue;
            const std::string prefix = bucket->prefix();
            const Bucket after{bucket->pane_end, bucket->first_end + 1};
            state_.erase_for_good({prefix + next_key_, rest ? prefix + *rest : after.prefix()},
                                  entries);
        }
    }

    void store_progress(Time end) {
        std::string value;
        put_signed(closed_end_, &value);
        state_.put(closing_key, value + next_key_);
        move_time_to(end + grace_);
        store_time();
    }

    // `partials` are sorted by key.
    void yield_window(const std::vector<Partial>& partials, Time end) {
        std::vector<std::string_view> keys;
        columns::Rows groups;
        for (const Partial& one : partials) {
            if (keys.empty() || keys.back() != one.key()) keys.push_back(one.key());
            groups.push_back(static_cast<std::uint32_t>(keys.size() - 1));
        }
        const std::size_t count = keys.size();
        reset(count);
        for (std::size_t index = 0; index < partials.size(); ++index)
            load(groups[index], partials[index].value);
        yield_results(
            std::move(keys),
            aggregate_.emits_updates ? latest() : std::vector<Time>(count, end - 1),
            {std::vector<Time>(count, grid_.start_of(end)), std::vector<Time>(count, end)});
    }

    void note_change(const Bucket& bucket, std::string_view key) {
        const Time last = last_end(bucket);
        for (Time end = bucket.first_end; end <= last; end = end_after(end))
            changed_[end].emplace(key);
    }

    void yield_updates() {
        for (const auto& [end, keys] : std::exchange(changed_, {})) {
            const std::vector<const Bucket*> buckets = buckets_of(end);
            std::vector<std::string_view> entries;
            for (const std::string& key : keys) {
                for (const Bucket* bucket : buckets)
                    entries.push_back(prefixed(bucket->prefix(), key, arena()));
            }
            std::vector<Partial> partials;
            for (const Slot* slot : state_.find(entries)) {
                if (slot == nullptr || !slot->exists()) continue;
                partials.push_back({slot->key(), slot->value(), nullptr});
            }
            yield_window(partials, end);
        }
    }

    const WindowGrid grid_;
    const std::int64_t grace_;
    std::set<Bucket> buckets_;
    Time closed_end_ = no_time;  // Of the last window that was closed for all keys.
    std::string next_key_;       // The keys below it are closed in the window after that.
    std::map<Time, std::set<std::string>> changed_;  // The keys with an update, by end of window.
    Deferral deferral_;
};

}  // namespace

std::unique_ptr<Stage> make_fixed_windows(const Stage::Setup& setup) {
    return std::make_unique<FixedWindowsStage>(setup);
}

}  // namespace pabal::streams
