#include "runtime/membership/controller_link.h"

#include <algorithm>

#include "metadata/ip_address.h"
#include "wire/api_table.h"
#include "wire/describe_quorum.h"
#include "wire/header.h"
#include "wire/records/default_principal_data.h"

namespace pabal::runtime {
namespace {

constexpr Duration retry_pause = Duration::milliseconds(20);
// How long the response to a committed change waits until this node has applied it.
constexpr Duration patience = Duration::seconds(5);

// The address in Envelope's form. All zero unless it is an IP address.
Bytes host_bytes(const std::string& host) {
    std::vector<std::uint8_t> bytes = metadata::parse_ip_address(host);
    if (bytes.empty()) bytes.resize(4);
    return Bytes::copy_of(ByteView(bytes));
}

}  // namespace

struct ControllerLink::Waiter {
    explicit Waiter(io::Clock& clock) : gate(clock) {}
    io::Gate gate;
};

ControllerLink::ControllerLink(io::Clock* clock, Controller* controller, Quorum* quorum,
                               MetadataPublisher* publisher, Peers* peers)
    : clock_(clock),
      controller_(controller),
      quorum_(quorum),
      publisher_(publisher),
      peers_(peers) {
    quorum_->on_leader_change([this](BrokerId, LeaderEpoch) { leader_changed(); });
    publisher_->on_publish([this] {
        for (Waiter* waiter : waiters_) waiter->gate.open();
    });
}

ControllerLink::~ControllerLink() {
    ASSERT(waiters_.empty(), "all calls end before their link");
}

void ControllerLink::stop() {
    stopped_ = true;
    if (last_address_)
        for (Purpose purpose : {Purpose::heartbeat, Purpose::control, Purpose::forward})
            peers_->hang_up(*last_address_, purpose);
    for (Waiter* waiter : waiters_) waiter->gate.open();
}

io::Task<bool> ControllerLink::resign_if_deserted() {
    return quorum_->resign_if_deserted();
}

std::optional<io::Address> ControllerLink::controller_address() const {
    return quorum_->leader_address();
}

// Requests to a former controller, which may be unreachable, are sent to the new one instead.
// Without a new one they stay: the former controller may still lead and have handled them.
void ControllerLink::leader_changed() {
    const std::optional<io::Address> address = controller_address();
    if (knows_controller() && last_address_ && last_address_ != address)
        for (Purpose purpose : {Purpose::heartbeat, Purpose::control, Purpose::forward})
            peers_->hang_up(*last_address_, purpose);
    if (address) last_address_ = address;
    for (Waiter* waiter : waiters_) waiter->gate.open();
}

io::Task<Status> ControllerLink::wait_for_controller(Instant deadline) {
    const Instant now = clock_->now();
    if (now >= deadline)
        co_return Error{ErrorCode::request_timed_out, "no active controller responded in time"};
    if (!stopped_) {
        Waiter waiter(*clock_);
        waiters_.push_back(&waiter);
        const Instant until = std::min(deadline, now + retry_pause);
        auto opened = co_await waiter.gate.opened(until);
        static_cast<void>(opened);
        std::erase(waiters_, &waiter);
    }
    if (stopped_) co_return Error{ErrorCode::not_controller, "this node is stopping"};
    if (quorum_->is_stranger())
        co_return Error{ErrorCode::inconsistent_cluster_id,
                        "the controllers belong to another cluster than this node"};
    co_return Status();
}

io::Task<void> ControllerLink::next_change(Instant deadline) {
    if (stopped_ || clock_->now() >= deadline) co_return;
    Waiter waiter(*clock_);
    waiters_.push_back(&waiter);
    auto opened = co_await waiter.gate.opened(deadline);
    static_cast<void>(opened);
    std::erase(waiters_, &waiter);
}

io::Task<void> ControllerLink::catch_up() {
    std::optional<io::Address> address = controller_address();
    if (controller_->active() || !address) co_return;
    co_await wait_until_applied(std::move(*address), Instant::never());
}

io::Task<void> ControllerLink::wait_until_applied(io::Address address, Instant deadline) {
    const Instant until = std::min(deadline, clock_->now() + patience);
    wire::DescribeQuorumRequest request;
    auto& topic = request.topics.emplace_back();
    topic.topic_name = "__cluster_metadata";
    topic.partitions.emplace_back().partition_index = PartitionIndex(0);
    auto described = co_await peers_->call<wire::DescribeQuorumResponse>(
        std::move(address), Purpose::forward, std::move(request), until);
    if (!described.ok() || described->topics.empty() || described->topics[0].partitions.empty())
        co_return;
    const Offset committed = described->topics[0].partitions[0].high_watermark;
    while (!stopped_ && publisher_->image()->offset() + 1 < committed && clock_->now() < until) {
        co_await next_change(until);
    }
}

void ControllerLink::begin_forwarded(wire::Writer& writer, wire::ApiKey api,
                                     const Client& client) const {
    wire::RequestHeader header;
    header.request_api_key = static_cast<std::int16_t>(api);
    header.request_api_version = static_cast<std::int16_t>(client.version);
    header.correlation_id = 0;
    header.client_id = client.id;
    wire::encode_request_header(writer, header);
}

wire::EnvelopeRequest ControllerLink::enclose(wire::Writer& writer, const Client& client) const {
    wire::EnvelopeRequest envelope;
    envelope.request_data = writer.take_bytes();
    wire::DefaultPrincipalData principal;
    principal.type = client.principal.type();
    principal.name = client.principal.name();
    principal.token_authenticated = client.principal.by_token;
    wire::Writer principal_writer;
    principal_writer.int16(0);  // The version of the encoded principal.
    encode(principal_writer, principal, 0);
    envelope.request_principal = principal_writer.take_bytes();
    envelope.client_host_address = host_bytes(client.host);
    return envelope;
}

Status ControllerLink::open_header(wire::Reader& reader, wire::ApiKey api, int version) {
    wire::ResponseHeader header;
    const wire::ApiRow* row = wire::find_api(api);
    return decode(reader, header, wire::response_header_version(*row, version));
}

}  // namespace pabal::runtime
