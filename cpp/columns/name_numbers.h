// Numbers the names of members in the order of their first appearance. Most objects list their
// members in that order, so a look-up tries the expected number before it hashes the name.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace pabal::columns {

class NameNumbers {
public:
    // Returns the number of a name, which is the next one if the name is new.
    std::size_t number_of(std::string_view name, std::size_t expected) {
        if (expected < names_.size() && names_[expected] == name) return expected;
        const auto [entry, is_new] = numbers_.try_emplace(std::string(name), names_.size());
        if (is_new) names_.emplace_back(name);
        return entry->second;
    }

private:
    std::vector<std::string> names_;
    std::unordered_map<std::string, std::size_t> numbers_;
};

}  // namespace pabal::columns
