// Writes a record to a share group's dead-letter topic for each record that the group has rejected
// or given up (KIP-1191). Its headers name the record and the reason.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "io/task.h"
#include "runtime/shares/context.h"
#include "share/deliveries.h"

namespace pabal::runtime {

struct DeadLetterOrder {
    std::string group;
    std::string topic;  // For the dead letters.
    bool copies = false;
    std::shared_ptr<Partition> source;
    share::DeadLetters letters;
};

struct WrittenDeadLetters {
    Offset last;  // The source's offsets up to this one are done.
    std::int32_t count = 0;
};

// Writes the first of the letters, as many as make a batch. INVALID_CONFIG if the group's settings
// name no topic that may take them; after any other error they have to be written again.
io::Task<Result<WrittenDeadLetters>> write_dead_letters(ShareContext* context,
                                                        DeadLetterOrder order);

}  // namespace pabal::runtime
