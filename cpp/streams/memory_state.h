// Saved state that is kept in memory, for the driver.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "streams/saved_state.h"

namespace pabal::streams {

class MemoryState : public SavedState {
public:
    std::optional<std::string> get(std::string_view key) override {
        const auto found = entries_.find(key);
        return found == entries_.end() ? std::nullopt : std::optional(found->second);
    }

    void scan(std::string_view prefix, std::string_view from, const Visit& visit) override {
        for (auto one = entries_.lower_bound(std::max(prefix, from)); one != entries_.end();
             ++one) {
            if (!one->first.starts_with(prefix) || !visit(one->first, one->second)) return;
        }
    }

    // A null value removes the key.
    void apply(std::string_view key, std::string_view value) {
        if (value.data() == nullptr) {
            entries_.erase(std::string(key));
        } else {
            entries_[std::string(key)] = value;
        }
    }

private:
    std::map<std::string, std::string, std::less<>> entries_;
};

}  // namespace pabal::streams
