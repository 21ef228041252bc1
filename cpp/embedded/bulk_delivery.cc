#include "embedded/bulk_delivery.h"

#include <algorithm>
#include <string>

#include "base/plural.h"

namespace pabal::embedded {

void BulkDelivery::add(const std::shared_ptr<client::Delivery>& delivery, std::uint32_t index,
                       std::uint32_t count) {
    const auto partition = static_cast<std::size_t>(delivery->partition.value());
    if (partition >= latest_.size()) latest_.resize(partition + 1, 0);
    std::size_t& latest = latest_[partition];
    Run* run = latest == 0 ? nullptr : &runs_[latest - 1];
    if (run == nullptr || run->delivery != delivery || run->first + run->count != index) {
        run = &runs_.emplace_back(Run{delivery, index, 0, size_});
        latest = runs_.size();
    }
    run->count += count;
    size_ += count;
    for (; keeps_order_ && count > 0; --count)
        order_.push_back(static_cast<std::uint32_t>(latest - 1));
}

std::vector<std::pair<std::size_t, ErrorCode>> BulkDelivery::unacknowledged() const {
    std::vector<std::pair<std::size_t, ErrorCode>> found;
    std::vector<std::uint32_t> seen(runs_.size());
    for (std::size_t position = 0; position < order_.size(); ++position) {
        const Run& run = runs_[order_[position]];
        const std::uint32_t index = run.first + seen[order_[position]]++;
        if (!run.delivery->done.load(std::memory_order_acquire)) {
            found.emplace_back(position, ErrorCode::none);
        } else if (const auto& error = run.delivery->outcome(index).error) {
            found.emplace_back(position, error->code);
        }
    }
    return found;
}

BulkDelivery BulkDelivery::joined(const BulkDelivery& other) const {
    BulkDelivery both = *this;
    both.runs_.insert(both.runs_.end(), other.runs_.begin(), other.runs_.end());
    both.size_ += other.size_;
    return both;
}

bool BulkDelivery::done() const {
    return std::all_of(runs_.begin(), runs_.end(), [](const Run& run) {
        return run.delivery->done.load(std::memory_order_acquire);
    });
}

Waited BulkDelivery::wait(Instant deadline, BlockUntilChange block) const {
    for (const Run& run : runs_) {
        const Waited waited = wait_for(*run.delivery, deadline, block);
        if (waited != Waited::ready) return waited;
    }
    return Waited::ready;
}

const client::Outages& BulkDelivery::outages() const {
    return *runs_.front().delivery->accumulator->options().outages;
}

Status BulkDelivery::outcome() const {
    std::size_t failed = 0;
    const Error* why = nullptr;
    for (const auto& [delivery, first, count, position] : runs_) {
        if (!delivery->has_failures()) continue;
        for (std::uint32_t index = first; index < first + count; ++index) {
            const auto& error = delivery->outcome(index).error;
            if (!error) continue;
            ++failed;
            if (why == nullptr) why = &*error;
        }
    }
    if (why == nullptr) return {};
    return Error{why->code, std::to_string(failed) + " of " + counted(size_, "record") +
                                (failed == 1 ? " was" : " were") +
                                " not delivered: " + why->message};
}

}  // namespace pabal::embedded
