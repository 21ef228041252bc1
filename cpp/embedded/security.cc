#include "embedded/security.h"

#include <cstdio>

#include "os/system_error.h"

namespace pabal::embedded {

Result<std::shared_ptr<rpc::Credentials>> load_credentials(security::Texts settings) {
    security::Settings with_files{std::move(settings)};
    PABAL_TRY(with_files.read_files(read_small_file));
    PABAL_TRY_ASSIGN(auto profile, rpc::Credentials::Profile::make(with_files));
    auto credentials = std::make_shared<rpc::Credentials>();
    credentials->use(std::move(profile));
    return credentials;
}

Result<std::pair<std::string, std::string>> new_certificate(
    const security::CertificateRequest& request) {
    return security::issue_certificate(request);
}

IoResult<std::string> read_small_file(const std::string& path) {
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                               &std::fclose);
    std::string content;
    char bytes[4096];
    while (const std::size_t count = file ? std::fread(bytes, 1, sizeof bytes, file.get()) : 0) {
        if (content.size() > security::max_file_bytes)
            return os::system_error(EFBIG, path + " cannot be read");
        content.append(bytes, count);
    }
    if (!file || std::ferror(file.get())) return os::system_error(errno, path + " cannot be read");
    return content;
}

}  // namespace pabal::embedded
