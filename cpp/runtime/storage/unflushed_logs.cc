#include "runtime/storage/unflushed_logs.h"

#include <algorithm>

namespace pabal::runtime {

void UnflushedLogs::update(FlushableLog* log, std::int64_t bytes, std::int64_t flush_milliseconds) {
    total_bytes_ += bytes - log->unflushed_bytes_;
    log->unflushed_bytes_ = bytes;
    log->flush_milliseconds_ = flush_milliseconds;
    flush_largest_at_ = std::min(flush_largest_at_, next_limit());
    if (bytes == 0) {
        if (log->dirty_index_ < 0) return;
        auto& place = dirty_[static_cast<std::size_t>(log->dirty_index_)];
        place = dirty_.back();
        place->dirty_index_ = log->dirty_index_;
        dirty_.pop_back();
        log->dirty_index_ = -1;
        return;
    }
    if (log->dirty_index_ < 0) {
        log->dirty_index_ = static_cast<std::int32_t>(dirty_.size());
        dirty_.push_back(log);
        log->dirty_since_ = clock_->now();
    }
    if (flush_milliseconds != INT64_MAX)
        arm_timer(log->dirty_since_ + Duration::milliseconds(flush_milliseconds));
    if (bytes >= limits_.bytes_of_one) {
        log->want_flush();
    } else if (total_bytes_ >= flush_largest_at_) {
        flush_largest();
    }
}

void UnflushedLogs::stop() {
    stopped_ = true;
    disarm_timer();
}

void UnflushedLogs::flush_largest() {
    std::vector<FlushableLog*> order = dirty_;
    std::stable_sort(order.begin(), order.end(), [](const FlushableLog* a, const FlushableLog* b) {
        return a->unflushed_bytes_ > b->unflushed_bytes_;
    });
    std::int64_t left = total_bytes_;
    for (auto* log : order) {
        if (left <= limits_.bytes_of_all / 2) break;
        left -= log->unflushed_bytes_;
        log->want_flush();
    }
    flush_largest_at_ = next_limit();
}

// Bytes count until their flush ends. Meanwhile the limit stays above the total, so that not every
// append sorts the logs again.
std::int64_t UnflushedLogs::next_limit() const {
    return std::max(limits_.bytes_of_all, total_bytes_ + limits_.bytes_of_all / 4);
}

void UnflushedLogs::flush_overdue() {
    const auto now = clock_->now();
    const std::vector<FlushableLog*> dirty = dirty_;
    for (auto* log : dirty) {
        if (log->flush_milliseconds_ == INT64_MAX) continue;
        const auto due = log->dirty_since_ + Duration::milliseconds(log->flush_milliseconds_);
        if (due <= now) {
            log->want_flush();
        } else {
            arm_timer(due);
        }
    }
}

void UnflushedLogs::arm_timer(Instant due) {
    if (stopped_ || (timer_ != 0 && timer_due_ <= due)) return;
    disarm_timer();
    timer_due_ = due;
    timer_ = clock_->at(due, [this] {
        timer_ = 0;
        flush_overdue();
    });
}

void UnflushedLogs::disarm_timer() {
    if (timer_ != 0) clock_->cancel(timer_);
    timer_ = 0;
}

}  // namespace pabal::runtime
