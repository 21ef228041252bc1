// Saved state that is kept in memory, for the driver.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "streams/state.h"

namespace pabal::streams {

class MemoryState : public SavedState {
public:
    void get(std::span<const std::string_view> keys, const Found& found) override {
        for (std::size_t index = 0; index < keys.size(); ++index) {
            const auto entry = entries_.find(keys[index]);
            if (entry != entries_.end()) found(index, entry->second);
        }
    }

    void scan(std::string_view prefix, std::string_view from, const Visit& visit) override {
        for (auto one = entries_.lower_bound(std::max(prefix, from)); one != entries_.end();
             ++one) {
            if (!one->first.starts_with(prefix) || !visit(one->first, one->second)) return;
        }
    }

    void save(State* state) {
        state->save([this](std::span<const KeyRange> ranges, std::span<Slot* const> slots) {
            for (const auto& [first, end] : ranges)
                entries_.erase(entries_.lower_bound(first), entries_.lower_bound(end));
            for (const Slot* slot : slots) {
                if (slot->exists()) {
                    entries_[std::string(slot->key())] = slot->value();
                } else {
                    entries_.erase(std::string(slot->key()));
                }
            }
        });
    }

private:
    std::map<std::string, std::string, std::less<>> entries_;
};

}  // namespace pabal::streams
