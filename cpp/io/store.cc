#include "io/store.h"

namespace pabal::io {

void StoreBatch::put(std::string key, std::string value) {
    operations_.push_back({Kind::put, std::move(key), std::move(value)});
}

void StoreBatch::remove(std::string key) {
    operations_.push_back({Kind::remove, std::move(key), {}});
}

void StoreBatch::remove_range(std::string first, std::string last) {
    operations_.push_back({Kind::remove_range, std::move(first), std::move(last)});
}

IoStatus Store::get_many(std::span<const std::string_view> keys, const Found& found) {
    for (std::size_t index = 0; index < keys.size(); ++index) {
        PABAL_TRY_ASSIGN(const auto value, get(keys[index]));
        if (value) found(index, *value);
    }
    return {};
}

IoStatus Store::write_sorted(std::size_t count, const ChangeAt& change_at) {
    StoreBatch batch;
    for (std::size_t index = 0; index < count; ++index) {
        const auto [key, value] = change_at(index);
        if (value.data() == nullptr) {
            batch.remove(std::string(key));
        } else {
            batch.put(std::string(key), std::string(value));
        }
    }
    return write(batch, Durability::logged);
}

}  // namespace pabal::io
