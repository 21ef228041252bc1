#include "application/transactional_ids.h"

#include <algorithm>
#include <charconv>

#include "client/transactions.h"
#include "wire/list_transactions.h"

namespace pabal::application {

std::string transactional_id(const std::string& application, const Uuid& process,
                             std::size_t thread) {
    return application + "-" + process.text() + "-" + std::to_string(thread);
}

bool is_orphan(const std::string& id, const std::string& application,
               const std::vector<Peer>& peers) {
    const std::size_t begin = application.size() + 1;
    const std::size_t dash = id.rfind('-');
    if (dash == std::string::npos || dash < begin) return false;
    const auto process = Uuid::parse(std::string_view(id).substr(begin, dash - begin));
    std::size_t thread = 0;
    std::from_chars(id.data() + dash + 1, id.data() + id.size(), thread);
    if (!process || id != transactional_id(application, *process, thread)) return false;
    return std::none_of(peers.begin(), peers.end(), [&](const Peer& peer) {
        return peer.process == *process && thread < static_cast<std::size_t>(peer.thread_count);
    });
}

io::Task<Result<std::vector<std::string>>> list_open_transactions(client::Brokers* brokers,
                                                                  BrokerId broker,
                                                                  Duration timeout) {
    wire::ListTransactionsRequest request;
    request.state_filters.emplace_back("Ongoing");
    auto response =
        co_await brokers->call<wire::ListTransactionsResponse>(broker, std::move(request), timeout);
    if (!response.ok()) co_return response.error();
    if (response->error_code != ErrorCode::none) co_return Error{response->error_code, ""};
    std::vector<std::string> ids;
    for (auto& state : response->transaction_states) {
        ids.push_back(std::move(state.transactional_id));
    }
    co_return ids;
}

io::Task<Status> fence(client::Brokers* brokers, std::string id, Instant deadline) {
    // No transaction begins, so any timeout that brokers accept will do.
    client::Transactions transactions(brokers, {std::move(id), Duration::seconds(1)});
    auto identity = co_await transactions.init(deadline);
    if (!identity.ok()) co_return identity.error();
    co_return Status();
}

}  // namespace pabal::application
