#include "application/state_directory.h"

#include <cerrno>

namespace pabal::application {
namespace {

constexpr std::uint64_t largest_file_bytes = 32'000;

}  // namespace

Result<std::unique_ptr<StateDirectory>> StateDirectory::open(io::Ports* ports,
                                                             const std::string& path,
                                                             const std::string& application_id,
                                                             const std::string& history,
                                                             bool needs_store) {
    std::unique_ptr<StateDirectory> directory(new StateDirectory(&ports->disk, path));
    const IoStatus status = [&]() -> IoStatus {
        PABAL_TRY(ports->disk.make_directories(path));
        PABAL_TRY_ASSIGN(directory->lock_, ports->disk.lock(path + "/.lock"));
        PABAL_TRY(directory->identify(application_id, ports->random.fork("process")));
        PABAL_TRY(directory->follow(history));
        PABAL_TRY(directory->scratch_.clear());
        return needs_store ? directory->open_store(ports) : IoStatus();
    }();
    if (status.ok()) return directory;
    const bool is_in_use = status.error().errno_value == EAGAIN;
    return Error{is_in_use ? ErrorCode::resource_not_found : ErrorCode::invalid_config,
                 "cannot use the state directory " + path + ": " + status.error().message};
}

// The file has two lines: the process id and the application id. A loss of power may damage it,
// which costs only the quick restart.
IoStatus StateDirectory::identify(const std::string& application_id, Prng random) {
    const std::string file = path_ + "/identity";
    const auto content = io::read_file(disk_, file, largest_file_bytes);
    const std::string text = content.ok() ? *content : "";
    const std::size_t line_end = text.find('\n');
    const auto process = Uuid::parse(text.substr(0, line_end));
    if (!process || !text.ends_with('\n') || line_end + 1 == text.size()) {
        process_ = Uuid::random(random);
        return io::replace_file_unsynced(disk_, file,
                                         process_.text() + "\n" + application_id + "\n");
    }
    const std::string owner = text.substr(line_end + 1, text.size() - line_end - 2);
    if (owner != application_id) {
        return IoError{0, "it belongs to the application " + owner + ", not to " + application_id +
                              "; choose another directory"};
    }
    process_ = *process;
    return {};
}

// After a fail-over, a topic has the same id but may have other records at the marked offsets.
IoStatus StateDirectory::follow(const std::string& history) {
    const std::string file = path_ + "/history";
    const auto known = io::read_file(disk_, file, largest_file_bytes);
    if ((known.ok() ? *known : "") == history) return {};
    PABAL_TRY(disk_.remove(path_ + "/store"));
    return io::replace_file(disk_, file, history);
}

IoStatus StateDirectory::open_store(io::Ports* ports) {
    const std::string path = path_ + "/store";
    auto store = ports->open_store(path);
    const bool is_damaged = !store.ok() && store.error().errno_value == 0;
    if (is_damaged) {
        PABAL_TRY(disk_.remove(path));
        store = ports->open_store(path);
    }
    PABAL_TRY_ASSIGN(store_, std::move(store));
    return {};
}

std::string StateDirectory::member_id() const {
    const auto content = io::read_file(disk_, path_ + "/member", largest_file_bytes);
    return content.ok() ? *content : "";
}

void StateDirectory::store_member_id(const std::string& id) {
    // Without the file, a restart waits for the session of its predecessor to end.
    static_cast<void>(io::replace_file_unsynced(disk_, path_ + "/member", id));
}

}  // namespace pabal::application
