// A regular expression for topic names, with which members of consumer groups subscribe (KIP-848)
// and links choose what they copy. It uses RE2, which matches in linear time and with bounded
// memory. The syntax is that of RE2/J, which Kafka uses.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

namespace pabal::metadata {

class TopicPattern {
public:
    // Error: INVALID_REGULAR_EXPRESSION, with `name` and the reason.
    static Result<TopicPattern> parse(const std::string& expression,
                                      const std::string& name = "SubscribedTopicRegex");
    TopicPattern(TopicPattern&&) noexcept;
    ~TopicPattern();

    // Returns whether the expression matches the whole name.
    bool matches(std::string_view topic) const;

private:
    struct Compiled;
    explicit TopicPattern(std::unique_ptr<Compiled> compiled);
    std::unique_ptr<Compiled> compiled_;
};

}  // namespace pabal::metadata
