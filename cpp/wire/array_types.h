// The types of elements for which Reader and Writer instantiate their arrays: the scalars and ids
// that the schema has arrays of.
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/uuid.h"

// Expands `apply(type)` for each of them.
#define PABAL_FOR_EACH_ARRAY_TYPE(apply) \
    apply(std::int8_t)                   \
    apply(std::int16_t)                  \
    apply(std::int32_t)                  \
    apply(std::int64_t)                  \
    apply(Uuid)                          \
    apply(std::string)                   \
    apply(BrokerId)                      \
    apply(PartitionIndex)                \
    apply(Offset)                        \
    apply(ProducerId)                    \
    apply(TopicId)                       \
    apply(DirectoryId)
