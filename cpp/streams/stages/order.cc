// Holds each row until all other partitions have reached its time or their ends. Steps whose
// results depend on the order of rows then give the same results in every replay.
#include "streams/stages/held_rows.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

class OrderStage final : public Stage {
public:
    explicit OrderStage(const Setup& setup)
        : Stage(setup),
          held_(setup.state, with_meta(node_.shape.schema), needed_or_old(), earlier_cells()) {}

    void accept(std::size_t, Frame rows) override {
        rows.columns[meta::value] = share(columns::nulls({columns::Kind::bytes}, rows.row_count));
        held_.add(std::move(rows));
    }

    Progress advance(std::span<const Progress> inputs) override {
        const Time limit =
            action<Order>().follows_time ? inputs.front().time : inputs.front().reach;
        yield(with_old_values(held_.release(limit, rows_per_pass(), arena())));
        if (held_.earliest() < limit) context_.has_more = true;
        return held_.behind(inputs.front());
    }

    Time due() const override { return shifted(held_.earliest(), 1); }

private:
    HeldRows held_;
};

}  // namespace

std::unique_ptr<Stage> make_order(const Stage::Setup& setup) {
    return std::make_unique<OrderStage>(setup);
}

}  // namespace pabal::streams
