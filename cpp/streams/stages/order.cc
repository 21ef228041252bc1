// Holds each row until all other partitions have reached its time or their ends. Steps whose
// results depend on the order of rows then give the same results in every replay. A run that
// stops at the end holds rows with times of their own until then, as a partition may be unsorted.
#include <algorithm>

#include "streams/stages/held_rows.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

class OrderStage final : public Stage {
public:
    explicit OrderStage(const Setup& setup)
        : Stage(setup),
          sorts_(action<Order>().sorts && context_.options.stops_at_end &&
                 !context_.options.sorts_by_time),
          held_(setup.state, with_meta(node_.shape.schema), needed_or_old(), earlier_cells(),
                sorts_ ? meta::timestamp : meta::seen) {}

    void accept(std::size_t, Frame rows) override {
        rows.columns[meta::value] = share(columns::nulls({columns::Kind::bytes}, rows.row_count));
        if (sorts_) rows.columns[meta::seen] = seen_if_sorted(rows);
        held_.add(std::move(rows));
    }

    Progress advance(std::span<const Progress> inputs) override {
        Progress input = inputs.front();
        if (sorts_ && !(input.is_finished && input.reach == end_of_time)) {
            input = input.held_at(no_time);
            input.stay_before_end(false);
        }
        const Time limit = action<Order>().follows_time ? input.time : input.reach;
        yield(with_old_values(held_.release(limit, rows_per_pass(), arena())));
        if (held_.earliest() < limit) context_.has_more = true;
        return held_.behind(input);
    }

    Time due() const override { return shifted(held_.earliest(), 1); }

private:
    // Later steps have forgotten what lies too far before the time that earlier runs have reached.
    columns::ColumnPtr seen_if_sorted(const Frame& rows) {
        reached_ = std::min(reached_, std::ranges::min(numbers_in(rows, meta::seen)));
        std::vector<Time> seen = numbers_in(rows, meta::timestamp);
        for (Time& one : seen) one = std::max(one, reached_);
        return share(column_of(columns::Kind::timestamp, std::move(seen)));
    }

    const bool sorts_;
    HeldRows held_;
    Time reached_ = context_.options.is_first_start ? no_time : end_of_time;
};

}  // namespace

std::unique_ptr<Stage> make_order(const Stage::Setup& setup) {
    return std::make_unique<OrderStage>(setup);
}

}  // namespace pabal::streams
