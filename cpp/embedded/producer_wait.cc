#include "embedded/producer_wait.h"

#include "embedded/producer.h"

namespace pabal::embedded {

using client::RecordAccumulator;

Waited wait_until(RecordAccumulator& records, RecordAccumulator::Lock& lock, Instant deadline,
                  BlockUntilChange block, const std::function<bool()>& ready) {
    while (!ready()) {
        const Instant now = Producer::now();
        if (now >= deadline) return Waited::timed_out;
        const std::uint64_t seen = records.changes(lock);
        lock.unlock();
        const bool goes_on = block(records, seen, deadline - now);
        lock.lock();
        if (!goes_on) return Waited::interrupted;
    }
    return Waited::ready;
}

void hurry(const client::Delivery& delivery) {
    const auto lock = delivery.accumulator->lock();
    delivery.accumulator->hurry(lock, &delivery);
}

Waited wait_for(const client::Delivery& delivery, Instant deadline, BlockUntilChange block) {
    const auto has_ended = [&] { return delivery.done.load(std::memory_order_acquire); };
    if (has_ended()) return Waited::ready;
    RecordAccumulator& records = *delivery.accumulator;
    auto lock = records.lock();
    records.hurry(lock, &delivery);
    return wait_until(records, lock, deadline, block, has_ended);
}

Waited flush(RecordAccumulator& records, Instant deadline, BlockUntilChange block) {
    auto lock = records.lock();
    const std::uint64_t end = records.flush(lock);
    return wait_until(records, lock, deadline, block,
                      [&] { return records.ended_before(lock, end); });
}

}  // namespace pabal::embedded
