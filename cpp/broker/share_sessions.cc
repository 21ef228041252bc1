#include "broker/share_sessions.h"

#include <vector>

#include "runtime/shares/share_partition.h"

namespace pabal::broker {
namespace {

void end_share_fetch(ShareSession* session) {
    if (const auto wakeup = std::exchange(session->watch->wakeup, nullptr)) wakeup->ring();
}

}  // namespace

Result<ShareSessions::Pointer> ShareSessions::open(const std::string& group,
                                                   const std::string& member,
                                                   std::uint64_t* connection) {
    if (sessions_.size() >= max_count_ && !sessions_.contains({group, member})) {
        return Error{ErrorCode::share_session_limit_reached,
                     "This broker has " + std::to_string(max_count_) +
                         " share sessions; raise group.share.max.share.sessions."};
    }
    Pointer& session = sessions_[{group, member}];
    if (!session) {
        session = std::make_shared<ShareSession>();
        session->group = group;
        session->member = member;
        session->holder = ++last_id_;
        session->watch = std::make_shared<runtime::ShareWatch>();
    }
    if (*connection == 0) *connection = ++last_id_;
    end_share_fetch(session.get());
    session->connection = *connection;
    session->next_epoch = 1;
    session->partitions.clear();
    session->watch->pending.clear();
    return session;
}

Result<ShareSessions::Pointer> ShareSessions::resume(const std::string& group,
                                                     const std::string& member,
                                                     std::int32_t epoch) {
    const auto found = sessions_.find({group, member});
    if (found == sessions_.end()) return Error{ErrorCode::share_session_not_found, ""};
    ShareSession& session = *found->second;
    if (epoch == closing_share_epoch) return found->second;
    if (epoch != session.next_epoch) return Error{ErrorCode::invalid_share_session_epoch, ""};
    session.next_epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return found->second;
}

void ShareSessions::close(const Pointer& session) {
    release_(*session);
    if (std::exchange(session->is_closed, true)) return;
    end_share_fetch(session.get());
    sessions_.erase({session->group, session->member});
}

void ShareSessions::connection_closed(std::uint64_t connection) {
    std::vector<Pointer> ended;
    for (const auto& [key, session] : sessions_) {
        if (session->connection == connection) ended.push_back(session);
    }
    for (const Pointer& session : ended) close(session);
}

}  // namespace pabal::broker
