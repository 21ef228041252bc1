// What Python has made of the headers and the schema's id that describe a record. Python is asked
// once for each distinct description, so the core need not know their formats.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bindings/record_list.h"
#include "client/record_cursor.h"

namespace pabal::bindings {

// Returns an empty text for a null.
inline std::string_view text_of_part(const std::uint8_t* data, std::int32_t size) {
    return as_text({data, static_cast<std::size_t>(std::max(size, 0))});
}

// Returns the headers in the form of columns/headers.h.
inline std::string_view headers_of(const SlicedRecord& record) {
    return as_text({record.parts.value + std::max(record.parts.value_size, 0),
                    record.slice->batch->records.data() + record.end});
}

template <class T>
class Descriptions {
public:
    explicit Descriptions(std::vector<std::string> header_names)
        : header_names_(std::move(header_names)) {}

    // Returns the result of `describe()` for the first record like this, and of this `variant`.
    // Valid until the next call.
    template <class Describe>
    T& of(const client::FetchedBatch& batch, const client::RecordParts& parts, Describe describe,
          std::string_view variant = {}) {
        const std::uint8_t* end = parts.headers;
        client::for_each_header(parts, batch.records.end(), [&](auto, auto, auto data, auto size) {
            end = data + std::max(size, 0);
        });
        const std::string_view headers = as_text({parts.headers, end});
        const std::string_view id = schema_id(text_of_part(parts.value, parts.value_size));
        if (last_ != nullptr && headers == last_headers_ && id == last_id_ &&
            variant == last_variant_)
            return *last_;
        last_ = nullptr;
        last_headers_ = headers;
        description_ = last_id_ = id;
        const std::uint8_t* begin = parts.headers;
        client::for_each_header(parts, end, [&](auto name, auto name_size, auto data, auto size) {
            const std::uint8_t* const after = data + std::max(size, 0);
            if (std::ranges::count(header_names_, text_of_part(name, name_size)) > 0)
                description_ += as_text({begin, after});
            begin = after;
        });
        last_variant_ = variant;
        description_ += variant;
        auto found = known_.find(description_);
        if (found == known_.end()) {
            if (known_.size() == most_descriptions) known_.clear();
            found = known_.emplace(description_, describe()).first;
        }
        last_ = &found->second;
        return *last_;
    }

private:
    static constexpr std::size_t most_descriptions = 256;

    // Returns the id or GUID before a value in the wire format of a schema registry.
    static std::string_view schema_id(std::string_view value) {
        if (value.starts_with('\0')) return value.substr(0, 5);
        return value.substr(0, value.starts_with('\1') ? 17 : 0);
    }

    std::vector<std::string> header_names_;
    std::map<std::string, T> known_;
    std::string description_;
    // Most records have exactly the headers of the one before.
    T* last_ = nullptr;
    std::string last_headers_;
    std::string last_id_;
    std::string last_variant_;
};

}  // namespace pabal::bindings
