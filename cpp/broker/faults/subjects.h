// The groups, transactional ids, topics and partitions that requests and responses name, in the
// same form for all APIs.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "broker/exchange.h"
#include "broker/faults/fault.h"

namespace pabal::broker {

// The smallest part of a message that can fail by itself, with the names of the parts around it.
// The views refer to the message.
struct Subject {
    std::string_view group;
    std::string_view transactional_id;
    std::string_view topic;  // Newer versions have only the id.
    TopicId topic_id;
    std::int32_t partition = -1;
    std::int64_t offset = -1;
    const Rope* records = nullptr;
    ErrorCode error = ErrorCode::none;  // That of the outermost part that has one.

    bool has_records() const { return records != nullptr && !records->empty(); }
};

// The subjects of one API's messages.
class Subjects {
public:
    using Select = std::function<bool(const Subject&)>;
    using Visit = std::function<void(const Subject&)>;

    // The API must be served.
    static const Subjects& of(std::int16_t api);

    // Only before the request is handled.
    virtual void visit_request(Exchange& exchange, const Visit& visit) const = 0;
    virtual void visit_response(Exchange& exchange, const Visit& visit) const = 0;
    // Takes the selected subjects out of the request, unless the fault lets them be carried out.
    // Returns a function that puts `error` into the response, after the request was handled.
    virtual std::function<void()> fail(Exchange& exchange, int version, const Fault& fault,
                                       const Select& select, const Error& error) const = 0;

protected:
    ~Subjects() = default;
};

}  // namespace pabal::broker
