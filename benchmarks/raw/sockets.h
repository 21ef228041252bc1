// Loopback sockets, big-endian fields and options for the raw client and the raw server. Both
// programs share no code with pabal, and exit at the first error.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

namespace pabal::raw {

enum Api { produce_api = 0, fetch_api = 1, offset_commit_api = 8 };

[[noreturn]] inline void fail(const std::string& message) {
    std::fprintf(stderr, "%s\n", message.c_str());
    std::_Exit(1);
}

// Returns the result of a system call that must succeed.
template <typename T>
T checked(T result, const char* call) {
    if (result < 0) fail(std::string(call) + " failed: " + std::strerror(errno));
    return result;
}

// Command-line arguments of the form name=value.
struct Options {
    char** arguments;

    std::string text(const std::string& name) const {
        for (auto argument = arguments + 1; *argument; ++argument)
            if (std::string_view(*argument).starts_with(name + "="))
                return *argument + name.size() + 1;
        fail("the argument " + name + "=VALUE is missing");
    }
    std::int64_t number(const std::string& name) const { return std::stoll(text(name)); }
};

// The unread part of a message. Widths are in bytes.
struct Reader {
    std::string_view rest;

    std::string_view take(std::size_t size) {
        if (size > rest.size()) fail("a message is truncated");
        const auto taken = rest.substr(0, size);
        rest.remove_prefix(size);
        return taken;
    }
    std::int64_t number(int width) {
        const auto bytes = take(width);
        std::int64_t value = static_cast<std::int8_t>(bytes[0]);
        for (const auto byte : bytes.substr(1))
            value = value << 8 | static_cast<std::uint8_t>(byte);
        return value;
    }
    std::string_view text() {
        const auto size = number(2);
        return take(size < 0 ? 0 : size);
    }
};

// A buffer of outgoing frames.
struct Writer {
    std::string bytes;
    std::size_t frame_start = 0;

    Writer& number(int width, std::int64_t value) {
        while (width-- > 0) bytes.push_back(static_cast<char>(value >> 8 * width));
        return *this;
    }
    Writer& text(std::string_view value) {
        number(2, value.size()).bytes.append(value);
        return *this;
    }
    Writer& begin_frame() {
        frame_start = bytes.size();
        return number(4, 0);
    }
    // Fills in the frame's size, which includes bytes that are sent from files.
    void end_frame(std::size_t file_bytes = 0) {
        const std::uint32_t size = htonl(bytes.size() - frame_start - 4 + file_bytes);
        std::memcpy(&bytes[frame_start], &size, sizeof size);
    }
};

// Returns the size of the first frame with its length prefix, or 0 if it is incomplete.
inline std::size_t complete_frame_bytes(std::string_view input) {
    if (input.size() < 4) return 0;
    const std::size_t size = 4 + Reader{input}.number(4);
    return size <= input.size() ? size : 0;
}

inline sockaddr_in loopback(int port) {
    return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
}

inline int open_socket() {
    const int descriptor = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    const int on = 1;
    checked(setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "setsockopt");
    return descriptor;
}

inline int connect_to(int port) {
    const int descriptor = open_socket();
    auto address = loopback(port);
    checked(connect(descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address), "connect");
    return descriptor;
}

inline void watch(int epoll, int operation, int descriptor, std::uint32_t events, void* owner) {
    epoll_event event{events, {owner}};
    checked(epoll_ctl(epoll, operation, descriptor, &event), "epoll_ctl");
}

}  // namespace pabal::raw
