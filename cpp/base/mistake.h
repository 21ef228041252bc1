// Checks in the state machines of coordinators, which can be loaded again from their logs. Like an
// assertion, a check fails only because of a bug in pabal. But within `find_mistake` it ends only
// the work on one request; elsewhere it aborts (decision 0059).
#pragma once

#include <optional>
#include <source_location>
#include <string>

namespace pabal {

// Sets, for the whole process, whether `find_mistake` returns. Until then a mistake aborts, so that
// no test or simulation passes in spite of one.
void survive_mistakes(bool survives);

// Runs `work`, which must not suspend. If a check fails or the standard library reports a misuse,
// the work ends there and the result describes that. What it has changed must then be discarded.
[[nodiscard]] std::optional<std::string> find_mistake(void (*work)(const void*), const void* data);

template <class Work>
[[nodiscard]] std::optional<std::string> find_mistake(const Work& work) {
    return find_mistake([](const void* data) { (*static_cast<const Work*>(data))(); }, &work);
}

[[noreturn]] void check_failed(const char* condition, const char* reason,
                               std::source_location where = std::source_location::current());

// Returns the value of a key that the map must have.
template <class Map>
auto& must_find(Map& map, const typename Map::key_type& key,
                std::source_location where = std::source_location::current()) {
    const auto found = map.find(key);
    if (found == map.end()) check_failed("must_find", "the key is in the map", where);
    return found->second;
}

// Returns the result of a look-up that must have succeeded.
template <class Pointer>
Pointer must_exist(Pointer found, std::source_location where = std::source_location::current()) {
    if (!found) check_failed("must_exist", "the look-up has a result", where);
    return found;
}

}  // namespace pabal

#define CHECK_STATE(condition, reason)                   \
    do {                                                 \
        if (!(condition)) [[unlikely]]                   \
            ::pabal::check_failed(#condition, (reason)); \
    } while (false)
