// Copy-on-write for the parts of an image, which other threads may share, read and release.
#pragma once

#include <memory>

namespace pabal::metadata {

// Returns the object for a change in place, after replacing it by a copy if it has other owners.
template <class T>
T& unshare(std::shared_ptr<T>& owner) {
    if (owner.use_count() > 1) {
        owner = std::make_shared<T>(*owner);
    } else {
        // use_count() is a relaxed load: it does not order the change after the reads of a thread
        // that has just released the object. Dropping a reference does, because libstdc++ and
        // libc++ decrement the count with acquire-release order. An acquire fence would do too,
        // but ThreadSanitizer does not understand fences.
        std::shared_ptr<T>(owner).reset();
    }
    return *owner;
}

}  // namespace pabal::metadata
