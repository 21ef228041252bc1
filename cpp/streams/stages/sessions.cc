// Session windows. The state has an entry 'r' + key with the open sessions of each key, and one
// timer for the key. The timer is not moved when a session grows: it fires early and is set again.
// The updates of a session are known by its start, so a deletion follows when that is gone.
#include <algorithm>
#include <map>

#include "columns/headers.h"
#include "columns/timestamps.h"
#include "streams/disjoint_sets.h"
#include "streams/stages/groups.h"

namespace pabal::streams {
namespace {

struct Session {
    Time first = 0;
    Time last = 0;
    bool is_changed = false;  // Its update was not yielded yet.
    std::string_view partial;
    std::size_t group = 0;  // In the current batch.
};

struct KeySessions {
    Slot* slot = nullptr;
    Time timer = end_of_time;
    std::vector<Session> sessions;
    std::size_t closed_count = 0;  // The first sessions, which no row of the batch can join.

    std::string_view key() const { return slot->key().substr(1); }
};

class SessionsStage final : public GroupingStage {
public:
    explicit SessionsStage(const Setup& setup)
        : GroupingStage(setup),
          gap_(aggregate_.window.size.to_microseconds()),
          delay_(gap_ + aggregate_.window.grace.to_microseconds()),
          timers_(*add_timers()) {
        state_.expect_reads();  // Each session is read when it closes.
    }

    void accept(std::size_t, Frame given) override {
        const Frame rows = without_late(with_arguments(std::move(given)), delay_);
        const auto [slots, key_of_row] =
            state_.group(entry_keys(*rows.columns[meta::key], arena()));
        std::vector<KeySessions> keys;
        keys.reserve(slots.size());
        DisjointSets merged;
        std::vector<std::string_view> stored;  // By group.
        for (Slot* slot : slots) {
            for (Session& session : keys.emplace_back(read(slot)).sessions) {
                session.group = merged.add();
                stored.push_back(session.partial);
            }
        }
        columns::Rows groups(rows.row_count);
        columns::Rows partly_late;  // They begin a session that may belong to a closed one.
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            const Time at = numbers_in(rows, meta::timestamp)[row];
            const Time now = std::max(numbers_in(rows, meta::seen)[row], time());
            const Session joined = place(at, now, &keys[key_of_row[row]], &merged);
            groups[row] = static_cast<std::uint32_t>(joined.group);
            if (joined.first == at && at + delay_ - gap_ < now) partly_late.push_back(row);
        }
        drop(Drop::partly_late, rows, partly_late);

        reset(merged.size());
        const auto root = [&](std::size_t group) {
            return static_cast<std::uint32_t>(merged.find(group));
        };
        for (std::size_t group = 0; group < stored.size(); ++group)
            load(root(group), stored[group]);
        for (std::uint32_t& group : groups) group = root(group);
        add(rows, groups);
        for (KeySessions& key : keys) {
            for (Session& session : key.sessions)
                session.partial = arena()->copy(save(root(session.group)));
            write(&key);
        }
        has_updates_ = has_updates_ || (aggregate_.emits_updates && !keys.empty());
    }

    Progress advance(std::span<const Progress> inputs) override {
        move_time_to(inputs.front().time);
        const Time limit = std::max(inputs.front().time, time());
        Results results;
        const std::vector<Slot*> due = take_due_slots(&timers_, limit, rows_per_pass());
        for (Slot* slot : due) close(slot, limit, &results);
        if (!due.empty()) store_time();
        if (context_.is_flushing && std::exchange(has_updates_, false)) collect_updates(&results);
        yield_sessions(std::move(results));
        return deferral_.behind(delayed(inputs.front(), delay_), has_updates_);
    }

    Time due() const override { return timers_.next(); }

private:
    using Results = std::vector<std::pair<std::string_view, Session>>;

    Time closes_at(const Session& session) const { return session.last + delay_ + 1; }

    // Adds a row to the sessions of its key, merges those that it connects, and returns its own.
    Session place(Time at, Time now, KeySessions* key, DisjointSets* merged) {
        std::vector<Session>& sessions = key->sessions;
        while (key->closed_count < sessions.size() &&
               closes_at(sessions[key->closed_count]) <= now) {
            ++key->closed_count;
        }
        Session joined{at, at, true, {}, none};
        const auto absorb = [&](const Session& other) {
            if (closes_at(other) <= now || at < other.first - gap_ || at > other.last + gap_)
                return false;
            if (aggregate_.emits_updates && !other.is_changed)
                replaced_.emplace(key->key(), std::pair(other.first, other.last));
            if (joined.group == none) joined.group = other.group;
            merged->unite(joined.group, other.group);
            joined.first = std::min(joined.first, other.first);
            joined.last = std::max(joined.last, other.last);
            return true;
        };
        const auto open = sessions.begin() + static_cast<std::ptrdiff_t>(key->closed_count);
        sessions.erase(std::remove_if(open, sessions.end(), absorb), sessions.end());
        if (joined.group == none) joined.group = merged->add();
        sessions.insert(std::ranges::upper_bound(sessions, joined.last, {}, &Session::last),
                        joined);
        return joined;
    }

    void close(Slot* slot, Time limit, Results* results) {
        KeySessions key = read(slot);
        if (!slot->exists() || key.timer > limit) return;
        key.timer = end_of_time;
        std::erase_if(key.sessions, [&](const Session& session) {
            if (closes_at(session) > limit) return false;
            if (!aggregate_.emits_updates || session.is_changed)
                results->emplace_back(key.key(), session);
            discard(session.partial);
            // After the end of a run, rows that would have extended the session are reported.
            move_time_to(closes_at(session));
            return true;
        });
        write(&key);
    }

    void collect_updates(Results* results) {
        for (Slot* slot : std::vector(state_.changes())) {
            if (!slot->key().starts_with('r')) continue;
            KeySessions key = read(slot);
            for (Session& session : key.sessions) {
                if (std::exchange(session.is_changed, false))
                    results->emplace_back(key.key(), session);
            }
            write(&key);
        }
    }

    void yield_sessions(Results results) {
        std::ranges::stable_sort(results, {}, [](const auto& one) { return one.second.last; });
        if (!replaced_.empty()) yield_deletions(results);
        reset(results.size());
        std::vector<std::string_view> keys;
        std::vector<Time> starts;
        for (const auto& [key, session] : results) {
            load(static_cast<std::uint32_t>(keys.size()), session.partial);
            keys.push_back(key);
            starts.push_back(session.first);
        }
        yield_results(std::move(keys), latest(), {std::move(starts), latest()});
    }

    void yield_deletions(const Results& results) {
        std::vector<std::string_view> keys;
        std::vector<Time> starts;
        std::vector<Time> ends;
        std::vector<std::string_view> headers;
        for (const auto& [key, session] : results) {
            for (auto [one, end] = replaced_.equal_range(key); one != end;) {
                const auto [first, last] = one->second;
                const bool is_part = first >= session.first && last <= session.last;
                one = is_part ? replaced_.erase(one) : std::next(one);
                if (!is_part || first == session.first) continue;
                keys.push_back(key);
                starts.push_back(first);
                ends.push_back(last);
                headers.push_back(start_header(first));
            }
        }
        Frame rows = deletions(std::move(keys), ends);
        rows.columns[meta::headers] = share(column_of(columns::Kind::bytes, std::move(headers)));
        auto values = decode_keys(node_.shape.key, *rows.columns[meta::key], arena()).columns;
        values.push_back(share(column_of(columns::Kind::timestamp, std::move(starts))));
        values.push_back(share(column_of(columns::Kind::timestamp, std::move(ends))));
        yield(with_values(std::move(rows), values));
    }

    // A tombstone has no columns that could say which session it takes back.
    std::string_view start_header(Time start) {
        char* const text = arena()->allocate(columns::max_time_bytes);
        const columns::Header header{"window_start", {text, columns::write_timestamp(text, start)}};
        return arena()->copy(columns::changed_headers({}, {}, {&header, 1}));
    }

    KeySessions read(Slot* slot) {
        KeySessions key{slot};
        if (!slot->exists()) return key;
        PartReader parts(arena()->copy(slot->value()));
        key.timer = parts.get_signed();
        while (parts.remaining_bytes() > 0) {
            key.sessions.push_back({parts.get_signed(), parts.get_signed(), parts.get_signed() != 0,
                                    parts.get_sized()});
        }
        return key;
    }

    // The sessions are sorted by their ends.
    void write(KeySessions* key) {
        if (key->sessions.empty()) return state_.erase(key->slot);
        timers_.set_by(closes_at(key->sessions.front()), key->key(), &key->timer);
        value_.clear();
        put_signed(key->timer, &value_);
        for (const Session& session : key->sessions) {
            put_signed(session.first, &value_);
            put_signed(session.last, &value_);
            put_signed(session.is_changed, &value_);
            put_sized(session.partial, &value_);
        }
        state_.put(key->slot, value_);
    }

    const std::int64_t gap_;
    const std::int64_t delay_;  // The gap and the grace.
    Timers& timers_;
    // By key: the bounds of the sessions that have changed since their update was yielded.
    std::multimap<std::string, std::pair<Time, Time>, std::less<>> replaced_;
    bool has_updates_ = false;
    Deferral deferral_;
    std::string value_;
};

}  // namespace

std::unique_ptr<Stage> make_sessions(const Stage::Setup& setup) {
    return std::make_unique<SessionsStage>(setup);
}

}  // namespace pabal::streams
