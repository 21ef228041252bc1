#include "broker/metrics_endpoint.h"

#include <fmt/format.h>

#include "io/gate.h"
#include "security/text.h"

namespace pabal::broker {
namespace {

constexpr std::size_t max_head_bytes = 8192;
constexpr std::size_t max_connections = 16;
constexpr Duration request_timeout = Duration::seconds(10);
constexpr Duration piece_timeout = Duration::seconds(10);
constexpr std::size_t body_bytes_per_turn = 256 << 10;

// Returns whether the request is for an IP address or localhost. A web page can make its own name
// lead to the loopback address, but a browser then sends that name.
bool has_local_host(std::string_view head) {
    const std::string lower = security::to_lower(head);
    for (std::string_view line : security::split(lower, '\n')) {
        if (!security::skip(&line, "host:")) continue;
        line = security::trim(line);
        const std::string_view name = line.substr(0, line.find(':'));
        if (!name.starts_with('[') && name != "localhost" &&
            name.find_first_not_of("0123456789.") != name.npos)
            return false;
    }
    return true;
}

}  // namespace

MetricsEndpoint::MetricsEndpoint(io::Clock* clock, const Logger* log,
                                 std::function<io::Task<std::string>()> render,
                                 std::function<std::string()> why_not_ready)
    : clock_(clock),
      log_(log),
      render_(std::move(render)),
      why_not_ready_(std::move(why_not_ready)) {}

MetricsEndpoint::~MetricsEndpoint() {
    ASSERT(running_ == 0, "the metrics endpoint is stopped before it is destroyed");
}

void MetricsEndpoint::serve(std::unique_ptr<io::Listener> listener) {
    listener_ = std::move(listener);
    const std::string host = listener_->local().host;
    is_on_loopback_ = host.starts_with("127.") || host == "::1";
    running_ += 1;
    io::detach(accept());
}

io::Task<void> MetricsEndpoint::accept() {
    while (!stopping_) {
        auto accepted = co_await listener_->accept();
        if (stopping_) break;
        if (!accepted.ok()) {
            log_->warning("the metrics endpoint could not accept a connection",
                          {{"reason", accepted.error().message}});
            io::Sleep sleep(*clock_, clock_->now() + Duration::milliseconds(100));
            co_await sleep;
            continue;
        }
        std::shared_ptr<io::Stream> stream = std::move(*accepted);
        // Connections that send nothing must not keep a probe out.
        if (streams_.size() >= max_connections && !reading_.empty()) {
            io::Stream* oldest = reading_.front();
            std::erase(reading_, oldest);
            std::erase(streams_, oldest);
            oldest->close();
        }
        if (streams_.size() >= max_connections) {
            stream->close();
            continue;
        }
        running_ += 1;
        streams_.push_back(stream.get());
        io::detach(answer(stream));
    }
    if (--running_ == 0) ended_.notify_all();
}

io::Task<void> MetricsEndpoint::answer(std::shared_ptr<io::Stream> stream) {
    Instant deadline = clock_->now() + request_timeout;
    std::string head;
    bool complete = false;
    reading_.push_back(stream.get());
    while (!complete && head.size() < max_head_bytes && !stopping_) {
        auto readable = co_await stream->readable(deadline);
        if (!readable.ok() || !*readable) break;
        std::uint8_t bytes[1024];
        auto read = stream->read_some(MutableByteView(bytes, sizeof bytes));
        if (!read.ok()) break;
        head.append(reinterpret_cast<const char*>(bytes), read->count);
        complete = head.find("\r\n\r\n") != std::string::npos;
        if (read->end_of_stream) break;
    }
    std::erase(reading_, stream.get());
    if (!head.empty() && !stopping_) {
        if (!complete) head.clear();
        Response response = co_await response_to(head);
        const bool with_body = !head.starts_with("HEAD ");
        co_await send(stream.get(), std::move(response), with_body);
    }
    stream->close();
    std::erase(streams_, stream.get());
    if (--running_ == 0) ended_.notify_all();
}

// The metrics of many groups take megabytes, which must not hold up the shard. Each piece has a
// deadline of its own, so a slow client gets the whole response and a stalled one is disconnected.
io::Task<void> MetricsEndpoint::send(io::Stream* stream, Response response, bool with_body) {
    Rope rope(Bytes::copy_of(fmt::format(
        "HTTP/1.1 {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        response.status, response.type, response.body.size())));
    std::string_view rest = with_body ? response.body : std::string_view();
    while (true) {
        const std::string_view piece = rest.substr(0, body_bytes_per_turn);
        rest.remove_prefix(piece.size());
        rope.append(Bytes::copy_of(piece));
        const Instant deadline = clock_->now() + piece_timeout;
        auto written = co_await stream->write(std::move(rope), deadline);
        // If the client has disconnected, nothing is lost.
        if (!written.ok() || rest.empty()) break;
        rope = Rope();
        io::Turn turn(*clock_);
        co_await turn;
    }
}

io::Task<MetricsEndpoint::Response> MetricsEndpoint::response_to(std::string head) {
    std::string_view line = std::string_view(head).substr(0, head.find("\r\n"));
    std::size_t first = line.find(' ');
    std::size_t second = first == std::string_view::npos ? first : line.find(' ', first + 1);
    if (second == std::string_view::npos || !line.substr(second + 1).starts_with("HTTP/1."))
        co_return Response{"400 Bad Request", "malformed HTTP request\n"};
    std::string_view method = line.substr(0, first);
    std::string_view target = line.substr(first + 1, second - first - 1);
    target = target.substr(0, target.find('?'));
    if (method != "GET" && method != "HEAD")
        co_return Response{"405 Method Not Allowed", "method not allowed: use GET or HEAD\n"};
    if (is_on_loopback_ && !has_local_host(head))
        co_return Response{"403 Forbidden", "unknown host name: use localhost or an IP address\n"};

    if (target == "/health") co_return Response{"200 OK", "running\n"};
    if (target == "/metrics") {
        std::string metrics = co_await render_();
        if (!metrics.empty())
            co_return Response{"200 OK", std::move(metrics),
                               "text/plain; version=0.0.4; charset=utf-8"};
    } else if (target != "/ready") {
        co_return Response{"404 Not Found", "not found: use /metrics, /health or /ready\n"};
    }
    const std::string why = why_not_ready_();
    if (why.empty()) co_return Response{"200 OK", "ready\n"};
    co_return Response{"503 Service Unavailable", "not ready: " + why + "\n"};
}

io::Task<void> MetricsEndpoint::stop() {
    stopping_ = true;
    if (listener_) listener_->close();
    std::vector<io::Stream*> streams = streams_;
    for (io::Stream* stream : streams) stream->close();
    if (running_ > 0) co_await ended_.wait(clock_);
}

}  // namespace pabal::broker
