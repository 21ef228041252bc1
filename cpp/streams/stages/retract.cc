// Lets an aggregate follow a table. The state has an entry 'r' + key with the last row of each key.
// An update yields that row, marked as "@deleted", and then the new one.
#include "streams/cells.h"
#include "streams/stages/stage.h"

namespace pabal::streams {
namespace {

class RetractStage final : public Stage {
public:
    explicit RetractStage(const Setup& setup)
        : Stage(setup),
          state_(*setup.state),
          layout_(node_.shape.schema, std::vector<bool>(node_.shape.schema.size(), true),
                  earlier_cells()) {}

    void accept(std::size_t, Frame rows) override {
        const Frame values = values_of(rows);
        RowReader reader(&layout_);
        columns::Rows sources;
        std::vector<std::int64_t> is_old;
        std::string cells;
        const auto slots = state_.slots(entry_keys(*rows.columns[meta::key], arena()));
        for (std::uint32_t row = 0; row < rows.row_count; ++row) {
            Slot* slot = slots[row];
            const auto yield_stored = [&](bool as_old) {
                if (!slot->exists()) return;
                reader.read_row(arena()->copy(slot->value()));
                sources.push_back(row);
                is_old.push_back(as_old);
            };
            yield_stored(true);
            cells.clear();
            layout_.write_row(values, row, &cells);
            if (numbers_in(rows, meta::deleted)[row] != 0) {
                state_.erase(slot);
            } else {
                state_.put(slot, cells);
            }
            yield_stored(false);
        }
        Frame result =
            with_values(take(with_values(rows, {}), sources), std::move(reader).finish().columns);
        result.columns[meta::deleted] = share(column_of(columns::Kind::boolean, std::move(is_old)));
        yield(std::move(result));
    }

private:
    State& state_;
    const RowLayout layout_;
};

}  // namespace

std::unique_ptr<Stage> make_retract(const Stage::Setup& setup) {
    return std::make_unique<RetractStage>(setup);
}

}  // namespace pabal::streams
