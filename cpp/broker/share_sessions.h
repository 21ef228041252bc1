// The share sessions of this broker (KIP-932): which partitions each member of a share group
// fetches here. A session ends when its member closes it, or with the connection that opened it;
// the member's records are then released. Lives on the first shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "metadata/acls.h"
#include "share/deliveries.h"

namespace pabal::runtime {
struct ShareWatch;
}

namespace pabal::broker {

// Special values of share_session_epoch in a request.
inline constexpr std::int32_t opening_share_epoch = 0;
inline constexpr std::int32_t closing_share_epoch = -1;

struct ShareSession {
    struct Partition {
        bool was_fetched = false;  // And without an error the last time.
        bool has_existed = false;
    };

    std::string group;
    std::string member;
    share::Holder holder = 0;
    std::uint64_t connection = 0;
    std::int32_t next_epoch = 1;
    std::map<TopicPartition, Partition> partitions;
    std::size_t fetch_count = 0;  // Decides which partition is asked first.
    std::shared_ptr<runtime::ShareWatch> watch;
    metadata::Acls judged_by;  // When all partitions were last checked.
    bool is_closed = false;
    Duration lock_duration;  // As of this offset of the metadata:
    Offset configured_at{-2};
};

class ShareSessions {
public:
    using Pointer = std::shared_ptr<ShareSession>;
    using Release = std::function<void(const ShareSession&)>;

    ShareSessions(std::size_t max_count, Release release)
        : max_count_(max_count), release_(std::move(release)) {}

    // Opens a session without partitions. A member that has one keeps its records. `*connection`
    // identifies the connection, and is 0 until this sets it. SHARE_SESSION_LIMIT_REACHED.
    Result<Pointer> open(const std::string& group, const std::string& member,
                         std::uint64_t* connection);
    // For a request with any other epoch. SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH.
    Result<Pointer> resume(const std::string& group, const std::string& member, std::int32_t epoch);
    // Releases the member's records, also if the session was closed before.
    void close(const Pointer& session);
    void connection_closed(std::uint64_t connection);

    std::size_t size() const { return sessions_.size(); }

private:
    std::size_t max_count_;
    Release release_;
    std::map<std::pair<std::string, std::string>, Pointer> sessions_;
    std::uint64_t last_id_ = 0;
};

}  // namespace pabal::broker
