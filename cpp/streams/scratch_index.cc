// A bucket has the highest 30 bits of the hash, 27 bits of offset and 7 bits of size. It is zero
// until it is used.
#include "streams/scratch_index.h"

#include <algorithm>
#include <utility>

#include "streams/prefetch.h"

namespace pabal::streams {
namespace {

constexpr unsigned size_bits = 7;
constexpr unsigned place_bits = 34;
constexpr std::uint64_t place_mask = (std::uint64_t{1} << place_bits) - 1;
constexpr std::uint64_t size_mask = (std::uint64_t{1} << size_bits) - 1;
constexpr std::uint64_t removed_place = place_mask & ~size_mask;

// The average number of used buckets in a page, after a rebuild and before the next.
constexpr std::size_t rebuilt_page_load = 160;
constexpr std::size_t full_page_load = 204;
// The same for an index that may not grow. Crowded pages take longer to probe, but an entry that is
// forgotten costs far more, because its key has to be searched in the saved state.
constexpr std::size_t rebuilt_load_at_limit = 200;
constexpr std::size_t full_load_at_limit = 226;

ScratchIndex::Place place_in(std::uint64_t bucket) {
    constexpr std::size_t unit = ScratchIndex::unit_bytes;
    if ((bucket & size_mask) == 0) return {};
    return {static_cast<std::uint32_t>(((bucket & place_mask) >> size_bits) * unit),
            static_cast<std::uint32_t>((bucket & size_mask) * unit)};
}

std::uint64_t bucket_with(std::uint64_t hashed, ScratchIndex::Place place) {
    constexpr std::size_t unit = ScratchIndex::unit_bytes;
    const std::uint64_t bits = (place.offset / unit << size_bits) | place.bytes / unit;
    return (hashed & ~place_mask) | (place.bytes > 0 ? bits : removed_place);
}

}  // namespace

// Pages are in the order of their hashes, so a rebuild fills the new ones as it frees the old ones.
std::size_t ScratchIndex::page_of(std::uint64_t hashed) const {
    return (hashed >> place_bits) * pages_.size() >> (64 - place_bits);
}

// Returns the bucket of a hash, or else the free one that it would get; null if there is neither.
std::uint64_t* ScratchIndex::bucket_of(std::uint64_t hashed) const {
    Page* page = pages_.empty() ? nullptr : pages_[page_of(hashed)].get();
    for (std::size_t step = 0; page != nullptr && step < page->size(); ++step) {
        std::uint64_t& bucket = (*page)[((hashed >> place_bits) + step) % page->size()];
        if (bucket == 0 || (bucket ^ hashed) >> place_bits == 0) return &bucket;
    }
    return nullptr;
}

bool ScratchIndex::is_full() const {
    return size_ >= most_pages_ * rebuilt_load_at_limit;
}

ScratchIndex::Place ScratchIndex::find(std::uint64_t hashed) const {
    const std::uint64_t* bucket = bucket_of(hashed);
    return bucket != nullptr ? place_in(*bucket) : Place();
}

void ScratchIndex::prefetch(std::uint64_t hashed) const {
    const Page* page = pages_.empty() ? nullptr : pages_[page_of(hashed)].get();
    if (page == nullptr) return;
    prefetch_memory(&(*page)[(hashed >> place_bits) % page->size()]);
    prefetch_memory(&(*page)[((hashed >> place_bits) + 7) % page->size()]);
}

void ScratchIndex::set(std::uint64_t hashed, Place place) {
    const bool may_grow = pages_.size() < most_pages_ - most_pages_ / 8;
    const std::size_t full_load = may_grow ? full_page_load : full_load_at_limit;
    if (place.bytes > 0 && used_count_ >= pages_.size() * full_load)
        forget_below(offset_of_newest(most_pages_ * rebuilt_load_at_limit));
    store(hashed, place);
}

void ScratchIndex::store(std::uint64_t hashed, Place place) {
    if (place.bytes > 0) {
        std::unique_ptr<Page>& page = pages_[page_of(hashed)];
        if (!page) page = std::make_unique<Page>();
    }
    std::uint64_t* bucket = bucket_of(hashed);
    if (bucket == nullptr || (*bucket == 0 && place.bytes == 0)) return;
    const Place before = place_in(*bucket);
    used_count_ += *bucket == 0 ? 1 : 0;
    size_ = size_ + (place.bytes > 0 ? 1 : 0) - (before.bytes > 0 ? 1 : 0);
    entry_bytes_ = entry_bytes_ + place.bytes - before.bytes;
    *bucket = bucket_with(hashed, place);
}

void ScratchIndex::limit(std::size_t most_bytes) {
    most_pages_ = std::max<std::size_t>(most_bytes / sizeof(Page), 1);
    // The limit varies a little from call to call, which is not worth a rebuild.
    if (pages_.size() > most_pages_ + most_pages_ / 8)
        forget_below(offset_of_newest(most_pages_ * rebuilt_load_at_limit));
}

// Returns the offset from which on there are about `count` entries. Any page is a random sample.
std::size_t ScratchIndex::offset_of_newest(std::size_t count) const {
    constexpr std::size_t sample_size = 1000;
    if (count >= size_) return 0;
    std::vector<std::uint32_t> offsets;
    for (const std::unique_ptr<Page>& page : pages_) {
        if (offsets.size() >= sample_size) break;
        if (!page) continue;
        for (const std::uint64_t bucket : *page) {
            if (const Place place = place_in(bucket); place.bytes > 0)
                offsets.push_back(place.offset);
        }
    }
    std::ranges::sort(offsets);
    return offsets[offsets.size() * (size_ - count) / size_];
}

// Also frees the buckets of removed entries, and gives the index the size that suits the others.
void ScratchIndex::forget_below(std::size_t offset) {
    const std::size_t page_count = std::min(size_ / rebuilt_page_load + 1, most_pages_);
    std::vector<std::unique_ptr<Page>> pages = std::exchange(pages_, {});
    clear();
    pages_.resize(page_count);
    for (std::unique_ptr<Page>& page : pages) {
        if (!page) continue;
        for (const std::uint64_t bucket : *page) {
            if (const Place place = place_in(bucket); place.bytes > 0 && place.offset >= offset)
                store(bucket, place);
        }
        page.reset();
    }
}

void ScratchIndex::clear() {
    pages_.clear();
    pages_.shrink_to_fit();
    size_ = used_count_ = entry_bytes_ = 0;
}

}  // namespace pabal::streams
