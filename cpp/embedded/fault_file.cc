#include "embedded/fault_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>

#include "broker/faults/subjects.h"
#include "embedded/fault_codec.h"
#include "embedded/shared_ring.h"
#include "os/shard.h"
#include "os/socket_owner.h"
#include "os/system_error.h"

namespace pabal::embedded {
namespace {

using broker::Fault;

constexpr std::uint64_t file_format = 0x3374'6c75'6166'6270;  // "pbfault3"
constexpr std::size_t table_bytes = 256 << 10;
constexpr std::size_t counts_size = 8192;

Error unusable(const std::string& name, const std::string& why) {
    return Error{ErrorCode::invalid_config, "cannot use " + name + " for faults: " + why};
}

}  // namespace

// All zeros is the empty state.
struct FaultFile::Content {
    struct Counts {
        std::atomic<std::int64_t> selected;
        std::atomic<std::int64_t> confirmed;
    };
    struct Table {
        std::atomic<std::uint32_t> size_bytes;
        std::uint8_t bytes[table_bytes];
    };

    Counts& counts_of(std::int32_t fault) {
        return counts[static_cast<std::size_t>(fault) % counts_size];
    }

    std::uint64_t format;
    std::int32_t last_id;
    std::atomic<bool> skips_syncs;
    // Selects one of the two tables. The writer fills the other one, so that a writer that is
    // killed leaves a valid table behind.
    std::atomic<std::uint64_t> version;
    Mark log_start;
    std::atomic<std::int32_t> test_process;  // 0 until it asks for the processes of clients.
    std::atomic<std::int32_t> meter_count;
    Table tables[2];
    Counts counts[counts_size];
    // By port: 0 for none, node + 1 for a listener, and its negative for a connection.
    std::atomic<std::int64_t> ports[1 << 16];
    SharedRing requests;
    SharedRing facts;
    SharedRing traffic;
};

Result<std::shared_ptr<FaultFile>> FaultFile::open(const std::string& path) {
    const int descriptor = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
    if (descriptor < 0) return unusable(path, os::describe(errno));
    auto file = map(descriptor, path);
    close(descriptor);
    return file;
}

Result<std::shared_ptr<FaultFile>> FaultFile::map(int descriptor, const std::string& name) {
    struct stat status{};
    const bool is_new = fstat(descriptor, &status) == 0 && status.st_size == 0;
    const bool fits =
        is_new ? ftruncate(descriptor, sizeof(Content)) == 0 : status.st_size == sizeof(Content);
    void* memory =
        fits ? mmap(nullptr, sizeof(Content), PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
             : MAP_FAILED;
    const char* other_content = "it is neither empty nor a file of faults";
    if (memory == MAP_FAILED)
        return unusable(name, fits || is_new ? os::describe(errno) : other_content);
    std::shared_ptr<FaultFile> file(new FaultFile(static_cast<Content*>(memory)));
    if (is_new) file->content_->format = file_format;
    if (file->content_->format != file_format) return unusable(name, other_content);
    return file;
}

FaultFile::FaultFile(Content* content) : content_(content), process_(getpid()) {}

FaultFile::~FaultFile() {
    munmap(content_, sizeof(Content));
}

// --- the table

std::uint64_t FaultFile::version() const {
    return content_->version.load(std::memory_order_acquire);
}

std::optional<std::vector<Fault>> FaultFile::faults_after(std::uint64_t* known) const {
    for (std::uint64_t current = version(); current != *known; current = version()) {
        const Content::Table& table = content_->tables[current % 2];
        const Bytes bytes = Bytes::copy_of(
            ByteView(table.bytes, std::min<std::size_t>(table.size_bytes, table_bytes)));
        std::atomic_thread_fence(std::memory_order_acquire);
        if (version() != current) continue;  // The writer may have begun to reuse this table.
        *known = current;
        return decode_faults(bytes.view());
    }
    return std::nullopt;
}

std::vector<Fault> FaultFile::faults() const {
    std::uint64_t empty = 0;
    return faults_after(&empty).value_or(std::vector<Fault>());
}

bool FaultFile::write(const std::vector<Fault>& faults) {
    const Bytes bytes = encode_faults(faults);
    if (bytes.size() > table_bytes) return false;
    Content::Table& table = content_->tables[(version() + 1) % 2];
    // A reader that sees these bytes must also see the version that has retired their table.
    std::atomic_thread_fence(std::memory_order_release);
    std::memcpy(table.bytes, bytes.data(), bytes.size());
    table.size_bytes = static_cast<std::uint32_t>(bytes.size());
    ++content_->version;
    return true;
}

Result<std::int32_t> FaultFile::add(std::vector<Fault> rows) {
    const std::lock_guard lock(writing_);
    std::vector<Fault> all = faults();
    std::int32_t id = ++content_->last_id;
    const auto shares_counts = [&](const Fault& other) {
        return &content_->counts_of(other.id) == &content_->counts_of(id);
    };
    // The table is full long before all counts are in use.
    while (std::ranges::any_of(all, shares_counts)) id = ++content_->last_id;
    content_->counts_of(id).selected = 0;
    content_->counts_of(id).confirmed = 0;
    for (Fault& row : rows) {
        row.id = id;
        all.push_back(std::move(row));
    }
    if (write(all)) return id;
    return Error{ErrorCode::policy_violation,
                 "cannot set the fault: the table of faults is full; end some of them"};
}

void FaultFile::remove(std::int32_t fault) {
    const std::lock_guard lock(writing_);
    std::vector<Fault> all = faults();
    if (std::erase_if(all, [&](const Fault& one) { return one.id == fault; }) > 0) write(all);
}

std::int64_t FaultFile::count(std::int32_t fault) {
    return content_->counts_of(fault).selected++;
}

void FaultFile::confirm(std::int32_t fault) {
    ++content_->counts_of(fault).confirmed;
}

std::int64_t FaultFile::counted(std::int32_t fault) const {
    return content_->counts_of(fault).selected;
}

std::int64_t FaultFile::confirmed(std::int32_t fault) const {
    return content_->counts_of(fault).confirmed;
}

void FaultFile::skip_syncs() {
    content_->skips_syncs = true;
}

bool FaultFile::skips_syncs() const {
    return content_->skips_syncs;
}

// --- the log

const broker::Subjects& FaultFile::subjects_of(std::int16_t api) const {
    return broker::Subjects::of(api);
}

void FaultFile::log(const broker::LoggedRequest& request) {
    content_->requests.append(encoded_size(request),
                              [&](void* into) { encode_request(request, into); });
}

FaultFile::Mark FaultFile::log_end() const {
    return {content_->requests.end(), os::Shard::steady_now()};
}

FaultFile::Mark FaultFile::log_start() const {
    return content_->log_start;
}

void FaultFile::start_log() {
    content_->log_start = log_end();
}

FaultFile::Logged FaultFile::logged_since(Mark start) const {
    Logged logged;
    const auto take = [&](std::uint64_t, ByteView bytes) {
        broker::LoggedRequest request = decode_request(bytes);
        if (request.received >= start.time) logged.requests.push_back(std::move(request));
    };
    logged.is_complete = content_->requests.read(start.position, take).is_complete;
    return logged;
}

// --- facts

void FaultFile::note(const broker::ClientFact& fact) {
    content_->facts.append(encoded_size(fact), [&](void* into) { encode_fact(fact, into); });
}

FaultFile::Facts FaultFile::facts_since(std::uint64_t position) const {
    std::map<std::uint64_t, broker::ClientFact> facts;
    const auto reading = content_->facts.read(
        position, [&](std::uint64_t at, ByteView bytes) { facts[at] = decode_fact(bytes); });
    return {std::move(facts), reading.is_complete, reading.next};
}

std::uint64_t FaultFile::facts_end() const {
    return content_->facts.end();
}

void FaultFile::identify_processes() {
    content_->test_process = getpid();
}

bool FaultFile::identifies_processes() const {
    return content_->test_process != 0;
}

broker::ClientProcess FaultFile::process_at(std::uint16_t port) const {
    const auto is_wanted = [&](std::uint16_t own, std::uint16_t peer) {
        return own == port && content_->ports[peer] > 0;
    };
    const std::int32_t id = os::socket_owner(is_wanted, content_->test_process);
    return {id, id == 0 ? 0 : std::max(getpgid(id), 0)};
}

// --- traffic

void FaultFile::add_meters(std::int32_t count) {
    // A forked child leaves the timelines of its parent alone.
    if (getpid() == process_) content_->meter_count += count;
}

bool FaultFile::is_metered() const {
    return content_->meter_count.load(std::memory_order_relaxed) > 0;
}

void FaultFile::log(broker::Traffic step) {
    step.time = os::Shard::steady_now();
    step.broker_process = process_;
    content_->traffic.append(encoded_size(step), [&](void* into) { encode_traffic(step, into); });
}

FaultFile::TrafficSince FaultFile::traffic_since(std::uint64_t position) const {
    TrafficSince found;
    const auto reading = content_->traffic.read(position, [&](std::uint64_t at, ByteView bytes) {
        found.by_position.emplace_back(at, decode_traffic(bytes));
    });
    found.is_complete = reading.is_complete;
    found.next = reading.next;
    return found;
}

FaultFile::Mark FaultFile::traffic_end() const {
    return {content_->traffic.end(), os::Shard::steady_now()};
}

// --- ports

void FaultFile::set_listener(std::uint16_t port, std::int32_t node) {
    content_->ports[port] = std::int64_t{node} + 1;
}

void FaultFile::set_connection(std::uint16_t port, std::int32_t node) {
    content_->ports[port] = -(std::int64_t{node} + 1);
}

std::int32_t FaultFile::node_at(std::uint16_t port) const {
    return static_cast<std::int32_t>(std::abs(content_->ports[port].load()) - 1);
}

void FaultFile::forget_connections(std::int32_t node) {
    for (auto& entry : content_->ports) {
        std::int64_t connection = -(std::int64_t{node} + 1);
        if (entry.load(std::memory_order_relaxed) == connection)
            entry.compare_exchange_strong(connection, 0);
    }
}

}  // namespace pabal::embedded
