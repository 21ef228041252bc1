#include "group/summary.h"

#include "group/group_record.h"
#include "group/share/group.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::group {

bool Summary::may_expire(WallTime now, Duration retention) const {
    if (listed.group_type == share_group_type) return false;
    return topics.empty() || now.milliseconds >= expire_timestamp ||
           now.milliseconds - retention.to_milliseconds() >= retained_since;
}

bool Summary::covers(const record::KeyValue& record) const {
    const auto parsed = parse_group_record(record.key, record.value);
    const auto* commit = parsed.ok() ? std::get_if<OffsetCommit>(&*parsed) : nullptr;
    if (!commit || !commit->value || !topics.contains(commit->topic)) return false;
    return commit->value->expire_timestamp >= 0
               ? commit->value->expire_timestamp >= expire_timestamp
               : commit->value->commit_timestamp >= retained_since;
}

Bytes Summary::encode() const {
    wire::Writer writer;
    writer.string(listed.group_id);
    writer.string(listed.protocol_type);
    writer.string(listed.group_state);
    writer.string(listed.group_type);
    writer.boolean(has_members);
    writer.int64(retained_since);
    writer.int64(expire_timestamp);
    for (const std::string& topic : topics) writer.string(topic);
    return writer.take_bytes();
}

Summary Summary::decode(const Bytes& bytes) {
    wire::Reader reader(bytes);
    Summary summary;
    reader.string(summary.listed.group_id, "group_id");
    reader.string(summary.listed.protocol_type, "protocol_type");
    reader.string(summary.listed.group_state, "group_state");
    reader.string(summary.listed.group_type, "group_type");
    summary.has_members = reader.boolean("has_members");
    summary.retained_since = reader.int64("retained_since");
    summary.expire_timestamp = reader.int64("expire_timestamp");
    while (reader.ok() && reader.remaining() > 0) {
        std::string topic;
        reader.string(topic, "topic");
        summary.topics.insert(std::move(topic));
    }
    return summary;
}

}  // namespace pabal::group
