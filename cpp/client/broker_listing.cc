#include "client/broker_listing.h"

#include <algorithm>
#include <utility>

#include "rpc/connection.h"

namespace pabal::client {

io::Task<Result<wire::MetadataResponse>> list_brokers(const io::Ports* ports, io::Address address,
                                                      std::string client_id,
                                                      std::shared_ptr<rpc::Credentials> credentials,
                                                      Instant deadline) {
    auto opened = co_await rpc::Connection::open(ports, std::move(address), std::move(client_id),
                                                 deadline, std::move(credentials));
    if (!opened.ok()) co_return opened.error();
    rpc::Connection* connection = opened->get();
    wire::MetadataRequest request;
    request.topics.emplace();
    co_return co_await connection->call<wire::MetadataResponse>(std::move(request), deadline);
}

bool lists_address(const wire::MetadataResponse& listing, const io::Address& address) {
    return std::ranges::any_of(listing.brokers, [&](const auto& broker) {
        return broker.host == address.host && broker.port == address.port;
    });
}

}  // namespace pabal::client
