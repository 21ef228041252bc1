// The result of a controller function: records to append to the metadata log, all of them or none,
// and the response for when they are committed. These functions only read the image; replaying the
// records changes it.
#pragma once

#include <string>
#include <vector>

#include "metadata/cluster_image.h"
#include "metadata/record.h"

namespace pabal::controller {

// The most records that one request may cause, as in Kafka.
inline constexpr std::size_t max_records_per_request = 10'000;
// The longest string that a record can hold.
inline constexpr std::size_t max_text_bytes = INT16_MAX;

Error invalid_request(std::string what);
Error too_many_records();
// Returns UNSUPPORTED_VERSION below `level`. `what` names the feature, in the plural.
Status require_metadata_version(const metadata::ClusterImage& image, std::int16_t level,
                                const std::string& what);

template <class Item>
void set_error(Item& item, const Error& error) {
    item.error_code = error.code;
    item.error_message = error.message;
}

template <class Response>
struct Outcome {
    std::vector<metadata::Record> records;
    Response response;

    bool is_too_large() const { return records.size() > max_records_per_request; }
    // Drops the records if there are too many, and fails all `items` of the response.
    template <class Items>
    void refuse_if_too_large(Items& items) {
        if (!is_too_large()) return;
        records.clear();
        for (auto& item : items) set_error(item, too_many_records());
    }
};

}  // namespace pabal::controller
