#include "rpc/http.h"

#include <fmt/format.h>

#include <charconv>

#include "security/text.h"
#include "security/tls_context.h"

namespace pabal::rpc {
namespace {

using security::skip;
using Body = std::optional<std::string>;

constexpr std::size_t max_http_bytes = 1 << 20;

Error http_failure(std::string message) {
    return {ErrorCode::network_exception, std::move(message)};
}

std::size_t leading_number(std::string_view text, int base = 10) {
    text = security::trim(text);
    std::size_t number = SIZE_MAX;
    std::from_chars(text.data(), text.data() + text.size(), number, base);
    return number;
}

Body joined_chunks(std::string_view rest) {
    for (std::string body; rest.find('\n') != rest.npos; skip(&rest, "\r\n")) {
        const std::size_t size = leading_number(rest, 16);
        rest.remove_prefix(rest.find('\n') + 1);
        if (size == 0) return body;
        if (size > rest.size()) break;
        body += rest.substr(0, size);
        rest.remove_prefix(size);
    }
    return std::nullopt;
}

struct PreparedCall {
    io::Address address;
    io::TlsOptions tls;
    Rope message;
};

// Blocks.
Result<PreparedCall> prepare(io::Disk& disk, HttpRequest request) {
    std::string_view url = request.url;
    const bool secure = skip(&url, "https://");
    const bool has_scheme = secure || skip(&url, "http://");
    const std::string_view authority = url.substr(0, url.find('/'));
    // It would be taken for the host name, which errors show.
    if (authority.find('@') != authority.npos)
        return security::invalid_setting("the URL must not have a login before an @");
    std::string_view host = authority;
    std::size_t port = secure ? 443 : 80;
    if (const auto colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
        port = leading_number(host.substr(colon + 1));
        host = host.substr(0, colon);
    }
    if (host.ends_with(']') && skip(&host, "[")) host.remove_suffix(1);
    if (!has_scheme || host.empty() || port > UINT16_MAX || url.find_first_of(" \r\n") != url.npos)
        return security::invalid_setting(
            "expected https://HOST/PATH, http://HOST/PATH or file:PATH");
    PreparedCall call{{std::string(host), static_cast<std::uint16_t>(port)}};
    if (secure) {
        request.tls.values["security.protocol"] = "SSL";
        PABAL_TRY(request.tls.read_files([&](const std::string& path) {
            return io::read_file(disk, path, security::max_file_bytes);
        }));
        PABAL_TRY_ASSIGN(call.tls.context,
                         security::TlsContext::make(security::TlsRole::client, request.tls));
        call.tls.host = host;
    }
    std::string head = fmt::format(
        "{} {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: pabal\r\nAccept: "
        "application/json\r\nConnection: close\r\n",
        request.form.empty() ? "GET" : "POST",
        url == authority ? "/" : url.substr(authority.size()), authority);
    if (!request.form.empty())
        head += fmt::format(
            "Authorization: {}\r\nContent-Type: "
            "application/x-www-form-urlencoded\r\nContent-Length: {}\r\n",
            request.authorization, request.form.size());
    call.message = Bytes::copy_of(head + "\r\n" + request.form);
    return call;
}

}  // namespace

Result<Body> http_body(std::string_view response, bool ended) {
    if (response.size() > max_http_bytes) return http_failure("the response is larger than 1 MiB");
    Body body;
    if (const auto end = response.find("\r\n\r\n"); end != response.npos) {
        const std::string head = security::to_lower(response.substr(0, end));
        const std::string_view rest = response.substr(end + 4);
        const std::size_t status = leading_number(head.substr(head.find(' ') + 1));
        if (!head.starts_with("http/") || status > 999)
            return http_failure("the response is not HTTP");
        if (status != 200) {
            const bool is_final = status < 500 && status != 408 && status != 429;
            return Error{is_final ? ErrorCode::invalid_config : ErrorCode::network_exception,
                         fmt::format("HTTP status {}", status)};
        }
        if (ended) body = rest;
        for (std::string_view line : security::split(head, '\n')) {
            if (skip(&line, "transfer-encoding:")) body = joined_chunks(rest);
            if (skip(&line, "content-length:"))
                body = rest.size() < leading_number(line) ? Body() : Body(rest);
        }
    }
    if (!body && ended) return http_failure("the response is truncated");
    return body;
}

io::Task<Result<std::string>> http_call(const io::Ports* ports, HttpRequest request,
                                        Instant deadline) {
    Result<PreparedCall> call = Error();
    std::function<void()> work = [&] { call = prepare(ports->disk, request); };
    co_await ports->disk.run(work);
    if (!call.ok()) co_return call.error();
    auto connected = co_await ports->network.connect(call->address, deadline);
    if (!connected.ok()) co_return http_failure(connected.error().message);
    io::Stream* stream = connected->get();
    if (call->tls.context) {
        auto secured = co_await stream->start_tls(call->tls, deadline);
        if (!secured.ok()) co_return http_failure(secured.error().message);
    }
    auto written = co_await stream->write(call->message, deadline);
    if (!written.ok()) co_return http_failure(written.error().message);
    std::string response;
    Buffer buffer(16 << 10);
    for (;;) {
        auto readable = co_await stream->readable(deadline);
        if (readable.ok() && !*readable) co_return http_failure("no response in time");
        const auto read = stream->read_some(buffer.view());
        if (!read.ok()) co_return http_failure(read.error().message);
        response += as_text(buffer.view().first(read->count));
        auto body = http_body(response, read->end_of_stream);
        if (!body.ok()) co_return body.error();
        if (*body) co_return std::move(**body);
    }
}

}  // namespace pabal::rpc
