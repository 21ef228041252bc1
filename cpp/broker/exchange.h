// One request and its response, behind an interface that is the same for all APIs. It lets a single
// coroutine dispatch them all; one for each API would be a third of this folder's code.
#pragma once

#include <coroutine>
#include <string_view>
#include <utility>

#include "broker/access.h"
#include "broker/client_quotas.h"
#include "broker/context.h"
#include "broker/refusals.h"
#include "broker/request.h"
#include "broker/routing.h"
#include "io/task.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::broker {

template <class Request, class Response>
struct Messages;

// Returns a field of a message that is nullable in some APIs.
inline std::string_view text_or_empty(const std::string& text) {
    return text;
}
inline std::string_view text_or_empty(const std::optional<std::string>& text) {
    return text ? *text : std::string_view();
}

class Exchange : public io::InCachedBlock {
public:
    explicit Exchange(wire::ApiKey api) : api_(api) {}
    virtual ~Exchange() = default;

    // Returns null if the exchange is of another API.
    template <class Request, class Response>
    Messages<Request, Response>* messages() {
        return api_ == Request::api_key ? static_cast<Messages<Request, Response>*>(this) : nullptr;
    }

    virtual Status decode_request(wire::Reader& reader) = 0;
    virtual Usage usage(Context* context) = 0;
    virtual io::ShardId shard(const Context& context) const = 0;
    // Returns false, and keeps the refusal as the response, if the client lacks a right for the
    // whole request.
    virtual bool authorize(Context* context) = 0;
    // Keeps `error` as the response to the whole request.
    virtual void refuse(const Error& error) = 0;

    // Awaits the API's handler, and keeps its response.
    struct Handling {
        bool await_ready() const { return false; }
        std::coroutine_handle<> await_suspend(std::coroutine_handle<> awaiter) const {
            return exchange->start_handler(context, awaiter);
        }
        void await_resume() const { exchange->end_handler(); }

        Exchange* exchange;
        Context* context;
    };
    Handling handle(Context* context) { return {this, context}; }

    // Returns the error of the response as a whole, if the API has such a field.
    virtual ErrorCode error_code() const = 0;
    virtual void encode_response(wire::Writer& writer) const = 0;
    // Writes the request's throttle time into the response. Returns whether that changed it.
    virtual bool add_throttle_time() = 0;

private:
    virtual std::coroutine_handle<> start_handler(Context* context,
                                                  std::coroutine_handle<> awaiter) = 0;
    virtual void end_handler() = 0;

    wire::ApiKey api_;
};

template <class Request, class Response>
struct Messages : Exchange {
    Messages() : Exchange(Request::api_key) {}

    Request request;  // Moves to the handler.
    Response response;
};

template <class Request, class Response,
          io::Task<Response> (*handler)(Context*, RequestContext*, Request)>
class ExchangeOf final : public Messages<Request, Response> {
public:
    // `circumstances` must outlive the exchange.
    explicit ExchangeOf(RequestContext* circumstances) : request_(circumstances) {}

    Status decode_request(wire::Reader& reader) override {
        return decode(reader, this->request, request_->version);
    }
    Usage usage(Context* context) override { return Usage(context, request_, &this->request); }
    io::ShardId shard(const Context& context) const override {
        return shard_for(context, this->request);
    }

    bool authorize(Context* context) override {
        constexpr ApiRights rights = rights_of(Request::api_key);
        static_assert(rights.listed, "every API needs a row in broker/api_rights.h");
        constexpr bool on_transaction = rights.dispatch_checks(AclResource::transactional_id);
        constexpr bool on_group = rights.dispatch_checks(AclResource::group);
        if constexpr (on_transaction || on_group || rights.dispatch_checks(AclResource::cluster)) {
            if (!context->authorizer) return true;
            std::string_view transactional_id, group;
            if constexpr (on_transaction) transactional_id = this->request.transactional_id;
            if constexpr (on_group) group = text_or_empty(this->request.group_id);
            const Status allowed = Access(context, request_).check_request(transactional_id, group);
            if (!allowed.ok()) {
                refuse(allowed.error());
                return false;
            }
        }
        return true;
    }
    void refuse(const Error& error) override {
        request_->failed(error.code);
        if constexpr (requires { this->request.acks; })
            request_->suppress_reply = this->request.acks == 0;
        this->response = broker::refuse<Response>(this->request, request_->version, error);
    }

    ErrorCode error_code() const override {
        if constexpr (requires { this->response.error_code; }) return this->response.error_code;
        return ErrorCode::none;
    }
    void encode_response(wire::Writer& writer) const override {
        encode(writer, this->response, request_->version);
    }
    bool add_throttle_time() override { return tell_throttle(*request_, &this->response); }

private:
    std::coroutine_handle<> start_handler(Context* context,
                                          std::coroutine_handle<> awaiter) override {
        handling_ = handler(context, request_, std::move(this->request));
        return handling_.await_suspend(awaiter);
    }
    void end_handler() override {
        // The task is destroyed here, on the handler's shard, and with it the request's memory.
        this->response = std::exchange(handling_, {}).await_resume();
    }

    RequestContext* request_;
    io::Task<Response> handling_;
};

}  // namespace pabal::broker
