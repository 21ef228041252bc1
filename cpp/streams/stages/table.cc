#include "streams/stages/table.h"

#include <algorithm>

#include "streams/keys.h"

namespace pabal::streams {
namespace {

TableStage::Version version_in(std::string_view value) {
    PartReader parts(value);
    return {parts.get_signed(), parts.get_signed() != 0, parts.rest()};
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
      layout_(layout(std::vector<bool>(node_.shape.schema.size(), true))),
      timers_(setup.state) {}

const std::string& TableStage::newest_key(std::string_view key) {
    key_ = "r";
    return key_ += key;
}

void TableStage::accept(std::size_t, Frame rows) {
    std::vector<columns::RowError> errors;
    KeyMaker().reject_nulls(*rows.columns[meta::key], &errors);
    rows = without_failed(std::move(rows), errors);
    const Frame values = values_of(rows);
    const bool has_deletions = input().is_table;
    std::string value;
    const columns::Rows applied = rows_where(rows.row_count, [&](std::uint32_t row) {
        const std::string_view key = rows.columns[meta::key]->texts[row];
        const Time time = numbers_in(rows, meta::timestamp)[row];
        const bool exists = !has_deletions || numbers_in(rows, meta::deleted)[row] == 0;
        value.clear();
        put_signed(time, &value);
        put_signed(exists, &value);
        if (exists) layout_.write_row(values, row, &value);
        latest_ = std::max(latest_, time);

        State::Slot* slot = state_.slot(newest_key(key));
        const Version before = slot->second.exists ? version_in(slot->second.value) : Version();
        if (history_ && time < before.time) {
            keep_version(key, value, before.time);
            ++counts_.late;
            return false;
        }
        if (slot->second.exists && time > before.time) keep_version(key, slot->second.value, time);
        // A deletion stays for a while, so that an older update cannot bring the key back.
        if (!exists && history_) timers_.set(time, slot->first);
        if (exists || history_) {
            state_.put(slot, value);
        } else {
            state_.erase(slot);
        }
        const bool is_update = exists || before.exists;
        if (is_update && !node_.is_eager && !std::exchange(slot->second.is_marked, true))
            changed_.push_back(slot);
        return is_update;
    });
    if (node_.is_eager) yield(take(only_needed(std::move(rows)), applied));
}

void TableStage::keep_version(std::string_view key, std::string_view version, Time replaced_at) {
    if (!node_.is_joined || !history_) return;
    const std::string entry = version_key(key, version_in(version).time);
    state_.put(entry, version);
    timers_.set(replaced_at, entry);
}

Progress TableStage::advance(std::span<const Progress> inputs) {
    if (context_.is_flushing) yield_changes();
    if (history_) remove_expired();
    own_progress_ = inputs.front();
    return deferral_.behind(own_progress_, !changed_.empty());
}

void TableStage::remove_expired() {
    Time time = node_.is_joined ? end_of_time : latest_;
    for (const auto& [join, reached] : joins_) time = std::min(time, reached);
    const Time horizon = shifted(time, -history_->to_microseconds() - 1);
    for (const std::string& key : timers_.take_due(horizon, rows_per_pass)) {
        State::Slot* slot = state_.slot(key);
        const Version version = version_in(slot->second.value);
        if (key.starts_with('v') || (!version.exists && version.time <= horizon))
            state_.erase(slot);
    }
    if (timers_.is_due(horizon)) context_.has_more = true;
}

void TableStage::yield_changes() {
    if (changed_.empty()) return;
    const RowLayout wanted = layout({node_.needed.begin() + meta::count, node_.needed.end()});
    RowReader reader(&wanted);
    std::vector<std::string_view> keys;
    std::vector<Time> times;
    std::vector<std::int64_t> deleted;
    for (State::Slot* slot : std::exchange(changed_, {})) {
        slot->second.is_marked = false;
        const Version version =
            slot->second.exists ? version_in(slot->second.value) : Version{latest_};
        keys.push_back(std::string_view(slot->first).substr(1));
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

std::vector<TableStage::Version> TableStage::as_of(const columns::Column& keys, const Frame& rows,
                                                   columns::Arena* arena) {
    const auto [slots, key_of_row] = state_.group(entry_keys(keys, arena));
    std::vector<Version> newest_versions;
    for (const State::Slot* slot : slots) {
        newest_versions.push_back(slot->second.exists ? version_in(slot->second.value) : Version());
    }
    std::vector<Version> versions(keys.size);
    for (std::size_t row = 0; row < keys.size; ++row) {
        if (!keys.is_valid(row)) continue;
        versions[row] =
            as_of(keys.texts[row], newest_versions[key_of_row[row]],
                  numbers_in(rows, meta::timestamp)[row], numbers_in(rows, meta::seen)[row], arena);
    }
    return versions;
}

TableStage::Version TableStage::as_of(std::string_view key, Version version, Time time, Time seen,
                                      columns::Arena* arena) {
    if (!history_) return version;
    // Older versions may or may not be gone, and the result must not depend on that.
    time = std::max(time, seen - history_->to_microseconds());
    if (version.time <= time) return version;
    version = {};
    state_.scan(versions_prefix(key), version_key(key, time),
                [&](std::string_view, std::string_view value) {
                    version = version_in(arena->copy(value));
                    return false;
                });
    return version;
}

TableRows TableStage::get_committed(std::string_view key, columns::Arena* arena) {
    TableRows found;
    RowReader reader(&layout_);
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
    RowReader reader(&layout_);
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
