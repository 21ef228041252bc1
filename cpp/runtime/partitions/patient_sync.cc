#include "runtime/partitions/patient_sync.h"

#include "base/log.h"
#include "io/disk_error.h"
#include "runtime/storage/storage.h"

namespace pabal::runtime {
namespace {

constexpr Duration sync_retry_interval = Duration::milliseconds(200);

}  // namespace

io::Task<IoStatus> sync_patiently(Storage* storage, io::DiskQueue queue,
                                  std::function<IoStatus()> sync) {
    IoStatus status;
    const std::function<void()> job = [&] { status = sync(); };
    for (bool is_first = true;; is_first = false) {
        co_await storage->ports->disk.run_in(queue, job);
        // A failure of the sync call itself is always reported as EIO, which is not retried. A
        // second sync could succeed although the kernel has dropped the writes.
        if (status.ok() || !io::may_pass(status.error()) || storage->background.stopping())
            co_return status;
        if (is_first) {
            storage->log->warning("a sync cannot open its file, and will be tried again",
                                  {{"why", status.error().message}});
        }
        co_await storage->background.sleep(sync_retry_interval);
    }
}

}  // namespace pabal::runtime
