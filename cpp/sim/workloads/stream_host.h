// A machine on which an instance of a stream processing application runs, is killed and starts
// again. Its calls come from a client's shard, which outlives the instance's processes.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "application/instance.h"
#include "sim/workloads/load.h"

namespace pabal::sim {

class StreamHost {
public:
    StreamHost(Load* load, Client* keeper);

    bool is_up() const { return instance_ != nullptr; }
    // Draws the number of threads and standbys, and the memory.
    void start(const streams::Layout& layout, bool is_exactly_once);
    // Makes the next start find an empty state directory.
    void replace_disk() { ++disk_count_; }
    io::Task<void> stop();
    io::Task<void> die(Death death);
    io::Task<void> pause(Duration duration);
    // Cuts its connections to one broker or to all.
    io::Task<void> cut_off(Duration duration);
    // Tells the checkers if the instance has failed.
    void check();
    // Appends the reports of the tasks that it runs.
    void list_tasks(std::vector<application::TaskReport>* tasks) const;

private:
    io::Task<void> bury();

    Load& load_;
    Client& keeper_;
    Machine machine_;
    int disk_count_ = 0;
    std::unique_ptr<Process> process_;
    std::deque<io::Ports> ports_;
    std::unique_ptr<application::Board> board_;
    std::unique_ptr<application::Instance> instance_;
    bool has_ended_ = false;
};

}  // namespace pabal::sim
