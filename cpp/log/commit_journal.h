// The commit journal of one shard in one log directory. It holds a second copy of the batches of
// all partitions whose acknowledgements promise a synced disk, so that one sync of one file serves
// all of them. It is a ring of frames in the file `pabal-journal`, or `pabal-journal-N` for shard
// N; each frame holds the batches that waited for the same sync. Blocks are written before they are
// needed and reused forever, because syncing existing blocks is the cheapest kind of sync. Owned by
// the runtime's JournalWriter. `create`, `append` and `sync` block and run on the disk pool, one
// call at a time; everything else runs on the shard in between. After a crash, journal_replay reads
// the file.
//
// The file begins with a block that names the log directory. Frames follow, each at a multiple of
// 4096 bytes, so that no write touches blocks that an earlier write made durable:
//
//   header  magic 8, checksum 4 of all that follows, bytes 4, journal id 16, sequence 8, tail 8,
//           entries 4
//   entry   kind 1, topic id 16, partition 4, segment's base offset 8, position in its `.log` 8,
//           log end offset before 8 and after 8, length of the name 2, of the batches 4; the name
//           of the partition's directory; the batches as they are in the `.log`
//
// Frames are numbered in the order of writing and synced one by one. `tail` is the oldest frame
// that is still needed: the segments of all frames before it are synced. A frame is overwritten
// only after a synced frame has declared it unneeded. So every frame from the newest frame's tail
// on is intact, unless the disk has lost synced data.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/uuid.h"

namespace pabal::io {
class Disk;
class File;
}  // namespace pabal::io

namespace pabal::log {

inline constexpr std::string_view journal_file = "pabal-journal";
inline constexpr std::uint64_t journal_block_bytes = 4096;
inline constexpr std::uint64_t least_journal_bytes = 16 * journal_block_bytes;
inline constexpr std::uint64_t journal_magic = 0x7061'6261'6C20'6A31;  // "pabal j1"
inline constexpr std::uint64_t frame_magic = 0x7061'6261'6C20'6631;    // "pabal f1"
inline constexpr std::size_t frame_header_bytes = 52;
inline constexpr std::size_t entry_header_bytes = 59;

std::string journal_file_of(std::size_t shard);
bool is_journal_file(std::string_view name);

struct JournalEntry {
    enum class Kind : std::uint8_t {
        batches = 1,
        // Earlier entries of this partition must not be replayed: its segments are synced, and
        // later batches may have taken the positions of earlier ones.
        reset = 2,
    };
    Kind kind = Kind::batches;
    TopicPartition partition;
    std::shared_ptr<const std::string> directory;  // The name of the partition's directory.
    // The fields below are set for kind `batches` only.
    Offset segment_base{0};
    std::int64_t position = 0;
    Offset from{0};  // The log end offset before these batches.
    Offset end{0};
    Bytes head;  // The batches are `head` followed by `body`.
    Bytes body;

    std::uint64_t size() const {
        return entry_header_bytes + directory->size() + head.size() + body.size();
    }
};

class CommitJournal {
public:
    struct Options {
        std::string directory;  // The path of the log directory.
        DirectoryId directory_id;
        // Identifies this journal. It is random and secret, so that no record can imitate a frame.
        Uuid id;
        std::uint64_t capacity_bytes = 64 << 20;
        std::string name{journal_file};
    };
    // Does not touch the disk. `disk` must outlive this object.
    CommitJournal(io::Disk* disk, Options options);

    // The most bytes that the entries of one frame may have, and therefore a single entry.
    std::uint64_t most_bytes() const { return most_bytes_; }
    std::uint64_t capacity_bytes() const { return capacity_; }
    // Returns whether a frame with that many bytes of entries can be written now, followed by an
    // empty frame. Room for an empty frame is always kept: it declares others as unneeded.
    bool fits(std::uint64_t entry_bytes) const;
    std::uint64_t used_bytes() const { return used_; }
    // The tail in the newest synced frame.
    std::uint64_t synced_tail() const { return synced_tail_; }
    // The sequence number of the next frame; the first frame has 1.
    std::uint64_t next_sequence() const { return next_sequence_; }

    bool created() const { return file_ != nullptr; }
    // Creates the file, empty and durable.
    IoStatus create();
    // Writes one frame, which must fit. After an error, nothing more may be appended.
    IoStatus append(std::span<const JournalEntry* const> entries, std::uint64_t tail);
    // Makes all appended frames durable.
    IoStatus sync();

private:
    struct Frame {
        std::uint64_t sequence;
        std::uint64_t position;
        std::uint64_t bytes;
    };
    std::optional<std::uint64_t> place_for(std::uint64_t bytes, std::uint64_t head,
                                           std::optional<std::uint64_t> oldest) const;
    IoStatus write_ahead(std::uint64_t end);

    io::Disk* disk_;
    Options options_;
    std::uint64_t capacity_;
    std::uint64_t most_bytes_;
    std::uint64_t step_bytes_;  // The file grows in steps of this size.
    std::shared_ptr<io::File> file_;
    std::deque<Frame> live_;  // Frames that must not be overwritten, in ascending order.
    std::uint64_t head_ = journal_block_bytes;
    // Every block below this position was written once.
    std::uint64_t written_ = journal_block_bytes;
    std::uint64_t used_ = 0;  // Bytes of the live frames.
    std::uint64_t next_sequence_ = 1;
    std::uint64_t appended_tail_ = 1;
    std::uint64_t synced_tail_ = 1;
};

// The content of the file's first block.
struct JournalHeader {
    DirectoryId directory;
    Uuid id;
};
Bytes encode_journal_header(const JournalHeader& header);
// Returns nothing if the block is not a journal header.
std::optional<JournalHeader> parse_journal_header(ByteView block);

}  // namespace pabal::log
