// A log in shared memory that overwrites its oldest entries. Any number of processes append and
// read without a lock, and a writer that is killed spoils only its own entry. All zeros is the
// empty state.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <vector>

#include "base/bytes.h"

namespace pabal::embedded {

class SharedRing {
public:
    struct Reading {
        bool is_complete = true;  // False if entries were overwritten.
        std::uint64_t next = 0;   // The first entry that was not finished, or else the end.
    };

    std::uint64_t end() const { return end_; }

    // Calls `encode` with the address of `size_bytes` bytes, at least one.
    template <class Encode>
    void append(std::size_t size_bytes, const Encode& encode) {
        const std::size_t size = words_for(size_bytes);
        std::array<std::uint64_t, small_entry_words> small;
        std::vector<std::uint64_t> large(size > small.size() ? size : 0);
        std::uint64_t* words = large.empty() ? small.data() : large.data();
        words[size - 1] = 0;
        encode(words);

        // An entry that is larger than the ring overwrites its own start, and so counts as lost.
        const std::uint64_t position = end_.fetch_add(2 + size);
        // A reader that sees one of these words must also see the end that overtakes it.
        std::atomic_thread_fence(std::memory_order_release);
        word(position + 1).store(size_bytes, std::memory_order_relaxed);
        for (std::size_t index = 0; index < size; ++index)
            word(position + 2 + index).store(words[index], std::memory_order_relaxed);
        word(position).store(seal_of(position), std::memory_order_release);
        // The ring is larger than the caches, so the next entry would wait for memory.
        for (const std::size_t ahead : {line_words, 2 * line_words})
            __builtin_prefetch(&word(position + 2 + size + ahead), 1);
    }

    // Calls `take` with the position and the bytes of each entry from `position` on.
    template <class Take>
    Reading read(std::uint64_t position, const Take& take) {
        Reading reading{true, position};
        bool has_lost_track = false;
        const auto is_overwritten = [&] {
            const std::uint64_t newest = end_;
            if (newest - position <= word_count) return false;
            reading.is_complete = false;
            has_lost_track = true;
            position = newest - word_count;
            return true;
        };
        for (const std::uint64_t last = end_; position < last;) {
            if (is_overwritten()) continue;
            // Without a seal, this word is within an entry, or its writer has not finished it.
            const bool is_sealed = word(position) == seal_of(position);
            const std::size_t size_bytes = word(position + 1);
            if (!is_sealed || size_bytes > word_count * word_bytes) {
                ++position;
                continue;
            }
            std::vector<std::uint64_t> words(words_for(size_bytes));
            for (std::size_t index = 0; index < words.size(); ++index)
                words[index] = word(position + 2 + index);
            if (is_overwritten()) continue;
            take(position,
                 ByteView(reinterpret_cast<const std::uint8_t*>(words.data()), size_bytes));
            if (has_lost_track || reading.next == position)
                reading.next = position + 2 + words.size();
            has_lost_track = false;
            position += 2 + words.size();
        }
        return reading;
    }

private:
    static constexpr std::size_t word_count = 1 << 20;  // 8 MiB: about 70,000 requests.
    static constexpr std::size_t word_bytes = sizeof(std::uint64_t);
    static constexpr std::size_t line_words = 8;  // Of a cache line.
    static constexpr std::size_t small_entry_words = 64;

    // Marks an entry as complete. Its position is part of it, so that neither an older entry nor
    // the content of another is taken for one.
    static std::uint64_t seal_of(std::uint64_t position) {
        return position ^ 0x3174'6c75'6166'6270;
    }
    static std::size_t words_for(std::size_t bytes) {
        return (bytes + word_bytes - 1) / word_bytes;
    }
    std::atomic<std::uint64_t>& word(std::uint64_t position) {
        return words_[position % word_count];
    }

    alignas(64) std::atomic<std::uint64_t> end_;
    // Each entry has its seal, its size in bytes, and its content.
    alignas(64) std::array<std::atomic<std::uint64_t>, word_count> words_;
};

}  // namespace pabal::embedded
