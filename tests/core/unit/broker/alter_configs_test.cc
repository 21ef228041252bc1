#include "broker/alter_configs.h"

#include "tests/core/unit/broker/handler_world.h"
#include "wire/incremental_alter_configs.h"

namespace pabal::broker {
namespace {

wire::IncrementalAlterConfigsRequest request_for(std::vector<std::string> brokers) {
    wire::IncrementalAlterConfigsRequest request;
    for (std::string& broker : brokers) {
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<std::int8_t>(metadata::ResourceType::broker);
        resource.resource_name = std::move(broker);
    }
    return request;
}

TEST(AlterConfigs, SettingsOfOneBrokerGoThroughThatBroker) {
    HandlerWorld world;
    const RequestContext request = world.request(1);
    auto message = request_for({"0", "7", ""});  // Without a name it is the default of all.
    wire::IncrementalAlterConfigsResponse response;
    reject_other_brokers(*world.context, request, &message, &response);
    ASSERT_EQ(response.responses.size(), 1u);
    EXPECT_EQ(response.responses[0].resource_name, "7");
    EXPECT_EQ(response.responses[0].error_code, ErrorCode::invalid_request);
    EXPECT_EQ(message, request_for({"0", ""}));

    world.peer.role = ListenerRole::controller;
    message = request_for({"7"});
    wire::IncrementalAlterConfigsResponse none;
    reject_other_brokers(*world.context, request, &message, &none);
    EXPECT_TRUE(none.responses.empty());
}

}  // namespace
}  // namespace pabal::broker
