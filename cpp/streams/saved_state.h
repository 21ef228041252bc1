// The state of one store and partition as it is on disk. A task only reads it. Its owner writes it,
// from `State::save`. If a read or a scratch file fails, the owner must discard the task without
// committing.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace pabal::streams {

struct KeyRange {
    std::string first;
    std::string end;
};

// A file that ends with its object. A read that fails leaves `into` as it was.
class ScratchFile {
public:
    virtual ~ScratchFile() = default;
    virtual void read(std::size_t offset, MutableByteView into) = 0;
    virtual void write(std::size_t offset, ByteView bytes) = 0;
    virtual void truncate(std::size_t size) = 0;
};

class SavedState {
public:
    using Found = std::function<void(std::size_t index, std::string_view value)>;
    using Visit = std::function<bool(std::string_view key, std::string_view value)>;

    virtual ~SavedState() = default;
    // Calls `found` for each of the keys that exists. They are sorted.
    virtual void get(std::span<const std::string_view> keys, const Found& found) = 0;
    // Calls `visit` for the keys that begin with `prefix` and are not below `from`, in order, until
    // it returns false.
    virtual void scan(std::string_view prefix, std::string_view from, const Visit& visit) = 0;
    // The file must not outlive this object.
    virtual std::unique_ptr<ScratchFile> new_scratch_file() = 0;
};

}  // namespace pabal::streams
