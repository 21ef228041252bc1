// What OpenSSL alone needs to serve TLS: one connection at a time, with blocking calls. A fetch
// request gets response_bytes of zeros from memory, any other request a short response. Prints its
// port, and runs until it is killed.
#include <openssl/ssl.h>
#include <unistd.h>

#include <csignal>

#include "sockets.h"

namespace pabal::raw {
namespace {

bool read_exactly(SSL* tls, char* buffer, std::size_t size) {
    for (std::size_t done = 0, count = 0; done < size; done += count)
        if (!SSL_read_ex(tls, buffer + done, size - done, &count)) return false;
    return true;
}

std::string frame_of_zeros(std::size_t size) {
    return Writer{}.number(4, size).bytes + std::string(size, '\0');
}

void serve(SSL* tls, const std::string& fetch_response) {
    const std::string short_response = frame_of_zeros(32);
    std::string request;
    for (char prefix[4]; read_exactly(tls, prefix, sizeof prefix);) {
        request.resize(Reader{{prefix, sizeof prefix}}.number(4));
        if (!read_exactly(tls, request.data(), request.size())) return;
        const auto& response =
            Reader{request}.number(2) == fetch_api ? fetch_response : short_response;
        if (SSL_write(tls, response.data(), response.size()) <= 0) return;
    }
}

[[noreturn]] void run(Options options) {
    std::signal(SIGPIPE, SIG_IGN);
    const std::string key_store = options.text("key_store");
    SSL_CTX* context = SSL_CTX_new(TLS_server_method());
    if (!SSL_CTX_use_certificate_chain_file(context, key_store.c_str()) ||
        !SSL_CTX_use_PrivateKey_file(context, key_store.c_str(), SSL_FILETYPE_PEM) ||
        !SSL_CTX_set_ciphersuites(context, options.text("suite").c_str()))
        fail("cannot use the cipher suite or " + key_store);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_num_tickets(context, 0);

    const int listener = open_socket();
    auto address = loopback(0);
    socklen_t size = sizeof address;
    checked(bind(listener, reinterpret_cast<sockaddr*>(&address), size), "bind");
    checked(listen(listener, SOMAXCONN), "listen");
    checked(getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size), "getsockname");
    std::printf("%d\n", ntohs(address.sin_port));
    std::fflush(stdout);

    const std::string fetch_response = frame_of_zeros(options.number("response_bytes"));
    while (true) {
        const int connection = checked(accept(listener, nullptr, nullptr), "accept");
        SSL* tls = SSL_new(context);
        SSL_set_fd(tls, connection);
        if (SSL_accept(tls) == 1) serve(tls, fetch_response);
        SSL_free(tls);
        close(connection);
    }
}

}  // namespace
}  // namespace pabal::raw

int main(int, char** arguments) {
    pabal::raw::run({arguments});
}
