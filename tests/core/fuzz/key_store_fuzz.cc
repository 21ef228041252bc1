// Fuzzes key stores and trust stores in PEM, PKCS12 and JKS. The seeds have an empty password and,
// if they are PKCS12, mostly no checksum: few mutations would get past one.
#include "security/certificate.h"
#include "security/key_store.h"
#include "security/openssl.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal::security;
    const auto store = read_key_store({reinterpret_cast<const char*>(data), size}, "", "");
    ASSERT(store.ok() || !store.error().message.empty(), "an error has a message");
    if (!store.ok()) return 0;
    for (const std::string& der : store->trusted)
        if (const OwnedCertificate each{from_der(d2i_X509, der)}) subject_of(each.get());
    ERR_clear_error();
    return 0;
}
