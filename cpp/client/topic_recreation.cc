#include "client/topic_recreation.h"

#include <utility>

#include "wire/metadata.h"

namespace pabal::client {

io::Task<void> recreate_if_deleted(Brokers* brokers, std::string name, Instant deadline) {
    const bool is_deleted =
        brokers->topic_id(name) != TopicId() && brokers->is_gone(name, TopicId());
    if (!is_deleted || !brokers->options().create_topics) co_return;
    brokers->expect_creation(name);
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = true;
    request.topics.emplace().emplace_back().name = std::move(name);
    const Duration timeout = brokers->request_time(deadline);
    auto response = co_await brokers->call_any<wire::MetadataResponse>(std::move(request), timeout);
    static_cast<void>(response);
}

}  // namespace pabal::client
