#include "broker/fenced_producer.h"

#include <gtest/gtest.h>

#include "wire/api_key.h"

namespace pabal::broker {
namespace {

ErrorCode error_for(wire::ApiKey api, int version, ErrorCode error = ErrorCode::producer_fenced) {
    RequestContext request;
    request.api_key = static_cast<std::int16_t>(api);
    request.version = version;
    return fenced_error(request, error);
}

TEST(FencedProducer, IsAnInvalidEpochForOlderClients) {
    using wire::ApiKey;
    EXPECT_EQ(error_for(ApiKey::init_producer_id, 3), ErrorCode::invalid_producer_epoch);
    EXPECT_EQ(error_for(ApiKey::init_producer_id, 4), ErrorCode::producer_fenced);
    for (const ApiKey api :
         {ApiKey::add_partitions_to_txn, ApiKey::add_offsets_to_txn, ApiKey::end_txn}) {
        EXPECT_EQ(error_for(api, 1), ErrorCode::invalid_producer_epoch);
        EXPECT_EQ(error_for(api, 2), ErrorCode::producer_fenced);
    }
    EXPECT_EQ(error_for(ApiKey::end_txn, 0, ErrorCode::invalid_txn_state),
              ErrorCode::invalid_txn_state);
}

}  // namespace
}  // namespace pabal::broker
