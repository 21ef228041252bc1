// The limit of the machine: a server that moves the same bytes through sockets and files as a
// broker, and does nothing else. It answers the requests of client.cc for one topic, with large
// aligned writes and sendfile for fetches. It validates nothing and keeps no index, and the end of
// each file is only in its memory.
//
// Each thread is pinned to a core and has a port that serves all partitions. The program prints the
// ports, and exits at the end of its input. Its files have no names, so they disappear with it.
#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <csignal>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "sockets.h"

namespace pabal::raw {
namespace {

constexpr std::size_t read_bytes = 256 << 10;
constexpr off_t most_gathered_bytes = 128 << 20;  // Of all files.

// A file that is written in aligned pieces. Bytes that do not fill a piece wait in reused memory.
// Direct writes take the least processor time, but are no faster than the disk.
class File {
public:
    File(const std::string& directory, off_t piece_bytes, bool is_direct)
        : piece_bytes_(piece_bytes), is_direct_(is_direct) {
        auto path = directory + "/pabal-raw-XXXXXX";
        descriptor_ = checked(mkostemp(path.data(), is_direct ? O_DIRECT : 0), "mkostemp");
        checked(unlink(path.c_str()), "unlink");
        void* memory = mmap(nullptr, piece_bytes, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
        if (memory == MAP_FAILED) fail("mmap failed");
        tail_ = static_cast<char*>(memory);
    }

    int descriptor() const { return descriptor_; }
    off_t written() const { return written_; }
    off_t end() const { return written_ + tail_bytes_; }
    // The bytes after those that are written.
    std::string_view tail() const { return {tail_, static_cast<std::size_t>(tail_bytes_)}; }

    void append(std::string_view bytes) {
        while (tail_bytes_ + std::ssize(bytes) >= piece_bytes_) {
            const off_t all = (tail_bytes_ + std::ssize(bytes)) / piece_bytes_ * piece_bytes_;
            const std::string_view taken =
                bytes.substr(0, (is_direct_ ? piece_bytes_ : all) - tail_bytes_);
            bytes.remove_prefix(taken.size());
            if (is_direct_) gather(taken);  // A direct write needs aligned memory.
            write(is_direct_ ? std::string_view() : taken);
        }
        gather(bytes);
    }

private:
    void gather(std::string_view bytes) {
        tail_bytes_ += bytes.copy(tail_ + tail_bytes_, bytes.size());
    }

    void write(std::string_view after_tail) {
        const iovec pieces[] = {{tail_, tail().size()},
                                {const_cast<char*>(after_tail.data()), after_tail.size()}};
        const off_t size = std::exchange(tail_bytes_, 0) + std::ssize(after_tail);
        if (checked(pwritev(descriptor_, pieces, 2, written_), "pwritev") < size)
            fail("a write was incomplete: the disk is full");
        written_ += size;
    }

    off_t piece_bytes_;
    bool is_direct_;
    int descriptor_ = -1;
    char* tail_ = nullptr;
    off_t tail_bytes_ = 0;
    off_t written_ = 0;
};

struct Partition {
    std::mutex mutex;
    std::vector<File> files;  // One for each replica; the first is the leader's.
    off_t start = 0;          // Retention has freed the bytes before it.
};

struct Topic {
    explicit Topic(Options options)
        : batch_bytes(options.number("batch_bytes")),
          batch_records(options.number("batch_records")),
          retention_bytes(options.number("retention_bytes")),
          partitions(options.number("partitions")) {
        const auto directory = options.text("directory");
        const bool is_direct = options.number("direct") != 0;
        const auto replicas = options.number("replicas");
        const std::size_t share = most_gathered_bytes / (replicas * std::ssize(partitions));
        const auto piece_bytes =
            std::clamp<off_t>(std::bit_floor(share), 4096, is_direct ? 1 << 20 : 256 << 10);
        for (auto& partition : partitions) {
            while (std::ssize(partition.files) < replicas)
                partition.files.emplace_back(directory, piece_bytes, is_direct);
        }
    }

    off_t batch_bytes;
    off_t batch_records;
    off_t retention_bytes;  // Of each partition; 0 keeps everything.
    std::vector<Partition> partitions;
};

// A blocking socket. The client always reads, so writes wait only briefly. Failed writes are
// ignored: the next read notices that the client has left.
struct Connection {
    int socket = -1;
    std::vector<char> partial{};  // The start of an incomplete frame, and room for its rest.
    std::size_t partial_bytes = 0;
    std::string waiting_fetch{};
};

// Records that belong at a position of the output.
struct FileRange {
    std::size_t output_position;
    int file;
    off_t start;
    off_t end;
};

// One thread with its listener and connections.
class Shard {
public:
    explicit Shard(Topic& topic) : topic_(topic) {
        auto address = loopback(0);
        socklen_t size = sizeof address;
        checked(bind(listener_, reinterpret_cast<sockaddr*>(&address), size), "bind");
        checked(listen(listener_, SOMAXCONN), "listen");
        checked(getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size),
                "getsockname");
        port_ = ntohs(address.sin_port);
        to_follower_ = connect_to(port_);
        checked(fcntl(to_follower_, F_SETFL, O_NONBLOCK), "fcntl");
        from_leader_ = accept_socket();
        watch(epoll_, EPOLL_CTL_ADD, listener_, EPOLLIN, nullptr);
    }

    int port() const { return port_; }

    void run(int core) {
        cpu_set_t cores{};
        CPU_SET(core, &cores);
        checked(sched_setaffinity(0, sizeof cores, &cores), "sched_setaffinity");
        for (std::array<epoll_event, 256> events;;) {
            // Waiting fetches find the appends of other threads by polling.
            const int count =
                epoll_wait(epoll_, events.data(), events.size(), waiting_.empty() ? -1 : 1);
            for (int index = 0; index < count; ++index) {
                if (auto* connection = static_cast<Connection*>(events[index].data.ptr)) {
                    serve(*connection);
                } else {
                    auto& added = connections_.emplace_back(Connection{accept_socket()});
                    watch(epoll_, EPOLL_CTL_ADD, added.socket, EPOLLIN, &added);
                }
            }
            std::erase_if(waiting_, [this](Connection* connection) {
                const bool answered = answer(Reader{connection->waiting_fetch});
                flush(connection->socket);
                return answered;
            });
        }
    }

private:
    int accept_socket() const { return checked(accept(listener_, nullptr, nullptr), "accept"); }

    void serve(Connection& connection) {
        // An incomplete frame is completed in place, so that its bytes are copied at most once.
        const auto kept = connection.partial_bytes;
        auto& buffer = kept > 0 ? connection.partial : input_;
        const auto size = recv(connection.socket, buffer.data() + kept, buffer.size() - kept, 0);
        if (size <= 0) {
            std::erase(waiting_, &connection);
            close(connection.socket);
            return;
        }
        Reader input{{buffer.data(), kept + size}};
        while (const auto frame_bytes = complete_frame_bytes(input.rest)) {
            const auto frame = input.take(frame_bytes);
            if (answer(Reader{frame})) continue;
            connection.waiting_fetch = frame;
            waiting_.push_back(&connection);
        }
        flush(connection.socket);
        connection.partial_bytes = input.rest.size();
        if (input.rest.empty()) return;
        connection.partial.resize(input.rest.size() < 4 ? 4 : 4 + Reader{input.rest}.number(4));
        if (kept == 0) input.rest.copy(connection.partial.data(), input.rest.size());
    }

    // Adds the response to the output. Returns false for a fetch that has to wait for records.
    bool answer(Reader request) {
        request.take(4);  // Size.
        const auto api = request.number(2);
        request.take(2);  // Version.
        output_.begin_frame().number(4, request.number(4));
        request.text();  // Client id.
        if (api == fetch_api) return fetch(request);
        if (api == produce_api)
            produce(request);
        else if (api == offset_commit_api)
            output_.number(4, 1).text("").number(4, 0);  // A topic without errors.
        else
            fail("API " + std::to_string(api) + " is not supported");
        output_.end_frame();
        return true;
    }

    // Copies the topic's name and partition count to the response, and returns the count.
    std::int64_t echo_topic(Reader& request) {
        output_.number(4, request.number(4)).text(request.text());
        const auto count = request.number(4);
        output_.number(4, count);
        return count;
    }

    void produce(Reader& request) {
        request.take(8);  // No transactional id, acks, timeout.
        for (auto count = echo_topic(request); count > 0; --count) {
            const auto index = request.number(4);
            append(topic_.partitions.at(index), request.take(request.number(4)));
            output_.number(4, index).bytes.append(26, '\0');  // Error code, offsets, time.
        }
        output_.number(4, 0);  // Throttle time.
    }

    void append(Partition& partition, std::string_view batch) {
        const std::lock_guard lock(partition.mutex);
        partition.files[0].append(batch);
        for (std::size_t replica = 1; replica < partition.files.size(); ++replica)
            replicate(batch, partition.files[replica]);
        const auto retained = topic_.retention_bytes;
        if (retained == 0 || partition.files[0].end() - partition.start < 2 * retained) return;
        for (const File& file : partition.files)
            checked(fallocate(file.descriptor(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                              partition.start, retained),
                    "fallocate");
        partition.start += retained;
    }

    // Copies bytes through a loopback connection whose two ends belong to this thread.
    void replicate(std::string_view batch, File& follower) {
        for (std::size_t sent = 0, received = 0; received < batch.size();) {
            if (sent == received)
                sent += checked(send(to_follower_, &batch[sent], batch.size() - sent, 0), "send");
            const std::size_t size =
                checked(recv(from_leader_, copy_.data(), copy_.size(), 0), "recv");
            follower.append({copy_.data(), size});
            received += size;
        }
    }

    bool fetch(Reader& request) {
        request.take(25);                // Replica, wait, limits, isolation level, session.
        output_.bytes.append(10, '\0');  // Throttle time, error code, session.
        off_t total_bytes = 0;
        off_t file_bytes = 0;
        for (auto count = echo_topic(request); count > 0; --count) {
            const auto index = request.number(4);
            auto& partition = topic_.partitions.at(index);
            const std::lock_guard lock(partition.mutex);
            const File& file = partition.files[0];
            request.take(4);  // Leader epoch.
            const off_t start = request.number(8) / topic_.batch_records * topic_.batch_bytes;
            request.take(8);  // Log start offset.
            const off_t limit = request.number(4) / topic_.batch_bytes * topic_.batch_bytes;
            const off_t end = file.end();
            const auto size = std::min(end - start, limit);
            const auto high_watermark = end / topic_.batch_bytes * topic_.batch_records;
            output_.number(4, index).number(2, 0).number(8, high_watermark);
            output_.number(8, high_watermark).number(8, 0).number(4, 0).number(4, size);
            const off_t written = std::clamp<off_t>(file.written() - start, 0, size);
            if (written > 0)
                ranges_.push_back(
                    {output_.bytes.size(), file.descriptor(), start, start + written});
            if (written < size)
                output_.bytes +=
                    file.tail().substr(start + written - file.written(), size - written);
            file_bytes += written;
            total_bytes += size;
        }
        if (total_bytes > 0)
            output_.end_frame(file_bytes);
        else
            output_.bytes.resize(output_.frame_start);
        return total_bytes > 0;
    }

    void flush(int socket) {
        auto& bytes = output_.bytes;
        std::size_t sent = 0;
        for (auto [position, file, start, end] : ranges_) {
            send(socket, &bytes[sent], position - sent, MSG_MORE);
            sent = position;
            while (start < end && sendfile(socket, file, &start, end - start) > 0) {
            }
        }
        if (sent < bytes.size()) send(socket, &bytes[sent], bytes.size() - sent, 0);
        bytes.clear();
        ranges_.clear();
    }

    Topic& topic_;
    int epoll_ = checked(epoll_create1(0), "epoll_create1");
    int listener_ = open_socket();
    int port_ = 0;
    int to_follower_ = -1;
    int from_leader_ = -1;
    std::deque<Connection> connections_;
    std::vector<Connection*> waiting_;
    std::vector<char> input_ = std::vector<char>(read_bytes);
    std::vector<char> copy_ = std::vector<char>(read_bytes);
    Writer output_;
    std::vector<FileRange> ranges_;
};

}  // namespace
}  // namespace pabal::raw

int main(int, char** arguments) {
    using namespace pabal::raw;
    std::signal(SIGPIPE, SIG_IGN);
    Topic topic({arguments});
    cpu_set_t cores{};
    checked(sched_getaffinity(0, sizeof cores, &cores), "sched_getaffinity");
    std::deque<Shard> shards;
    for (int core = 0; core < CPU_SETSIZE; ++core) {
        if (!CPU_ISSET(core, &cores)) continue;
        auto& shard = shards.emplace_back(topic);
        std::thread(&Shard::run, &shard, core).detach();
        std::printf("%d ", shard.port());
    }
    std::puts("");
    std::fflush(stdout);
    while (std::getchar() != EOF) {
    }
    std::_Exit(0);  // The threads still use the topic.
}
