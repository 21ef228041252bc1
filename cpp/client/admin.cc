#include "client/admin.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/broker_listing.h"
#include "client/retry.h"
#include "client/task_group.h"
#include "rpc/read_only.h"

namespace pabal::client {
namespace {

// How often a call whose response is late checks whether its broker has frozen.
constexpr Duration freeze_check_interval = Duration::seconds(2);

// The forms in which rpc::Connection sends an EncodedRequest and receives its response.
struct OpaqueRequest {
    wire::ApiKey api_key{};
    const std::string* body = nullptr;
};
struct OpaqueResponse {
    std::string body;
};

void encode(wire::Writer& writer, const OpaqueRequest& request, int /*version*/) {
    writer.raw(as_bytes(*request.body));
}

Status decode(wire::Reader& reader, OpaqueResponse& response, int /*version*/) {
    response.body = reader.rest().text();
    return {};
}

io::Task<Result<EncodedResponse>> call_on(rpc::Connection* connection,
                                          const EncodedRequest* request, Instant deadline) {
    EncodedResponse response;
    response.address = io::text(connection->address());
    const auto version = connection->served().version_of(request->api_key, connection->address());
    if (!version.ok()) co_return response;
    response.version = *version;
    if (response.version != request->version) co_return response;
    const OpaqueRequest opaque{request->api_key, &request->body};
    auto answer = co_await connection->call<OpaqueResponse>(opaque, deadline);
    if (!answer.ok()) co_return answer.error();
    response.body = std::move(answer->body);
    co_return response;
}

io::Task<Result<wire::MetadataResponse>> call_on(rpc::Connection* connection,
                                                 const wire::MetadataRequest* request,
                                                 Instant deadline) {
    return connection->call<wire::MetadataResponse>(*request, deadline);
}

// Returns true if a failed call should be repeated. An old connection may have been lost although
// the broker is available. A broker that does not answer in time may have been replaced by others.
bool should_repeat(ErrorCode code, bool fresh, Instant now, Instant deadline) {
    if (code == ErrorCode::network_exception) return !fresh;
    return code == ErrorCode::request_timed_out && now < deadline;
}

}  // namespace

Admin::Admin(const io::Ports* ports, std::vector<io::Address> bootstrap, Options options)
    : ports_(ports),
      clock_(&ports->clock),
      bootstrap_(std::move(bootstrap)),
      options_(std::move(options)),
      dialer_(ports, {bootstrap_, options_.client_id, options_.request_timeout,
                      options_.credentials, options_.outages, home_}) {
    options_.outages->add_client(bootstrap_, Duration());
}

Admin::~Admin() = default;

void Admin::close() {
    connection_.reset();
    nodes_.clear();
}

Instant Admin::attempt_deadline(Instant deadline) const {
    return std::min(deadline, clock_->now() + options_.request_timeout);
}

std::vector<io::Address> Admin::known_addresses() const {
    std::vector<io::Address> addresses;
    for (std::size_t count = 0; count < bootstrap_.size(); ++count)
        addresses.push_back(bootstrap_[(first_to_try_ + count) % bootstrap_.size()]);
    for (const auto& known : nodes_) {
        const io::Address& address = known.second.address;
        if (std::ranges::count(bootstrap_, address) == 0) addresses.push_back(address);
    }
    return addresses;
}

io::Task<Status> Admin::connect(Instant deadline, bool learns_cluster) {
    std::vector<io::Address> addresses = known_addresses();
    const std::optional<std::string> former_cluster = home_->id();
    // A broker's address may be reused by chance, but a port forward or proxy is moved on purpose.
    const bool is_behind_proxy = std::ranges::none_of(nodes_, [this](const auto& known) {
        return std::ranges::count(bootstrap_, known.second.address) > 0;
    });
    auto opened =
        co_await dialer_.dial_any(std::move(addresses), deadline, learns_cluster, is_behind_proxy);
    for (auto& [id, node] : nodes_) {
        if (node.connection && home_->id() != former_cluster) node.connection->close();
    }
    if (!opened.ok() && rpc::is_login_failure(opened.error().code)) co_return opened.error();
    if (!opened.ok()) co_return Error{ErrorCode::broker_not_available, opened.error().message};
    connection_ = std::move(*opened);
    const auto reached = std::ranges::find(bootstrap_, connection_->address());
    if (reached != bootstrap_.end())
        first_to_try_ = static_cast<std::size_t>(reached - bootstrap_.begin());
    co_return Status();
}

io::Task<Status> Admin::connect_to(BrokerId broker, Node* node, Instant deadline) {
    Dialer::Attempt attempt{node->address, deadline, broker};
    auto opened = co_await dialer_.dial(std::move(attempt));
    if (!opened.ok()) co_return opened.error();
    node->connection = std::move(*opened);
    co_return Status();
}

void Admin::learn(BrokerId broker, std::string host, std::int32_t port) {
    io::Address address{std::move(host), static_cast<std::uint16_t>(port)};
    Node& node = nodes_[broker];
    if (node.address == address) return;
    node.address = std::move(address);
    node.connection.reset();
}

io::Task<bool> Admin::has_frozen(io::Address silent, io::Address witness, Instant deadline) {
    Instant limit = std::min(deadline, clock_->now() + listing_timeout);
    auto listing =
        co_await list_brokers(ports_, witness, options_.client_id, options_.credentials, limit);
    if (!listing.ok() || listing->cluster_id != home_->id() || lists_address(*listing, silent))
        co_return false;
    // A bootstrap address may be another name of a broker that is listed.
    limit = clock_->now() + listing_timeout;
    if (limit >= deadline) co_return false;
    auto own =
        co_await list_brokers(ports_, silent, options_.client_id, options_.credentials, limit);
    co_return !own.ok() && is_unreachable(own.error().code);
}

io::Task<void> Admin::watch(rpc::Connection* connection, io::Gate* ended, Instant deadline,
                            bool* is_frozen) {
    for (std::size_t count = 0; !*is_frozen; ++count) {
        const Instant due = clock_->now() + freeze_check_interval;
        if (due >= deadline) co_return;
        const bool has_ended = co_await ended->opened(due);
        if (has_ended) co_return;
        const io::Address silent = connection->address();
        std::vector<io::Address> others = known_addresses();
        std::erase(others, silent);
        if (others.empty()) co_return;
        const io::Address witness = others[count % others.size()];
        const bool verdict = co_await has_frozen(silent, witness, deadline);
        *is_frozen = verdict && !ended->is_open();
    }
    connection->reset();
}

template <class Response, class Request>
io::Task<Result<Response>> Admin::call_watched(rpc::Connection* connection, const Request* request,
                                               Instant deadline) {
    io::Gate ended(*clock_);
    bool is_frozen = false;
    TaskGroup watching(clock_);
    watching.start(watch(connection, &ended, deadline, &is_frozen));
    auto response = co_await call_on(connection, request, deadline);
    ended.open();
    co_await watching.ended();
    if (!is_frozen) co_return response;
    std::string message = "no response from " + io::text(connection->address()) +
                          ", and the other brokers no longer list it";
    if (!rpc::only_reads(request->api_key)) message += "; the request may still take effect";
    co_return Error{ErrorCode::broker_not_available, std::move(message)};
}

template <class Response, class Request>
io::Task<Result<Response>> Admin::call(const Request* request, Instant deadline) {
    if (clock_->now() - used_at_ > options_.max_idle) connection_.reset();
    for (;;) {
        const bool fresh = !connection_;
        if (fresh) {
            const bool learns_cluster = !std::is_same_v<Request, wire::MetadataRequest>;
            auto connected = co_await connect(deadline, learns_cluster);
            if (!connected.ok()) co_return connected.error();
        }
        const Instant limit = attempt_deadline(deadline);
        auto response = co_await call_watched<Response>(connection_.get(), request, limit);
        used_at_ = clock_->now();
        if (response.ok() || response.error().code == ErrorCode::unsupported_version) {
            co_return response;
        }
        connection_.reset();
        const ErrorCode code = response.error().code;
        ++first_to_try_;  // A sick broker closes connections to send its clients to the others.
        // A frozen broker may have carried a write out, or do so when it runs again.
        if (code == ErrorCode::broker_not_available && rpc::only_reads(request->api_key)) continue;
        if (!should_repeat(code, fresh, clock_->now(), deadline)) co_return response;
    }
}

io::Task<Result<EncodedResponse>> Admin::call_at(const EncodedRequest* request, Instant deadline) {
    const BrokerId broker = request->broker;
    const auto found = nodes_.find(broker);
    if (found == nodes_.end()) {
        co_return Error{ErrorCode::broker_not_available,
                        "broker " + std::to_string(broker.value()) + " is not alive"};
    }
    Node* node = &found->second;
    if (clock_->now() - node->used_at > options_.max_idle) node->connection.reset();
    // Responses are not decoded here, so they cannot reveal the wrong broker.
    if (node->connection && node->connection->session().has_long_been_in_doubt())
        node->connection.reset();
    for (;;) {
        const bool fresh = !node->connection;
        if (fresh) {
            auto connected = co_await connect_to(broker, node, deadline);
            if (!connected.ok()) co_return connected.error();
        }
        const Instant limit = attempt_deadline(deadline);
        auto response =
            co_await call_watched<EncodedResponse>(node->connection.get(), request, limit);
        node->used_at = clock_->now();
        if (response.ok()) co_return response;
        node->connection.reset();
        if (should_repeat(response.error().code, fresh, clock_->now(), deadline)) continue;
        co_return options_.outages->unreachable(broker, node->address, response.error(),
                                                clock_->now());
    }
}

io::Task<Result<wire::MetadataResponse>> Admin::metadata(
    std::optional<std::vector<std::string>> topics, Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    if (topics) {
        auto& requested = request.topics.emplace();
        for (std::string& name : *topics) requested.emplace_back().name = std::move(name);
    }
    auto response = co_await call<wire::MetadataResponse>(&request, deadline);
    if (!response.ok()) co_return response;
    home_->set(response->cluster_id.value_or(""));
    std::set<BrokerId> alive;
    for (const auto& broker : response->brokers) {
        learn(broker.node_id, broker.host, broker.port);
        alive.insert(broker.node_id);
    }
    std::erase_if(nodes_, [&](const auto& node) { return !alive.contains(node.first); });
    co_return response;
}

io::Task<std::vector<Result<EncodedResponse>>> Admin::exchange(std::vector<EncodedRequest> requests,
                                                               Duration timeout) {
    const Instant deadline = clock_->now() + timeout;
    std::vector<Result<EncodedResponse>> results(requests.size(), EncodedResponse());
    std::set<BrokerId> brokers;
    for (const EncodedRequest& request : requests) brokers.insert(request.broker);
    TaskGroup tasks(clock_);
    for (const BrokerId broker : brokers)
        tasks.start(exchange_with(broker, &requests, &results, deadline));
    co_await tasks.ended();
    co_return results;
}

io::Task<void> Admin::exchange_with(BrokerId broker, const std::vector<EncodedRequest>* requests,
                                    std::vector<Result<EncodedResponse>>* results,
                                    Instant deadline) {
    std::optional<Error> outage;
    for (std::size_t index = 0; index < requests->size(); ++index) {
        const EncodedRequest* request = &(*requests)[index];
        if (request->broker != broker) continue;
        if (outage) {
            (*results)[index] = *outage;
            continue;
        }
        auto sending = broker == no_broker ? call<EncodedResponse>(request, deadline)
                                           : call_at(request, deadline);
        auto response = co_await sending;
        if (!response.ok()) outage = response.error();
        (*results)[index] = std::move(response);
    }
}

}  // namespace pabal::client
