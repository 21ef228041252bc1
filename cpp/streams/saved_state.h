// The state of one store and partition as it is on disk. A task only reads it. Its owner writes it:
// from the changelog before the task starts, and from `Task::save` afterwards. If a read fails, the
// owner must discard the task without committing.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace pabal::streams {

class SavedState {
public:
    using Visit = std::function<bool(std::string_view key, std::string_view value)>;

    virtual ~SavedState() = default;
    virtual std::optional<std::string> get(std::string_view key) = 0;
    // Calls `visit` for the keys that begin with `prefix` and are not below `from`, in order, until
    // it returns false.
    virtual void scan(std::string_view prefix, std::string_view from, const Visit& visit) = 0;
};

}  // namespace pabal::streams
