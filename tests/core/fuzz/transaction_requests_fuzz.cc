// Sequences of requests to the transaction machine, between time-outs, written markers and moves of
// the coordinator. Some producers begin near their last epoch. The log restores the live state,
// epochs never go back, and in the end every transaction is over and every id can be used.
#include "tests/core/fuzz/sequence.h"
#include "transaction/shard.h"
#include "wire/add_partitions_to_txn.h"

namespace pabal::fuzz {
namespace {

using transaction::Shard;

class Transactions {
public:
    explicit Transactions(Sequence* sequence)
        : sequence_(*sequence),
          random_(sequence->random),
          feature_level_(static_cast<std::int16_t>(sequence->any_id())) {
        settings_.id_expiration = Duration::seconds(60);
        for (int seat = 0; seat < 2; ++seat) {
            transaction::Transaction old;
            old.producer_id = ++last_id_;
            old.producer_epoch =
                ProducerEpoch(static_cast<std::int16_t>(INT16_MAX - random_.between(1, 5)));
            old.timeout_ms = 1000;
            old.last_update_timestamp = moment_.wall.milliseconds;
            append(transaction_record(sim::Subject{.seat = seat}.transactional_id(), old,
                                      feature_level_));
        }
        move_coordinator();

        sequence_.add(4, [this] { init(); });
        sequence_.add(6, [this] { add_partitions(); });
        sequence_.add(6, [this] { end(); });
        sequence_.add(4, [this] { write_markers(); });
        sequence_.add(2, [this] { borrow_described_epoch(); });
        sequence_.add(2, [this] { pass(sequence_.any_pause()); });
        sequence_.add(1, [this] { move_coordinator(); });
    }

    void settle() {
        transaction::Effects effects = std::exchange(effects_, {});
        for (const record::KeyValue& record : effects.records) append(record);
        markers_.insert(markers_.end(), effects.markers.begin(), effects.markers.end());
        ASSERT(live_->ids() == follower_.ids(), "live-state-equals-replayed");
        for (const std::string& id : live_->ids()) {
            const auto state = live_->describe(id);
            ASSERT(state == follower_.describe(id), "live-state-equals-replayed");
            // The records of level 0 lack the fields of KIP-890.
            ASSERT(feature_level_ == 0 || live_->snapshot(id) == follower_.snapshot(id),
                   "live-state-equals-replayed");
            const std::pair producer(state.producer_id, state.producer_epoch);
            ASSERT(std::exchange(newest_[id], producer) <= producer, "epochs never go back");
        }
    }

    void finish() {
        moment_.now = moment_.now + Duration::milliseconds(settings_.max_timeout_ms + 1);
        live_->elapsed(moment_, &effects_);
        for (settle(); !markers_.empty(); settle()) write_markers();
        for (const std::string& id : live_->ids()) {
            const auto response =
                live_->init_producer_id({id, 1000}, fresh_id(id), moment_, &effects_);
            ASSERT(response.error_code == ErrorCode::none, "no-transaction-hangs");
        }
    }

private:
    std::optional<ProducerId> fresh_id(const std::string& id) {
        return live_->needs_producer_id(id) ? std::optional(++last_id_) : std::nullopt;
    }

    void init() {
        const auto request = sequence_.next<wire::InitProducerIdRequest>();
        if (!request.transactional_id) return;
        const auto response = live_->init_producer_id(request, fresh_id(*request.transactional_id),
                                                      moment_, &effects_);
        ASSERT(response.producer_epoch < ProducerEpoch(INT16_MAX), "a producer can be fenced");
        sequence_.answer(response);
    }
    void add_partitions() {
        auto request = sequence_.next<wire::AddPartitionsToTxnRequest>();
        const bool is_old = request.transactions.empty();
        if (is_old) {
            request.transactions.push_back(
                {request.v3_and_below_transactional_id, request.v3_and_below_producer_id,
                 request.v3_and_below_producer_epoch, false, request.v3_and_below_topics});
        }
        for (const auto& asked : request.transactions) {
            const transaction::Producer producer{asked.transactional_id, asked.producer_id,
                                                 asked.producer_epoch};
            transaction::Partitions partitions;
            for (const auto& topic : asked.topics)
                partitions[topic.name].insert(topic.partitions.begin(), topic.partitions.end());
            const ErrorCode error =
                live_->add_partitions(producer, partitions, is_old ? 0 : 2, moment_, &effects_);
            trace("  AddPartitionsToTxn: " + std::string(error_name(error)));
            for (const auto& [topic, indexes] : partitions) {
                for (const PartitionIndex index : indexes) {
                    const bool takes_part =
                        live_->verify(producer, topic, index) == ErrorCode::none;
                    ASSERT(takes_part == (error == ErrorCode::none), "added partitions take part");
                }
            }
        }
    }
    void end() {
        const auto request = sequence_.next<wire::EndTxnRequest>();
        const auto response = live_->end(request, sequence_.last.version,
                                         fresh_id(request.transactional_id), moment_, &effects_);
        ASSERT(response.producer_epoch < ProducerEpoch(INT16_MAX), "a producer can be fenced");
        sequence_.answer(response);
    }
    // DescribeTransactions also shows the epochs that no producer was given.
    void borrow_described_epoch() {
        const sim::Subject subject{.seat = sequence_.any_id()};
        const auto state = live_->describe(subject.transactional_id());
        sim::Facts& facts = sequence_.client.facts();
        facts.set("producer_id", subject, std::to_string(state.producer_id.value()));
        facts.set("producer_epoch", subject, std::to_string(state.producer_epoch.value()));
    }

    void write_markers() {
        if (markers_.empty()) return;
        std::swap(markers_[random_.below(markers_.size())], markers_.back());
        trace("markers of " + markers_.back().producer.transactional_id + " are written");
        live_->marked(markers_.back(), moment_, &effects_);
        markers_.pop_back();
    }
    void pass(Duration time) {
        moment_.now = moment_.now + time;
        moment_.wall.milliseconds += time.to_milliseconds();
        live_->elapsed(moment_, &effects_);
        live_->expire_ids(moment_, &effects_);
    }
    void move_coordinator() {
        trace("the coordinator moves");
        markers_.clear();
        live_.emplace(&settings_);
        live_->learn(feature_level_);
        for (const auto& [key, record] : compacted_log_)
            ASSERT(live_->replay(record, moment_).ok(), "records are valid");
        live_->loaded(&effects_);
    }
    void append(const record::KeyValue& record) {
        ASSERT(follower_.replay(record, moment_).ok(), "records are valid");
        compacted_log_[std::string(record.key.text())] = record;
    }

    Sequence& sequence_;
    Prng& random_;
    std::int16_t feature_level_;  // Of transaction.version.
    transaction::Settings settings_;
    transaction::Moment moment_{Instant(), WallTime{1'000'000}};
    std::optional<Shard> live_;
    Shard follower_{&settings_};
    std::map<std::string, record::KeyValue> compacted_log_;
    transaction::Effects effects_;
    std::vector<transaction::Markers> markers_;  // On their way to the partitions.
    ProducerId last_id_{0};
    std::map<std::string, std::pair<ProducerId, ProducerEpoch>> newest_;
};

}  // namespace
}  // namespace pabal::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return pabal::fuzz::run_sequence<pabal::fuzz::Transactions>(data, size);
}
