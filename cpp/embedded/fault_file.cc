#include "embedded/fault_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>

#include "broker/faults/subjects.h"
#include "embedded/fault_codec.h"
#include "os/shard.h"
#include "os/system_error.h"

namespace pabal::embedded {
namespace {

using broker::Fault;

constexpr std::uint64_t file_format = 0x3174'6c75'6166'6270;  // "pbfault1"
constexpr std::size_t table_bytes = 256 << 10;
constexpr std::size_t counts_size = 8192;
constexpr std::size_t log_words = 1 << 20;  // 8 MiB: about 100,000 requests.
constexpr std::size_t word_bytes = sizeof(std::uint64_t);
constexpr std::size_t line_words = 8;  // Of a cache line.
constexpr std::size_t small_entry_words = 64;

// Marks an entry of the log as complete. Its position is part of it, so that neither an older entry
// nor the content of another is taken for one.
std::uint64_t seal_of(std::uint64_t position) {
    return position ^ file_format;
}

std::size_t words_for(std::size_t bytes) {
    return (bytes + word_bytes - 1) / word_bytes;
}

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
    std::atomic<std::uint64_t>& log_word(std::uint64_t position) {
        return log[position % log_words];
    }

    std::uint64_t format;
    std::int32_t last_id;
    // Selects one of the two tables. The writer fills the other one, so that a writer that is
    // killed leaves a valid table behind.
    std::atomic<std::uint64_t> version;
    Mark log_start;
    alignas(64) std::atomic<std::uint64_t> log_end;
    Table tables[2];
    Counts counts[counts_size];
    // By port: 0 for none, node + 1 for a listener, and its negative for a connection.
    std::atomic<std::int64_t> ports[1 << 16];
    // Each entry has its seal, its size in bytes, and its content.
    std::atomic<std::uint64_t> log[log_words];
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

// --- the log

const broker::Subjects& FaultFile::subjects_of(std::int16_t api) const {
    return broker::Subjects::of(api);
}

void FaultFile::log(const broker::LoggedRequest& request) {
    const std::size_t size_bytes = encoded_size(request);
    const std::size_t size = words_for(size_bytes);
    std::array<std::uint64_t, small_entry_words> small;
    std::vector<std::uint64_t> large(size > small.size() ? size : 0);
    std::uint64_t* words = large.empty() ? small.data() : large.data();
    words[size - 1] = 0;
    encode_request(request, words);

    Content& content = *content_;
    // An entry that is larger than the log overwrites its own start, and so counts as lost.
    const std::uint64_t position = content.log_end.fetch_add(2 + size);
    content.log_word(position + 1).store(size_bytes, std::memory_order_relaxed);
    for (std::size_t index = 0; index < size; ++index)
        content.log_word(position + 2 + index).store(words[index], std::memory_order_relaxed);
    content.log_word(position).store(seal_of(position), std::memory_order_release);
    // The log is larger than the caches, so the next entry would wait for memory.
    for (const std::size_t ahead : {line_words, 2 * line_words})
        __builtin_prefetch(&content.log_word(position + 2 + size + ahead), 1);
}

FaultFile::Mark FaultFile::log_end() const {
    return {content_->log_end, os::Shard::steady_now()};
}

FaultFile::Mark FaultFile::log_start() const {
    return content_->log_start;
}

void FaultFile::start_log() {
    content_->log_start = log_end();
}

FaultFile::Logged FaultFile::logged_since(Mark start) const {
    std::uint64_t position = start.position;
    Logged logged;
    const auto is_overwritten = [&] {
        const std::uint64_t end = content_->log_end;
        if (end - position <= log_words) return false;
        logged.is_complete = false;
        position = end - log_words;
        return true;
    };
    for (const std::uint64_t end = content_->log_end; position < end;) {
        if (is_overwritten()) continue;
        // Without a seal, this word is within an entry, or its broker has not finished it.
        const bool is_sealed = content_->log_word(position) == seal_of(position);
        const std::size_t size_bytes = content_->log_word(position + 1);
        if (!is_sealed || size_bytes > log_words * word_bytes) {
            ++position;
            continue;
        }
        std::vector<std::uint64_t> words(words_for(size_bytes));
        for (std::size_t index = 0; index < words.size(); ++index)
            words[index] = content_->log_word(position + 2 + index);
        if (is_overwritten()) continue;
        const ByteView bytes(reinterpret_cast<const std::uint8_t*>(words.data()), size_bytes);
        broker::LoggedRequest request = decode_request(bytes);
        if (request.received >= start.time) logged.requests.push_back(std::move(request));
        position += 2 + words.size();
    }
    return logged;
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
