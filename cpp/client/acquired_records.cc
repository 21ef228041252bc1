#include "client/acquired_records.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include <fmt/format.h>

namespace pabal::client {
namespace {

constexpr std::size_t most_warnings = 100;

const char* participle_of(Acknowledgement type) {
    if (type == Acknowledgement::accept) return "accepted";
    return type == Acknowledgement::reject ? "rejected" : "released";
}

}  // namespace

AcquiredRecords::Poll::Poll(AcquiredRecords* records, std::size_t most, Instant deadline)
    : records_(*records), most_(most) {
    const std::lock_guard lock(records_.mutex_);
    records_.deadline_ =
        records_.wanted_count_ == 0 ? deadline : std::max(records_.deadline_, deadline);
    records_.wanted_count_ += most_;
    records_.was_polled_ = true;
    // `take` returns the ready records at once, and more would find no poller.
    if (records_.ready_.empty()) records_.wake_();
}

AcquiredRecords::Poll::~Poll() {
    const std::lock_guard lock(records_.mutex_);
    records_.wanted_count_ -= most_;
    records_.wake_();
}

Result<std::vector<AcquiredRecord>> AcquiredRecords::Poll::take(Duration limit) {
    std::unique_lock lock(records_.mutex_);
    auto& ready = records_.ready_;
    auto& error = records_.error_;
    records_.arrived_.wait_for(lock, std::chrono::nanoseconds(limit.to_nanoseconds()),
                               [&] { return !ready.empty() || error; });
    if (ready.empty() && !error) return std::vector<AcquiredRecord>();
    const std::size_t most = std::exchange(most_, 0);
    records_.wanted_count_ -= most;
    if (ready.empty()) {
        return records_.error_is_final_ ? *error : *std::exchange(error, std::nullopt);
    }
    const auto end = ready.begin() + static_cast<std::ptrdiff_t>(std::min(most, ready.size()));
    std::vector<AcquiredRecord> taken(std::move_iterator(ready.begin()), std::move_iterator{end});
    ready.erase(ready.begin(), end);
    return taken;
}

void AcquiredRecords::decide(Decision decision) {
    const std::lock_guard lock(mutex_);
    const bool may_wait = decision.type == Acknowledgement::accept;
    decisions_.push_back(std::move(decision));
    ++last_wish_;
    if (!std::exchange(is_shard_due_, true) || !may_wait) wake_();
}

void AcquiredRecords::request_renewal() {
    const std::lock_guard lock(mutex_);
    wants_renewal_ = true;
    ++last_wish_;
    wake_();
}

std::uint64_t AcquiredRecords::last_wish() {
    const std::lock_guard lock(mutex_);
    return last_wish_;
}

std::uint64_t AcquiredRecords::last_settled() {
    const std::lock_guard lock(mutex_);
    return last_settled_;
}

bool AcquiredRecords::await_settled(std::uint64_t wish, Duration limit) {
    std::unique_lock lock(mutex_);
    if (last_settled_ >= wish) return true;
    ++flushing_count_;
    wake_();
    settled_.wait_for(lock, std::chrono::nanoseconds(limit.to_nanoseconds()),
                      [&] { return last_settled_ >= wish; });
    --flushing_count_;
    return last_settled_ >= wish;
}

std::uint64_t AcquiredRecords::refused_count() {
    const std::lock_guard lock(mutex_);
    return refused_count_;
}

std::vector<std::string> AcquiredRecords::take_warnings() {
    const std::lock_guard lock(mutex_);
    if (const std::size_t omitted = std::exchange(omitted_count_, 0); omitted > 0) {
        warnings_.push_back(fmt::format("further warnings that are not shown: {}", omitted));
    }
    return std::exchange(warnings_, {});
}

AcquiredRecords::Wishes AcquiredRecords::take_wishes() {
    const std::lock_guard lock(mutex_);
    is_shard_due_ = !decisions_.empty();
    return {.first = std::exchange(last_taken_, last_wish_) + 1,
            .decisions = std::exchange(decisions_, {}),
            .wants_renewal = std::exchange(wants_renewal_, false),
            .was_polled = std::exchange(was_polled_, false),
            .is_flushing = flushing_count_ > 0,
            .record_count = wanted_count_ - std::min(wanted_count_, ready_.size()),
            .deadline = deadline_};
}

void AcquiredRecords::settled_before(std::uint64_t wish) {
    const std::lock_guard lock(mutex_);
    last_settled_ = std::min(wish - 1, last_taken_);
    if (flushing_count_ > 0) settled_.notify_all();
}

void AcquiredRecords::deliver(std::vector<AcquiredRecord> records) {
    if (records.empty()) return;
    const std::lock_guard lock(mutex_);
    std::ranges::move(records, std::back_inserter(ready_));
    arrived_.notify_all();
}

bool AcquiredRecords::withdraw(std::uint64_t serial) {
    const std::lock_guard lock(mutex_);
    const auto found =
        std::ranges::find(ready_, serial, [](const auto& ready) { return ready.receipt.serial; });
    if (found == ready_.end()) return false;
    ready_.erase(found);
    return true;
}

void AcquiredRecords::refused(const Decision& decision, const std::string& reason,
                              bool is_unanswered) {
    const Receipt& receipt = decision.receipt;
    warn(fmt::format("job {}-{} at offset {} {} {}, so it may run again: {}", *receipt.topic,
                     receipt.partition.partition.value(), receipt.offset.value(),
                     is_unanswered ? "may not have been" : "could not be",
                     participle_of(decision.type), reason));
    const std::lock_guard lock(mutex_);
    ++refused_count_;
}

void AcquiredRecords::warn(std::string warning) {
    const std::lock_guard lock(mutex_);
    if (warnings_.size() < most_warnings) {
        warnings_.push_back(std::move(warning));
    } else {
        ++omitted_count_;
    }
}

void AcquiredRecords::fail(Error error, bool is_final) {
    const std::lock_guard lock(mutex_);
    if (error_is_final_) return;
    error_ = std::move(error);
    error_is_final_ = is_final;
    arrived_.notify_all();
}

}  // namespace pabal::client
