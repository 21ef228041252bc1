#include "broker/connection.h"

#include <fmt/format.h>

#include <cstring>

#include "broker/access.h"
#include "broker/faults/traffic_meter.h"
#include "broker/fetch_sessions.h"
#include "broker/routing.h"
#include "broker/share_sessions.h"
#include "metadata/broker_config.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/partitions/partitions.h"
#include "wire/api_key.h"

namespace pabal::broker {
namespace {

std::int32_t frame_length(const std::uint8_t* at) {
    return static_cast<std::int32_t>(std::uint32_t{at[0]} << 24 | std::uint32_t{at[1]} << 16 |
                                     std::uint32_t{at[2]} << 8 | std::uint32_t{at[3]});
}

// The size of the first read when a large frame is expected. It is enough to learn the frame's
// length; the rest is then read directly into the frame's own buffer.
constexpr std::size_t first_look_bytes = 4096;
// Shorter reads are copied, so that a small request that waits does not hold a whole read buffer.
constexpr std::size_t copied_below_bytes = 4096;
// What a connection reads beyond the budget to learn whether it is a node's.
constexpr std::size_t greeting_bytes = 1024;

constexpr std::int32_t tls_handshake = 0x1603;  // Its first two bytes.

// Responses share a write with those of the next Produce requests, unless none ends for this long.
constexpr Duration output_delay = Duration::milliseconds(1);

// A client that closes only its sending side looks like one that has gone. So its requests are
// served as usual until the last one is this old, which is below the timeouts of clients.
constexpr Duration half_close_patience = Duration::seconds(1);

}  // namespace

Connection::Connection(const ConnectionShared& shared, std::unique_ptr<io::Stream> stream,
                       Peer peer, std::shared_ptr<const ListenerSecurity> security, Duration delay)
    : shared_(shared),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      login_(security ? std::make_unique<Login>(security, &peer_) : nullptr),
      logged_in_(!login_),
      begin_at_(shared.context->clock.now() + delay),
      last_active_(shared.context->clock.now()) {
    peer_.is_closed = [this] { return end_of_stream_ || input_ended_ || closing_ || broken_; };
    peer_.has_given_up = [this] { return given_up_.load(); };
}

Connection::~Connection() {
    if (long_frame_) budget()->release(long_frame_->reserved_bytes);
    ASSERT(running_count_ == 0, "a connection outlives its requests");
    for (auto& work : calls_) release(*work);
}

void Connection::release(const Work& work) {
    budget()->release(work.reserved_bytes);
    held_bytes_ -= work.reserved_bytes;
    if (work.call.pipelined()) *shared_.produce_bytes -= work.reserved_bytes;
}

void Connection::leave_shard() {
    shared_.context->fetch_sessions.close_implicit(&peer_);
    if (long_frame_) budget()->release(long_frame_->reserved_bytes);
    stream_->leave_shard();
}

void Connection::join_shard(const ConnectionShared& shared) {
    shared_ = shared;
    stream_->join_shard(shared_.context->partitions.ports().network);
    if (long_frame_) budget()->reserve_present(long_frame_->reserved_bytes);
}

io::Task<void> Connection::begin() {
    home_ = shared_.context->siblings.here();
    io::Clock* clock = &shared_.context->clock;
    const Instant begin_at = *std::exchange(begin_at_, std::nullopt);
    if (begin_at > clock->now() && !input_ended_ && !broken_)
        co_await ending_.wait(clock, begin_at);
    if (!login_ || input_ended_) co_return;
    restart_login_timer();
    waiting_input_ = true;
    co_await login_->begin(shared_.context, stream_.get());
    waiting_input_ = false;
    restart_login_timer();
    co_await follow_login();
}

void Connection::restart_login_timer() {
    io::Clock* clock = &shared_.context->clock;
    clock->cancel(login_timer_);
    login_timer_ = clock->at(clock->now() + login_->listener().login_timeout, [this] {
        refuse("the client did not log in within pabal.login.timeout.ms");
        reset();
    });
}

// Acts on the end of a login. Only this connection waits out the delay of a failed one.
io::Task<void> Connection::follow_login() {
    io::Clock* clock = &shared_.context->clock;
    logged_in_ |= login_->is_complete();
    if (logged_in_ || login_->has_failed()) clock->cancel(std::exchange(login_timer_, 0));
    if (!login_->has_failed()) co_return;
    input_ended_ = true;
    unparsed_ = Bytes();
    const Instant until = clock->now() + login_->listener().failure_delay;
    if (!broken_) co_await ending_.wait(clock, until);
}

void Connection::throttle(Duration pause) {
    io::Clock& clock = shared_.context->clock;
    throttled_until_ = std::max(throttled_until_, clock.now() + pause);
    clock.cancel(throttle_timer_);
    throttle_timer_ = clock.at(throttled_until_, [this] {
        throttle_timer_ = 0;
        last_active_ = throttled_until_;
        changed_.notify_all();
    });
}

void Connection::end_waits() {
    shared_.context->clock.cancel(std::exchange(throttle_timer_, 0));
    ending_.notify_all();
}

io::Task<std::optional<io::ShardId>> Connection::run() {
    if (begin_at_) co_await begin();
    while (!broken_) {
        if (since_turn_bytes_ >= shared_.turn->bytes()) {
            since_turn_bytes_ = 0;
            io::Turn turn(shared_.context->clock);
            co_await turn;
        }
        if (has_input() && may_read()) read_input();
        if (!calls_.empty()) {
            if (broken_ || (end_of_stream_ && given_up_at() <= shared_.context->clock.now()))
                given_up_ = true;
            start_work();
            if (calls_.size() > 1 || end_of_stream_ || input_ended_ || destination_)
                release_delayed();
            collect_replies();
        }
        if (should_write()) {
            release_read_buffer();
            shared_.bytes_out->add(output_.size());
            writing_ = true;
            last_active_ = shared_.context->clock.now();
            auto write = stream_->write(std::exchange(output_, {}), Instant::never());
            IoStatus written = co_await write;
            writing_ = false;
            if (!written.ok()) {
                shared_.context->log.debug(
                    "could not send a response",
                    {{"peer", peer_.address}, {"reason", written.error().message}});
                broken_ = true;
            }
            continue;
        }
        if (broken_ || closing_) break;
        if (has_input() && may_read()) continue;
        release_read_buffer();
        since_turn_bytes_ = 0;
        if (calls_.empty() && !is_throttled()) {
            if (input_ended_ || (end_of_stream_ && unparsed_.empty())) break;
            if (destination_ && !watching_) co_return std::exchange(destination_, std::nullopt);
            bool awaits_memory = long_frame_ && !long_frame_->reserved;
            // A frame that has its memory waits for its remaining bytes, not for more memory.
            if (awaits_memory || (!long_frame_ && lacks_memory())) {
                std::size_t needed = awaits_memory ? long_frame_->length : 1;
                waiting_memory_ = true;
                bool granted = co_await budget()->reserve(needed, Instant::never());
                waiting_memory_ = false;
                last_active_ = shared_.context->clock.now();
                if (!granted) break;
                if (awaits_memory) {
                    fill_long_frame();
                    input_ready_ = true;
                } else {
                    budget()->release(needed);
                }
                continue;
            }
            if (!watching_) {
                waiting_input_ = true;
                IoResult<bool> readable = co_await input();
                waiting_input_ = false;
                if (!readable.ok()) break;
                input_ready_ = true;
                continue;
            }
        } else if (!watching_ && !end_of_stream_ && may_read()) {
            // While requests are handled, watch for the next one and for the peer's close.
            watching_ = true;
            io::detach(watch_input());
            if (input_ready_) continue;
        }
        const Instant due = std::min(output_due_, given_up_at());
        co_await changed_.wait(&shared_.context->clock, due);
    }
    given_up_ = true;
    if (const auto meter = TrafficMeter::of(*shared_.context))
        meter->note_end_of_connection(peer_, !closing_ && !input_ended_);
    // With acks=0, a client may reset the connection right after its last Produce.
    start_work();
    while (is_appending() && !closing_) {
        co_await changed_.wait(&shared_.context->clock);
        start_work();
    }
    closing_ = true;
    shared_.context->clock.cancel(login_timer_);
    end_waits();
    if (broken_) {
        stream_->reset();
    } else {
        stream_->close();
    }
    release_delayed();
    while (running_count_ > 0 || watching_) co_await changed_.wait(&shared_.context->clock);
    shared_.context->fetch_sessions.close_implicit(&peer_);
    if (const std::uint64_t id = peer_.share_connection; id != 0) {
        shared_.context->siblings.notify(io::first_shard, [id](Context* first) {
            first->share_sessions->connection_closed(id);
        });
    }
    // A connection that the broker ended says nothing about the client.
    if (peer_.group_heartbeat && !input_ended_) {
        const group::LastHeartbeat& last = *peer_.group_heartbeat;
        shared_.context->siblings.notify(
            shard_of_group(*shared_.context, last.group_id),
            [last](Context* there) { there->groups.connection_lost(last); });
    }
    co_return std::nullopt;
}

Instant Connection::given_up_at() const {
    if (!end_of_stream_ || given_up_ || calls_.empty()) return Instant::never();
    return calls_.back()->call.request.received + half_close_patience;
}

io::Task<IoResult<bool>> Connection::input() {
    const bool lacks_rest = logged_in_ && long_frame_ && long_frame_->reserved;
    stream_->expect(lacks_rest ? long_frame_->length - long_frame_->filled : 1);
    return stream_->readable(Instant::never());
}

io::Task<void> Connection::watch_input() {
    IoResult<bool> readable = co_await input();
    watching_ = false;
    // An error is handled by the next read or write, which fails too.
    static_cast<void>(readable);
    input_ready_ = true;
    changed_.notify_all();
}

void Connection::stop() {
    input_ended_ = true;
    end_waits();
    const bool is_idle = waiting_input_ || (watching_ && calls_.empty() && !writing_);
    if (is_idle && !served_) {
        reset();
    } else if (waiting_input_) {
        stream_->close();
    } else {
        changed_.notify_all();
    }
}

void Connection::reset() {
    end_waits();
    broken_ = true;
    closing_ = true;
    stream_->reset();
    changed_.notify_all();
}

void Connection::expire() {
    if (writing_ || is_throttled()) {
        reset();
    } else {
        input_ended_ = true;
        stream_->close();
        changed_.notify_all();
    }
}

void Connection::check_login(const metadata::ClusterImage& image) {
    if (login_ && login_->is_complete() && login_->is_revoked(image)) stop();
}

bool Connection::should_write() {
    // Unless other producers keep the shard busy, the client should send more requests while the
    // second half of its earlier ones is handled. Requests of other kinds mostly wait.
    const bool has_other_work = *shared_.produce_bytes > 2 * held_bytes_;
    const bool more_follow = is_appending() && (has_other_work || calls_.size() >= output_count_);
    if (!output_.empty() && !closing_ && more_follow) {
        const Instant now = shared_.context->clock.now();
        output_due_ = std::min(output_due_, now + output_delay);
        if (now < output_due_) return false;
    }
    output_due_ = Instant::never();
    output_count_ = 0;
    return !output_.empty() && !broken_;
}

bool Connection::may_read() const {
    if (input_ended_ || broken_ || is_throttled()) return false;
    // During a step of the login, one short read shows whether the client is still there.
    if (!has_room() && (logged_in_ || !unparsed_.empty())) return false;
    if (held_bytes_ >= read_ahead_bytes || destination_) return false;
    if (long_frame_) return long_frame_->reserved;
    return !lacks_memory();
}

void Connection::read_input() {
    if (!unparsed_.empty()) parse();
    while (input_ready_ && unparsed_.empty() && may_read() &&
           since_turn_bytes_ < shared_.turn->bytes()) {
        last_active_ = shared_.context->clock.now();
        if (long_frame_) {
            read_long_frame();
            // The frame is handled while it is still in the processor's cache.
            if (!long_frame_) start_work();
            continue;
        }
        release_read_buffer();
        Buffer buffer = shared_.frame_buffers->take(FrameBuffers::read_bytes);
        if (prefix_size_ != 0) std::memcpy(buffer.data(), prefix_, prefix_size_);
        std::size_t wanted =
            (large_frames_ ? first_look_bytes : FrameBuffers::read_bytes) - prefix_size_;
        if (budget()->exhausted() || !has_room()) wanted = greeting_bytes;
        IoResult<io::ReadSome> read =
            stream_->read_some(buffer.view().subspan(prefix_size_, wanted));
        std::size_t count = read.ok() ? read->count : 0;
        if (!read.ok()) broken_ = true;
        if (read.ok() && read->end_of_stream) end_of_stream_ = true;
        if (count < wanted) input_ready_ = false;
        shared_.bytes_in->add(count);
        since_turn_bytes_ += count;
        read_buffer_ = Bytes(std::move(buffer));
        if (count == 0) continue;
        unparsed_ = read_buffer_.slice(0, std::exchange(prefix_size_, 0) + count);
        if (unparsed_.size() < copied_below_bytes) {
            unparsed_ = Bytes::copy_of(unparsed_.view());
            shared_.frame_buffers->give_back(std::exchange(read_buffer_, {}));
        }
        parse();
    }
}

void Connection::read_long_frame() {
    LongFrame& frame = *long_frame_;
    MutableByteView missing = frame.content.view().subspan(
        frame.filled, std::min(frame.length - frame.filled, shared_.turn->bytes()));
    IoResult<io::ReadSome> read = stream_->read_some(missing);
    if (!read.ok()) {
        broken_ = true;
        return;
    }
    frame.filled += read->count;
    shared_.bytes_in->add(read->count);
    since_turn_bytes_ += read->count;
    if (read->count < missing.size()) input_ready_ = false;
    if (frame.filled == frame.length) {
        Bytes whole(std::move(frame.content));
        const std::size_t length = frame.length, reserved_bytes = frame.reserved_bytes;
        long_frame_.reset();
        large_frames_ = length > FrameBuffers::read_bytes / 2;
        take_frame(whole.slice(0, length), reserved_bytes, whole);
    } else if (read->end_of_stream) {
        end_of_stream_ = true;
    }
}

void Connection::parse() {
    while (!unparsed_.empty() && !input_ended_ && has_room() && !is_throttled()) {
        if (unparsed_.size() < sizeof prefix_) {
            prefix_size_ = unparsed_.size();
            std::memcpy(prefix_, unparsed_.data(), prefix_size_);
            unparsed_ = Bytes();
            return;
        }
        std::int32_t stated = frame_length(unparsed_.data());
        if (!accepts_length(stated)) return;
        auto length = static_cast<std::size_t>(stated);
        Bytes content = unparsed_.slice(sizeof prefix_);
        if (content.size() < length) {
            long_frame_.emplace();
            long_frame_->length = length;
            long_frame_->beginning = std::move(content);
            unparsed_ = Bytes();
            if (!needs_reservation(length) || budget()->try_reserve(length)) fill_long_frame();
            // A stranger must not wait for memory, because a reset would not end that wait.
            if (!long_frame_->reserved && peer_.must_be_node && !peer_.is_identified())
                input_ended_ = closing_ = true;
            return;
        }
        unparsed_ = content.slice(length);
        budget()->reserve_present(length);
        large_frames_ = false;
        take_frame(content.slice(0, length), length);
        // Most requests end at once, so that the next one can use the same memory.
        if (calls_.size() > 1) continue;
        start_work();
        collect_replies();
    }
    if (input_ended_) unparsed_ = Bytes();
}

bool Connection::accepts_length(std::int32_t length) {
    const auto limit = logged_in_ ? static_cast<std::size_t>(shared_.max_frame_bytes)
                                  : login_->listener().max_login_frame_bytes;
    if (length >> 16 == tls_handshake && !served_ && calls_.empty()) {
        // An answer that is not TLS makes the client fail at once, instead of trying again.
        output_.append(Bytes::copy_of("This listener does not use TLS.\n"));
        refuse("the client uses TLS, but the listener does not; check its security.protocol");
    } else if (length < 0 || static_cast<std::size_t>(length) > limit) {
        refuse(
            fmt::format("invalid frame length: {} bytes, expected 0 to {} ({})", length, limit,
                        logged_in_ ? "socket.request.max.bytes" : "sasl.server.max.receive.size"));
    }
    return !input_ended_;
}

bool Connection::needs_reservation(std::size_t frame_bytes) const {
    return logged_in_ && (peer_.is_identified() || frame_bytes > greeting_bytes);
}

// Called when a request has arrived or completed the login, so no long frame is reserved.
void Connection::identify(const RequestContext& request) {
    if (!is_node_client(request.client_id)) {
        peer_.kind = PeerKind::client;
    } else if (logged_in_) {
        const bool is_allowed =
            Access(shared_.context, &request)
                .allows(AclOperation::cluster_action, AclResource::cluster, cluster_resource_name);
        budget()->release(held_bytes_);
        peer_.kind = is_allowed ? PeerKind::node : PeerKind::client;
        budget()->reserve_present(held_bytes_);
    }
    if (peer_.must_be_node && peer_.kind == PeerKind::client) input_ended_ = closing_ = true;
}

void Connection::fill_long_frame() {
    LongFrame& frame = *long_frame_;
    frame.reserved = true;
    frame.reserved_bytes = needs_reservation(frame.length) ? frame.length : 0;
    frame.content = shared_.frame_buffers->take(frame.length);
    frame.filled = frame.beginning.size();
    if (frame.filled != 0) std::memcpy(frame.content.data(), frame.beginning.data(), frame.filled);
    frame.beginning = Bytes();
}

void Connection::take_frame(Bytes frame, std::size_t reserved_bytes, Bytes buffer) {
    shared_.turn->request_arrived(frame.size());
    auto work = std::make_unique<Work>();
    work->buffer = std::move(buffer);
    work->reserved_bytes = reserved_bytes;
    std::string close_because;
    work->is_bare_message = !logged_in_ && login_->is_bare_message(frame.view());
    if (work->is_bare_message) {
        work->call.frame = std::move(frame);
    } else if (!shared_.dispatch->open(std::move(frame), &peer_, last_active_, &work->call,
                                       &close_because)) {
        budget()->release(reserved_bytes);
        refuse(close_because);
        return;
    }
    // A Produce holds on to the read buffer anyway. The last one to end returns it for reuse.
    if (work->buffer.empty() && work->call.pipelined()) work->buffer = read_buffer_;
    held_bytes_ += reserved_bytes;
    if (work->call.pipelined()) *shared_.produce_bytes += reserved_bytes;
    calls_.push_back(std::move(work));
    const RequestContext& request = calls_.back()->call.request;
    // A node may have connected before this one knew of its right.
    const bool claims_again =
        peer_.kind == PeerKind::client && is_node_client(request.client_id) &&
        (peer_.role == ListenerRole::controller ||
         peer_.listener_name == shared_.context->config.inter_broker_listener());
    if (!peer_.is_identified() || claims_again) identify(request);
}

// Invariant: requests-in-order.
void Connection::start_work() {
    while (started_count_ < calls_.size() && !closing_ && !is_throttled()) {
        Work* work = calls_[started_count_].get();
        if (running_count_ > 0 && !(work->call.pipelined() && last_started()->appended)) return;
        work->call.request.appended = [this, work] {
            work->appended = true;
            changed_.notify_all();
        };
        ++started_count_;
        ++running_count_;
        work->call.request.may_be_followed = started_count_ < calls_.size() || has_input();
        io::detach(work_on(work));
    }
}

bool Connection::is_appending() const {
    if (running_count_ == 0) return false;
    if (!peer_.append_lane.is_empty()) return true;
    const Work& last = *last_started();
    return last.call.pipelined() && !last.appended && !last.done;
}

io::Task<void> Connection::work_on(Work* work) {
    const RequestContext& request = work->call.request;
    Dispatch::Answer& answer = work->call.answer;
    if (work->is_bare_message) {
        Rope reply = co_await login_->bare_step(shared_.context, work->call.frame);
        answer.reply = std::move(reply);
    } else if (const Status order =
                   login_ ? login_->check_order(shared_.context, request) : Status();
               !order.ok()) {
        shared_.dispatch->refuse(&work->call, order.error());
    } else {
        if (login_) answer.close_because = login_->objection(*shared_.context, request);
        if (answer.close_because.empty()) co_await shared_.dispatch->run(&work->call);
    }
    if (login_ && (!logged_in_ || login_->has_failed()) && answer.close_because.empty()) {
        co_await follow_login();
        if (!peer_.is_identified()) identify(request);
    }
    if (request.throttle > Duration() && !input_ended_ && !closing_) throttle(request.throttle);
    work->done = true;
    --running_count_;
    if (!answer.close_because.empty() || request.is_last) input_ended_ = true;
    changed_.notify_all();
}

// Ends the wait of a delayed response, that of a heartbeat, a share fetch or a follower's fetch.
// Otherwise the requests behind it would wait too. Such a request runs alone.
void Connection::release_delayed() {
    if (running_count_ == 0) return;
    RequestContext& request = last_started()->call.request;
    if (request.release_elsewhere) {
        request.release_elsewhere();
    } else {
        request.release();
    }
}

void Connection::collect_replies() {
    while (!calls_.empty() && calls_.front()->done) {
        std::unique_ptr<Work> work = std::move(calls_.front());
        calls_.pop_front();
        --started_count_;
        output_due_ = Instant::never();
        ++output_count_;
        release(*work);
        const wire::ApiKey api{work->call.request.api_key};
        served_ |= logged_in_ && api != wire::ApiKey::api_versions &&
                   api != wire::ApiKey::sasl_authenticate;
        const auto favourite = peer_.affinity.request_ended(home_);
        if (favourite && shared_.connections_move && *favourite != shared_.context->siblings.here())
            destination_ = favourite;
        if (!closing_) add_output(&work->call.answer);
        Bytes buffer = std::move(work->buffer);
        work.reset();
        if (!buffer.empty()) shared_.frame_buffers->give_back(std::move(buffer));
    }
}

void Connection::add_output(Dispatch::Answer* answer) {
    if (!answer->close_because.empty()) {
        refuse(answer->close_because);
        closing_ = true;
    } else if (output_.empty()) {
        output_ = std::move(answer->reply);
    } else {
        output_.append(std::move(answer->reply));
    }
}

void Connection::refuse(std::string_view reason) {
    shared_.refused->add();
    shared_.context->warn_of_client(
        "closing a connection",
        {{"peer", peer_.address}, {"listener", peer_.listener_name}, {"reason", reason}});
    input_ended_ = true;
    unparsed_ = Bytes();
}

void Connection::release_read_buffer() {
    if (!unparsed_.empty() || read_buffer_.empty()) return;
    shared_.frame_buffers->give_back(std::move(read_buffer_));
    read_buffer_ = Bytes();
}

}  // namespace pabal::broker
