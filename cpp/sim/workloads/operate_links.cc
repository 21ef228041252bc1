// The operator of two linked clusters. In each cycle, the link copies for a while, perhaps with a
// long break; then the copy takes over, as planned or not, and the old source becomes the copy.
// The operator also writes a compacted topic and commits the offsets of a group, and shows both
// sides to the checkers. Each of its steps is repeated until it succeeds.
#include <deque>
#include <utility>

#include "sim/cluster/server.h"
#include "sim/workloads/crew.h"
#include "sim/workloads/link_requests.h"

namespace pabal::sim {
namespace {

constexpr char keys_topic[] = "keys";
constexpr char linked_group[] = "linked";
// Longer than a replica is away: it would miss tombstones even without a link.
constexpr std::int64_t tombstone_milliseconds = 5000;
constexpr std::size_t live_key_count = 8;

class OperateLinks final : public Crew<PlainSeat> {
public:
    using Crew::Crew;

    std::string name() const override { return "operators of links"; }
    std::string obstacle() const override { return "; the operator waits for " + awaited_; }

private:
    using Reports = std::map<Partition, LinkReport>;
    using Offsets = std::map<Partition, Offset>;
    struct Key {
        std::string name;
        ReadRecord value;
    };

    void take_seat(int, PlainSeat* seat) override { client_ = &seat->client; }

    io::Task<void> step(PlainSeat*) override {
        auto& random = client_->random();
        if (progress_ == 0) co_await begin();
        co_await audit();
        if (!load_.stopping && random.chance(1, 4)) co_await interrupt();
        const bool is_planned = random.chance(1, 3);
        co_await work(random.between(200, 2000), !is_planned);
        if (is_planned) {
            co_await drain();
        } else if (random.chance(1, 2)) {
            tell("cuts the line");
            load_.cut_line(random);
            co_await work(random.between(0, 500), true);
        }
        co_await fail_over(is_planned);
        co_await reverse(is_planned);
        ++progress_;
    }

    // Once all other clients have finished, the copy has to become complete.
    io::Task<void> finish(PlainSeat*) override {
        while (load_.busy_clients > 1 && !load_.abandoned) co_await retry("the other clients");
        while (!load_.abandoned) {
            const auto stable = co_await await_stable(&load_, in(source_), Duration());
            if (stable.ok()) break;
            co_await retry("the end of transactions: " + stable.error().message);
        }
        co_await catch_up();
        co_await audit();
    }

    // --- the procedures

    io::Task<void> begin() {
        TopicSpec spec{keys_topic, 1, 3, {}};
        spec.config["cleanup.policy"] = "compact";
        spec.config["delete.retention.ms"] = std::to_string(tombstone_milliseconds);
        spec.config["min.cleanable.dirty.ratio"] = "0.01";
        spec.config["segment.ms"] = "200";
        while (!load_.abandoned) {
            const auto id = co_await create_and_find(&load_, in(source_), spec);
            if (id.ok()) break;
            co_await retry("its topic: " + id.error().message);
        }
        co_await link();
        co_await catch_up();
    }

    io::Task<void> link() {
        std::string servers;
        for (const auto& host : load_.hosts(source_))
            servers += (servers.empty() ? "" : ",") + host + ":" + std::to_string(broker_port);
        const std::string prefix = "pabal.link." + link_name() + ".";
        ConfigChanges changes;
        auto& settings = changes[""];
        settings[prefix + "bootstrap.servers"] = servers;
        settings[prefix + "cluster.id"] = cluster_id_of(source_);
        settings[prefix + "topics"] = ".*";
        settings[prefix + "groups"] = linked_group;
        settings[prefix + "interval.ms"] = std::to_string(client_->random().between(100, 400));
        co_await change(copy(), changes);
    }

    // Keeps the link from copying, mostly until the source has removed tombstones.
    io::Task<void> interrupt() {
        auto& random = client_->random();
        const bool pauses = random.chance(2, 3);
        tell(pauses ? "pauses the link" : "keeps the line cut");
        if (pauses) co_await set_state(copy(), "paused");
        const Instant end = client_->after(
            Duration::milliseconds(tombstone_milliseconds + random.between(0, 3000)));
        while (client_->clock().now() < end && !load_.abandoned) {
            // The end of any fault restores the line.
            if (!pauses) load_.cut_line(random);
            co_await work(100, false);
        }
        if (pauses) {
            const auto reports = co_await settle(copy(), "paused");
            for (const auto& [partition, report] : reports)
                each([&](Checker& checker) { checker.copy_resumes(partition, report.end); });
            co_await set_state(copy(), "copying");
        } else {
            load_.network.heal_all();
        }
        co_await catch_up();
        co_await audit();
    }

    // Prepares a planned promotion. The group has read everything when it stops.
    io::Task<void> drain() {
        tell("seals the source");
        auto reports = co_await seal(source_);
        co_await catch_up();
        const Offset end = reports[place(source_)].end;
        co_await set_position(source_, end);
        while (!load_.abandoned) {
            const auto copied = co_await look_at_group();
            if (copied >= end) break;
            co_await retry("the group offset " + text(end) + "; the copy has " + text(copied));
        }
    }

    io::Task<void> fail_over(bool is_planned) {
        tell(is_planned ? "promotes the copy" : "fails over");
        // The transactions that it aborts may be committed at the source.
        if (!is_planned) steady_since(copy()) = Instant::never();
        each([&](Checker& checker) { checker.opened(copy()); });
        co_await set_state(copy(), "failed-over");
        const auto reports = co_await await_reports(copy(), "failed-over");
        source_ = copy();
        for (const auto& [partition, report] : reports) {
            copied_ends_[partition.in(copy())] = report.copied_end;
            each([&](Checker& checker) {
                checker.failed_over(partition, report.copied_end, is_planned);
            });
        }
        if (!is_planned) steady_since(source_) = load_.scheduler.now();
        // After an unplanned fail-over, both clusters accept writes for a while.
        co_await pause(client_->random().between(0, 1000));
        const auto end = co_await find_high_watermark(in(source_), place(source_));
        if (end.ok()) co_await set_position(source_, *end);
        if (!is_planned) load_.network.heal_all();
    }

    // The way back. Half of the time, the consent comes only after the partitions have stopped.
    io::Task<void> reverse(bool was_planned) {
        tell("makes the old source the copy");
        const auto reports = co_await seal(copy());
        steady_since(copy()) = Instant::never();
        co_await show_old_source(was_planned);
        const Offset copied_end = copied_ends_[place(copy())];
        while (!load_.abandoned) {
            const auto position = co_await fetch_position(in(copy()), linked_group, place(copy()));
            if (position && *position > copied_end) co_await set_position(copy(), copied_end);
            if (position) break;
            co_await retry("the group's offset at the old source");
        }
        co_await link();
        const bool consents = client_->random().chance(1, 2);
        for (const auto& [partition, report] : reports) {
            const Offset from = copied_ends_[partition];
            each([&](Checker& checker) { checker.tail_given_up(partition, from); });
            if (report.end <= from) continue;
            each([&](Checker& checker) { checker.copy_diverges(partition, report.end); });
            if (consents) consent(partition, from, report.end);
        }
        auto changes = consent_settings();
        for (auto& [topic, settings] : changes) {
            settings["pabal.link"] = link_name();
            settings["pabal.link.state"] = "copying";
        }
        co_await change(copy(), changes);
        co_await catch_up();
        copied_ends_.clear();
        co_await await_health(copy());
        steady_since(copy()) = load_.scheduler.now();
    }

    io::Task<Reports> seal(std::int32_t cluster) {
        co_await set_state(cluster, "sealed");
        auto reports = co_await settle(cluster, "sealed");
        // The checkers have to know every acknowledgement from before.
        while (load_.writes_under_way > 0 && !load_.abandoned) co_await retry("the last responses");
        each([&](Checker& checker) { checker.closed(cluster); });
        co_return reports;
    }

    // Waits until the copy has what the source has now, and consents wherever it stops.
    io::Task<void> catch_up() {
        Offsets ends;
        const auto all = partitions(source_);
        for (std::size_t done = 0; done < all.size() && !load_.abandoned;) {
            co_await await_health(source_);
            const auto end = co_await find_high_watermark(in(source_), all[done]);
            if (end.ok()) {
                ends[all[done++].in(copy())] = *end;
            } else {
                client_->route().forget(all[done]);
                co_await retry("the end of " + text(all[done]));
            }
        }
        while (!load_.abandoned) {
            const auto reports = co_await await_reports(copy(), "copying");
            const auto before = consents_;
            std::string behind;
            for (const auto& [partition, report] : reports) {
                heed(partition, report);
                if (!report.is_agreed || report.committed < ends[partition])
                    behind = text(partition) + " to reach " + text(ends[partition]) + report.text;
            }
            if (behind.empty()) break;
            co_await look_at_group();
            const auto changes = consent_settings();
            if (consents_ != before) co_await change(copy(), changes);
            co_await retry(behind);
        }
        if (consents_.empty()) co_return;
        consents_.clear();
        const auto changes = consent_settings();
        co_await change(copy(), changes);
    }

    void heed(const Partition& partition, const LinkReport& report) {
        each([&](Checker& checker) {
            checker.copy_reported(partition, report.start, report.end, report.is_agreed);
        });
        if (report.stop == "gap") {
            REACHED("operator-consents-to-a-gap");
            consent(partition, report.end, report.stop_offset);
        } else if (report.stop == "compacted") {
            REACHED("operator-gives-up-tombstones");
            each([&](Checker& checker) { checker.tombstones_given_up(partition); });
            consent(partition, report.end, report.end);
        } else if (report.stop == "diverged" && copied_ends_.contains(partition)) {
            // Only the way back may lose records, and only those that were not copied.
            REACHED("operator-consents-to-a-truncation");
            consent(partition, copied_ends_[partition], report.end);
        }
    }

    void consent(const Partition& partition, Offset from, Offset to) {
        each([&](Checker& checker) { checker.consented(partition); });
        consents_[partition] = std::to_string(partition.index) + ":" + text(from) + ":" + text(to);
    }

    ConfigChanges consent_settings() const {
        ConfigChanges changes;
        for (const auto& partition : partitions(copy())) {
            auto& list = changes[partition.topic]["pabal.link.consent"];
            if (consents_.contains(partition))
                list += (list.empty() ? "" : ",") + consents_.at(partition);
        }
        return changes;
    }

    // --- its own data

    // Writes and deletes keys, and moves the group. With `gives_up`, a failure may end this.
    io::Task<void> work(std::int64_t milliseconds, bool gives_up) {
        auto& random = client_->random();
        const Instant end = client_->after(Duration::milliseconds(milliseconds));
        while (client_->clock().now() < end && !load_.abandoned) {
            const bool is_written = co_await write_key();
            if (!is_written && gives_up && random.chance(1, 2)) co_return;
            const auto last = co_await find_high_watermark(in(source_), place(source_));
            if (!last.ok()) client_->route().forget(place(source_));
            if (last.ok() && random.chance(1, 3)) {
                // Kafka lets a group commit any offset: an earlier one, or one beyond the end.
                const auto ahead = random.chance(1, 4) ? 1000 : -random.between(0, 30);
                const Offset position = std::max(*last + ahead, Offset(0));
                co_await commit_position(in(source_), linked_group, place(source_), position);
            }
            if (random.chance(1, 2)) co_await look_at_group();
            co_await pause(random.between(20, 100));
        }
    }

    // Each key is written once and deleted once, without repetition, so its offsets identify it.
    io::Task<bool> write_key() {
        const Partition partition{keys_topic, 0, source_};
        const RecordId record{client_->id(), key_count_++};
        const std::string name = "key-" + std::to_string(record.number);
        const std::string value = value_of(record);
        const auto offset = co_await produce_key(in(source_), partition, name, value);
        if (!offset) co_return false;
        keys_.push_back({name, {*offset, record}});
        if (keys_.size() < live_key_count) co_return true;
        const Key oldest = keys_.front();
        keys_.pop_front();
        const auto tombstone = co_await produce_key(in(source_), partition, oldest.name, "");
        if (!tombstone) co_return false;
        each([&](Checker& checker) { checker.key_deleted(partition, oldest.value, *tombstone); });
        co_return true;
    }

    io::Task<void> set_position(std::int32_t cluster, Offset position) {
        const Partition partition = place(cluster);
        while (!load_.abandoned) {
            const bool done =
                co_await commit_position(in(cluster), linked_group, partition, position);
            if (done) break;
            co_await retry("the commit of its group");
        }
    }

    // --- what the checkers see

    // Returns the group's offset in the copy, or -1.
    io::Task<Offset> look_at_group() {
        const Partition partition = place(copy());
        const auto healthy = co_await await_in_sync(in(copy()), Duration());
        if (!healthy.ok()) co_return Offset(-1);
        const auto position = co_await fetch_position(client_, linked_group, partition);
        const auto end = co_await find_high_watermark(client_, partition);
        if (!end.ok()) client_->route().forget(partition);
        if (!position || !end.ok()) co_return Offset(-1);
        each([&](Checker& checker) { checker.copied_position_read(partition, *position, *end); });
        co_return *position;
    }

    io::Task<void> audit() {
        auto all = partitions(copy());
        all.push_back(all.back());  // deleted-keys-stay-deleted needs two reads.
        for (const Partition& partition : all) {
            const auto copied = co_await read(partition);
            const auto original = co_await read(partition.in(source_));
            each([&](Checker& checker) {
                if (partition.topic == keys_topic) {
                    checker.compacted_copy_read(copied, original);
                } else {
                    checker.copy_read(copied, original);
                }
            });
        }
    }

    io::Task<void> show_old_source(bool was_planned) {
        const auto all = load_.partitions(copy());
        for (const Partition& partition : all) {
            const auto old = co_await read(partition);
            each([&](Checker& checker) { checker.read_all(old); });
            if (!was_planned) continue;
            const auto promoted = co_await read(partition.in(source_));
            each([&](Checker& checker) { checker.promoted(old, promoted); });
        }
    }

    io::Task<Content> read(Partition partition) {
        while (!load_.abandoned) {
            co_await await_health(partition.cluster);
            auto content = co_await read_partition(&load_, client_, partition);
            if (content.ok()) co_return std::move(*content);
            client_->route().forget(partition);
            co_await retry("the records of " + text(partition) + ": " + content.error().message);
        }
        co_return Content();
    }

    // A leader that is cut off would answer with an old state.
    io::Task<void> await_health(std::int32_t cluster) {
        while (!load_.abandoned) {
            const auto healthy = co_await await_in_sync(in(cluster), Duration());
            if (healthy.ok()) break;
            co_await retry("a healthy cluster: " + healthy.error().message);
        }
    }

    // --- settings and status

    io::Task<void> set_state(std::int32_t cluster, std::string state) {
        ConfigChanges changes;
        for (const auto& partition : partitions(cluster))
            changes[partition.topic]["pabal.link.state"] = state;
        co_await change(cluster, changes);
    }

    io::Task<void> change(std::int32_t cluster, ConfigChanges changes) {
        while (!load_.abandoned) {
            const auto changed = co_await alter_configs(in(cluster), changes);
            if (changed.ok()) break;
            co_await retry("a change of settings: " + changed.error().message);
        }
    }

    // Waits until the leaders of all partitions report `state`.
    io::Task<Reports> await_reports(std::int32_t cluster, std::string state) {
        while (!load_.abandoned) {
            auto reports = co_await read_link_reports(in(cluster));
            std::string missing;
            for (const auto& partition : partitions(cluster)) {
                const auto& report = reports[partition];
                load_.scheduler.trace().remark(load_.scheduler.now(), "operator",
                                               text(partition) + report.text);
                // Until the copied records are committed, a new leader may have fewer.
                const bool is_final =
                    report.copied_end >= Offset(0) && report.committed >= report.copied_end;
                if (report.state != state || (state == "failed-over" && !is_final))
                    missing = text(partition) + " to be " + state + report.text;
            }
            if (missing.empty()) co_return reports;
            co_await retry(missing);
        }
        co_return Reports();
    }

    // Also waits until all records are committed and, in a sealed topic, all transactions ended.
    io::Task<Reports> settle(std::int32_t cluster, std::string state) {
        while (true) {
            auto reports = co_await await_reports(cluster, state);
            std::string busy;
            for (const auto& [partition, report] : reports) {
                if (report.end != report.committed ||
                    (state == "sealed" && report.has_transactions))
                    busy = text(partition) + " to settle" + report.text;
            }
            if (busy.empty()) co_return reports;
            co_await retry(busy);
        }
    }

    std::int32_t copy() const { return 1 - source_; }
    Instant& steady_since(std::int32_t cluster) {
        return load_.steady_since[static_cast<std::size_t>(cluster)];
    }
    std::string link_name() const { return source_ == 0 ? "first" : "second"; }
    // The partition that the group reads.
    Partition place(std::int32_t cluster) const { return load_.partitions(cluster).front(); }
    std::vector<Partition> partitions(std::int32_t cluster) const {
        auto all = load_.partitions(cluster);
        all.push_back({keys_topic, 0, cluster});
        return all;
    }
    Client* in(std::int32_t cluster) {
        client_->turn_to(cluster);
        return client_;
    }

    // After a failure the steps end early, and what they report would be wrong.
    void each(const std::function<void(Checker&)>& report) {
        if (!load_.abandoned) load_.ledger.each(report);
    }
    void tell(const std::string& what) {
        if (!load_.abandoned) load_.tell("the operator " + what);
    }
    io::Task<void> pause(std::int64_t milliseconds) {
        const Instant until = client_->after(Duration::milliseconds(milliseconds));
        io::Sleep sleep(client_->clock(), until);
        co_await sleep;
    }
    io::Task<void> retry(std::string awaited) {
        awaited_ = std::move(awaited);
        return pause(client_->random().between(10, 100));
    }

    Client* client_ = nullptr;
    std::int32_t source_ = 0;
    Offsets copied_ends_;  // On the way back: where the old source's lost records begin.
    std::map<Partition, std::string> consents_;
    std::deque<Key> keys_;  // Those that are not deleted yet, oldest first.
    std::int64_t key_count_ = 0;
    std::string awaited_;
};

}  // namespace

std::unique_ptr<Workload> make_operate_links(Load& load, const WorkloadSpec& spec) {
    return std::make_unique<OperateLinks>(load, spec);
}

}  // namespace pabal::sim
