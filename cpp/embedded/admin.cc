#include "embedded/admin.h"

#include <deque>

#include "metadata/topic_pattern.h"
#include "os/node_ports.h"
#include "os/threads.h"

namespace pabal::embedded {

// A client needs neither disk nor store; these ports stay unused.
struct Admin::Parts {
    Parts(std::vector<io::Address> bootstrap, client::Admin::Options options)
        : ports("pabal-admin", std::make_shared<os::PolicyTime>(), nullptr) {
        ports.shard().run([&] {
            admin = std::make_unique<client::Admin>(&ports.ports(), std::move(bootstrap),
                                                    std::move(options));
        });
    }
    ~Parts() {
        ports.shard().run([this] { admin.reset(); });
    }

    void begin_first() { io::detach(waiting.front()(admin.get())); }

    os::NodePorts ports;
    // Used on the shard only. The first call in `waiting` is running.
    std::unique_ptr<client::Admin> admin;
    std::deque<std::function<io::Task<void>(client::Admin*)>> waiting;
    bool abandoned = false;
};

Admin::Admin(std::vector<io::Address> bootstrap, client::Admin::Options options)
    : parts_(std::make_unique<Parts>(std::move(bootstrap), std::move(options))) {}

Admin::~Admin() {
    // Abandoned calls end by their deadlines; the last one frees the parts.
    bool busy = false;
    parts_->ports.shard().run([&] {
        busy = !parts_->waiting.empty();
        parts_->abandoned = busy;
    });
    if (busy) static_cast<void>(parts_.release());
}

void Admin::post(std::function<io::Task<void>(client::Admin* admin)> call) {
    Parts* parts = parts_.get();
    parts->ports.shard().post([parts, call = std::move(call)]() mutable {
        parts->waiting.push_back(std::move(call));
        if (parts->waiting.size() == 1) parts->begin_first();
    });
}

void Admin::ended(Parts* parts) {
    parts->ports.shard().post([parts] {
        parts->waiting.pop_front();
        if (!parts->waiting.empty()) {
            parts->begin_first();
        } else if (parts->abandoned) {
            // A separate thread, because the destructor joins this one.
            os::destroy_in_background(std::unique_ptr<Parts>(parts));
        }
    });
}

Status check_topic_pattern(const std::string& expression) {
    const auto pattern = metadata::TopicPattern::parse(expression);
    if (!pattern.ok()) return pattern.error();
    return {};
}

bool matches_topic_pattern(const std::string& expression, const std::string& topic) {
    const auto pattern = metadata::TopicPattern::parse(expression);
    return pattern.ok() && pattern->matches(topic);
}

}  // namespace pabal::embedded
