// One thread of producers and readers that use as little CPU as possible. load.py runs it.
//
// The file `plan` has a line for each connection:
//   produce PORT FRAME...              sends these frames of the file `frames`, the first at once
//   tail PORT GROUP PARTITION...       follows the log end; commits offsets unless GROUP is "-"
//   catch-up PORT GROUP PARTITION...   starts again at offset 0 when it reaches the log end
//
// Each line on standard input sets the produce requests per second (0 for none, -1 for a closed
// loop), and is answered with the counts since the previous line, as JSON. The program exits at the
// end of its input, and fails at the first error code in a response.
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <deque>
#include <fstream>
#include <iostream>
#include <sstream>
#include <vector>

#include "sockets.h"

namespace pabal::raw {
namespace {

using Nanoseconds = std::int64_t;

constexpr Nanoseconds second = 1'000'000'000;
constexpr std::int64_t closed_loop = -1;
// Smaller frames are cheaper to copy, many in one write.
constexpr std::size_t sendfile_threshold_bytes = 8192;

Nanoseconds now() {
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * second + time.tv_nsec;
}

void check_error_code(Reader& response, const char* api) {
    if (const auto code = response.number(2))
        fail(std::string(api) + " was answered with error code " + std::to_string(code));
}

// Counts of latencies, in buckets that are at most 1/64 of their value wide.
class Histogram {
public:
    void add(std::uint64_t latency) {
        const int shift = std::max<int>(std::bit_width(latency), 7) - 7;
        ++counts_[shift][latency >> shift];
    }

    // Prints pairs of a bucket's upper bound and its count.
    void print() const {
        const char* separator = "";
        for (std::size_t shift = 0; shift < counts_.size(); ++shift) {
            for (std::size_t index = 0; index < counts_[shift].size(); ++index) {
                if (counts_[shift][index] == 0) continue;
                std::cout << separator << '[' << ((index + 1) << shift) << ','
                          << counts_[shift][index] << ']';
                separator = ",";
            }
        }
    }

private:
    std::array<std::array<std::uint32_t, 128>, 58> counts_{};
};

// The settings and counts that all connections share.
struct Load {
    Options options;
    std::string topic = options.text("topic");
    std::size_t frame_bytes = options.number("frame_bytes");
    std::size_t in_flight = options.number("in_flight");
    std::int64_t batch_bytes = options.number("batch_bytes");
    std::int64_t batch_records = options.number("batch_records");
    int frame_file = checked(open(options.text("frames").c_str(), O_RDONLY), "open");
    void* frames =
        mmap(nullptr, lseek(frame_file, 0, SEEK_END), PROT_READ, MAP_SHARED, frame_file, 0);
    int epoll = checked(epoll_create1(0), "epoll_create1");

    std::int64_t rate = 0;
    Histogram latencies{};
    std::int64_t fetched_bytes = 0;
    std::int64_t fetch_count = 0;
};

// A non-blocking socket with its buffers.
class Connection {
public:
    Connection(Load& load, int port) : load_(load), socket_(connect_to(port)) {
        checked(fcntl(socket_, F_SETFL, O_NONBLOCK), "fcntl");
        watch(load_.epoll, EPOLL_CTL_ADD, socket_, EPOLLIN, this);
    }
    Connection(const Connection&) = delete;
    virtual ~Connection() { close(socket_); }

    virtual void read_responses() = 0;
    virtual void write_requests() = 0;

protected:
    // Returns the bytes that a call moved: 0 if it would have blocked.
    static std::size_t transferred(ssize_t result, const char* call) {
        if (result == 0) fail("the server closed a connection");
        return result < 0 && errno == EAGAIN ? 0 : checked(result, call);
    }

    bool receive() {
        char buffer[8192];
        const auto size = transferred(recv(socket_, buffer, sizeof buffer, 0), "recv");
        input_.append(buffer, size);
        return size > 0;
    }

    void flush() {
        auto& bytes = output_.bytes;
        if (bytes.empty()) return;
        bytes.erase(0, transferred(send(socket_, bytes.data(), bytes.size(), 0), "send"));
        set_blocked(!bytes.empty());
    }

    void set_blocked(bool blocked) {
        if (blocked == blocked_) return;
        blocked_ = blocked;
        watch(load_.epoll, EPOLL_CTL_MOD, socket_, blocked ? EPOLLIN | EPOLLOUT : EPOLLIN, this);
    }

    Load& load_;
    int socket_;
    std::string input_;
    Writer output_;

private:
    bool blocked_ = false;
};

// A connection that sends prebuilt frames of Produce version 7.
class Producer final : public Connection {
public:
    Producer(Load& load, int port, std::istream& plan) : Connection(load, port) {
        for (off_t frame = 0; plan >> frame;) positions_.push_back(frame * load.frame_bytes);
    }

    // Adds a request. Its latency counts from `due`, even if it has to wait for earlier ones.
    void schedule(Nanoseconds due) {
        due_.push_back(due);
        write_requests();
    }

    void read_responses() override {
        receive();
        const auto arrived = now();
        Reader input{input_};
        while (const auto size = complete_frame_bytes(input.rest)) {
            check(Reader{input.take(size)});
            load_.latencies.add(arrived - due_.front());
            due_.pop_front();
            --sent_count_;
        }
        input_.erase(0, input_.size() - input.rest.size());
    }

    void write_requests() override {
        if (load_.rate == closed_loop && due_.size() < load_.in_flight)
            due_.resize(load_.in_flight, now());
        while (sent_count_ < std::min(due_.size(), load_.in_flight) && write_frame()) {
            ++sent_count_;
            if (++next_ == positions_.size()) next_ = 0;
        }
        flush();
    }

private:
    static void check(Reader response) {
        response.take(12);  // Size, correlation id, topic count.
        response.text();
        for (auto count = response.number(4); count > 0; --count) {
            response.take(4);  // Partition.
            check_error_code(response, "Produce");
            response.take(24);  // Base offset, append time, log start offset.
        }
    }

    // Returns false if the socket took only a part of the frame.
    bool write_frame() {
        off_t position = positions_[next_] + partial_bytes_;
        const auto size = load_.frame_bytes - partial_bytes_;
        if (load_.frame_bytes < sendfile_threshold_bytes) {
            output_.bytes.append(static_cast<const char*>(load_.frames) + position, size);
            return true;
        }
        const auto sent =
            transferred(sendfile(socket_, load_.frame_file, &position, size), "sendfile");
        partial_bytes_ = sent == size ? 0 : partial_bytes_ + sent;
        set_blocked(sent < size);
        return sent == size;
    }

    std::vector<off_t> positions_;  // Of this connection's frames in the file.
    std::size_t next_ = 0;
    std::size_t partial_bytes_ = 0;  // The part of the next frame that is sent.
    std::deque<Nanoseconds> due_;    // Of all unanswered requests.
    std::size_t sent_count_ = 0;     // The unanswered requests that are sent.
};

// A connection that sends Fetch version 10, with the Java consumer's default limits, and lets the
// kernel discard the records. All batches are equal, so the size of a response gives the next
// offset.
class Consumer final : public Connection {
public:
    Consumer(Load& load, int port, bool rewinds, std::istream& plan)
        : Connection(load, port), rewinds_(rewinds) {
        plan >> group_;
        for (std::size_t partition = 0; plan >> partition;) {
            partitions_.push_back(partition);
            offsets_.resize(std::max(offsets_.size(), partition + 1));
        }
    }

    void read_responses() override {
        while (advance()) {
        }
    }

    void write_requests() override {
        if (awaited_ == Awaited::nothing) {
            if (group_ != "-" && now() >= next_commit_)
                commit();
            else
                fetch();
        }
        flush();
    }

private:
    enum class Awaited { nothing, commit, header, partition, records };

    static constexpr std::size_t header_bytes = 28;  // Without the topic's name.
    static constexpr std::size_t partition_header_bytes = 38;

    void begin_request(Api api, int version) {
        output_.begin_frame().number(2, api).number(2, version).number(4, 0).text("benchmark");
    }

    void fetch() {
        begin_request(fetch_api, 10);
        output_.number(4, -1).number(4, 500);             // Replica, wait in ms.
        output_.number(4, 1).number(4, 50 << 20);         // Minimum and maximum bytes.
        output_.number(1, 0).number(4, 0).number(4, -1);  // Read uncommitted, no session.
        output_.number(4, 1).text(load_.topic).number(4, partitions_.size());
        for (const auto partition : partitions_) {
            output_.number(4, partition).number(4, -1).number(8, offsets_[partition]);
            output_.number(8, -1).number(4, 1 << 20);  // Log start offset, maximum bytes.
        }
        output_.number(4, 0).end_frame();
        awaited_ = Awaited::header;
    }

    void commit() {
        begin_request(offset_commit_api, 2);
        output_.text(group_).number(4, -1).text("").number(8, -1);  // No member, no retention.
        output_.number(4, 1).text(load_.topic).number(4, partitions_.size());
        for (const auto partition : partitions_)
            output_.number(4, partition).number(8, offsets_[partition]).text("");
        output_.end_frame();
        next_commit_ = now() + second;
        awaited_ = Awaited::commit;
    }

    // Reads the next part of the response. Returns false if there is nothing more to read.
    bool advance() {
        Reader input{input_};
        switch (awaited_) {
            case Awaited::nothing: return false;
            case Awaited::records: return discard_records();
            case Awaited::commit:
                if (complete_frame_bytes(input_) == 0) return receive();
                read_commit(input);
                break;
            case Awaited::header:
                if (input_.size() < header_bytes + load_.topic.size()) return receive();
                read_header(input);
                break;
            case Awaited::partition:
                if (input_.size() < partition_header_bytes) return receive();
                read_partition(input);
                break;
        }
        input_.erase(0, input_.size() - input.rest.size());
        return true;
    }

    void read_commit(Reader& input) {
        input.take(12);  // Size, correlation id, topic count.
        input.text();
        for (auto count = input.number(4); count > 0; --count) {
            input.take(4);  // Partition.
            check_error_code(input, "OffsetCommit");
        }
        awaited_ = Awaited::nothing;
    }

    void read_header(Reader& input) {
        input.take(12);  // Size, correlation id, throttle time.
        check_error_code(input, "Fetch");
        input.take(8);  // Session, topic count.
        input.text();
        unread_partition_count_ = input.number(4);
        ++load_.fetch_count;
        awaited_ = Awaited::partition;
    }

    void read_partition(Reader& input) {
        auto& offset = offsets_.at(input.number(4));
        check_error_code(input, "Fetch");
        const auto high_watermark = input.number(8);
        input.take(20);  // Last stable offset, log start offset, no aborted transactions.
        const std::size_t size = std::max<std::int64_t>(input.number(4), 0);
        const auto batch_count = size / load_.batch_bytes;
        load_.fetched_bytes += batch_count * load_.batch_bytes;
        offset += batch_count * load_.batch_records;
        if (rewinds_ && offset >= high_watermark) offset = 0;
        unread_bytes_ = size - input.take(std::min(size, input.rest.size())).size();
        awaited_ = Awaited::records;
    }

    bool discard_records() {
        if (unread_bytes_ > 0)
            unread_bytes_ -= transferred(recv(socket_, nullptr, unread_bytes_, MSG_TRUNC), "recv");
        if (unread_bytes_ > 0) return false;
        awaited_ = --unread_partition_count_ > 0 ? Awaited::partition : Awaited::nothing;
        return true;
    }

    bool rewinds_;
    std::string group_;
    std::vector<std::size_t> partitions_;
    std::vector<std::int64_t> offsets_;  // By partition.
    Nanoseconds next_commit_ = 0;
    Awaited awaited_ = Awaited::nothing;
    std::int64_t unread_partition_count_ = 0;
    std::size_t unread_bytes_ = 0;  // Of the current partition's records.
};

// The event loop.
class Client {
public:
    explicit Client(Options options) : load_{options} {
        if (load_.frames == MAP_FAILED) fail("the file of frames cannot be mapped");
        std::ifstream plan(options.text("plan"));
        for (std::string line; std::getline(plan, line);) {
            std::istringstream words(line);
            std::string role;
            int port = 0;
            words >> role >> port;
            if (role == "produce")
                producers_.emplace_back(load_, port, words).schedule(now());
            else
                consumers_.emplace_back(load_, port, role == "catch-up", words).write_requests();
        }
        watch(load_.epoll, EPOLL_CTL_ADD, STDIN_FILENO, EPOLLIN, &std::cin);
        watch(load_.epoll, EPOLL_CTL_ADD, timer_, EPOLLIN, &timer_);
    }

    void run() {
        for (std::array<epoll_event, 256> events;;) {
            const int count = epoll_wait(load_.epoll, events.data(), events.size(), -1);
            for (int index = 0; index < count; ++index) {
                void* owner = events[index].data.ptr;
                if (owner == &std::cin) {
                    std::int64_t rate = 0;
                    if (!(std::cin >> rate)) return;
                    report();
                    if (rate != load_.rate && !producers_.empty()) set_rate(rate);
                } else if (owner == &timer_) {
                    send_due_requests();
                } else {
                    auto* connection = static_cast<Connection*>(owner);
                    if (events[index].events != EPOLLOUT) connection->read_responses();
                    connection->write_requests();
                }
            }
        }
    }

private:
    void report() {
        std::cout << R"({"fetched_bytes":)" << load_.fetched_bytes << R"(,"fetch_count":)"
                  << load_.fetch_count << R"(,"latencies":[)";
        load_.latencies.print();
        std::cout << "]}" << std::endl;
        load_.fetched_bytes = 0;
        load_.fetch_count = 0;
        load_.latencies = {};
    }

    void set_rate(std::int64_t rate) {
        load_.rate = rate;
        next_due_ = now();
        send_due_requests();
        for (auto& producer : producers_) producer.write_requests();
    }

    void send_due_requests() {
        itimerspec expiry{};
        if (load_.rate > 0) {
            for (const auto time = now(); next_due_ <= time; next_due_ += second / load_.rate)
                producers_[scheduled_count_++ % producers_.size()].schedule(next_due_);
            expiry.it_value = {next_due_ / second, next_due_ % second};
        }
        checked(timerfd_settime(timer_, TFD_TIMER_ABSTIME, &expiry, nullptr), "timerfd_settime");
    }

    Load load_;
    std::deque<Producer> producers_;
    std::deque<Consumer> consumers_;
    int timer_ = checked(timerfd_create(CLOCK_MONOTONIC, 0), "timerfd_create");
    Nanoseconds next_due_ = 0;
    std::size_t scheduled_count_ = 0;
};

}  // namespace
}  // namespace pabal::raw

int main(int, char** arguments) {
    pabal::raw::Client({arguments}).run();
}
