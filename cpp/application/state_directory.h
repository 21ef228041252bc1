// The directory of one instance: its lock, its identity and its store. The identity lets a restart
// take the place of its predecessor at once, in the group and as a producer. Its calls block.
#pragma once

#include <memory>
#include <string>

#include "application/scratch_directory.h"
#include "base/result.h"
#include "base/uuid.h"
#include "io/ports.h"

namespace pabal::application {

class StateDirectory {
public:
    // Creates the directory if it is missing, and replaces a store that is damaged or has another
    // history; see `Settings::history`. Errors: resource_not_found if it is in use; invalid_config
    // if it cannot be used for another reason.
    static Result<std::unique_ptr<StateDirectory>> open(io::Ports* ports, const std::string& path,
                                                        const std::string& application_id,
                                                        const std::string& history,
                                                        bool needs_store);

    const Uuid& process() const { return process_; }
    io::Store* store() { return store_.get(); }  // Null unless it is needed.
    ScratchDirectory* scratch() { return &scratch_; }

    // Returns the member id that was stored last; empty if there is none.
    std::string member_id() const;
    void store_member_id(const std::string& id);

private:
    StateDirectory(io::Disk* disk, std::string path)
        : disk_(*disk), path_(std::move(path)), scratch_(disk, path_ + "/scratch") {}
    IoStatus identify(const std::string& application_id, Prng random);
    IoStatus follow(const std::string& history);
    IoStatus open_store(io::Ports* ports);

    io::Disk& disk_;
    const std::string path_;
    ScratchDirectory scratch_;
    std::unique_ptr<io::DirectoryLock> lock_;
    Uuid process_;
    std::unique_ptr<io::Store> store_;
};

}  // namespace pabal::application
