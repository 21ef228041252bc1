// A client's connection. Cuts the stream into frames, handles the requests in the order of their
// arrival, and sends the responses in the same order; all responses that are ready leave in one
// gathered write. Lives on one shard at a time, owned by Connections.
//
// Memory is bounded. An idle connection holds no buffer. A frame reserves its length from the byte
// budget before its memory is allocated. Reading pauses while the connection holds
// `read_ahead_frames` requests or `read_ahead_bytes` of them, and while the peer does not read its
// responses. Until the login is complete, frames are small, are read one at a time, and take
// nothing from the budget, so that strangers cannot use it up.
//
// The nodes of the cluster have a budget of their own, because the requests of clients wait for
// theirs. The first request shows which budget applies, so it is read even if one is used up.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/rope.h"
#include "broker/byte_budget.h"
#include "broker/dispatch.h"
#include "broker/frame_buffers.h"
#include "broker/login.h"
#include "broker/request.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"
#include "runtime/partitions/turn_length.h"

namespace pabal::broker {

// A frame that did not fit into the rest of the read buffer. It gets its own memory once the budget
// has granted it.
struct LongFrame {
    std::size_t length = 0;
    std::size_t filled = 0;
    Bytes beginning;  // The part in the read buffer, until `content` is allocated.
    Buffer content;
    bool reserved = false;
    std::size_t reserved_bytes = 0;
};

// The parts that all connections of one shard share.
struct ConnectionShared {
    Context* context = nullptr;
    Dispatch* dispatch = nullptr;
    ByteBudget* client_budget = nullptr;
    ByteBudget* node_budget = nullptr;
    std::size_t* produce_bytes = nullptr;  // What their Produce requests have reserved.
    FrameBuffers* frame_buffers = nullptr;
    std::int32_t max_frame_bytes = 100 << 20;  // socket.request.max.bytes
    runtime::TurnLength* turn = nullptr;
    bool connections_move = false;  // pabal.shards.move.connections
    Counter* bytes_in = nullptr;
    Counter* bytes_out = nullptr;
    Counter* refused = nullptr;  // Connections that were closed because of a request.
};

class Connection {
public:
    static constexpr std::size_t read_ahead_frames = 64;
    static constexpr std::size_t read_ahead_bytes = 4 << 20;

    // `security` is null for PLAINTEXT. The connection is served after `delay`.
    Connection(const ConnectionShared& shared, std::unique_ptr<io::Stream> stream, Peer peer,
               std::shared_ptr<const ListenerSecurity> security, Duration delay);
    ~Connection();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    // Serves the connection. Ends when it is closed and none of its handlers runs any more.
    // Ends earlier, with a shard, if it should continue there.
    io::Task<std::optional<io::ShardId>> run();
    // Between two runs: called on the old shard, and then on the new one.
    void leave_shard();
    void join_shard(const ConnectionShared& shared);
    // Stops reading, answers the requests that were received, then closes the connection. An idle
    // connection that has answered only ApiVersions is reset: franz-go takes an orderly close at
    // that point for a wrong configuration, and drops its buffered records.
    void stop();
    // Resets the connection at once and drops its responses.
    void reset();

    // Closes an idle connection; resets it if the peer does not read its response.
    void expire();
    // Stops the connection if `image` has removed its user.
    void check_login(const metadata::ClusterImage& image);

    const Peer& peer() const { return peer_; }
    // Link time since which the connection is idle. Returns never() while a request is handled or
    // waits for memory, because then the peer waits for this broker.
    Instant idle_since() const {
        if (waiting_memory_) return Instant::never();
        return calls_.empty() || writing_ || is_throttled() ? last_active_ : Instant::never();
    }

private:
    struct Work : io::InCachedBlock {
        Dispatch::Call call;
        Bytes buffer;  // The one that holds the frame, if this request has to return it.
        std::size_t reserved_bytes = 0;
        bool is_bare_message = false;  // Of SASL.
        bool appended = false;         // Of Produce.
        bool done = false;
    };

    ByteBudget* budget() const {
        return peer_.kind == PeerKind::node ? shared_.node_budget : shared_.client_budget;
    }
    bool lacks_memory() const { return peer_.is_identified() && budget()->exhausted(); }
    bool needs_reservation(std::size_t frame_bytes) const;
    void identify(const RequestContext& request);
    bool has_input() const { return input_ready_ || !unparsed_.empty(); }
    bool may_read() const;
    bool has_room() const {
        return calls_.size() + output_count_ < (logged_in_ ? read_ahead_frames : 1);
    }
    bool is_throttled() const { return throttle_timer_ != 0; }
    void throttle(Duration pause);
    void end_waits();
    io::Task<void> begin();
    void restart_login_timer();
    io::Task<void> follow_login();
    bool accepts_length(std::int32_t length);
    bool should_write();
    void read_input();
    void read_long_frame();
    void parse();
    void fill_long_frame();  // Requires that its memory is reserved.
    void take_frame(Bytes frame, std::size_t reserved_bytes, Bytes buffer = Bytes());
    void start_work();
    void collect_replies();
    void add_output(Dispatch::Answer* answer);
    void release(const Work& work);
    void release_delayed();
    Instant given_up_at() const;
    void refuse(std::string_view reason);
    void release_read_buffer();
    Work* last_started() const { return calls_[started_count_ - 1].get(); }
    bool is_appending() const;
    io::Task<void> work_on(Work* work);
    io::Task<IoResult<bool>> input();  // Waits until reading is worthwhile.
    io::Task<void> watch_input();

    ConnectionShared shared_;
    io::ShardId home_ = io::first_shard;  // The shard that it was dealt to.
    std::unique_ptr<io::Stream> stream_;
    Peer peer_;
    std::unique_ptr<Login> login_;  // Null for PLAINTEXT.
    bool logged_in_;                // Stays true while the login is repeated.
    std::optional<Instant> begin_at_;
    io::TimerId login_timer_ = 0;
    io::TimerId throttle_timer_ = 0;  // No request starts until it fires.
    Instant throttled_until_;
    io::Condition ending_;
    std::deque<std::unique_ptr<Work>> calls_;  // In order of arrival; started from the front.
    std::size_t started_count_ = 0;
    std::size_t running_count_ = 0;  // Started and not done; more than one only for Produce.
    std::size_t held_bytes_ = 0;     // Reserved by calls_.
    std::uint8_t prefix_[4] = {};    // The next frame's length, as far as it has arrived.
    std::size_t prefix_size_ = 0;
    std::optional<LongFrame> long_frame_;
    bool large_frames_ = false;         // The next frame will hardly fit into the read buffer.
    Bytes read_buffer_;                 // The latest read; released once unparsed_ is empty.
    Bytes unparsed_;                    // The rest of read_buffer_, not yet cut into frames.
    std::size_t since_turn_bytes_ = 0;  // Bytes read since other connections had a turn.
    Rope output_;
    std::size_t output_count_ = 0;            // Requests that have ended since the last write.
    Instant output_due_ = Instant::never();   // While the output waits for further responses.
    std::optional<io::ShardId> destination_;  // No request is read while this is set.
    io::Condition changed_;                   // Wakes `run`.
    Instant last_active_;
    bool watching_ = false;        // watch_input runs.
    bool waiting_input_ = false;   // `run` waits for input only.
    bool waiting_memory_ = false;  // `run` waits for the byte budget.
    bool input_ready_ = false;     // The stream may have bytes to read.
    bool end_of_stream_ = false;   // The peer has closed its side.
    bool input_ended_ = false;     // No more frames are accepted; pending ones are answered.
    bool closing_ = false;         // No more responses are sent.
    bool broken_ = false;          // The stream failed or was reset.
    bool writing_ = false;
    std::atomic<bool> given_up_ = false;  // See Peer::has_given_up.
    bool served_ = false;  // A request other than ApiVersions was answered.
};

}  // namespace pabal::broker
