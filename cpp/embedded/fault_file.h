// The file through which a test and its brokers share faults. Every process maps it into memory, so
// threads and processes work alike, a paused or restarted broker needs no message, and a killed one
// loses no entry of the log. Readers and brokers never take a lock that another process holds.
// Only one process at a time may change the table. May be used from any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/exported.h"
#include "base/result.h"
#include "broker/faults/shared_faults.h"

namespace pabal::embedded {

class PABAL_EXPORTED FaultFile final : public broker::SharedFaults {
public:
    // The file must exist. An empty one is prepared; any other must have been. Error:
    // INVALID_CONFIG.
    static Result<std::shared_ptr<FaultFile>> open(const std::string& path);
    // The same for a file that is open. The descriptor stays the caller's.
    static Result<std::shared_ptr<FaultFile>> map(int descriptor, const std::string& name);
    ~FaultFile() override;

    // --- the table

    std::optional<std::vector<broker::Fault>> faults_after(std::uint64_t* version) const override;
    std::vector<broker::Fault> faults() const;
    // Changes whenever the table does.
    std::uint64_t version() const;
    // Adds the rows of one fault, and returns their id. Error: POLICY_VIOLATION if the table is
    // full.
    Result<std::int32_t> add(std::vector<broker::Fault> rows);
    void remove(std::int32_t fault);

    // The counts of a fault stay for a while after it was removed.
    std::int64_t count(std::int32_t fault) override;
    void confirm(std::int32_t fault) override;
    std::int64_t counted(std::int32_t fault) const override;
    std::int64_t confirmed(std::int32_t fault) const;

    // Says that the brokers' files are about to be deleted. Like a change of the table, it takes
    // effect when a broker applies its faults.
    void skip_syncs();
    bool skips_syncs() const;

    // --- the log, which overwrites its oldest entries

    const broker::Subjects& subjects_of(std::int16_t api) const override;
    void log(const broker::LoggedRequest& request) override;
    // A place in the log. A request belongs behind it if it arrived later; a long poll that only
    // ended later does not.
    struct Mark {
        std::uint64_t position = 0;
        Instant time;
    };
    Mark log_end() const;
    // The place from which readers are interested; `start_log` moves it to the end.
    Mark log_start() const;
    void start_log();
    struct Logged {
        std::vector<broker::LoggedRequest> requests;  // In the order in which they ended.
        bool is_complete = true;                      // False if some were overwritten.
    };
    Logged logged_since(Mark start) const;

    // --- the facts about clients, in a log of their own

    void note(const broker::ClientFact& fact) override;
    struct Facts {
        std::map<std::uint64_t, broker::ClientFact> by_position;
        bool is_complete = true;
        std::uint64_t next = 0;  // Reading on from here misses no fact, but may repeat some.
    };
    Facts facts_since(std::uint64_t position) const;
    std::uint64_t facts_end() const;
    // Lets the brokers find the process of each client. The caller's is the likeliest.
    void identify_processes();
    bool identifies_processes() const override;
    broker::ClientProcess process_at(std::uint16_t port) const override;

    // --- the traffic, in a log of its own; see TrafficReader

    void add_meters(std::int32_t count);
    bool is_metered() const override;
    void log(broker::Traffic step) override;
    struct TrafficSince {
        std::vector<std::pair<std::uint64_t, broker::Traffic>> by_position;
        bool is_complete = true;
        std::uint64_t next = 0;  // As in Facts.
    };
    TrafficSince traffic_since(std::uint64_t position) const;
    Mark traffic_end() const;

    // --- the ports of the nodes, by which they recognize each other's connections

    static constexpr std::int32_t no_node = -1;
    void set_listener(std::uint16_t port, std::int32_t node);
    void set_connection(std::uint16_t port, std::int32_t node);
    std::int32_t node_at(std::uint16_t port) const;
    // For a node whose process was killed.
    void forget_connections(std::int32_t node);

private:
    struct Content;
    explicit FaultFile(Content* content);
    bool write(const std::vector<broker::Fault>& faults);

    Content* content_;
    std::int32_t process_;  // That which has mapped the file.
    std::mutex writing_;
};

}  // namespace pabal::embedded
