// Turns request frames into responses: reads the header, decodes and authorizes the request, runs
// the API's handler and encodes its response. The program links only if every API that the table
// lists as served has a handler.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/rope.h"
#include "broker/context.h"
#include "broker/faults/produce_note.h"
#include "broker/request.h"
#include "io/task.h"

namespace pabal::wire {
#define PABAL_SERVED_API(Name, name) \
    struct Name##Request;            \
    struct Name##Response;
#include "wire/served_apis.inc"
#undef PABAL_SERVED_API
}  // namespace pabal::wire

namespace pabal::broker {

// The handlers, each in its own file handlers/NN_name.cc. `context` and `request` must outlive the
// task. routing.h says on which shard each runs.
#define PABAL_SERVED_API(Name, name)                                                        \
    io::Task<wire::Name##Response> handle_##name(Context* context, RequestContext* request, \
                                                 wire::Name##Request message);
#include "wire/served_apis.inc"
#undef PABAL_SERVED_API

class Exchange;

class Dispatch {
public:
    explicit Dispatch(Context* context);
    ~Dispatch();
    Dispatch(const Dispatch&) = delete;
    Dispatch& operator=(const Dispatch&) = delete;

    // The outcome of a request: a response, no response, or a closed connection.
    struct Answer {
        Rope reply;                 // Includes the length prefix. If empty, nothing is sent.
        std::string close_because;  // If not empty, the connection is closed without a response.
    };
    struct Row;
    // A request whose header was read. Its listener serves its API and version.
    struct Call {
        Call();
        ~Call();

        RequestContext request;
        Bytes frame;
        std::size_t body_position = 0;
        Row* row = nullptr;  // Null for ApiVersions in an unsupported version.
        std::unique_ptr<Exchange> exchange;  // Null until the request is decoded.
        // Set by FaultHook if it leaves a Produce to `handle`, which then has it logged.
        std::optional<ProduceNote> note;
        Answer answer;
        // Returns whether the connection's next request may start before this one is answered.
        bool pipelined() const;
    };
    // Reads the header into `call`. Returns false if the connection must be closed, with the reason
    // in `close_because`.
    bool open(Bytes frame, Peer* peer, Instant received, Call* call, std::string* close_because);
    // Decodes and handles the request, and sets its answer. `call` must outlive the task.
    io::Task<void> run(Call* call);
    // Answers the request with `error`, without handling it.
    void refuse(Call* call, const Error& error);

private:
    friend class FaultHook;

    // The part of `run` after the request was decoded.
    io::Task<void> handle(Call* call);
    // Sets the call's answer to the response that its exchange has.
    static void encode_answer(Call* call);
    io::Task<void> reject_malformed(Call* call, std::string why);
    io::Task<void> unknown_api_versions(Call* call) const;
    // Counts the request in the metrics, and returns how long it took.
    Duration account(const Call& call, std::size_t reply_bytes);

    Context* context_;
    std::vector<std::unique_ptr<Row>> rows_;  // By API key; null for APIs that are not served.
};

}  // namespace pabal::broker
