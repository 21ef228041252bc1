// What a misbehaving client has learned from responses, such as member ids and epochs. Each fact
// keeps its previous value, for requests that are out of date.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>

namespace pabal::sim {

// The ids that a request is about. Each is a number below `count`.
struct Subject {
    static constexpr int count = 3;

    int group = 0;
    int seat = 0;  // A member of the group, a producer or a broker.
    int topic = 0;
    int partition = 0;

    [[nodiscard]] std::string group_id() const { return "odd-group-" + std::to_string(group); }
    [[nodiscard]] std::string transactional_id() const { return "odd-id-" + std::to_string(seat); }
    [[nodiscard]] std::string topic_name() const { return "odd-" + std::to_string(topic); }
};

class Facts {
public:
    // Numbers are given as text, and UUIDs as their bytes. `name` is a string literal.
    void set(std::string_view name, const Subject& subject, std::string value);
    // Returns a guess if the fact was never set.
    [[nodiscard]] std::string get(std::string_view name, const Subject& subject,
                                  bool is_stale = false) const;

private:
    struct History {
        std::string current;
        std::string previous;
    };

    std::map<std::tuple<std::string_view, int, int>, History> histories_;
};

}  // namespace pabal::sim
