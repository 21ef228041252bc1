// The functions of MIT Kerberos that pabal calls. The library is loaded when it is first needed,
// and its stable interface (RFC 2744) is declared here, so that pabal can be built and run on a
// system without Kerberos. Any thread may use it. Only gssapi.cc does.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/result.h"

namespace pabal::kerberos {

struct Library {
    using Code = std::uint32_t;
    using Handle = void*;  // A name, a credential, a context or a cache.
    struct Buffer {
        std::size_t length = 0;
        const char* value = nullptr;
    };
    struct Oid {
        std::uint32_t length;
        const char* elements;
    };
    struct OidSet {
        std::size_t count;
        const Oid* elements;
    };
    struct Option {
        const char* key;
        const char* value;
    };
    struct Options {
        std::uint32_t count;
        const Option* elements;
    };

    // Error: invalid_config, with the names of the packages that have the library.
    static const Result<Library>& load();

    // These return a general status, and store Kerberos's own error code in the first argument.
    Code (*gss_import_name)(Code*, const Buffer* text, const Oid* type, Handle* name);
    Code (*gss_display_name)(Code*, Handle name, Buffer* text, const Oid** type);
    Code (*gss_display_status)(Code*, Code status, int kind, const Oid* mechanism, Code* position,
                               Buffer* text);
    Code (*gss_acquire_cred_from)(Code*, Handle name, Code wanted_seconds, const OidSet* mechanisms,
                                  int usage, const Options* store, Handle* credential,
                                  OidSet** used, Code* seconds);
    Code (*gss_init_sec_context)(Code*, Handle credential, Handle* context, Handle service,
                                 const Oid* mechanism, Code wanted_flags, Code wanted_seconds,
                                 Handle bindings, const Buffer* in, const Oid** used, Buffer* out,
                                 Code* flags, Code* seconds);
    Code (*gss_accept_sec_context)(Code*, Handle* context, Handle credential, const Buffer* in,
                                   Handle bindings, Handle* client, const Oid** used, Buffer* out,
                                   Code* flags, Code* seconds, Handle* delegated);
    Code (*gss_wrap)(Code*, Handle context, int encrypts, Code quality, const Buffer* in,
                     int* encrypted, Buffer* out);
    Code (*gss_unwrap)(Code*, Handle context, const Buffer* in, Buffer* out, int* encrypted,
                       Code* quality);
    Code (*gss_release_buffer)(Code*, Buffer*);
    Code (*gss_release_name)(Code*, Handle*);
    Code (*gss_release_cred)(Code*, Handle*);
    Code (*gss_delete_sec_context)(Code*, Handle*, Buffer* out);

    // These return 0 or an error code. Their first argument is the configuration from krb5.conf.
    int (*krb5_init_context)(Handle*);
    int (*krb5_get_default_realm)(Handle, char** realm);
    int (*krb5_get_host_realm)(Handle, const char* host, char*** realms);
    int (*krb5_free_host_realm)(Handle, char* const* realms);
    int (*krb5_kt_default_name)(Handle, char* name, int size);
    int (*krb5_cc_new_unique)(Handle, const char* type, const char* hint, Handle* cache);
    int (*krb5_cc_destroy)(Handle, Handle cache);
    const char* (*krb5_cc_get_name)(Handle, Handle cache);
    const char* (*error_message)(long code);
    void (*krb5_free_default_realm)(Handle, char* realm);
    void (*krb5_free_context)(Handle);

    // The name of the file in which the library notes the tokens that it has accepted, so that it
    // can refuse a second use. The file is in memory, as servers often cannot write to /var/tmp.
    std::string replay_cache;
};

}  // namespace pabal::kerberos
