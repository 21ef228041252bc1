// The batches of idempotent producers that a fault has refused on one connection, until they come
// again. The batches that were in flight behind them are refused too, as they would be by a real
// cause. Otherwise they would overtake: a broker accepts any sequence number from a new producer.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "base/error_code.h"
#include "base/ids.h"
#include "base/rope.h"

namespace pabal::broker {

class RefusedBatches {
public:
    bool empty() const { return first_.empty(); }
    void add(std::string_view topic, std::int32_t partition, const Rope& records, ErrorCode error);
    // Returns the error of an earlier batch that has not come again yet, if there is one.
    ErrorCode check(std::string_view topic, std::int32_t partition, const Rope& records);

private:
    static constexpr int most_in_flight = 5;

    struct Refused {
        ProducerEpoch epoch;
        std::int32_t sequence = 0;
        ErrorCode error = ErrorCode::none;
        int followers = 0;  // The batches that were refused behind it.
    };

    std::map<std::tuple<std::string, std::int32_t, ProducerId>, Refused> first_;
};

}  // namespace pabal::broker
