#include "streams/stages/table.h"

#include <algorithm>

#include "streams/change_records.h"
#include "streams/keys.h"

namespace pabal::streams {
namespace {

enum StoredVersion : std::int64_t { deleted_version, later_version, first_version };

TableStage::Version version_in(std::string_view value) {
    PartReader parts(value);
    const Time time = parts.get_signed();
    const std::int64_t kind = parts.get_signed();
    if (kind == deleted_version) return {time};
    return {time, true, parts.rest(), kind == first_version};
}

std::string with_kind(std::string_view value, StoredVersion kind) {
    const TableStage::Version version = version_in(value);
    std::string changed;
    put_signed(version.time, &changed);
    put_signed(kind, &changed);
    return changed += version.cells;
}

bool leaves_columns_out(const Frame& rows, std::uint32_t row) {
    return rows.columns[meta::unchanged] && rows.columns[meta::unchanged]->is_valid(row);
}

std::string versions_prefix(std::string_view key) {
    std::string prefix = "v";
    put_sized(key, &prefix);
    return prefix;
}

std::string version_key(std::string_view key, Time time) {
    std::string bytes = versions_prefix(key);
    put_sortable(~time, &bytes);
    return bytes;
}

}  // namespace

TableStage::TableStage(const Setup& setup)
    : Stage(setup),
      state_(*setup.state),
      history_(action<Table>().history),
      layout_(layout()),
      timers_(*add_timers()) {
    if (const auto& ttl = action<Table>().ttl) {
        expiry_.emplace(&state_, add_timers('e'), *ttl);
    } else {
        forget_expiry(&state_);
    }
}

const std::string& TableStage::newest_key(std::string_view key) {
    key_ = "r";
    return key_ += key;
}

void TableStage::check_keys(const Frame& rows) {
    marks_.clear();
    std::vector<columns::RowError> errors;
    for (const KeyCheck& check : action<Table>().checks) {
        std::vector<columns::RowError> ignored;  // Their values are null, and so not the key.
        const auto held =
            KeyMaker::of(check.columns, input())->keys(rows, KeyUse::group, arena(), &ignored);
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            if (held->texts[row] == rows.columns[meta::key]->texts[row]) continue;
            if (may_delete(input()) && numbers_in(rows, meta::deleted)[row] != 0) continue;
            errors.push_back({row, "", check.message});
            FailureMarks({&check, 1}, check.side).append_to(&marks_[row]);
        }
    }
    if (!errors.empty()) without_failed(rows, errors);
}

void TableStage::accept(std::size_t, Frame rows) {
    std::vector<columns::RowError> errors;
    KeyMaker().reject_nulls(*rows.columns[meta::key], &errors);
    rows = without_failed(std::move(rows), errors);
    check_keys(rows);
    const Frame values = values_of(rows);
    columns::Rows applied;
    std::vector<Time> times;
    // Updates that leave columns out are passed on as they were stored.
    const bool rereads = node_.is_eager && !rows_where(rows.row_count, [&](std::uint32_t row) {
                                                return leaves_columns_out(rows, row);
                                            }).empty();
    RowReader reader(&layout_);
    std::vector<std::int64_t> deleted;
    const auto pass_on = [&](std::uint32_t row, const Version& version) {
        if (!node_.is_eager) return;
        applied.push_back(row);
        times.push_back(version.time);
        deleted.push_back(!version.exists);
        if (rereads) reader.read_row(arena()->copy(version.cells));
    };
    const std::vector<Slot*> slots = state_.slots(entry_keys(*rows.columns[meta::key], arena()));
    for (std::uint32_t row = 0; row < rows.row_count; ++row) {
        const bool has_expired =
            expiry_ && version_in(slots[row]->value()).exists &&
            expiry_->expiry_of(*slots[row]) <= numbers_in(rows, meta::seen)[row];
        if (has_expired) pass_on(row, {expire(slots[row])});
        if (const auto version = apply(rows, values, row, slots[row])) pass_on(row, *version);
    }
    drop(Drop::outdated, rows, std::exchange(outdated_, {}));
    if (applied.empty()) return;
    rows = take(only_needed(std::move(rows)), applied);
    rows.columns[meta::timestamp] = share(column_of(columns::Kind::timestamp, std::move(times)));
    rows.columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(deleted)));
    yield(rereads ? with_values(std::move(rows), std::move(reader).finish().columns)
                  : std::move(rows));
}

std::optional<TableStage::Version> TableStage::apply(const Frame& rows, const Frame& values,
                                                     std::uint32_t row, Slot* slot) {
    const bool exists = !may_delete(input()) || numbers_in(rows, meta::deleted)[row] == 0;
    const Version before = slot->exists() ? version_in(slot->value()) : Version();
    Time time = numbers_in(rows, meta::timestamp)[row];
    // The updates are in order, whatever the clocks of their writers say.
    if (history_ && !node_.orders_by_time) time = std::max(time, before.time);
    const bool is_later = input().is_table && numbers_in(rows, meta::change)[row] == later_change;
    const bool is_first = slot->exists() ? before.is_first && time == before.time : !is_later;

    value_.clear();
    put_signed(time, &value_);
    put_signed(!exists ? deleted_version : is_first ? first_version : later_version, &value_);
    if (exists && leaves_columns_out(rows, row)) {
        if (!write_merged(rows, row, before)) return std::nullopt;
    } else if (exists) {
        layout_.write_row(values, row, &value_);
    }
    if (const auto marks = marks_.find(row); marks != marks_.end()) value_ += marks->second;
    latest_ = std::max(latest_, time);

    if (history_ && time < before.time) {
        if (demote_first_version(slot, time) && exists) value_ = with_kind(value_, first_version);
        keep_version(slot->key().substr(1), value_, before.time);
        outdated_.push_back(row);
        return std::nullopt;
    }
    if (expiry_ && exists && !before.exists) expiry_->watch(*slot, time);
    replace(slot, before);
    if (!exists && !before.exists) return std::nullopt;
    return version_in(value_);
}

bool TableStage::demote_first_version(Slot* slot, Time time) {
    const Version newest = version_in(slot->value());
    const std::string entry = version_key(slot->key().substr(1), no_time);
    const std::string_view first = newest.is_first ? slot->value() : state_.get(entry).value_or("");
    if (first.empty() || version_in(first).time <= time) return false;
    const std::string later = with_kind(first, later_version);
    if (newest.is_first) {
        state_.put(slot, later);
    } else {
        state_.erase(entry);
        keep_version(slot->key().substr(1), later, newest.time);
    }
    return true;
}

void TableStage::replace(Slot* slot, const Version& before) {
    const Version version = version_in(value_);
    if (slot->exists() && version.time > before.time)
        keep_version(slot->key().substr(1), slot->value(), version.time);
    if (version.exists) {
        state_.put(slot, value_);
    } else if (history_ && (node_.orders_by_time || node_.is_joined)) {
        // A deletion stays for a while, so that no older update or look-up finds the key alive.
        timers_.set(version.time, slot->key());
        state_.put(slot, value_);
    } else {
        state_.erase(slot);
    }
    if ((version.exists || before.exists) && !node_.is_eager && !slot->mark(true))
        changed_.push_back(slot);
}

Time TableStage::expire(Slot* slot) {
    const Time time = expiry_->expiry_of(*slot);
    latest_ = std::max(latest_, time);
    value_.clear();
    put_signed(time, &value_);
    put_signed(deleted_version, &value_);
    replace(slot, version_in(slot->value()));
    return time;
}

bool TableStage::write_merged(const Frame& rows, std::uint32_t row, const Version& before) {
    const columns::Schema& schema = node_.shape.schema;
    RowReader reader(&layout_);
    reader.read_row(before.cells);
    const Frame earlier = std::move(reader).finish();
    Frame merged = take(values_of(rows), {&row, 1});
    const std::string_view header = rows.columns[meta::unchanged]->texts[row];
    // The source's translator puts an empty name first if no result depends on these columns.
    const bool are_unused = header.starts_with(R"(["",)");
    const auto fields = unchanged_columns(header, schema);
    for (const std::size_t field : fields.value_or(std::vector<std::size_t>())) {
        if (!before.exists && are_unused) {
            warn_once(rows, row,
                      "column " + schema[field].name +
                          " is null in queries of this key: the update leaves it out, and the "
                          "table has no earlier row");
        } else if (!before.exists) {
            fail(rows,
                 {{row, schema[field].name,
                   "the update leaves this column out, and the table has no earlier row of its "
                   "key"}},
                 schema);
            return false;
        }
        merged.columns[field] = earlier.columns[field];
    }
    layout_.write_row(merged, 0, &value_);
    return true;
}

void TableStage::keep_version(std::string_view key, std::string_view version, Time until) {
    if (!node_.is_joined || !history_) return;
    const Version kept = version_in(version);
    const std::string entry = version_key(key, kept.is_first ? no_time : kept.time);
    state_.put(entry, version);
    timers_.set(until, entry);
}

Progress TableStage::advance(std::span<const Progress> inputs) {
    if (expiry_) remove_expired_keys(inputs.front());
    if (context_.is_flushing) yield_changes();
    if (history_) remove_old_versions();
    own_progress_ = inputs.front();
    return deferral_.behind(own_progress_, !changed_.empty());
}

void TableStage::remove_expired_keys(const Progress& input) {
    std::vector<std::string_view> keys;
    std::vector<Time> times;
    for (Slot* slot : expiry_->take_expired(input, rows_per_pass())) {
        if (!version_in(slot->value()).exists) continue;
        keys.push_back(slot->key().substr(1));
        times.push_back(expire(slot));
    }
    if (expiry_->has_more()) context_.has_more = true;
    if (node_.is_eager) yield(deletions(std::move(keys), std::move(times)));
}

void TableStage::remove_old_versions() {
    Time time = node_.is_joined ? end_of_time : latest_;
    for (const auto& [join, reached] : joins_) time = std::min(time, reached);
    const Time oldest = shifted(time, -history_->to_microseconds() - 1);
    for (Slot* slot : state_.slots(timers_.take_due(oldest, most_rows_per_pass))) {
        const Version version = version_in(slot->value());
        if (slot->key().starts_with('v') || (!version.exists && version.time <= oldest))
            state_.erase(slot);
    }
    if (timers_.is_due(oldest)) context_.has_more = true;
}

void TableStage::yield_changes() {
    if (changed_.empty()) return;
    const RowLayout wanted = layout({node_.needed.begin() + meta::count, node_.needed.end()});
    RowReader reader(&wanted);
    std::vector<std::string_view> keys;
    std::vector<Time> times;
    std::vector<std::int64_t> deleted;
    for (Slot* slot : std::exchange(changed_, {})) {
        slot->mark(false);
        const Version version = slot->exists() ? version_in(slot->value()) : Version{latest_};
        keys.push_back(slot->key().substr(1));
        times.push_back(version.time);
        deleted.push_back(!version.exists);
        reader.read_row(version.cells);
    }
    Frame rows = new_rows(column_of(columns::Kind::bytes, std::move(keys)), std::move(times),
                          std::move(reader).finish().columns);
    rows.columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(deleted)));
    yield(std::move(rows));
}

TableStage::Version TableStage::newest(std::string_view key) {
    const auto value = state_.get(newest_key(key));
    return value ? version_in(*value) : Version();
}

std::vector<TableStage::Version> TableStage::newest(const columns::Column& keys) {
    std::vector<Version> versions;
    versions.reserve(keys.size);
    for (const Slot* slot : state_.find(entry_keys(keys, arena())))
        versions.push_back(slot != nullptr && slot->exists() ? version_in(slot->value())
                                                             : Version());
    return versions;
}

TableStage::Version TableStage::as_of(std::string_view key, Version newest, Time time,
                                      columns::Arena* arena) {
    newest.is_first = newest.is_first || !history_;
    Version version =
        newest.time <= time || newest.is_first ? newest : replaced_at(key, time, arena);
    const bool is_early = version.time > time || version.time == no_time;
    if (is_early && node_.early_version == EarlyVersion::newest) {
        version = newest;
        version.is_first = true;
    } else if (history_ && node_.early_version == EarlyVersion::nothing) {
        if (is_early) return {};
        version.is_first = false;
    }
    // The key has expired even if the table's own time has not come so far.
    const std::optional<Duration>& ttl = node_.shape.ttl;
    return ttl && version.exists && version.time + ttl->to_microseconds() <= time ? Version()
                                                                                  : version;
}

TableStage::Version TableStage::replaced_at(std::string_view key, Time time,
                                            columns::Arena* arena) {
    Version version;
    state_.scan(versions_prefix(key), version_key(key, time),
                [&](std::string_view, std::string_view value) {
                    version = version_in(arena->copy(value));
                    return false;
                });
    return version;
}

TableRows TableStage::get_committed(std::string_view key, columns::Arena* arena) {
    TableRows found;
    RowReader reader(&layout_, arena);
    const Version version =
        version_in(arena->copy(state_.get_committed(newest_key(key)).value_or("")));
    if (version.exists) {
        found.keys.push_back(arena->copy(key));
        reader.read_row(version.cells);
    }
    found.values = std::move(reader).finish();
    return found;
}

TableRows TableStage::scan_committed(std::string_view from, std::size_t limit,
                                     columns::Arena* arena) {
    TableRows found;
    RowReader reader(&layout_, arena);
    state_.scan_committed("r", newest_key(from), [&](std::string_view key, std::string_view value) {
        if (found.keys.size() == limit) return false;
        if (const Version version = version_in(value); version.exists) {
            found.keys.push_back(arena->copy(key.substr(1)));
            reader.read_row(arena->copy(version.cells));
        }
        return true;
    });
    found.values = std::move(reader).finish();
    return found;
}

}  // namespace pabal::streams
