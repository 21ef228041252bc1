#include "application/group_protocol.h"

#include "client/consumer_protocol.h"
#include "wire/consumer_protocol.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::application {
namespace {

constexpr std::int64_t most_tasks = 100'000;

std::vector<client::NamedPartition> partitions_of(const Outline& outline, const TaskSet& tasks) {
    std::vector<client::NamedPartition> partitions;
    for (const TaskId task : tasks) {
        for (const Outline::Topic& topic : outline.parts[task.part].topics) {
            if (task.partition >= topic.partition_count) continue;
            partitions.push_back({topic.name, PartitionIndex(task.partition)});
        }
    }
    return partitions;
}

void write_task(wire::Writer& out, TaskId task) {
    out.int32(static_cast<std::int32_t>(task.part));
    out.int32(task.partition);
}

void write_tasks(wire::Writer& out, const TaskSet& tasks) {
    out.array_count(tasks.size());
    for (const TaskId task : tasks) write_task(out, task);
}

void write_peer(wire::Writer& out, const Peer& peer) {
    out.uuid(peer.process);
    out.int32(peer.thread_count);
    out.string(peer.endpoint);
}

void write_outline(wire::Writer& out, const Outline& outline) {
    out.uint32(outline.fingerprint);
    out.array_count(outline.parts.size());
    for (const Outline::Part& part : outline.parts) {
        out.int32(part.task_count);
        out.boolean(part.has_state);
        out.array_count(part.topics.size());
        for (const Outline::Topic& topic : part.topics) {
            out.string(topic.name);
            out.int32(topic.partition_count);
        }
    }
}

// Calls `read` for each element of an array.
template <class Read>
void read_each(wire::Reader& in, const char* field, Read read) {
    constexpr std::size_t least_bytes = 6;
    const std::int64_t count = in.array_count(least_bytes, least_bytes, field, false);
    for (std::int64_t index = 0; index < count && in.ok(); ++index) read();
}

TaskId read_task(wire::Reader& in) {
    return {in.uint32("part"), in.int32("partition")};
}

TaskSet read_tasks(wire::Reader& in) {
    TaskSet tasks;
    read_each(in, "tasks", [&] { tasks.insert(read_task(in)); });
    return tasks;
}

Peer read_peer(wire::Reader& in) {
    Peer peer{in.uuid("process"), in.int32("thread_count"), ""};
    in.string(peer.endpoint, "endpoint");
    if (peer.thread_count < 1) in.fail("thread_count", "is not positive");
    return peer;
}

Outline read_outline(wire::Reader& in) {
    Outline outline{in.uint32("fingerprint"), {}};
    std::int64_t task_count = 0;
    read_each(in, "parts", [&] {
        Outline::Part part{in.int32("task_count"), in.boolean("has_state"), {}};
        read_each(in, "topics", [&] {
            Outline::Topic& topic = part.topics.emplace_back();
            in.string(topic.name, "name");
            topic.partition_count = in.int32("partition_count");
        });
        task_count += part.task_count;
        if (part.task_count < 0 || task_count > most_tasks) in.fail("task_count", "is invalid");
        outline.parts.push_back(std::move(part));
    });
    return outline;
}

}  // namespace

Bytes encode_candidate(const Candidate& candidate, std::int32_t generation) {
    wire::Writer out;
    write_peer(out, candidate.peer);
    out.int64(candidate.started_at.milliseconds);
    write_outline(out, candidate.outline);
    out.int32(candidate.standby_count);
    out.int32(candidate.revision);
    write_tasks(out, candidate.held);
    write_tasks(out, candidate.warm);
    out.array_count(candidate.saved.size());
    for (const auto& [task, offset] : candidate.saved) {
        write_task(out, task);
        out.int64(offset);
    }
    std::vector<std::string> topics;
    for (const Outline::Part& part : candidate.outline.parts) {
        for (const Outline::Topic& topic : part.topics) topics.push_back(topic.name);
    }
    return client::encode_subscription(std::move(topics),
                                       partitions_of(candidate.outline, candidate.held), generation,
                                       out.take_bytes());
}

std::optional<Candidate> decode_candidate(const Bytes& subscription) {
    const auto parsed = wire::parse_subscription(subscription);
    if (!parsed || !parsed->user_data) return std::nullopt;
    wire::Reader in(*parsed->user_data);
    Candidate candidate;
    candidate.peer = read_peer(in);
    candidate.started_at = WallTime{in.int64("started_at")};
    candidate.outline = read_outline(in);
    candidate.standby_count = in.int32("standby_count");
    candidate.revision = in.int32("revision");
    candidate.held = read_tasks(in);
    candidate.warm = read_tasks(in);
    read_each(in, "saved", [&] {
        const TaskId task = read_task(in);
        candidate.saved[task] = in.int64("offset");
    });
    if (!in.ok()) return std::nullopt;
    return candidate;
}

std::vector<Bytes> encode_assignments(std::span<const Candidate> members,
                                      std::span<const Share> shares) {
    wire::Writer out;
    out.array_count(members.size());
    for (std::size_t index = 0; index < members.size(); ++index) {
        write_peer(out, members[index].peer);
        write_tasks(out, shares[index].active);
    }
    const Bytes roster = out.take_bytes();
    std::vector<Bytes> assignments;
    for (const Share& share : shares) {
        out.raw(roster);
        write_tasks(out, share.active);
        write_tasks(out, share.standby);
        write_tasks(out, share.awaited);
        out.boolean(share.is_newest);
        assignments.push_back(client::encode_assignment(
            partitions_of(newest_of(members).outline, share.active), out.take_bytes()));
    }
    return assignments;
}

std::optional<Assignment> decode_assignment(const Bytes& assignment) {
    const auto parsed = wire::parse_assignment(assignment);
    if (!parsed || !parsed->user_data) return std::nullopt;
    wire::Reader in(*parsed->user_data);
    Assignment result;
    read_each(in, "peers", [&] {
        result.peers.push_back(read_peer(in));
        for (const TaskId task : read_tasks(in)) result.owners[task] = result.peers.size() - 1;
    });
    result.share = {read_tasks(in), read_tasks(in), read_tasks(in), in.boolean("is_newest")};
    if (!in.ok()) return std::nullopt;
    return result;
}

}  // namespace pabal::application
