// The simulated network: hosts, listeners and the streams between them. Owned by the World. The
// seed determines the latencies. The bytes of a stream arrive completely and in order, but are
// split at random positions. A reader that does not read stops its writer. Connections can be cut
// in either direction (data in transit waits, as with TCP's retransmissions), streams can be reset,
// and hosts can be killed with a reset or silenced by a loss of power.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/prng.h"
#include "io/gate.h"
#include "io/network.h"
#include "sim/scheduler.h"

namespace pabal::sim {

struct NetworkProfile {
    Duration latency_least = Duration::microseconds(30);
    Duration latency_most = Duration::microseconds(300);
    // One in this many segments has a latency of up to `latency_tail`.
    std::uint32_t tail_one_in = 50;
    Duration latency_tail = Duration::milliseconds(20);
    // A writer must wait once this many bytes are in transit or unread.
    std::uint32_t window_bytes = 64 * 1024;
    // The number of segments in a million that reset their stream.
    std::uint32_t resets_per_million = 0;
};

struct NetworkSabotage {
    // Applies to what the accepting side, the broker, sends:
    bool swaps_segments = false;    // Some neighbouring segments change places.
    bool repeats_segments = false;  // Some segments arrive twice.
};

enum class HostState {
    running,
    // Connections are refused and streams are reset, because the kernel still responds.
    process_dead,
    silent,  // There is no response at all.
};

class Network;

// One direction of a connection.
struct Pipe {
    enum class Kind { data, end, reset };
    struct Segment {
        Kind kind;
        Bytes bytes;
    };
    std::deque<std::pair<Instant, Segment>> under_way;
    bool armed = false;  // An event is scheduled to deliver the first segment.
    // The connection is cut, and the first segment waits for it to be restored.
    bool stalled = false;
    std::deque<Bytes> arrived;
    std::uint64_t unread_bytes = 0;  // In transit or arrived.
};

// One side of a connection, which a Stream holds.
struct Endpoint {
    std::string host;
    io::Address local;
    io::Address peer;
    bool closed = false;  // Closed in order by this side.
    bool broken = false;  // Reset by either side.
    bool end_arrived = false;
    io::Gate* readable = nullptr;
    io::Gate* writable = nullptr;  // Also used while connecting.
};

struct Connection {
    std::uint64_t id = 0;
    Endpoint ends[2];  // 0 is the connecting side, 1 the accepting one.
    Pipe pipes[2];     // The data that this side sends.
    bool accepted = false;
};

struct ListenerState {
    io::Address local;
    bool closed = false;
    std::deque<std::shared_ptr<Connection>> backlog;
    io::Gate* acceptable = nullptr;
};

class Network {
public:
    explicit Network(Scheduler& scheduler);

    NetworkProfile profile;
    NetworkSabotage sabotage;
    // Names that lead new connections to another host, and the hosts that are not misled.
    std::map<std::string, std::string> stale_names;
    std::set<std::string> hosts_with_fresh_names;

    // Cuts everything that `from` sends to `to`. The other direction is a separate cut.
    static constexpr std::uint16_t any_port = 0;
    void cut(const std::string& from, const std::string& to, std::uint16_t port = any_port);
    void heal(const std::string& from, const std::string& to);
    void heal_all();
    void set_host_state(const std::string& host, HostState state);
    HostState host_state(const std::string& host) const;

private:
    friend class NetworkPort;
    friend class SimStream;
    friend class SimListener;

    using ConnectionPtr = std::shared_ptr<Connection>;

    Duration latency();
    bool is_cut(const Endpoint& from, const Endpoint& to) const;
    void send(const ConnectionPtr& connection, int from, Pipe::Segment segment);
    void arm(const ConnectionPtr& connection, int from);
    void deliver(const ConnectionPtr& connection, int from);
    void break_end(Connection& connection, int end);
    // Breaks this side and notifies the other.
    void reset(const ConnectionPtr& connection, int end);
    void close(const ConnectionPtr& connection, int end);
    void try_connect(const ConnectionPtr& connection, std::function<void(bool accepted)> done,
                     Duration retry_after);
    void wake(io::Gate* gate);
    void resume_stalled();
    void note(std::string_view what, const Connection& connection, int end,
              std::initializer_list<std::uint64_t> numbers);
    std::uint16_t free_port(const std::string& host);

    Scheduler& scheduler_;
    LaneId lane_;
    Prng random_;
    Prng cut_random_;  // Decides how streams are split into segments and reads.
    std::set<std::tuple<std::string, std::string, std::uint16_t>> cuts_;  // The arguments of `cut`.
    std::map<std::string, HostState> hosts_;  // Only hosts that are not running.
    std::map<std::pair<std::string, std::uint16_t>, std::shared_ptr<ListenerState>> listeners_;
    std::map<std::uint64_t, ConnectionPtr> connections_;
    std::map<std::string, std::uint16_t> last_ports_;
    std::uint64_t last_connection_ = 0;
};

}  // namespace pabal::sim
