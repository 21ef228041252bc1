// Saved state that is kept in memory, for the driver.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "streams/state.h"

namespace pabal::streams {

class MemoryFile : public ScratchFile {
public:
    void read(std::size_t offset, MutableByteView into) override {
        std::ranges::copy(ByteView(bytes).subspan(offset, into.size()), into.begin());
    }
    void write(std::size_t offset, ByteView piece) override {
        bytes.resize(std::max(bytes.size(), offset + piece.size()));
        std::ranges::copy(piece, MutableByteView(bytes).subspan(offset).begin());
    }
    void truncate(std::size_t size) override { bytes.resize(size); }

    std::vector<std::uint8_t> bytes;
};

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

    std::unique_ptr<ScratchFile> new_scratch_file() override {
        return std::make_unique<MemoryFile>();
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
