// deleted-keys-stay-deleted: a copy of a compacted partition that has passed the offset of a
// tombstone does not keep the key's value without it, unless the operator has consented.
#include <vector>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class DeletedKeysStayDeleted final : public Checker {
public:
    const char* invariant() const override { return "deleted-keys-stay-deleted"; }

    void key_deleted(const Partition& partition, const ReadRecord& value,
                     Offset tombstone) override {
        deletions_.push_back({partition, value, tombstone});
    }
    void tail_given_up(const Partition& partition, Offset offset) override {
        std::erase_if(deletions_, [&](const Deletion& each) {
            return each.partition == partition && each.tombstone >= offset;
        });
    }
    void tombstones_given_up(const Partition& partition) override {
        std::erase_if(deletions_, [&](const Deletion& each) {
            return each.partition.in(partition.cluster) == partition;
        });
    }

    void compacted_copy_read(const Content& copy, const Content& source) override {
        for (auto& each : deletions_) {
            if (each.partition.in(copy.partition.cluster) != copy.partition) continue;
            const ReadRecord* value = copy.at(each.value.offset);
            const ReadRecord* tombstone = copy.at(each.tombstone);
            const ReadRecord* original = source.at(each.value.offset);
            const bool lives = value && value->record == each.value.record &&
                               each.tombstone < copy.log_end_offset &&
                               (!tombstone || tombstone->marker) && (!original || original->marker);
            if (lives && each.seemed_to_live) {
                return violated(text(copy.partition) + " keeps the value at offset " +
                                text(value->offset) + " without its tombstone at " +
                                text(each.tombstone));
            }
            each.seemed_to_live = lives;
            each.is_copied = !lives && each.tombstone < copy.log_end_offset;
        }
        // What happens later is not up to the link.
        std::erase_if(deletions_, [](const Deletion& each) { return each.is_copied; });
    }

private:
    struct Deletion {
        Partition partition;
        ReadRecord value;
        Offset tombstone;
        // One read proves nothing, since compaction may remove both records in the middle of it.
        bool seemed_to_live = false;
        bool is_copied = false;
    };

    std::vector<Deletion> deletions_;
};

}  // namespace

std::unique_ptr<Checker> make_deleted_keys_stay_deleted() {
    return std::make_unique<DeletedKeysStayDeleted>();
}

}  // namespace pabal::sim
